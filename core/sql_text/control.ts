/**
 * The grammar of transaction control, which walraft runs without SQLite. It is SQLite's grammar, plus the forms
 * of libSQL and other databases whose meaning walraft honors.
 */
import { TokenReader } from "./token_reader.ts";

export type Control =
  | { readonly kind: "begin" | "begin_immediate" | "begin_read_only" | "commit" | "rollback" }
  | {
    readonly kind: "savepoint";
    readonly action: "open" | "release" | "rollback";
    /** Unquoted and in lowercase. */
    readonly name: string;
  };

/** Transactions are serializable, which satisfies every level. */
const MODES: readonly string[] = [
  "read only",
  "read write",
  "isolation level serializable",
  "isolation level repeatable read",
  "isolation level read committed",
  "isolation level read uncommitted",
  "deferrable",
  "not deferrable",
];

/** Returns undefined unless every token of `sql` belongs to one transaction control statement. */
export function parseControl(sql: string): Control | undefined {
  const reader = new TokenReader(sql);
  const control = readControl(reader);
  return control !== undefined && reader.takeEnd() ? control : undefined;
}

/** Whether the statement opens a transaction or a savepoint. */
export function opens(control: Control): boolean {
  return control.kind === "savepoint" ? control.action === "open" : control.kind.startsWith("begin");
}

function readControl(reader: TokenReader): Control | undefined {
  const verb = reader.take("begin", "commit", "end", "rollback", "savepoint", "release");
  if (verb === undefined) return undefined;
  if (verb === "begin") return readBegin(reader);
  if (verb === "savepoint") return readSavepoint(reader, "open");
  if (verb === "release") return readSavepoint(reader, "release");
  if (!reader.take("work", "tran")) {
    if (reader.take("transaction")) reader.takeIdentifier();
    if (verb === "rollback" && reader.take("to")) return readSavepoint(reader, "rollback");
  }
  reader.take("and no chain");
  reader.take("no release");
  return { kind: verb === "rollback" ? "rollback" : "commit" };
}

function readBegin(reader: TokenReader): Control | undefined {
  if (reader.take("transaction readonly")) return { kind: "begin_read_only" };
  const type = reader.take("deferred", "immediate", "exclusive", "concurrent", "readonly");
  const noun = reader.take("transaction", "work", "tran");
  let isReadOnly = type === "readonly";
  let mode = reader.take(...MODES);
  if (mode === undefined && noun === "transaction") reader.takeIdentifier();
  while (mode !== undefined) {
    isReadOnly ||= mode === "read only";
    const hasComma = reader.take(",");
    mode = reader.take(...MODES);
    if (hasComma && mode === undefined) return undefined;
  }
  if (isReadOnly) return { kind: "begin_read_only" };
  return { kind: type === "immediate" || type === "exclusive" ? "begin_immediate" : "begin" };
}

function readSavepoint(reader: TokenReader, action: "open" | "release" | "rollback"): Control | undefined {
  if (action !== "open") reader.take("savepoint");
  const name = reader.takeIdentifier();
  return name === undefined ? undefined : { kind: "savepoint", action, name };
}

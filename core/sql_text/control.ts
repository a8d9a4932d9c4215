/**
 * The grammar of transaction control, which walraft runs without SQLite. It is SQLite's grammar, plus the forms
 * of libSQL and other databases whose meaning walraft honors.
 */
import { foldCase } from "./sql_tokens.ts";
import { TokenReader } from "./token_reader.ts";

export type Control =
  | { readonly kind: "begin" | "begin_immediate" | "begin_read_only" | "commit" | "rollback" }
  | {
    readonly kind: "savepoint";
    readonly action: "open" | "release" | "rollback";
    /** Unquoted and in lowercase. */
    readonly name: string;
  };

/** The keywords that SQLite accepts as names only in quotes. */
const RESERVED: ReadonlySet<string> = new Set(
  `add all alter and as autoincrement between case check collate commit constraint create default deferrable
  delete distinct drop else escape except exists foreign from group having in index insert intersect into is
  isnull join limit not nothing notnull null on or order primary references returning select set table then to
  transaction union unique update using values when where`.split(/\s+/),
);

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

function readControl(reader: TokenReader): Control | undefined {
  const verb = reader.take("begin", "commit", "end", "rollback", "savepoint", "release");
  if (verb === undefined) return undefined;
  if (verb === "begin") return readBegin(reader);
  if (verb === "savepoint") return readSavepoint(reader, "open");
  if (verb === "release") return readSavepoint(reader, "release");
  if (!reader.take("work", "tran")) {
    if (reader.take("transaction")) readName(reader);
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
  if (mode === undefined && noun === "transaction") readName(reader);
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
  const name = readName(reader);
  return name === undefined ? undefined : { kind: "savepoint", action, name };
}

function readName(reader: TokenReader): string | undefined {
  return RESERVED.has(foldCase(reader.peek()?.text ?? "")) ? undefined : reader.takeName();
}

/** Parses the statements that the session runs itself, without SQLite. */
import { syntaxFailure } from "../failure.ts";
import type { AccountStatement } from "./forms/accounts.ts";
import type { Analysis } from "./forms/maintenance.ts";
import { listOf } from "./grammar/clauses.ts";
import { requireWholeStatement } from "./grammar/statement_shapes.ts";
import type { Token } from "./grammar/statement.ts";
import { ownVariable, plainName, toText } from "./literals.ts";
import type { ParameterSource } from "./parameter_sources.ts";
import type { SqlWriter } from "./sql_writer.ts";
import { requireDefault, settingOf } from "./setting_effects.ts";

type Tokens = readonly Token[];

/** What the session does with a statement. */
export type Action =
  /** Runs the translated SQL. A `query` may instead ask about the server or the schema, as SHOW does. */
  | { readonly kind: "sql" | "query" }
  /** Applies each translated assignment to the connection. */
  | { readonly kind: "set" }
  /** Runs the translated SQL, which returns SQLite's query plan, and reports the plan in MySQL's format. */
  | { readonly kind: "explain" }
  | { readonly kind: "nothing" }
  | { readonly kind: "account"; readonly account: AccountStatement }
  | { readonly kind: "use"; readonly database: string }
  /** The statement's parameters are the variables after USING. */
  | { readonly kind: "execute"; readonly name: string }
  /** If `id` is undefined, the statement's only parameter holds it. */
  | { readonly kind: "kill"; readonly id: string | undefined; readonly isQueryOnly: boolean }
  | { readonly kind: "warnings"; readonly isCount: boolean }
  | Analysis
  | Begin
  | {
    readonly kind: "end";
    readonly commits: boolean;
    readonly chains: boolean;
    readonly disconnects: boolean;
  };

export interface Begin {
  readonly kind: "begin";
  /** Undefined if the session's setting applies. */
  readonly isReadOnly: boolean | undefined;
  /** Whether the statement has WITH CONSISTENT SNAPSHOT. */
  readonly pinsSnapshot: boolean;
}

const NOTHING: Action = { kind: "nothing" };

/** Returns the action of a session statement, or undefined for any other statement. */
export function sessionAction(writer: SqlWriter, tokens: Tokens): Action | undefined {
  const [first, second, third] = tokens;
  const has = (word: string, next?: string): boolean =>
    tokens.some((token, at) => token.word === word && (next === undefined || tokens[at + 1]?.word === next));
  requireWholeStatement(tokens);
  switch (first?.word) {
    case "USE":
      return { kind: "use", database: nameOf(writer, tokens.slice(1)) };
    case "EXECUTE":
      if (second === undefined) throw syntaxFailure("EXECUTE needs the name of a prepared statement");
      // Each variable gets its own placeholder, because the same variable may appear twice.
      writer.add(
        `EXECUTE ${listOf(tokens.slice(3)).map((part) => writer.placeholder(variableOf(part))).join()}`,
      );
      return { kind: "execute", name: toText(second.text) ?? second.text };
    case "KILL":
      return kill(writer, tokens);
    // The session handles table locks separately. See `ignored.ts` for the other forms.
    case "LOCK":
    case "UNLOCK":
    case "FLUSH":
    case "RESET":
      return NOTHING;
    case "SHOW":
      if (second?.word === "WARNINGS") return { kind: "warnings", isCount: false };
      return third?.kind === "group" && tokens[3]?.word === "WARNINGS"
        ? { kind: "warnings", isCount: true }
        : undefined;
    case "BEGIN":
    case "START": {
      // SQLite's own forms take the write lock.
      if (has("IMMEDIATE") || has("EXCLUSIVE")) return undefined;
      const isReadOnly = has("READ", "ONLY") || has("READONLY")
        ? true
        : has("READ", "WRITE")
        ? false
        : undefined;
      return { kind: "begin", isReadOnly, pinsSnapshot: has("CONSISTENT", "SNAPSHOT") };
    }
    case "COMMIT":
    case "END":
    case "ROLLBACK": {
      if (has("TO")) return undefined;
      const completion = settingOf(writer.facts, "completion_type");
      if (completion === "RELEASE" && !has("NO", "RELEASE")) {
        requireDefault(writer.facts, "completion_type", first.word);
      }
      const chains = has("AND", "CHAIN") || (completion === "CHAIN" && !has("NO", "CHAIN"));
      return {
        kind: "end",
        commits: first.word !== "ROLLBACK",
        chains,
        disconnects: has("RELEASE") && !has("NO", "RELEASE"),
      };
    }
  }
  return undefined;
}

/** Parses a name that is either quoted or unquoted. An unquoted name may contain hyphens and dots. */
function nameOf(writer: SqlWriter, tokens: Tokens): string {
  const [first] = tokens;
  if (first === undefined) return "";
  const name = first.kind === "string"
    ? first.text
    : plainName(writer.statement.textOf(first.start, tokens.at(-1)!.end));
  return toText(name) ?? name;
}

function variableOf([token, extra]: Tokens): ParameterSource {
  const own = token?.kind === "variable" ? ownVariable(token.text) : undefined;
  if (own === undefined || extra !== undefined) {
    throw syntaxFailure("EXECUTE … USING takes variables such as @a");
  }
  return { own };
}

function kill(writer: SqlWriter, tokens: Tokens): Action {
  const isQueryOnly = tokens[1]?.word === "QUERY";
  const id = tokens.slice(isQueryOnly || tokens[1]?.word === "CONNECTION" ? 2 : 1);
  const isWritten = id.length === 0 || id[0]!.kind === "number" || id[0]!.kind === "string";
  if (!isWritten) writer.add(`KILL ${writer.value(id).sql}`);
  return { kind: "kill", id: isWritten ? nameOf(writer, id) : undefined, isQueryOnly };
}

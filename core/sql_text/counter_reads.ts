/** Finds the calls of `last_insert_rowid()` and `changes()` whose values a statement depends on. */
import { NodeError } from "../base/errors.ts";
import { foldCase, tokensOf, unquote } from "./sql_tokens.ts";
import { keywordOf } from "./statements.ts";
import { TokenReader } from "./token_reader.ts";

export interface CounterReads {
  readonly rowid: boolean;
  /** Whether a RETURNING clause reads the rowid, which its own statement may have set. */
  readonly returnedRowid: boolean;
  readonly changes: boolean;
}

/** Examines all of the SQL, even if it is a view's definition. */
export function counterReadsIn(sql: string): CounterReads {
  const words = Array.from(tokensOf(sql), ({ text }) => foldCase(text));
  const reads = { rowid: false, returnedRowid: false, changes: false };
  const returning = words.indexOf("returning");
  for (const [at, word] of words.entries()) {
    if (words[at + 1] !== "(" || !/^[)*]$/.test(words[at + 2] ?? "")) continue;
    const name = unquote(word);
    const before = words.slice(Math.max(at - 4, 0), at).join("");
    // Scripts carry the counters across requests in these two forms, neither of which can yield an unset value.
    if (name === "changes") reads.changes ||= !/^coalesce\(\d+,$/.test(before);
    if (name !== "last_insert_rowid") continue;
    if (before.endsWith("nullif(") && words.slice(at + 3, at + 6).join("") === ",0)") continue;
    reads[returning >= 0 && at > returning ? "returnedRowid" : "rowid"] = true;
  }
  return reads;
}

/** Whether running the statement evaluates its expressions. A definition stores them for later. */
export function evaluatesExpressions(sql: string): boolean {
  return keywordOf(sql) !== "EXPLAIN" && !isStored(sql);
}

/** Whether the statement's expressions are stored in the schema, and run later. */
export function isStored(sql: string): boolean {
  const reader = new TokenReader(sql);
  if (!reader.take("create", "alter")) return false;
  if (!reader.take("table", "temp table", "temporary table")) return true;
  reader.take("if not exists");
  reader.takeQualifiedName();
  return !reader.take("as");
}

export function unsetCounter(counter: "rowid" | "changes"): NodeError {
  const problem = counter === "rowid"
    ? "last_insert_rowid() has no value, because this request or transaction has not inserted a row with a rowid"
    : "changes() has no value, because this request or transaction has not run INSERT, UPDATE or DELETE";
  return new NodeError(
    "statement_refused",
    `Cannot run the statement: ${problem}; use RETURNING, or send both statements in one batch or transaction`,
  );
}

/** The ways to send a script's statements: alone, as a batch, or in a transaction that stays open. */
import { keywordOf } from "../../../core/sql_text/statements.ts";
import type { Database } from "../database.ts";
import type {
  QueryOptions,
  SqlRowArray,
  SqlStatement,
  StatementResult,
  WriteFacts,
  WriteOptions,
} from "../values/row_types.ts";
import { isWalraftError, WalraftError } from "../walraft_error.ts";
import { IN_OWN_ENTRY } from "../write_calls.ts";
import type { Request } from "./pending_statements.ts";

/** These options preserve duplicate column names and the difference between REAL and INTEGER. */
export const EXACT_ROWS = { rows: "arrays", integers: "bigint" } as const;

export type ScriptResult = Omit<StatementResult<SqlRowArray>, "types">;
export type SendOptions = Pick<WriteOptions, "signal" | "timeoutMs" | "dryRun">;
export type ScriptView = Pick<QueryOptions, "level" | "asOf">;

export interface CommitFacts extends Pick<WriteFacts, "wouldChange" | "warnings"> {
  readonly index?: number;
  readonly timeMs?: number;
}

export interface ScriptResponse extends CommitFacts {
  /** One for each request. */
  readonly results: readonly ScriptResult[];
}

/** A transaction that takes its statements in parts: a stream, or a local file that is uploaded at the end. */
export interface OpenTransaction {
  /** Stops at the first error, whose `statement_index` identifies the request. */
  runAll(requests: readonly Request[], options: SendOptions): Promise<ScriptResult[]>;
  commit(options: SendOptions): Promise<CommitFacts>;
  /** Rolls back any uncommitted changes. Never rejects. */
  end(): Promise<void>;
}

export async function sendAlone(
  database: Database,
  { sql, params = [] }: SqlStatement,
  options: SendOptions & ScriptView,
): Promise<ScriptResponse> {
  const exact = { ...options, ...EXACT_ROWS, ...IN_OWN_ENTRY };
  const result = await database.run<SqlRowArray>(sql, params, exact).catch((error) => {
    // A PRAGMA may set a value, so it is resent as a write, which creates the database.
    const isFirst = keywordOf(sql) === "PRAGMA" && isWalraftError(error, "database_not_found");
    if (isFirst && options.asOf === undefined) return database.execute<SqlRowArray>(sql, params, exact);
    throw error;
  });
  return { ...result, results: [result] };
}

export async function sendBatch(
  database: Database,
  requests: readonly Request[],
  checksOrphans: boolean,
  options: SendOptions,
): Promise<ScriptResponse> {
  const isUnchecked = !checksOrphans && requests.some(({ foreignKeys }) => foreignKeys === "off");
  const initial = isUnchecked ? "off" : requests[0]!.foreignKeys;
  const statements: SqlStatement[] = [];
  const positions = requests.map(({ foreignKeys, timeoutMs: _, ...statement }, at) => {
    if (foreignKeys !== (requests[at - 1]?.foreignKeys ?? initial)) {
      statements.push({ sql: `PRAGMA foreign_keys = ${foreignKeys}` });
    }
    return statements.push(statement) - 1;
  });
  const foreignKeys = isUnchecked ? "unchecked" : initial;
  try {
    const exact = { ...options, ...EXACT_ROWS, ...IN_OWN_ENTRY, foreignKeys } as const;
    const batch = await database.batch<SqlRowArray>(statements, exact);
    return { ...batch, results: positions.map((position) => batch.results[position]!) };
  } catch (error) {
    const failed = failedIndexOf(error);
    throw failed === undefined ? error : atStatement(error, positions.findIndex((each) => each >= failed));
  }
}

export function failedIndexOf(error: unknown): number | undefined {
  return isWalraftError(error) ? error.details.statement_index : undefined;
}

/** Attributes an error to a statement. The position in a node's message would count the runner's own statements. */
export function atStatement(error: unknown, index: number, place = ""): unknown {
  if (!isWalraftError(error)) return error;
  const message = place + error.message.replace(/^Statement \d+ of \d+: /, "");
  const details = { ...error.details, statement_index: index };
  return new WalraftError({ ...error, message, details, cause: error });
}

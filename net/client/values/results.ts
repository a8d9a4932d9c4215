/** Converts the JSON of responses to the results that `Database` returns. */
import type { Json } from "../calls/attempt.ts";
import { decodeRowArrays, decodeValue, toRowObjects } from "./json_values.ts";
import type { QueryOptions, SqlValue, StatementResult, TableChanges, WriteFacts } from "./row_types.ts";

/** How callers want their rows. */
export type RowOptions = Pick<QueryOptions, "rows" | "integers">;

export function toRows<Row extends object>(answer: Json, { rows, integers }: RowOptions): Row[] {
  const arrays = decodeRowArrays((answer.rows ?? []) as unknown[], integers === "bigint");
  return (rows === "arrays" ? arrays : toRowObjects(arrays, toColumns(answer))) as unknown as Row[];
}

export const toColumns = (answer: Json): string[] => (answer.columns ?? []) as string[];
export const toNumber = (value: unknown): number => (typeof value === "number" ? value : 0);

export function toStatementResult<Row extends object>(
  answer: Json,
  options: RowOptions,
): StatementResult<Row> {
  const rowid: SqlValue = decodeValue(answer.last_insert_rowid ?? 0);
  return {
    changes: toNumber(answer.changes),
    lastInsertRowid: typeof rowid === "bigint" || typeof rowid === "number" ? rowid : 0,
    rows: toRows<Row>(answer, options),
    columns: toColumns(answer),
    types: (answer.types ?? []) as (string | null)[],
  };
}

export function toWriteFacts({ would_change: wouldChange }: Json): WriteFacts {
  return wouldChange === undefined ? {} : { wouldChange: wouldChange as TableChanges[] };
}

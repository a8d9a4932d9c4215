/** Converts JSON responses to the results that `Database` returns. */
import type { Json } from "../calls/attempt.ts";
import { decodeRowArrays, decodeValue, toRowObjects } from "./json_values.ts";
import type { QueryOptions, SqlValue, StatementResult, TableChanges, WriteFacts } from "./row_types.ts";

/** The options that control the format of rows. */
export type RowOptions = Pick<QueryOptions, "rows" | "integers">;

export function toRows<Row extends object>(response: Json, { rows, integers }: RowOptions): Row[] {
  // A call socket decodes its rows in one pass.
  if (response.decodedRows !== undefined) return response.decodedRows as Row[];
  const arrays = decodeRowArrays((response.rows ?? []) as unknown[], integers === "bigint");
  return (rows === "arrays" ? arrays : toRowObjects(arrays, toColumns(response))) as unknown as Row[];
}

export const toColumns = (response: Json): string[] => (response.columns ?? []) as string[];
export const toNumber = (value: unknown): number => (typeof value === "number" ? value : 0);

export function toStatementResult<Row extends object>(
  response: Json,
  options: RowOptions,
): StatementResult<Row> {
  const rowid: SqlValue = decodeValue(response.last_insert_rowid ?? 0);
  return {
    changes: toNumber(response.changes),
    lastInsertRowid: typeof rowid === "bigint" || typeof rowid === "number" ? rowid : 0,
    rows: toRows<Row>(response, options),
    columns: toColumns(response),
    types: (response.types ?? []) as (string | null)[],
  };
}

export function toWarnings({ warnings }: Json): { warnings?: readonly string[] } {
  return warnings === undefined ? {} : { warnings: warnings as string[] };
}

export function toWriteFacts({ would_change: wouldChange, warnings }: Json): WriteFacts {
  return {
    ...(wouldChange !== undefined && { wouldChange: wouldChange as TableChanges[] }),
    ...toWarnings({ warnings }),
  };
}

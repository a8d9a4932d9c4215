import { NodeError } from "../../base/errors.ts";
import type { ResultColumn, ResultWriter } from "./result_writer.ts";
import type { EngineStatement } from "../engine.ts";
import type { ResultFormat } from "../values.ts";
import { isLoweredByBudget } from "../session_limits.ts";

export interface ResultLimits {
  readonly rowsMax: number;
  /** The maximum size of the whole response. */
  readonly bytesMax: number;
  /** The name of the `bytesMax` limit, for error messages. */
  readonly bytesName: string;
}

/** The writer, format and limits for a response. */
export interface ResponseTarget {
  readonly writer: ResultWriter;
  readonly format: ResultFormat;
  readonly limits: ResultLimits;
  /** If set, it receives a query's rows in parts. The writer must have `takeRows`. */
  readonly onPart?: (bytes: Uint8Array) => void;
}

/**
 * Runs the statement to completion and writes its rows.
 * @param firstRow the result of the first `step`. The caller runs that step, because it can change the
 * columns.
 * @returns the number of rows
 * @throws NodeError result_too_large
 */
export function writeRows(
  writer: ResultWriter,
  statement: EngineStatement,
  firstRow: boolean,
  columns: readonly ResultColumn[],
  limits: ResultLimits,
): number {
  const { length: count } = columns;
  let rows = 0;
  writer.beginRows(columns);
  for (let hasRow = firstRow; hasRow; hasRow = statement.step()) {
    if (rows >= limits.rowsMax) throw tooLarge("rows", "result_rows", limits.rowsMax);
    rows += 1;
    writer.startRow();
    for (let column = 0; column < count; column += 1) {
      statement.writeColumn(column, writer);
      if (writer.length > limits.bytesMax) throw tooLarge("bytes", limits.bytesName, limits.bytesMax);
    }
  }
  writer.endRows();
  return rows;
}

export function tooLarge(what: string, name: string, value: number): NodeError {
  return new NodeError(
    "result_too_large",
    `Cannot return more than ${value} ${what} (limit ${name}); add a LIMIT, or fetch the result in parts` +
      (isLoweredByBudget({ name, value }) ? ", or raise the node's --memory" : ""),
    { limit: { name, value } },
  );
}

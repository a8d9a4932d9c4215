import { assertDefined } from "../../base/assert.ts";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { EngineStatement } from "../engine.ts";
import { isLoweredByBudget } from "../session_limits.ts";
import type { ResponseTarget } from "./result_encoder.ts";
import type { ResultColumn } from "./result_writer.ts";

/**
 * Like `writeRows`, but passes the rows to `onPart` in at least one part, so that the result can have any size.
 * The writer keeps only the description of the columns.
 * @returns the number of rows
 * @throws NodeError `result_too_large` if a single row exceeds the size limit
 */
export function writeRowParts(
  { writer, limits, onPart }: ResponseTarget,
  statement: EngineStatement,
  firstRow: boolean,
  columns: readonly ResultColumn[],
): number {
  const flush = (): void => assertDefined(onPart, "onPart")(assertDefined(writer.takeRows?.(), "the rows"));
  let [rowCount, valueCount] = [0, 0];
  writer.beginRows(columns);
  for (let hasRow = firstRow; hasRow; hasRow = statement.step()) {
    if (writer.length >= LIMITS.spoolPartBytes || valueCount >= LIMITS.spoolPartValues) {
      flush();
      valueCount = 0;
    }
    const lengthMax = writer.length + limits.bytesMax;
    writer.startRow();
    for (let column = 0; column < columns.length; column += 1) {
      statement.writeColumn(column, writer);
      if (writer.length > lengthMax) throw rowTooLarge(rowCount + 1, limits.bytesName, limits.bytesMax);
    }
    rowCount += 1;
    valueCount += columns.length;
  }
  flush();
  writer.endRows();
  return rowCount;
}

function rowTooLarge(row: number, name: string, value: number): NodeError {
  return new NodeError(
    "result_too_large",
    `Cannot return row ${row}: it is larger than ${value} bytes (limit ${name}); select fewer columns or a part of ` +
      `each value${isLoweredByBudget({ name, value }) ? ", or raise the node's --memory" : ""}`,
    { limit: { name, value } },
  );
}

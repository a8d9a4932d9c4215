import type { CompiledStatement } from "./compiled_statement.ts";
import { type ResponseTarget, writeRows } from "./results/result_encoder.ts";
import { writeRowParts } from "./results/row_parts.ts";
import type { EncodedFields } from "./values.ts";

/** Runs a query whose parameters are bound. Unlike the result of a write, its result has no counters. */
export function rowsOf(
  compiled: CompiledStatement,
  target: ResponseTarget,
): EncodedFields {
  const { writer, limits, format } = target;
  const { engine } = compiled;
  const firstRow = engine.step();
  const rowCount = target.onPart === undefined
    ? writeRows(writer, engine, firstRow, compiled.columns(), limits)
    : writeRowParts(target, engine, firstRow, compiled.columns());
  const { count, bytes } = writer.take();
  return { format, count, bytes, outcome: { rowCount, changes: 0, lastInsertRowid: 0 } };
}

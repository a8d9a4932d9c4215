import type { CompiledStatement } from "./compiled_statement.ts";
import { type ResponseTarget, writeRows } from "./results/result_encoder.ts";
import type { EncodedFields } from "./values.ts";

/** Runs a query whose parameters are bound. Unlike the result of a write, its result has no counters. */
export function rowsOf(
  compiled: CompiledStatement,
  { writer, limits, format }: ResponseTarget,
): EncodedFields {
  const { engine } = compiled;
  const firstRow = engine.step();
  const rowCount = writeRows(writer, engine, firstRow, compiled.columns(), limits);
  return { format, ...writer.take(), outcome: { rowCount, changes: 0, lastInsertRowid: 0 } };
}

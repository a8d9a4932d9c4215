import type { ResultColumn, ValueSink } from "../../core/sql/results/result_writer.ts";
import { DqliteResultWriter } from "../../net/protocols/dqlite/result_writer.ts";
import { frameBytes } from "../../net/protocols/dqlite/codec/frame.ts";
import { type Tuple, ValueType } from "../../net/protocols/dqlite/tuple/tuple.ts";

const UTF8 = new TextEncoder();

export function plainColumns(names: readonly string[]): ResultColumn[] {
  return names.map((name) => ({ name, declaredType: undefined }));
}

/** Encodes tuples as a dqlite result and returns its frames. `DqliteResultWriter` has to infer the value types. */
export function encodeRows(
  columns: readonly ResultColumn[],
  rows: readonly Tuple[],
  partBytes?: number,
): Uint8Array[] {
  const writer = new DqliteResultWriter(partBytes);
  writer.beginRows(columns);
  for (const row of rows) {
    writer.startRow();
    addValues(writer, row);
  }
  writer.endRows();
  const { bytes } = writer.take();
  const parts: Uint8Array[] = [];
  for (let start = 0; start < bytes.length;) {
    const end = start + frameBytes(bytes, start);
    parts.push(bytes.slice(start, end));
    start = end;
  }
  return parts;
}

export function addValues(sink: ValueSink, { types, values }: Tuple): void {
  values.forEach((value, column) => {
    if (value === null) sink.null();
    else if (typeof value === "string") sink.text(UTF8.encode(value));
    else if (value instanceof Uint8Array) sink.blob(value);
    else if (typeof value === "boolean") sink.integer(value ? 1 : 0);
    else if (types[column] === ValueType.float) sink.real(Number(value));
    else sink.integer(value);
  });
}

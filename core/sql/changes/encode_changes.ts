import { NodeError } from "../../base/errors.ts";
import { encoderOf } from "../results/plain_fields.ts";
import type { ValueEncoder } from "../results/value_encoder.ts";
import type { EncodedFields, ResultFormat } from "../values.ts";
import type { Row, RowChange, RowValue } from "./row_lookups.ts";

export interface PlacedChange extends RowChange {
  /** The position from which a reader receives exactly the later changes. */
  readonly position: string;
}

/** Returns the response field `changes`. */
export function encodeChanges(changes: readonly PlacedChange[], format: ResultFormat): EncodedFields {
  const encoder = encoderOf(format);
  if (encoder === undefined) {
    throw new NodeError("bad_request", `Cannot encode the response in the format ${format}`);
  }
  encoder.key("changes");
  encoder.beginArray(changes.length);
  changes.forEach((change, at) => {
    if (at > 0) encoder.separator();
    writeChange(encoder, change);
  });
  encoder.endArray();
  return { format, count: 1, bytes: encoder.take() };
}

function writeChange(encoder: ValueEncoder, { lookup, before, after, position }: PlacedChange): void {
  const { table: { name, columns, key, rowidName }, rowid } = lookup;
  const field = (name: string): void => {
    encoder.separator();
    encoder.key(name);
  };
  encoder.beginMap(6);
  encoder.key("op");
  encoder.string(before === undefined ? "insert" : after === undefined ? "delete" : "update");
  field("table");
  encoder.string(name);
  field("key");
  if (lookup.key === undefined) writeRow(encoder, [rowidName!], [rowid]);
  else {
    const names = [...new Set(key.map(({ name }) => name))];
    writeRow(encoder, names, names.map((name) => (after ?? before)![columns.indexOf(name)]!));
  }
  field("old");
  writeRow(encoder, columns, before);
  field("new");
  writeRow(encoder, columns, after);
  field("position");
  encoder.string(position);
  encoder.endMap();
}

function writeRow(encoder: ValueEncoder, columns: readonly string[], row: Row | undefined): void {
  if (row === undefined) return encoder.null();
  encoder.beginMap(columns.length);
  columns.forEach((column, at) => {
    if (at > 0) encoder.separator();
    encoder.key(column);
    writeValue(encoder, row[at]!);
  });
  encoder.endMap();
}

function writeValue(encoder: ValueEncoder, value: RowValue): void {
  if (value === null) encoder.null();
  else if (typeof value !== "object") encoder.integer(value);
  else if ("real" in value) encoder.real(value.real);
  else if ("text" in value) encoder.text(value.text);
  else encoder.blob(value);
}

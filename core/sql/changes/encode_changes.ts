import { isUtf8 } from "node:buffer";
import { NodeError } from "../../base/errors.ts";
import { encoderOf } from "../results/plain_fields.ts";
import type { ValueEncoder } from "../results/value_encoder.ts";
import type { EncodedFields, ResultFormat } from "../values.ts";
import type { ChangeSummary } from "./change_summary.ts";
import type { RowChange, RowValue } from "./row_lookups.ts";

/**
 * - `summary`: the fields `tables` and `omitted` instead of rows
 * - `stored`: rows with hidden rowids and the bytes of invalid text, so that they can be restored exactly
 */
export type ChangeDetail = "summary" | "stored";

/** A function reads its value just before the value is encoded. */
export type LazyRow = readonly (RowValue | (() => RowValue))[];

export interface PlacedChange extends Omit<RowChange, "after"> {
  readonly after?: LazyRow;
  /** The position from which a reader receives exactly the later changes. */
  readonly position: string;
}

/** Returns the response field `changes`. */
export function encodeChanges(
  changes: readonly PlacedChange[],
  format: ResultFormat,
  isStored = false,
): EncodedFields {
  const encoder = requireEncoder(format);
  writeList(encoder, "changes", changes, (change) => writeChange(encoder, change, isStored));
  return { format, count: 1, bytes: encoder.take() };
}

/** Like `encodeChanges`, but encodes each change as soon as `produce` passes it on. */
export function encodeProduced(
  produce: (write: (change: PlacedChange) => void) => void,
  format: ResultFormat,
  isStored: boolean,
): EncodedFields {
  const encoder = requireEncoder(format);
  encoder.key("changes");
  const mark = encoder.beginOpenArray();
  let count = 0;
  produce((change) => {
    if (count++ > 0) encoder.separator();
    writeChange(encoder, change, isStored);
  });
  encoder.endOpenArray(mark, count);
  return { format, count: 1, bytes: encoder.take() };
}

/** Returns the response fields `changes`, which is empty, `tables` and `omitted`. */
export function encodeSummary({ tables, omitted }: ChangeSummary, format: ResultFormat): EncodedFields {
  const encoder = requireEncoder(format);
  writeList(encoder, "changes", [], () => {});
  encoder.separator();
  writeList(encoder, "tables", tables, ({ table, inserted, updated, deleted }) => {
    const row = [{ text: new TextEncoder().encode(table) }, inserted, updated, deleted];
    writeRow(encoder, ["table", "inserted", "updated", "deleted"], row, false);
  });
  encoder.separator();
  writeList(encoder, "omitted", omitted, (name) => encoder.string(name));
  return { format, count: 3, bytes: encoder.take() };
}

function requireEncoder(format: ResultFormat): ValueEncoder {
  const encoder = encoderOf(format);
  if (encoder !== undefined) return encoder;
  throw new NodeError("bad_request", `Cannot encode the response in the format ${format}`);
}

function writeList<T>(
  encoder: ValueEncoder,
  name: string,
  items: readonly T[],
  write: (item: T) => void,
): void {
  encoder.key(name);
  encoder.beginArray(items.length);
  items.forEach((item, at) => {
    if (at > 0) encoder.separator();
    write(item);
  });
  encoder.endArray();
}

function writeChange(
  encoder: ValueEncoder,
  { lookup, before, after, position }: PlacedChange,
  isStored: boolean,
): void {
  const { table: { name, columns, key, rowidName, hasRowids }, rowid } = lookup;
  const field = (name: string): void => {
    encoder.separator();
    encoder.key(name);
  };
  const addsRowid = isStored && after === undefined && lookup.key !== undefined && hasRowids &&
    rowidName !== undefined;
  encoder.beginMap(addsRowid ? 7 : 6);
  encoder.key("op");
  encoder.string(before === undefined ? "insert" : after === undefined ? "delete" : "update");
  field("table");
  encoder.string(name);
  field("key");
  if (lookup.key === undefined) writeRow(encoder, [rowidName!], [rowid], isStored);
  else {
    const names = [...new Set(key.map(({ name }) => name))];
    writeRow(encoder, names, names.map((name) => (after ?? before)![columns.indexOf(name)]!), isStored);
  }
  field("old");
  writeRow(encoder, columns, before, isStored);
  field("new");
  writeRow(encoder, columns, after, isStored);
  field("position");
  encoder.string(position);
  if (addsRowid) {
    field("rowid");
    writeRow(encoder, [rowidName], [rowid], isStored);
  }
  encoder.endMap();
}

function writeRow(
  encoder: ValueEncoder,
  columns: readonly string[],
  row: LazyRow | undefined,
  isStored: boolean,
): void {
  if (row === undefined) return encoder.null();
  encoder.beginMap(columns.length);
  columns.forEach((column, at) => {
    if (at > 0) encoder.separator();
    encoder.key(column);
    const value = row[at]!;
    writeValue(encoder, typeof value === "function" ? value() : value, isStored);
  });
  encoder.endMap();
}

function writeValue(encoder: ValueEncoder, value: RowValue, isStored: boolean): void {
  if (value === null) encoder.null();
  else if (typeof value !== "object") encoder.integer(value);
  else if ("real" in value) encoder.real(value.real);
  else if (!("text" in value)) encoder.blob(value);
  else if (!isStored || isUtf8(value.text)) encoder.text(value.text);
  else writeRow(encoder, ["text"], [value.text], isStored);
}

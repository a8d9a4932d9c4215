import { NodeError } from "../../base/errors.ts";
import type { EncodedFields, ResultFormat } from "../values.ts";
import { JsonEncoder } from "./json_encoder.ts";
import { MsgpackEncoder } from "./msgpack_encoder.ts";
import type { ValueEncoder } from "./value_encoder.ts";

/** Returns an encoder for an API format, such as `json` or `procedure_json`, or undefined for any other format. */
export function encoderOf(format: ResultFormat): ValueEncoder | undefined {
  if (/(^|_)json$/.test(format)) return new JsonEncoder();
  return /(^|_)msgpack$/.test(format) ? new MsgpackEncoder() : undefined;
}

/** @param fields an object whose values are objects, arrays or `SqlValue`s */
export function encodeFields(fields: object, format: ResultFormat): EncodedFields {
  const encoder = encoderOf(format);
  if (encoder === undefined) {
    throw new NodeError("bad_request", `Cannot encode the response in the format ${format}`);
  }
  writeFields(encoder, fields);
  return { format, count: Object.keys(fields).length, bytes: encoder.take() };
}

/** Appends fields to a response in an API format. A response in any other format is returned unchanged. */
export function withFields(fields: EncodedFields, more: object): EncodedFields {
  const encoder = encoderOf(fields.format);
  if (encoder === undefined) return fields;
  if (fields.count > 0) {
    encoder.raw(fields.bytes);
    encoder.separator();
  }
  writeFields(encoder, more);
  return { ...fields, count: fields.count + Object.keys(more).length, bytes: encoder.take() };
}

/** Writes keys and values without an enclosing map. */
export function writeFields(encoder: ValueEncoder, fields: object): void {
  Object.entries(fields).forEach(([name, value], i) => {
    if (i > 0) encoder.separator();
    encoder.key(name);
    writeValue(encoder, value);
  });
}

function writeValue(encoder: ValueEncoder, value: unknown): void {
  if (value === null) return encoder.null();
  if (typeof value === "string") return encoder.string(value);
  if (typeof value === "bigint") return encoder.integer(value);
  if (typeof value === "number") {
    return Number.isSafeInteger(value) && !Object.is(value, -0)
      ? encoder.integer(value)
      : encoder.real(value);
  }
  if (value instanceof Uint8Array) return encoder.blob(value);
  if (Array.isArray(value)) {
    encoder.beginArray(value.length);
    value.forEach((item, i) => {
      if (i > 0) encoder.separator();
      writeValue(encoder, item);
    });
    return encoder.endArray();
  }
  encoder.beginMap(Object.keys(value as object).length);
  writeFields(encoder, value as object);
  encoder.endMap();
}

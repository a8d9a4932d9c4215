import type { EncodedFields } from "../../../core/sql/values.ts";
import { countFields, encodeMsgpack, msgpackFields, msgpackMapHeader } from "../api/msgpack_encode.ts";
import { JSON_HEADER } from "./http_message.ts";

/** The formats of request and response bodies. */
export type BodyFormat = "json" | "msgpack";

const MSGPACK_HEADER = "content-type: application/msgpack";
const MSGPACK_TYPES = new Set(["application/msgpack", "application/vnd.msgpack", "application/x-msgpack"]);
const NO_WEIGHT = /;\s*q=0(\.0*)?\s*$/;

const utf8 = new TextEncoder();

/** The response fields that accompany the rows. Strings must be ASCII, so that the encoded JSON is ASCII too. */
export type ResponseFacts = Readonly<Record<string, number | boolean | string | object | undefined>>;

export function mediaHeader(format: BodyFormat): string {
  return format === "json" ? JSON_HEADER : MSGPACK_HEADER;
}

/** Returns the lowercase media type of a content-type header, without parameters. */
export function mediaType(contentType: string | undefined): string {
  if (contentType === undefined) return "";
  const end = contentType.indexOf(";");
  return (end < 0 ? contentType : contentType.slice(0, end)).trim().toLowerCase();
}

export function isMsgpack(type: string): boolean {
  return MSGPACK_TYPES.has(type);
}

/** Returns msgpack if the accept header lists it with a nonzero weight, and otherwise JSON. */
export function acceptedFormat(accept: string | undefined): BodyFormat {
  if (accept === undefined || !accept.includes("msgpack")) return "json";
  for (const range of accept.split(",")) {
    if (isMsgpack(mediaType(range)) && !NO_WEIGHT.test(range)) return "msgpack";
  }
  return "json";
}

/** Whether the accept header lists CSV before JSON and msgpack. */
export function acceptsCsv(accept: string | undefined): boolean {
  if (accept === undefined || !accept.includes("text/csv")) return false;
  const types = acceptedTypes(accept);
  return types.find((type) => type === "text/csv" || type === "application/json" || isMsgpack(type)) ===
    "text/csv";
}

/**
 * Whether the accept header lists only server-sent events. A client that lists other types too may be waiting
 * for the response to end.
 */
export function acceptsEvents(accept: string | undefined): boolean {
  if (accept === undefined || !accept.includes("text/event-stream")) return false;
  return acceptedTypes(accept).join() === "text/event-stream";
}

function acceptedTypes(accept: string): string[] {
  return accept.split(",").filter((range) => !NO_WEIGHT.test(range)).map(mediaType);
}

export function encodeBody(
  value: object,
  format: BodyFormat,
): Uint8Array {
  return format === "json" ? utf8.encode(JSON.stringify(value)) : encodeMsgpack(value);
}

/** Appends `facts` to fields that an executor has already encoded, without copying or re-encoding them. */
export function spliceFields(fields: EncodedFields, facts: ResponseFacts): readonly (Uint8Array | string)[] {
  if (fields.format.endsWith("msgpack")) {
    return [msgpackMapHeader(fields.count + countFields(facts)), fields.bytes, msgpackFields(facts)];
  }
  const text = JSON.stringify(facts);
  return ["{", fields.bytes, (fields.count === 0 ? "" : ",") + text.slice(1)];
}

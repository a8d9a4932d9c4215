/**
 * Tagged JSON, the default encoding of procedure inputs and results, job data and cache values. A tag is an
 * object with one key: `{"int64":"…"}`, `{"base64":"…"}`, `{"real":"Infinity"}` or `{"object":{…}}`. The last
 * form wraps an ordinary object that looks like a tag. Nodes, the client and stored modules share this file,
 * so it uses only standard JavaScript and no runtime APIs.
 */
import { isBase64 } from "../base64.ts";

export type JsonTag = "int64" | "base64" | "real" | "object";

/** A parsed JSON object or array. */
export interface JsonFields {
  [name: string]: unknown;
}

const INTEGER = /^[+-]?\d+$/;
const REAL = /^(?:NaN|[+-]?(?:Infinity|(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?))$/;

/** If the object has the shape of a tag, returns the tag name. The tag's content is not validated. */
export function tagName(value: object): JsonTag | undefined {
  if (Array.isArray(value)) return undefined;
  const names = Object.keys(value);
  return names.length === 1 && /^(?:int64|base64|real|object)$/.test(names[0]!)
    ? names[0] as JsonTag
    : undefined;
}

/** Returns the name of a well-formed tag. Any other object, such as `{"object":"invoice"}`, is ordinary data. */
export function validTag(value: object): JsonTag | undefined {
  const name = tagName(value);
  if (name === undefined) return undefined;
  const content = (value as JsonFields)[name];
  return isValidContent(name, content) ? name : undefined;
}

function isValidContent(name: JsonTag, content: unknown): boolean {
  if (name === "object") return typeof content === "object" && content !== null && !Array.isArray(content);
  if (typeof content !== "string") return name === "real" && /^(?:number|bigint)$/.test(typeof content);
  if (name === "base64") return isBase64(content);
  return (name === "int64" ? INTEGER : REAL).test(content);
}

/**
 * Converts parsed tagged JSON to plain JSON text. Integers are written in full, without rounding.
 * @param unsupported returns the text for a tag that has no plain form: bytes, NaN or an infinity
 */
export function toPlainText(json: unknown, unsupported: (tag: object) => string): string {
  if (typeof json !== "object" || json === null) return JSON.stringify(json);
  const tag = validTag(json);
  const content = tag === undefined ? json : (json as JsonFields)[tag];
  if (tag === "int64") return (content as string).replace(/^\+?(-?)0*(?=\d)/, "$1").replace(/^-0$/, "0");
  if (tag === "base64" || (tag === "real" && !Number.isFinite(Number(content)))) return unsupported(json);
  if (tag === "real") return Object.is(Number(content), -0) ? "-0.0" : String(Number(content));
  const isArray = Array.isArray(content);
  const parts: string[] = [];
  for (const [name, value] of Object.entries(content as object)) {
    parts.push((isArray ? "" : `${JSON.stringify(name)}:`) + toPlainText(value, unsupported));
  }
  return isArray ? `[${parts.join(",")}]` : `{${parts.join(",")}}`;
}

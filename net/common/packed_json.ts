/**
 * Converts values to and from tagged JSON (`core/base/json/json_tags.ts`), the encoding for procedures, jobs and
 * the cache. These functions also run inside modules, so they use only core JavaScript and no platform APIs.
 */
import { decodeBytes, encodeBytes } from "../../core/base/base64.ts";
import { type JsonFields, tagName, validTag } from "../../core/base/json/json_tags.ts";
import { warnOnce } from "./warn_once.ts";
import { dateJson, plainDate } from "./plain_date.ts";

/**
 * Built-in classes that cannot be serialized, because their data is not in enumerable properties. Each entry
 * includes advice on what to pass instead.
 */
const OPAQUE: readonly (readonly [type: abstract new (...args: never) => object, advice: string])[] = [
  [Set, "use an array: [...set]"],
  [Map, "use Object.fromEntries(map) or [...map]"],
  [Error, "use its fields: { name, message }"],
  [ArrayBuffer, "use new Uint8Array(buffer)"],
  [RegExp, "use its source string"],
  [Promise, "use the value that it resolves to"],
  [String, "use the primitive value"],
  [Number, "use the primitive value"],
  [Boolean, "use the primitive value"],
];

/** The location that `pack` has reached within the value, used for error messages and cycle detection. */
interface Position {
  readonly root: string;
  readonly keys: (string | number)[];
  readonly ancestors: object[];
}

/**
 * Converts a value to a form that `JSON.stringify` accepts and `unpack` can restore. Like `JSON.stringify`,
 * this function calls `toJSON` and omits properties that are undefined, functions or symbols.
 * @param root the name of the value, for error messages
 * @throws TypeError if a value cannot be represented in JSON. The message gives the value's path.
 */
export function pack(value: unknown, root = "value"): unknown {
  return packAt(value, { root, keys: [], ancestors: [] });
}

function packAt(value: unknown, at: Position): unknown {
  switch (typeof value) {
    case "bigint":
      return { int64: String(value) };
    case "number":
      return Number.isFinite(value) && !Object.is(value, -0)
        ? value
        : { real: Object.is(value, -0) ? "-0.0" : String(value) };
    case "object": {
      if (value === null) return null;
      if (at.ancestors.includes(value)) throw unsupported(at, "a circular reference", "use an id instead");
      at.ancestors.push(value);
      const packed = packObject(value, at);
      at.ancestors.pop();
      return packed;
    }
    case "function":
    case "symbol":
      throw unsupported(at, `a ${typeof value}`, "remove it");
    default:
      return value;
  }
}

function packObject(value: object, at: Position): unknown {
  if (Array.isArray(value)) {
    const items: unknown[] = [];
    for (let i = 0; i < value.length; i++) {
      at.keys.push(i);
      items.push(packAt(value[i], at) ?? null);
      at.keys.pop();
    }
    return items;
  }
  const prototype = Object.getPrototypeOf(value) as object | null;
  const isInstance = prototype !== Object.prototype && prototype !== null;
  const kind = isInstance ? kindOf(value) : "Object";
  if (kind === "Uint8Array") return { base64: encodeBytes(value as Uint8Array) };
  const date = isInstance ? plainDate(value) : undefined;
  if (Number.isNaN(date?.getTime())) throw unsupported(at, "an invalid Date", "use a valid date or null");
  const { toJSON } = value as { toJSON?: unknown };
  if (typeof toJSON === "function") {
    const json: unknown = toJSON.call(value);
    return packAt(date === undefined ? json : dateJson(json, date), at);
  }
  const advice = isInstance ? adviceFor(value, kind, prototype) : undefined;
  if (advice !== undefined) {
    throw unsupported(at, `an instance of ${value.constructor?.name || kind}`, advice);
  }
  // A plain object would lose a property called "__proto__".
  const packed = Object.create(null) as JsonFields;
  for (const name of Object.keys(value)) {
    const property = (value as JsonFields)[name];
    if (typeof property === "function" || typeof property === "symbol") {
      // An instance's bound methods are own properties, but they are clearly not data.
      if (!isInstance) {
        warnOnce(
          `the property ${
            JSON.stringify(name)
          } is omitted, because JSON cannot represent a ${typeof property}`,
        );
      }
      continue;
    }
    at.keys.push(name);
    const field = packAt(property, at);
    at.keys.pop();
    if (field !== undefined) packed[name] = field;
  }
  return tagName(packed) === undefined ? packed : { object: packed };
}

/** Unlike `instanceof`, this also recognizes built-in objects from another realm. */
function kindOf(value: object): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

/**
 * Returns advice for an instance that cannot be serialized, or undefined if its own properties hold all of
 * its data.
 */
function adviceFor(value: object, kind: string, prototype: object): string | undefined {
  if (ArrayBuffer.isView(value)) return "use a Uint8Array or an array";
  const known = OPAQUE.find(([type]) => value instanceof type || kind === type.name);
  if (known !== undefined) return known[1];
  if (Object.keys(value).length > 0) return undefined;
  const hasGetters = Object.entries(Object.getOwnPropertyDescriptors(prototype))
    .some(([name, { get }]) => get !== undefined && name !== "__proto__");
  const hasHiddenContents = kind !== "Object" || Symbol.iterator in value || hasGetters;
  return hasHiddenContents ? "copy its contents to a plain object or an array" : undefined;
}

function unsupported({ root, keys }: Position, what: string, advice: string): TypeError {
  const steps = keys.map((key) =>
    typeof key === "string" && /^[A-Za-z_$][\w$]*$/.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`
  );
  const path = (root + steps.join("")).replace(/^\./, "");
  return new TypeError(`${path} is ${what}, which JSON cannot represent; ${advice}`);
}

/**
 * Restores a packed value. This function never throws. It treats malformed tags as ordinary objects, and deep
 * nesting cannot overflow its stack.
 * @param json the result of `JSON.parse`, which is modified in place
 */
export function unpack(json: unknown): unknown {
  if (typeof json !== "object" || json === null) return json;
  const root: JsonFields = { json };
  const pending = [root];
  for (let fields = pending.pop(); fields !== undefined; fields = pending.pop()) {
    for (const name of Object.keys(fields)) {
      const value = fields[name];
      if (typeof value !== "object" || value === null) continue;
      const tag = validTag(value);
      const content = tag === undefined ? value : (value as JsonFields)[tag];
      if (tag === undefined || tag === "object") pending.push(content as JsonFields);
      if (tag !== undefined) Object.defineProperty(fields, name, { value: fromTag(tag, content) });
    }
  }
  return root.json;
}

function fromTag(tag: string, content: unknown): unknown {
  if (tag === "int64") return BigInt(content as string);
  if (tag === "real") return Number(content);
  return tag === "base64" ? decodeBytes(content as string) : content;
}

/**
 * The control part of a frame is one msgpack array of scalars in a fixed order. Nested arrays and maps are
 * not allowed, so the memory needed to decode it is bounded by its length.
 */
import { Decoder, Encoder } from "@msgpack/msgpack";
import { LIMITS } from "../../../core/base/limits.ts";
import { messageOf } from "../../../core/base/thrown.ts";
import { WireError } from "./wire_error.ts";
import { decodeSmallFields, encodeSmallFields } from "./small_fields.ts";

export type ControlValue = number | string | boolean | null | Uint8Array;

const encoder = new Encoder();
const decoder = new Decoder({
  maxArrayLength: 0,
  maxMapLength: 0,
  maxExtLength: 0,
  maxStrLength: LIMITS.peerFrameBytesMax,
  maxBinLength: LIMITS.peerFrameBytesMax,
});

export function encodeControl(fields: readonly ControlValue[]): Uint8Array {
  return encodeSmallFields(fields) ?? encoder.encode(fields);
}

/**
 * Reads the fields of a control part in order. Each read throws a WireError that names the field if its value
 * is invalid.
 */
export class ControlReader {
  readonly #what: string;
  readonly #fields: readonly unknown[];
  #next = 0;

  /** @param what the frame's name, for error messages */
  constructor(control: Uint8Array, what: string) {
    this.#what = what;
    this.#fields = decodeSmallFields(control) ?? decodeFields(control, what);
  }

  get remaining(): number {
    return this.#fields.length - this.#next;
  }

  /** Reads an integer from 0 to `max`. */
  unsigned(field: string, max: number = Number.MAX_SAFE_INTEGER): number {
    const value = this.#take(field);
    if (typeof value !== "number" || !Number.isSafeInteger(value) || value < 0 || value > max) {
      throw this.#error(field, `an integer from 0 to ${max}`, value);
    }
    return value;
  }

  boolean(field: string): boolean {
    const value = this.#take(field);
    if (typeof value !== "boolean") throw this.#error(field, "true or false", value);
    return value;
  }

  /** @param lengthMax the maximum length in UTF-16 code units */
  text(field: string, lengthMax: number): string {
    const value = this.#take(field);
    if (typeof value !== "string" || value.length > lengthMax) {
      throw this.#error(field, `a string of at most ${lengthMax} characters`, value);
    }
    return value;
  }

  /** Returns a view of the frame, not a copy. */
  bytes(field: string, lengthMax: number): Uint8Array {
    const value = this.#take(field);
    if (!(value instanceof Uint8Array) || value.byteLength > lengthMax) {
      throw this.#error(field, `at most ${lengthMax} bytes`, value);
    }
    return value;
  }

  /** Returns undefined if the next field is nil, and otherwise calls `read`. */
  optional<T>(read: () => T): T | undefined {
    if (this.#fields[this.#next] !== null) return read();
    this.#next += 1;
    return undefined;
  }

  /** Throws if any fields remain unread. The negotiated version determines the exact number of fields. */
  end(): void {
    if (this.remaining !== 0) {
      throw new WireError(`Cannot read ${this.#what}: it has ${this.remaining} extra fields`);
    }
  }

  #take(field: string): unknown {
    if (this.remaining === 0) throw new WireError(`Cannot read ${this.#what}: field ${field} is missing`);
    const value = this.#fields[this.#next];
    this.#next += 1;
    return value;
  }

  #error(field: string, expected: string, found: unknown): WireError {
    return new WireError(`Cannot read ${this.#what}: ${field} must be ${expected}, not ${describe(found)}`);
  }
}

function decodeFields(control: Uint8Array, what: string): unknown[] {
  const { length, offset } = arrayHead(control, what);
  const fields: unknown[] = [];
  try {
    for (const value of decoder.decodeMulti(control.subarray(offset))) fields.push(value);
  } catch (error) {
    throw new WireError(`Cannot read ${what}: its control part is not flat msgpack: ${messageOf(error)}`);
  }
  if (fields.length !== length) {
    throw new WireError(
      `Cannot read ${what}: it has ${fields.length} fields, but its array header declares ${length}`,
    );
  }
  return fields;
}

/** https://github.com/msgpack/msgpack/blob/master/spec.md#array-format-family */
function arrayHead(control: Uint8Array, what: string): { length: number; offset: number } {
  const view = new DataView(control.buffer, control.byteOffset, control.byteLength);
  const first = control.byteLength === 0 ? 0 : view.getUint8(0);
  if (first >= 0x90 && first <= 0x9f) return { length: first - 0x90, offset: 1 };
  if (first === 0xdc && control.byteLength >= 3) return { length: view.getUint16(1), offset: 3 };
  if (first === 0xdd && control.byteLength >= 5) return { length: view.getUint32(1), offset: 5 };
  throw new WireError(`Cannot read ${what}: its control part is not a msgpack array`);
}

function describe(value: unknown): string {
  if (typeof value === "string") return `a string of ${value.length} characters`;
  if (value instanceof Uint8Array) return `${value.byteLength} bytes`;
  return typeof value === "object" && value !== null ? "an object" : String(value);
}

import { Buffer } from "node:buffer";
import type { SqlParameter } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";
import type { PayloadReader } from "./payload_reader.ts";

/** A parameter's type code combined with its unsigned flag. */
export type ParameterType = number;

const UNSIGNED = 0x8000;
const STRICT_UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * Reads the parameters of COM_STMT_EXECUTE.
 * @param types the types from the previous execution, which the client need not resend
 * @param sent the values sent earlier in chunks with COM_STMT_SEND_LONG_DATA
 * @returns the values, and the types for the next execution
 */
export function readParameters(
  reader: PayloadReader,
  count: number,
  types: readonly ParameterType[],
  sent: ReadonlyMap<number, readonly Uint8Array[]>,
): { readonly values: readonly SqlParameter[]; readonly types: readonly ParameterType[] } {
  if (count === 0) return { values: [], types };
  const nulls = reader.bytes((count + 7) >> 3);
  const isBound = reader.u8() === 1;
  const own = isBound ? Array.from({ length: count }, () => reader.u16()) : types;
  const values = Array.from({ length: count }, (_, at) => {
    const [type, chunks] = [own[at], sent.get(at)];
    // A NULL needs no type, and Connector/J sends none until some value is not NULL.
    if (chunks === undefined && (nulls[at >> 3]! & (1 << (at & 7))) !== 0) return null;
    if (type === undefined) {
      throw new MysqlFailure(1210, "HY000", "The types of the parameters were never sent");
    }
    return chunks === undefined ? readValue(reader, type) : textOrBlob(Buffer.concat(chunks), type & 0xff);
  });
  return { values, types: own };
}

export function isDateType(type: ParameterType): boolean {
  return (type & 0xff) === 10;
}

function readValue(reader: PayloadReader, type: ParameterType): SqlParameter {
  const isSigned = (type & UNSIGNED) === 0;
  const code = type & 0xff;
  switch (code) {
    case 1:
      return isSigned ? reader.view(1).getInt8(0) : reader.u8();
    case 2:
    case 13:
      return isSigned ? reader.view(2).getInt16(0, true) : reader.u16();
    case 3:
    case 9:
      return isSigned ? reader.u32() | 0 : reader.u32();
    case 8: {
      const low = reader.u32();
      const high = isSigned ? reader.u32() | 0 : reader.u32();
      const number = high * 2 ** 32 + low;
      if (Number.isSafeInteger(number)) return number;
      const value = (BigInt(high) << 32n) + BigInt(low);
      if (value >= 2n ** 63n) {
        throw new MysqlFailure(1264, "22003", `${value} is out of range for a signed 64-bit integer`);
      }
      return value;
    }
    // JavaScript clients send all numbers as floats, so a float without a fraction is bound as an integer.
    case 4:
      return reader.view(4).getFloat32(0, true);
    case 5:
      return reader.view(8).getFloat64(0, true);
    case 6:
      return null;
    case 7:
    case 10:
    case 12:
      return readDateTime(reader, isDateType(type));
    case 11:
      return readTime(reader);
    default:
      return textOrBlob(reader.counted(), code);
  }
}

/** Clients send both text and blobs as strings. A value is a blob if it has a blob type or is not valid UTF-8. */
function textOrBlob(bytes: Uint8Array, code: number): string | Uint8Array {
  const isBlob = code >= 249 && code <= 252;
  try {
    return isBlob ? Uint8Array.from(bytes) : STRICT_UTF8.decode(bytes);
  } catch {
    return Uint8Array.from(bytes);
  }
}

const two = (value: number): string => String(value).padStart(2, "0");

function readDateTime(reader: PayloadReader, isDate: boolean): string {
  const length = reader.u8();
  const date = length >= 4
    ? `${String(reader.u16()).padStart(4, "0")}-${two(reader.u8())}-${two(reader.u8())}`
    : "0000-00-00";
  if (isDate) {
    // MariaDB's JDBC driver sends a date with a time of day, which MySQL ignores.
    reader.skip(Math.max(length - 4, 0));
    return date;
  }
  if (length < 7) return `${date} 00:00:00`;
  const time = `${two(reader.u8())}:${two(reader.u8())}:${two(reader.u8())}`;
  return `${date} ${time}${length >= 11 ? fraction(reader.u32()) : ""}`;
}

function readTime(reader: PayloadReader): string {
  const length = reader.u8();
  if (length < 8) return "00:00:00";
  const sign = reader.u8() === 1 ? "-" : "";
  const hours = reader.u32() * 24 + reader.u8();
  const time = `${sign}${two(hours)}:${two(reader.u8())}:${two(reader.u8())}`;
  return `${time}${length >= 12 ? fraction(reader.u32()) : ""}`;
}

/**
 * Formats fractional seconds the way clients write them in literals, so that a parameter equals the
 * corresponding literal. A whole number of milliseconds is written with three digits.
 */
function fraction(microseconds: number): string {
  return microseconds === 0 ? "" : `.${String(microseconds).padStart(6, "0").replace(/000$/, "")}`;
}

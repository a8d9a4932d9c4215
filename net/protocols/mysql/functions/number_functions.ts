import { Buffer } from "node:buffer";
import { Decimal } from "decimal.js";
import type { SqlValue } from "../../../../core/sql/values.ts";
import { MysqlFailure, unsupported } from "../failure.ts";
import { decimalOf, digitsOf, isInt64, numberOfDigits } from "../values/decimals.ts";
import { DECIMAL_SCALE_MAX } from "../values/types.ts";
import {
  bitsOf,
  bytesOf,
  flag,
  type Functions,
  type Given,
  lenient,
  numberOf,
  strict,
  textOf,
  wholeOf,
} from "./arguments.ts";

const IPV4 = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})$/;
/** A string longer than this cannot be an IP address, so it is rejected without being parsed. */
const ADDRESS_LENGTH_MAX = 64;
/** No double has a digit beyond this many places on either side of the point. */
const PLACES_MAX = 330;

export type Rounding = "round" | "truncate" | "floor" | "ceil";

const ROUNDINGS: ReadonlyMap<string, Decimal.Rounding> = new Map([
  ["truncate", Decimal.ROUND_DOWN],
  ["floor", Decimal.ROUND_FLOOR],
  ["ceil", Decimal.ROUND_CEIL],
]);

/** Locales with their thousands separator and decimal point in MySQL. */
const LOCALES: readonly (readonly [RegExp, thousands: string, point: string])[] = [
  [/^(?:en_(?!IN)..|es_MX|he_IL|ja_JP|ko_KR|th_TH|zh_..)$/i, ",", "."],
  [/^(?:da_DK|de_BE|de_DE|es_AR|es_ES|hu_HU|id_ID|nb_NO|ro_RO|tr_TR|uk_UA|vi_VN)$/i, ".", ","],
  [/^(?:de_AT|fr_..|it_IT|nl_NL|pl_PL|pt_..)$/i, "", ","],
  [/^(?:cs_CZ|fi_FI|ru_RU|sv_SE)$/i, " ", ","],
  [/^de_CH$/i, "'", "."],
];

export const NUMBER_FUNCTIONS: Functions = {
  bin: strict(1, "executor", ([value]) => converted(textOf(value), 10, 2)),
  oct: strict(1, "executor", ([value]) => converted(textOf(value), 10, 8)),
  bit_count: strict(1, "executor", ([value]) => {
    const count = (bits: number | bigint): number => bits.toString(2).replaceAll("0", "").length;
    return value instanceof Uint8Array
      ? value.reduce((sum, byte) => sum + count(byte), 0)
      : count(bitsOf(value!));
  }),
  conv: strict(3, "executor", ([value, from, to]) => converted(textOf(value), wholeOf(from), wholeOf(to))),
  cot: strict(1, "executor", ([value]) => finite("cot", 1 / Math.tan(numberOf(value)))),
  exp: strict(1, "executor", ([value]) => finite("exp", Math.exp(numberOf(value)))),
  log_argument: strict(2, "executor", ([value, isBase]) => {
    const number = numberOf(value);
    if (number > 0 && !(isBase === 1 && number === 1)) return number;
    throw new MysqlFailure(3020, "2201E", `Invalid argument for logarithm: ${number}`);
  }),
  pow: strict(2, "executor", ([base, exponent]) => finite("pow", numberOf(base) ** numberOf(exponent))),
  format: lenient(
    [2, 3],
    "executor",
    ([value = null, places = null, locale]) =>
      value === null || places === null ? null : formatted(value, wholeOf(places), textOf(locale ?? "en_US")),
  ),
  round: strict(
    [1, 2],
    "inline",
    ([value, places = 0]) => numberOfDigits(plainDigits(rounded(value!, places, "round"))),
  ),
  truncate: strict(
    2,
    "inline",
    ([value, places]) => numberOfDigits(plainDigits(rounded(value!, places!, "truncate"))),
  ),
  decimal_round: strict(
    4,
    "inline",
    ([value, places, how, scale]) => digitsOf(rounded(value!, places!, how!), scaleOf(scale)),
  ),
  /** Rounds to an integer. If the integer does not fit in 64 bits, it is returned as a string. */
  decimal_whole: strict(2, "inline", ([value, how]) => {
    const digits = digitsOf(rounded(value!, 0, how!), 0);
    return isInt64(BigInt(digits)) ? BigInt(digits) : digits;
  }),
  /**
   * Clamps a number to the range of DECIMAL(precision, scale). In strict mode, an out-of-range number is an
   * error.
   */
  decimal_clamp: strict(4, "inline", ([value, precision, scale, isStrict]) => {
    const [number, places] = [decimalOf(value!), scaleOf(scale)];
    const most = decimalOf(`1e${wholeOf(precision) - places}`).minus(`1e-${places}`);
    if (isStrict === 1 && number.abs().greaterThan(most)) {
      throw new MysqlFailure(
        1264,
        "22003",
        `Out of range value ${number} for DECIMAL(${precision},${scale})`,
      );
    }
    return digitsOf(number.clampedTo(most.negated(), most), places);
  }),
  double_round: strict(
    3,
    "inline",
    ([value, places, how]) => roundedDouble(numberOf(value), wholeOf(places), how === "truncate"),
  ),
  inet_aton: strict(1, "executor", ([text]) => {
    const parts = textOf(text).split(".", 5);
    if (parts.length > 4 || parts.some((part) => !/^\d+$/.test(part) || Number(part) > 255)) return null;
    const last = Number(parts.pop());
    return parts.reduce((sum, part, at) => sum + Number(part) * 256 ** (3 - at), 0) + last;
  }),
  inet_ntoa: strict(1, "executor", ([value]) => {
    const number = numberOf(value);
    if (number < 0 || number > 0xffff_ffff) return null;
    return [24, 16, 8, 0].map((shift) => (number >>> shift) & 255).join(".");
  }),
  inet6_aton: strict(1, "executor", ([text]) => addressBytes(textOf(text))),
  inet6_ntoa: strict(1, "executor", ([bytes]) => addressText(Buffer.from(bytesOf(bytes!)))),
  is_ipv4: strict(
    1,
    "executor",
    ([text]) => flag(IPV4.test(textOf(text)) && addressBytes(textOf(text)) !== null),
  ),
  is_ipv6: strict(
    1,
    "executor",
    ([text]) => flag(textOf(text).includes(":") && addressBytes(textOf(text)) !== null),
  ),
  rand: {
    ...lenient(2, "executor", ([row, seed]) => {
      if (lastRandom.seed !== wholeOf(seed) || lastRandom.row !== wholeOf(row) - 1) {
        lastRandom = { ...seeded(wholeOf(seed)), row: -1 };
      }
      while (lastRandom.row < wholeOf(row)) lastRandom = nextRandom(lastRandom);
      return lastRandom.first / RANDOM_MAX;
    }),
    isDeterministic: false,
    countsRows: true,
  },
};

const RANDOM_MAX = 0x3fff_ffff;
interface Random {
  readonly seed: number;
  readonly row: number;
  readonly first: number;
  readonly second: number;
}

/**
 * Seeds the generator. As in MySQL, `RAND(5)` always yields the same sequence, which applications use to
 * paginate a shuffled list.
 */
function seeded(seed: number): Omit<Random, "row"> {
  const bits = BigInt.asUintN(32, BigInt(seed));
  const max = BigInt(RANDOM_MAX);
  const first = Number(BigInt.asUintN(32, bits * 0x10001n + 55_555_555n) % max);
  return { seed, first, second: Number(BigInt.asUintN(32, bits * 0x1000_0001n) % max) };
}

function nextRandom({ seed, row, first, second }: Random): Random {
  const next = (first * 3 + second) % RANDOM_MAX;
  return { seed, row: row + 1, first: next, second: (next + second + 33) % RANDOM_MAX };
}

let lastRandom: Random = { ...seeded(0), row: -1 };

function converted(text: string, from: number, to: number): string | null {
  const [base, target] = [Math.abs(from), Math.abs(to)];
  if (text === "" || base < 2 || base > 36 || target < 2 || target > 36) return null;
  const [, sign, digits = ""] = /^\s*([+-]?)([\da-z]*)/i.exec(text) ?? [];
  let value = 0n;
  for (const digit of digits) {
    const number = Number.parseInt(digit, base);
    if (Number.isNaN(number) || value >= 2n ** 64n) break;
    value = value * BigInt(base) + BigInt(number);
  }
  if (value >= 2n ** 64n) value = 2n ** 64n - 1n;
  const bits = sign === "-" ? BigInt.asUintN(64, -value) : value;
  return (to < 0 ? BigInt.asIntN(64, bits) : bits).toString(target).toUpperCase();
}

function finite(name: string, result: number): number {
  if (Number.isFinite(result)) return result;
  throw new MysqlFailure(1690, "22003", `DOUBLE value is out of range in ${name}()`);
}

function scaleOf(value: SqlValue | undefined): number {
  return Math.max(0, Math.min(wholeOf(value), DECIMAL_SCALE_MAX));
}

/** Rounds in decimal, so 1.005 becomes 1.01. If `places` is negative, rounds to tens, hundreds and so on. */
function rounded(value: Given, places: Given, how: Given): Decimal {
  const unit = `1e${-Math.max(-PLACES_MAX, Math.min(wholeOf(places), PLACES_MAX))}`;
  const mode = ROUNDINGS.get(textOf(how)) ?? Decimal.ROUND_HALF_UP;
  return decimalOf(value).dividedBy(unit).toDecimalPlaces(0, mode).times(unit);
}

/** Prints a number without an exponent. */
function plainDigits(number: Decimal, places?: number): string {
  return number.clampedTo(-Number.MAX_VALUE, Number.MAX_VALUE).toFixed(places);
}

function roundedDigits(value: Given, places: number, isRounded: boolean): string {
  return plainDigits(rounded(value, places, isRounded ? "round" : "truncate"), places);
}

/** Rounds in binary floating point, with halves to even, exactly as MySQL does. */
function roundedDouble(value: number, places: number, isTruncated: boolean): number {
  const unit = Number(`1e${Math.min(Math.abs(places), PLACES_MAX)}`);
  const scaled = places < 0 ? value / unit : value * unit;
  if (!Number.isFinite(scaled)) return value;
  const isHalf = Math.abs(scaled % 1) === 0.5;
  const whole = isTruncated ? Math.trunc(scaled) : isHalf ? 2 * Math.round(scaled / 2) : Math.round(scaled);
  return places >= 0 ? whole / unit : whole === 0 ? whole : whole * unit;
}

function formatted(value: Given, places: number, locale: string): string {
  const [, thousands, point] = LOCALES.find(([names]) => names.test(locale)) ?? [];
  if (thousands === undefined) throw unsupported(`FORMAT with the locale '${locale.slice(0, 16)}'`);
  const [whole = "", fraction] = roundedDigits(value, scaleOf(places), true).split(".");
  const grouped = whole.replace(/\B(?=(?:\d{3})+$)/g, thousands);
  return fraction === undefined ? grouped : grouped + point + fraction;
}

/** Parses an IPv4 or IPv6 address into 4 or 16 bytes. */
function addressBytes(text: string): Uint8Array | null {
  if (text.length > ADDRESS_LENGTH_MAX) return null;
  const four = IPV4.exec(text)?.slice(1).map(Number);
  if (four !== undefined) return four.some((part) => part > 255) ? null : Buffer.from(four);
  const [, before, dotted] = /^(.*:)(\d+\.\d+\.\d+\.\d+)$/.exec(text) ?? [];
  const tail = dotted === undefined ? undefined : addressBytes(dotted);
  if (tail === null) return null;
  const whole = tail === undefined
    ? text
    : before + Buffer.from(tail).toString("hex").replace(/(....)/, "$1:");
  const halves = whole.split("::");
  const groups = halves.map((half) => half === "" ? [] : half.split(":"));
  const count = groups.flat().length;
  const isWhole = halves.length === 1 ? count === 8 : halves.length === 2 && count < 8;
  if (!isWhole || groups.flat().some((group) => !/^[\da-f]{1,4}$/i.test(group))) return null;
  const [first = [], last = []] = groups;
  const all = [...first, ...new Array<string>(8 - count).fill("0"), ...last];
  return Buffer.from(all.map((group) => group.padStart(4, "0")).join(""), "hex");
}

function addressText(bytes: Buffer): string | null {
  if (bytes.length === 4) return bytes.join(".");
  if (bytes.length !== 16) return null;
  const groups = Array.from({ length: 8 }, (_, at) => bytes.readUInt16BE(at * 2).toString(16));
  const isOld = /^(?:0,){5}(?:0|ffff)$/.test(String(groups.slice(0, 6))) && groups[6] !== "0";
  if (isOld) return `::${groups[5] === "ffff" ? "ffff:" : ""}${bytes.subarray(12).join(".")}`;
  const text = groups.join(":");
  const longest = (text.match(/\b0(?::0)+\b/g) ?? []).reduce((a, b) => b.length > a.length ? b : a, "");
  if (longest === "") return text;
  const at = text.indexOf(longest);
  return `${text.slice(0, at).replace(/:$/, "")}::${text.slice(at + longest.length).replace(/^:/, "")}`;
}

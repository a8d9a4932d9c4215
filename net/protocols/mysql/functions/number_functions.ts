import { Buffer } from "node:buffer";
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
  unsigned,
  wholeOf,
} from "./arguments.ts";

const IPV4 = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})$/;
/** The maximum number of decimal places that MySQL prints. */
const DECIMALS_MAX = 30;

export const NUMBER_FUNCTIONS: Functions = {
  bin: strict(1, ([value]) => bitsOf(value!).toString(2)),
  oct: strict(1, ([value]) => bitsOf(value!).toString(8)),
  bit_count: strict(1, ([value]) => bitsOf(value!).toString(2).replaceAll("0", "").length),
  conv: strict(3, ([value, from, to]) => converted(textOf(value), wholeOf(from), wholeOf(to))),
  format: strict([2, 3], ([value, decimals]) => formatted(value!, wholeOf(decimals))),
  round: strict([1, 2], ([value, decimals = 0]) => cut(value!, wholeOf(decimals), true)),
  truncate: strict(2, ([value, decimals]) => cut(value!, wholeOf(decimals), false)),
  inet_aton: strict(1, ([text]) => {
    const parts = textOf(text).split(".");
    if (parts.length > 4 || parts.some((part) => !/^\d+$/.test(part) || Number(part) > 255)) return null;
    const last = Number(parts.pop());
    return parts.reduce((sum, part, at) => sum + Number(part) * 256 ** (3 - at), 0) + last;
  }),
  inet_ntoa: strict(1, ([value]) => {
    const number = numberOf(value);
    if (number < 0 || number > 0xffff_ffff) return null;
    return [24, 16, 8, 0].map((shift) => (number >>> shift) & 255).join(".");
  }),
  inet6_aton: strict(1, ([text]) => addressBytes(textOf(text))),
  inet6_ntoa: strict(1, ([bytes]) => addressText(Buffer.from(bytesOf(bytes!)))),
  is_ipv4: lenient(1, ([text]) => flag(IPV4.test(textOf(text)) && addressBytes(textOf(text)) !== null)),
  is_ipv6: lenient(1, ([text]) => flag(textOf(text).includes(":") && addressBytes(textOf(text)) !== null)),
  rand: {
    ...lenient(2, ([row, seed]) => {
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
  if (base < 2 || base > 36 || target < 2 || target > 36) return null;
  const [, sign, digits = ""] = /^\s*([+-]?)([\da-z]*)/i.exec(text) ?? [];
  let value = 0n;
  for (const digit of digits) {
    const number = Number.parseInt(digit, base);
    if (Number.isNaN(number)) break;
    value = value * BigInt(base) + BigInt(number);
  }
  if (value >= 2n ** 64n) value = 2n ** 64n - 1n;
  const bits = sign === "-" ? BigInt.asUintN(64, -value) : value;
  return (to < 0 ? BigInt.asIntN(64, bits) : bits).toString(target).toUpperCase();
}

/** Formats a number without an exponent. */
function digitsOf(value: Given): string {
  if (typeof value === "bigint") return String(value);
  const number = numberOf(value);
  const text = String(number);
  return text.includes("e")
    ? number.toLocaleString("en-US", { useGrouping: false, maximumFractionDigits: 20 })
    : text;
}

/** Rounds the decimal representation rather than the double, so 1.005 rounds to 1.01 at two decimal places. */
export function roundedDigits(value: Given, decimals: number, isRounded: boolean): string {
  const [, sign = "", whole = "0", fraction = ""] = /^(-?)(\d+)(?:\.(\d+))?$/.exec(digitsOf(value)) ?? [];
  const places = Math.max(decimals, 0);
  const kept = BigInt(whole + fraction.slice(0, places).padEnd(places, "0"));
  let digits = kept + (isRounded && (fraction[places] ?? "0") >= "5" ? 1n : 0n);
  if (decimals < 0) {
    const unit = 10n ** BigInt(Math.min(-decimals, 40));
    digits = (BigInt(whole) + (isRounded ? unit / 2n : 0n)) / unit * unit;
  }
  const text = String(digits).padStart(places + 1, "0");
  const number = places === 0 ? text : `${text.slice(0, -places)}.${text.slice(-places)}`;
  return digits === 0n ? number : sign + number;
}

function cut(value: Given, decimals: number, isRounded: boolean): number | bigint {
  const text = roundedDigits(value, Math.min(decimals, DECIMALS_MAX), isRounded);
  return /^-?\d{16,19}$/.test(text) ? unsigned(BigInt(text)) : Number(text);
}

function formatted(value: Given, decimals: number): string {
  const text = roundedDigits(value, Math.max(0, Math.min(decimals, DECIMALS_MAX)), true);
  const [whole = "", fraction] = text.split(".");
  const grouped = whole.replace(/\B(?=(?:\d{3})+$)/g, ",");
  return fraction === undefined ? grouped : `${grouped}.${fraction}`;
}

/** Parses an IPv4 or IPv6 address into 4 or 16 bytes. */
function addressBytes(text: string): Uint8Array | null {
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

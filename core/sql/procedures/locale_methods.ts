/** QuickJS ignores the locale and options of `toLocale…` and `localeCompare`. These replacements use the host's `Intl`. */
import { RecentMap } from "../../base/collections/recent_map.ts";
import { runtimeOffsetMs } from "../everyday/runtime_offset.ts";
import { zoneRules } from "../everyday/zone_rules.ts";
import { ASCII_ORDER, letterRank } from "./letter_ranks.ts";

/** Defaults that do not depend on the node's environment. */
const [DEFAULT_LOCALE, DEFAULT_TIME_ZONE] = ["en-US", "UTC"];
/**
 * The maximum JSON length of the locales and options. ICU cannot be interrupted while it parses these values,
 * so their size must be limited. Realistic values are far shorter.
 */
const SETTINGS_LENGTH_MAX = 2_048;
/**
 * The number of formatters to cache. Creating a formatter costs about as much as using it 50 times, and a
 * module needs only a few.
 */
const FORMATTERS_MAX = 64;

/**
 * Installs the locale methods in QuickJS before the module loads. The `host` argument is a function that
 * calls `runLocaleMethod`.
 *
 * A formatting method that is called without arguments still returns QuickJS's own output. The standard
 * allows any format in that case. String comparisons stay inside QuickJS if the first differing character is
 * ASCII or a common letter. Calling the host would make sorting several times slower.
 */
export const INSTALL_LOCALE_METHODS = `(host) => {
  const { parse, stringify } = JSON;
  const call = (method, locales, options, values) => {
    const { result, name, message } = parse(host(stringify([method, locales ?? [], options ?? {}]), stringify(values)));
    if (name === undefined) return result;
    throw new (name === "TypeError" ? TypeError : RangeError)(message);
  };
  const define = (owner, name, value) =>
    Object.defineProperty(owner, name, { value, writable: true, configurable: true });
  const replace = (owner, name, format) => {
    const original = owner[name];
    define(owner, name, function (locales, options) {
      return locales === undefined && options === undefined ? original.call(this) : format(this, locales, options);
    });
  };
  const delegate = ({ prototype }, name, method, toText) =>
    replace(prototype, name, (value, locales, options) => call(method, locales, options, [toText(value)]));
  const time = (date) => String(Date.prototype.getTime.call(date));
  delegate(Date, "toLocaleString", "dateTime", time);
  delegate(Date, "toLocaleDateString", "date", time);
  delegate(Date, "toLocaleTimeString", "time", time);
  delegate(Number, "toLocaleString", "number", (number) => Object.is(+number, -0) ? "-0" : String(+number));
  delegate(BigInt, "toLocaleString", "bigint", String);
  delegate(String, "toLocaleLowerCase", "lowerCase", String);
  delegate(String, "toLocaleUpperCase", "upperCase", String);
  for (const owner of [Array.prototype, Object.getPrototypeOf(Uint8Array.prototype)]) {
    replace(owner, "toLocaleString", (list, locales, options) =>
      Array.from(list, (each) => each?.toLocaleString(locales, options) ?? "").join(","));
  }
  const ORDER = ${JSON.stringify(ASCII_ORDER)};
  const ranks = { undefined: -1 }; // The end of a string sorts first.
  for (let i = 0; i < ORDER.length; i++) ranks[ORDER[i]] = ranks[ORDER[i].toUpperCase()] = i;
  const rank = (character) => ranks[character] ??= call("rank", undefined, undefined, [character]) ?? NaN;
  define(String.prototype, "localeCompare", function (other, locales, options) {
    "use strict";
    if (this === undefined || this === null) throw new TypeError("Cannot call localeCompare on " + this);
    const a = \`\${this}\`, b = \`\${other}\`;
    if (options === undefined && (locales === undefined || locales === "en" || locales === "en-US")) {
      if (a === b) return 0;
      for (let i = 0, byCase = 0, isAscii = true; ; i++) {
        const x = a[i], y = b[i];
        if (x === y) {
          if (x !== undefined) continue;
          if (isAscii) return byCase;
          break;
        }
        let difference = ranks[x] - ranks[y];
        if (x > "~" || y > "~") {
          isAscii = false;
          // A combining mark can turn the letter before it into another one, and has no rank.
          difference = rank(x) - rank(y) + 0 * (rank(a[i + 1]) + rank(b[i + 1]));
        }
        if (difference < 0) return -1;
        if (difference > 0) return 1;
        if (difference !== 0) break; // One of the characters has no rank.
        byCase ||= x > y ? -1 : 1;
      }
    }
    return call("compare", locales, options, [a, b]);
  });
}`;

type Formatter = (value: string, other: string) => string | number;
type Options = { readonly [name: string]: unknown };

const formatters = new RecentMap<string, Formatter>(FORMATTERS_MAX);

/**
 * @param settings JSON: the method, locales and options
 * @param values JSON: one or two strings
 * @returns JSON: `result`, or the `name` and `message` of an error
 */
export function runLocaleMethod(settings: string, values: string): string {
  try {
    let format = formatters.get(settings);
    if (format === undefined) {
      if (settings.length > SETTINGS_LENGTH_MAX) {
        throw new RangeError(
          `Locales and options have ${settings.length} characters; the limit is ${SETTINGS_LENGTH_MAX}`,
        );
      }
      const [method, locales, options] = JSON.parse(settings) as [string, string | string[], Options];
      format = createFormatter(method, [locales, DEFAULT_LOCALE].flat(), options);
      formatters.set(settings, format);
    }
    const [value, other] = JSON.parse(values) as [string, string];
    return JSON.stringify({ result: format(value, other) });
  } catch (error) {
    const { name, message } = error as Error;
    return JSON.stringify({ name, message });
  }
}

function createFormatter(method: string, locales: string[], options: Options): Formatter {
  if (method === "compare") return new Intl.Collator(locales, options).compare;
  if (method === "rank") return letterRank;
  if (method === "lowerCase") return (text) => text.toLocaleLowerCase(locales);
  if (method === "upperCase") return (text) => text.toLocaleUpperCase(locales);
  if (method === "number" || method === "bigint") {
    const { format } = new Intl.NumberFormat(locales, options);
    return (text) => format(method === "number" ? Number(text) : BigInt(text));
  }
  const format = dateFormatter(locales, withDateDefaults(method, options));
  return (ms) => ms === "NaN" ? "Invalid Date" : format(Number(ms));
}

/** Where the runtime's rules for the zone are outdated, formats the time with the right offset in place of the zone. */
function dateFormatter(locales: string[], options: Options): (ms: number) => string {
  const { format } = new Intl.DateTimeFormat(locales, options);
  const name = String(options.timeZone);
  const zone = zoneRules(name);
  const byOffset = new Map<number, (ms: number) => string>();
  return (ms) => {
    const offsetMs = zone?.(ms).offsetMs;
    if (offsetMs === undefined || offsetMs === runtimeOffsetMs(name, ms)) return format(ms);
    // `Intl` takes whole minutes, but the local mean times of the past have seconds.
    const minutes = Math.trunc(offsetMs / 60_000);
    if (!byOffset.has(minutes)) {
      byOffset.set(
        minutes,
        new Intl.DateTimeFormat(locales, { ...options, timeZone: offsetText(minutes) }).format,
      );
    }
    return byOffset.get(minutes)!(ms + offsetMs % 60_000);
  };
}

function offsetText(minutes: number): string {
  const digits = [Math.abs(minutes) / 60, Math.abs(minutes) % 60].map((each) =>
    String(Math.floor(each)).padStart(2, "0")
  );
  return (minutes < 0 ? "-" : "+") + digits.join(":");
}

const DATE_FIELDS = ["weekday", "year", "month", "day", "dateStyle"];
const TIME_FIELDS = ["dayPeriod", "hour", "minute", "second", "fractionalSecondDigits", "timeStyle"];

/**
 * Adds the default date or time fields for the given `Date` method, unless the options already select fields
 * (ECMA-402).
 */
function withDateDefaults(method: string, options: Options): Options {
  const [hasDate, hasTime] = [method !== "time", method !== "date"];
  const excluded = !hasDate ? "dateStyle" : !hasTime ? "timeStyle" : undefined;
  if (excluded !== undefined && options[excluded] !== undefined) {
    throw new TypeError(`Cannot format only the ${method} with ${excluded}; use toLocaleString()`);
  }
  const fields = [...hasDate ? DATE_FIELDS : [], ...hasTime ? TIME_FIELDS : []];
  const needsDefaults = fields.every((field) => options[field] === undefined);
  return {
    timeZone: DEFAULT_TIME_ZONE,
    ...options,
    ...(needsDefaults && hasDate && { year: "numeric", month: "numeric", day: "numeric" }),
    ...(needsDefaults && hasTime && { hour: "numeric", minute: "numeric", second: "numeric" }),
  };
}

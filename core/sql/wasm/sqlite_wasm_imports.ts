import { POLL_IMPORT } from "./interruptible.ts";
import type { SqliteWasmCallbacks } from "./sqlite_wasm_callbacks.ts";
import type { SqliteWasmMemory } from "./sqlite_wasm_memory.ts";

/** ENOSYS. WASI functions return this value, and system calls return its negation. */
const NOT_IMPLEMENTED = 52;
const MS_PER_DAY = 86_400_000;
/** The number of days in one 400-year Gregorian cycle. */
const DAYS_PER_ERA = 146_097;
/** The number of days from March 1 of year 0 to January 1, 1970. */
const DAYS_TO_1970 = 719_468;
/** Field offsets in `struct tm`, in 32-bit words. */
const Tm = { second: 0, minute: 1, hour: 2, day: 3, month: 4, year: 5, weekday: 6 } as const;
const TM_WORDS = 10;

type SystemCall = (...values: number[]) => number | void;

/**
 * Provides the imports of the sqlite.org module, in place of the package's 500 KB of JavaScript. Of about 35
 * imports, only the memory and time functions are ever called. The other imports belong to SQLite's Unix VFS,
 * which our VFS replaces, so they return "not implemented". Local time is UTC, so that all nodes return the
 * same results.
 */
export function sqliteWasmImports(
  wasm: WebAssembly.Module,
  memory: SqliteWasmMemory,
  callbacks: SqliteWasmCallbacks,
  stepsPerPoll: number,
): WebAssembly.Imports {
  const known: Record<string, SystemCall> = {
    [POLL_IMPORT]: () => {
      callbacks.current.count(stepsPerPoll);
      return stepsPerPoll;
    },
    emscripten_resize_heap: (bytes) => {
      if (memory.growTo(bytes! >>> 0)) return 1;
      callbacks.current.abortIfLimited();
      return 0;
    },
    emscripten_get_heap_max: () => memory.bytesMax,
    emscripten_date_now: () => callbacks.current.clock.wallMs(),
    emscripten_get_now: () => callbacks.current.clock.wallMs(),
    environ_sizes_get: (count, bytes) => {
      memory.words[count! >> 2] = 0;
      memory.words[bytes! >> 2] = 0;
      return 0;
    },
    environ_get: () => 0,
    _tzset_js: (offset, hasSummerTime, name, summerName) => {
      memory.words[offset! >> 2] = 0;
      memory.words[hasSummerTime! >> 2] = 0;
      memory.bytes.set(UTC_NAME, name);
      memory.bytes.set(UTC_NAME, summerName);
    },
    _localtime_js: (seconds, out) => writeUtc(Number(seconds) * 1000, memory.words, out! >> 2),
  };
  const imports: Record<string, Record<string, WebAssembly.ImportValue>> = {};
  for (const { module, name, kind } of WebAssembly.Module.imports(wasm)) {
    const namespace = imports[module] ??= {};
    const rejection = module === "env" ? -NOT_IMPLEMENTED : NOT_IMPLEMENTED;
    namespace[name] = kind === "memory" ? memory.memory : known[name] ?? (() => rejection);
  }
  return imports;
}

const UTC_NAME = new TextEncoder().encode("UTC\0");

/** Fills a `struct tm`. The arithmetic starts each year in March, so that the leap day comes last. */
function writeUtc(ms: number, words: Int32Array, tm: number): void {
  const days = Math.floor(ms / MS_PER_DAY);
  const seconds = Math.floor((ms - days * MS_PER_DAY) / 1000);
  const sinceMarch = days + DAYS_TO_1970;
  const era = Math.floor(sinceMarch / DAYS_PER_ERA);
  const dayOfEra = sinceMarch - era * DAYS_PER_ERA;
  const yearOfEra = Math.floor(
    (dayOfEra - Math.floor(dayOfEra / 1460) + Math.floor(dayOfEra / 36_524) -
      Math.floor(dayOfEra / 146_096)) /
      365,
  );
  const dayOfYear = dayOfEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100));
  const monthFromMarch = Math.floor((5 * dayOfYear + 2) / 153);
  const month = (monthFromMarch + 2) % 12;
  words.fill(0, tm, tm + TM_WORDS);
  words[tm + Tm.second] = seconds % 60;
  words[tm + Tm.minute] = Math.floor(seconds / 60) % 60;
  words[tm + Tm.hour] = Math.floor(seconds / 3600);
  words[tm + Tm.day] = dayOfYear - Math.floor((153 * monthFromMarch + 2) / 5) + 1;
  words[tm + Tm.month] = month;
  words[tm + Tm.year] = yearOfEra + era * 400 + (month < 2 ? 1 : 0) - 1900;
  words[tm + Tm.weekday] = (((days + 4) % 7) + 7) % 7;
}

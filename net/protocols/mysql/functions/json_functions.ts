import type { SqlValue } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";
import {
  bitsOf,
  flag,
  type Functions,
  lenient,
  numberOf,
  strict,
  textOf,
  unsigned,
  wholeOf,
} from "./arguments.ts";

type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json };
type JsonObject = { readonly [key: string]: Json };

/** One step of a JSON path. The wildcards `*` and `**` can match multiple values. */
type PathStep = { readonly key: string } | { readonly place: number } | "members" | "items" | "all";

const PATH_STEP =
  /\s*(?:\.\s*(?:(\*)|"((?:[^"\\]|\\.)*)"|([^.[\]\s*"]+))|\[\s*(?:(\*)|(last(?:\s*-\s*\d+)?|\d+))\s*\]|(\*\*))/uy;

export const JSON_FUNCTIONS: Functions = {
  json_contains: strict([2, 3], ([target, wanted, path]) => {
    const [found] = path === undefined ? [jsonOf(target)] : at(jsonOf(target), textOf(path));
    return found === undefined ? null : flag(contains(found.value, jsonOf(wanted).value));
  }),
  json_contains_path: strict([3, Infinity], ([target, mode, ...paths]) => {
    const has = (path: SqlValue): boolean => at(jsonOf(target), textOf(path)).length > 0;
    return flag(textOf(mode).toLowerCase() === "all" ? paths.every(has) : paths.some(has));
  }),
  json_overlaps: strict(2, ([a, b]) => flag(overlaps(jsonOf(a).value, jsonOf(b).value))),
  json_unquote: strict(1, ([value]) => {
    const text = textOf(value);
    return /^".*"$/s.test(text) ? String(jsonOf(text).value) : text;
  }),
  json_keys: strict([1, 2], ([target, path = "$"]) => {
    const [found] = at(jsonOf(target), textOf(path));
    return isObject(found?.value) ? JSON.stringify(Object.keys(found.value)) : null;
  }),
  json_length: strict([1, 2], ([target, path = "$"]) => {
    const [found] = at(jsonOf(target), textOf(path));
    return found === undefined ? null : sizeOf(found.value);
  }),
  json_depth: strict(1, ([value]) => depthOf(jsonOf(value).value)),
  json_type: strict(1, ([value]) => typeOf(jsonOf(value).value, textOf(value))),
  json_value: strict(2, ([target, path]) => {
    const [found] = at(jsonOf(target), textOf(path));
    return found === undefined || typeof found.value === "object" ? null : scalar(found.value);
  }),
  json_merge_preserve: strict(
    [1, Infinity],
    (values) => JSON.stringify(values.map((value) => jsonOf(value).value).reduce(merged)),
  ),
  json_search: lenient([3, Infinity], ([target, mode, wanted, escape, ...paths]) => {
    if (target === null || mode === null || wanted === null) return null;
    const pattern = likePattern(textOf(wanted), textOf(escape) || "\\");
    const found: string[] = [];
    const from = paths.length === 0 ? ["$"] : paths.map(textOf);
    const starts = from.flatMap((path) => at(jsonOf(target), path));
    const isOne = textOf(mode).toLowerCase() === "one";
    for (const { value, path } of starts.flatMap(below)) {
      if (typeof value !== "string" || !pattern(value) || found.includes(path)) continue;
      found.push(path);
      if (isOne) break;
    }
    return found.length === 0 ? null : JSON.stringify(found.length === 1 ? found[0] : found);
  }),
};

interface Found {
  readonly value: Json;
  readonly path: string;
}

function jsonOf(value: SqlValue | undefined): Found {
  if (typeof value === "number" || typeof value === "bigint") return { value: Number(value), path: "$" };
  try {
    return { value: JSON.parse(textOf(value)) as Json, path: "$" };
  } catch {
    throw new MysqlFailure(3141, "22032", "Invalid JSON text in argument to function");
  }
}

function isObject(value: Json | undefined): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function stepsOf(path: string): readonly PathStep[] {
  const steps: PathStep[] = [];
  PATH_STEP.lastIndex = 1;
  while (PATH_STEP.lastIndex < path.trimEnd().length) {
    const [step, members, quoted, key, items, place, all] = PATH_STEP.exec(path) ?? [];
    if (step === undefined || !path.startsWith("$")) {
      throw new MysqlFailure(3143, "42000", `Invalid JSON path expression: ${path.slice(0, 100)}`);
    }
    if (members !== undefined) steps.push("members");
    else if (items !== undefined) steps.push("items");
    else if (all !== undefined) steps.push("all");
    else if (place !== undefined) {
      const back = Number(/\d+/.exec(place)?.[0] ?? 0);
      steps.push({ place: place.startsWith("last") ? -1 - back : back });
    } else steps.push({ key: quoted === undefined ? key! : JSON.parse(`"${quoted}"`) as string });
  }
  return steps;
}

function at(start: Found, path: string): readonly Found[] {
  return stepsOf(path).reduce<readonly Found[]>((all, step) => all.flatMap((each) => next(each, step)), [
    start,
  ]);
}

function member(object: JsonObject, key: string, path: string): Found {
  return {
    value: object[key]!,
    path: `${path}.${/^[\p{L}_$][\p{L}\d_$]*$/u.test(key) ? key : JSON.stringify(key)}`,
  };
}

function next(from: Found, step: PathStep): readonly Found[] {
  const { value, path } = from;
  if (step === "all") return below(from);
  if (step === "members") {
    return isObject(value) ? Object.keys(value).map((key) => member(value, key, path)) : [];
  }
  if (typeof step === "object" && "key" in step) {
    return isObject(value) && Object.hasOwn(value, step.key) ? [member(value, step.key, path)] : [];
  }
  // A non-array value is treated as a single-element array.
  const items = Array.isArray(value) ? value as readonly Json[] : undefined;
  if (step === "items") {
    return items?.map((item, place) => ({ value: item, path: `${path}[${place}]` })) ?? [];
  }
  const place = step.place < 0 ? (items?.length ?? 1) + step.place : step.place;
  if (items === undefined) return place === 0 ? [from] : [];
  return place >= 0 && place < items.length ? [{ value: items[place]!, path: `${path}[${place}]` }] : [];
}

/** Returns a value and all of its descendants. */
function below(from: Found): readonly Found[] {
  const { value } = from;
  const inner = isObject(value) ? next(from, "members") : next(from, "items");
  return [from, ...inner.flatMap(below)];
}

function isSame(a: Json, b: Json): boolean {
  if (Array.isArray(a) && Array.isArray(b)) {
    return a.length === b.length && a.every((x, at) => isSame(x, b[at]));
  }
  if (!isObject(a) || !isObject(b)) return a === b;
  const keys = Object.keys(a);
  return keys.length === Object.keys(b).length &&
    keys.every((key) => Object.hasOwn(b, key) && isSame(a[key]!, b[key]!));
}

function contains(target: Json, wanted: Json): boolean {
  if (Array.isArray(target)) {
    const items = target as readonly Json[];
    if (Array.isArray(wanted)) return wanted.every((each) => items.some((item) => contains(item, each)));
    return items.some((item) => contains(item, wanted));
  }
  if (isObject(target) && isObject(wanted)) {
    return Object.keys(wanted).every((key) =>
      Object.hasOwn(target, key) && contains(target[key]!, wanted[key]!)
    );
  }
  return isSame(target, wanted);
}

function overlaps(a: Json, b: Json): boolean {
  if (Array.isArray(a) || Array.isArray(b)) {
    const [left, right] = [[a].flat(), [b].flat()] as Json[][];
    return left!.some((x) => right!.some((y) => isSame(x, y)));
  }
  if (isObject(a) && isObject(b)) {
    return Object.keys(a).some((key) => Object.hasOwn(b, key) && isSame(a[key]!, b[key]!));
  }
  return isSame(a, b);
}

function sizeOf(value: Json): number {
  if (Array.isArray(value)) return value.length;
  return isObject(value) ? Object.keys(value).length : 1;
}

function depthOf(value: Json): number {
  const inner = Array.isArray(value) ? value as readonly Json[] : isObject(value) ? Object.values(value) : [];
  return 1 + inner.reduce<number>((deepest, each) => Math.max(deepest, depthOf(each)), 0);
}

function typeOf(value: Json, text: string): string {
  if (value === null) return "NULL";
  if (Array.isArray(value)) return "ARRAY";
  if (typeof value === "number") return /[.e]/i.test(text) ? "DOUBLE" : "INTEGER";
  return typeof value === "object" ? "OBJECT" : typeof value === "string" ? "STRING" : "BOOLEAN";
}

function scalar(value: Json): SqlValue {
  return typeof value === "boolean" ? flag(value) : value as string | number;
}

function merged(a: Json, b: Json): Json {
  if (!isObject(a) || !isObject(b)) return [a, b].flat() as Json;
  const all: Record<string, Json> = { ...a };
  for (const [key, value] of Object.entries(b)) {
    all[key] = Object.hasOwn(a, key) ? merged(a[key]!, value) : value;
  }
  return all;
}

/** Compiles a case-sensitive LIKE pattern. Matching takes O(text × pattern) time. */
function likePattern(pattern: string, escape: string): (text: string) => boolean {
  const parts: (string | 0 | 1)[] = [];
  const letters = [...pattern];
  for (let place = 0; place < letters.length; place++) {
    const letter = letters[place]!;
    if (letter === escape && place + 1 < letters.length) parts.push(letters[++place]!);
    else parts.push(letter === "%" ? 0 : letter === "_" ? 1 : letter);
  }
  return (text) => {
    const characters = [...text];
    let [from, part, star, mark] = [0, 0, -1, 0];
    while (from < characters.length) {
      if (parts[part] === 0) [star, mark] = [part++, from];
      else if (part < parts.length && (parts[part] === 1 || parts[part] === characters[from])) {
        [from, part] = [from + 1, part + 1];
      } else if (star >= 0) [from, part] = [++mark, star + 1];
      else return false;
    }
    while (parts[part] === 0) part += 1;
    return part === parts.length;
  };
}

/** Parses a group's values from the output of `json_group_array`. */
export function gathered(value: SqlValue): readonly (string | number | null)[] {
  return jsonOf(value).value as readonly (string | number | null)[];
}

const numbersIn = (value: SqlValue): readonly number[] =>
  gathered(value).filter((each) => each !== null).map(numberOf);

const BITS_MAX = 2n ** 64n - 1n;

/** Aggregate functions that SQLite lacks. Each receives the group's values as a JSON array. */
export const GROUP_FUNCTIONS: Functions = {
  group_variance: strict(2, ([all, isSample]) => variance(numbersIn(all!), wholeOf(isSample))),
  group_deviation: strict(2, ([all, isSample]) => {
    const square = variance(numbersIn(all!), wholeOf(isSample));
    return square === null ? null : Math.sqrt(square);
  }),
  group_bits: strict(2, ([all, operator]) => {
    const numbers = gathered(all!).filter((each) => each !== null).map(bitsOf);
    if (operator === "&") return unsigned(numbers.reduce((a, b) => a & b, BITS_MAX));
    return unsigned(numbers.reduce((a, b) => operator === "|" ? a | b : a ^ b, 0n));
  }),
  group_texts: strict(2, ([all, between]) => {
    const texts = gathered(all!).filter((each) => each !== null);
    return texts.length === 0 ? null : texts.join(textOf(between));
  }),
};

function variance(numbers: readonly number[], missing: number): number | null {
  const count = numbers.length - missing;
  if (count <= 0) return null;
  const mean = numbers.reduce((sum, each) => sum + each, 0) / numbers.length;
  return numbers.reduce((sum, each) => sum + (each - mean) ** 2, 0) / count;
}

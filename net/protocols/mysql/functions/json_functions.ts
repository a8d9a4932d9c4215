/** MySQL's JSON functions. Documents and new values arrive as printed JSON, and results are returned in that form. */
import { Buffer } from "node:buffer";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { SqlValue } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";
import { numberOfDigits } from "../values/decimals.ts";
import {
  compareJson,
  depthOf,
  isArray,
  isNumber,
  isObject,
  type Json,
  keysOf,
  normalizedJson,
  parseJson,
  printJson,
  Rank,
  rankOf,
  sizeOf,
} from "../values/json.ts";
import {
  changed,
  find,
  indexOf,
  isSingle,
  parsePath,
  parseSinglePath,
  type Step,
} from "../values/json_paths.ts";
import { flag, type Functions, type Given, lenient, strict, textOf } from "./arguments.ts";

/** Throws if the statement was canceled or timed out. Loops that can take quadratic time call it. */
type Poll = () => void;
type Edit = (document: Json, steps: readonly Step[], value: Json) => Json;

/** Printed JSON has no date type, so a string in MySQL's exact format stands for a date or time. */
const PRINTED_TEMPORAL = /^"(?:\d{4}-\d\d-\d\d|(?:\d{4}-\d\d-\d\d )?\d\d:\d\d:\d\d\.\d{6})"$/;

function poller(shouldStop: () => boolean): Poll {
  return () => {
    if (shouldStop()) throw new Error("Query execution was interrupted");
  };
}

/** Defines a function whose arguments are a document, followed by pairs of a path and a value. */
function editing(edit: Edit): Functions[string] {
  return lenient([1, Infinity], "executor", ([target = null, ...rest], shouldStop) => {
    if (target === null) return null;
    let document = parseJson(target);
    for (let at = 0; at < rest.length; at += 2) {
      if (rest[at] === null) return null;
      poller(shouldStop)();
      document = edit(document, parseSinglePath(textOf(rest[at])), parseJson(rest[at + 1] ?? "null"));
      depthOf(document);
    }
    return printJson(document);
  });
}

/** Defines a function of the value at an optional path. */
function atPath(compute: (value: Json) => SqlValue): Functions[string] {
  return strict([1, 2], "executor", ([target, path = "$"]) => {
    const [found] = find(parseJson(target!), parseSinglePath(textOf(path)));
    return found === undefined ? null : compute(found.value);
  });
}

const replace: Edit = (document, steps, value) => changed(document, steps, () => value);

const insert: Edit = (document, steps, value) => {
  if (find(document, steps).length > 0) return document;
  const last = steps.at(-1)!;
  return changed(document, steps.slice(0, -1), (parent) => {
    if (last.kind === "key") return isObject(parent) ? { ...parent, [last.key]: value } : parent;
    return insertedItem(itemsOf(parent), last, value);
  });
};

function insertedItem(items: readonly Json[], step: Step, value: Json): Json {
  return "from" in step ? items.toSpliced(Math.max(indexOf(step.from, items.length), 0), 0, value) : items;
}

function removed(document: Json, steps: readonly Step[]): Json {
  const last = steps.at(-1);
  if (last === undefined) {
    throw new MysqlFailure(3153, "42000", "The path expression '$' is not allowed in this context.");
  }
  // If a value is not an array, `[0]` selects the value itself.
  const [found, above] = [steps, steps.slice(0, -1)].map((path) => find(document, path)[0]?.path);
  if (found !== undefined && found === above && steps.length > 1) {
    return removed(document, steps.slice(0, -1));
  }
  return changed(document, steps.slice(0, -1), (parent) => {
    if ("from" in last && isArray(parent)) {
      return parent.filter((_, at) => at !== indexOf(last.from, parent.length));
    }
    if (last.kind !== "key" || !isObject(parent)) return parent;
    return Object.fromEntries(Object.entries(parent).filter(([key]) => key !== last.key));
  });
}

export const JSON_FUNCTIONS: Functions = {
  json_array_append: editing((document, steps, value) =>
    changed(document, steps, (old) => [...itemsOf(old), value])
  ),
  json_array_insert: editing((document, steps, value) => {
    const last = steps.at(-1);
    if (last?.kind !== "index") {
      throw new MysqlFailure(3165, "42000", "A path expression is not a path to a cell in an array.");
    }
    return changed(
      document,
      steps.slice(0, -1),
      (old) => isArray(old) ? insertedItem(old, last, value) : old,
    );
  }),
  json_contains: strict([2, 3], "executor", ([target, wanted, path = "$"], shouldStop) => {
    const [document, part] = [parseJson(target!), parseJson(wanted!)];
    const [found] = find(document, parseSinglePath(textOf(path)));
    return found === undefined ? null : flag(contains(found.value, part, poller(shouldStop)));
  }),
  json_contains_path: strict([3, Infinity], "executor", ([target, mode, ...paths], shouldStop) => {
    const document = parseJson(target!);
    const has = (path: Given): boolean => extracted(document, [path], poller(shouldStop)) !== undefined;
    return flag(isOne(mode!) ? paths.some(has) : paths.every(has));
  }),
  json_depth: strict(1, "executor", ([value]) => depthOf(parseJson(value!))),
  json_extract: strict(
    [2, Infinity],
    "executor",
    ([target, ...paths], shouldStop) => extracted(parseJson(target!), paths, poller(shouldStop)) ?? null,
  ),
  json_insert: editing(insert),
  json_keys: atPath((value) => isObject(value) ? printJson(keysOf(value)) : null),
  json_length: strict([1, 2], "executor", ([target, path = "$"]) => {
    const steps = parsePath(textOf(path));
    const found = find(parseJson(target!), steps);
    return found.length === 0 ? null : isSingle(steps) ? sizeOf(found[0]!.value) : found.length;
  }),
  json_member_name: lenient(1, "executor", ([name]) => {
    if (name !== null) return textOf(name);
    throw new MysqlFailure(3158, "22032", "JSON documents may not contain NULL member names.");
  }),
  json_merge_patch: lenient([1, Infinity], "executor", (values) => {
    // If a patch is not an object, it replaces the document, even if the document is NULL.
    const result = values.map((value) => value === null ? undefined : parseJson(value)).reduce((
      target,
      patch,
    ) =>
      patch === undefined || (target === undefined && isObject(patch)) ? undefined : patched(target, patch)
    );
    return result === undefined ? null : printJson(result);
  }),
  json_merge_preserve: strict(
    [1, Infinity],
    "executor",
    (values) => printJson(values.map((value) => parseJson(value)).reduce(merged)),
  ),
  /** The second argument is `isText` of `parseJson`. */
  json_normalize: strict([1, 2], "executor", ([value, isText]) => normalizedJson(value!, isText === 1)),
  json_overlaps: strict(
    2,
    "executor",
    ([a, b], shouldStop) => flag(overlaps(parseJson(a!), parseJson(b!), poller(shouldStop))),
  ),
  json_pretty: strict(1, "executor", ([value]) => printJson(parseJson(value!), "\n")),
  json_remove: strict(
    [1, Infinity],
    "executor",
    ([target, ...paths]) =>
      printJson(paths.map((path) => parseSinglePath(textOf(path))).reduce(removed, parseJson(target!))),
  ),
  json_replace: editing(replace),
  json_search: lenient(
    [3, Infinity],
    "executor",
    ([target = null, mode = null, wanted, escape, ...paths], shouldStop) => {
      if (target === null || mode === null || wanted === null || paths.includes(null)) return null;
      const [document, matches] = [parseJson(target), likePattern(textOf(wanted), textOf(escape) || "\\")];
      const found = new Set<string>();
      for (const start of paths.length === 0 ? ["$"] : paths) {
        for (
          const { value, path } of find(document, [...parsePath(textOf(start)), { kind: "descendants" }])
        ) {
          poller(shouldStop)();
          if (typeof value === "string" && matches(value)) found.add(path);
        }
      }
      const all = isOne(mode) ? [...found].slice(0, 1) : [...found];
      return all.length === 0 ? null : printJson(all.length === 1 ? all[0]! : all);
    },
  ),
  json_set: editing((document, steps, value) =>
    (find(document, steps).length > 0 ? replace : insert)(document, steps, value)
  ),
  /** The second argument is 1 if strings must stay strings. */
  json_sort_key: strict(
    [1, 2],
    "executor",
    ([value, keepsStrings]) => sortKeyOf(parseJson(value!), keepsStrings === 1),
  ),
  /**
   * Returns the key for comparing a JSON value with a date or time. Values of other types sort before dates
   * and times.
   */
  json_temporal_key: strict(
    1,
    "executor",
    ([value]) => PRINTED_TEMPORAL.test(textOf(value)) ? textOf(value) : "",
  ),
  /** Prints whole numbers without `.0`, so that equal documents have the same text. */
  json_group_key: strict(1, "executor", ([value]) => {
    let isInString = false;
    return textOf(value).replace(/\\.|"|\.0(?!\d)/g, (found) => {
      if (found === '"') isInString = !isInString;
      return found === ".0" && !isInString ? "" : found;
    });
  }),
  /** Returns a JSON string without its quotes. Any other JSON value is returned in its printed form. */
  json_text: strict(1, "executor", ([given]) => {
    const value = parseJson(given!);
    return typeof value === "string" ? value : printJson(value);
  }),
  json_type: strict(1, "executor", ([value]) => typeOf(parseJson(value!))),
  json_unquote: strict(1, "executor", ([value]) => {
    const text = textOf(value);
    return /^".*"$/s.test(text) ? parseJson(text) as string : text;
  }),
};

function isOne(mode: Given): boolean {
  if (/^(?:one|all)$/i.test(textOf(mode))) return textOf(mode).toLowerCase() === "one";
  throw new MysqlFailure(3154, "42000", "The oneOrAll argument may take these values: 'one' or 'all'.");
}

function itemsOf(value: Json): readonly Json[] {
  return isArray(value) ? value : [value];
}

/** Returns the printed value at a path. If the paths can select several values, they are returned as an array. */
function extracted(document: Json, paths: readonly Given[], poll: Poll): string | undefined {
  const parsed = paths.map((path) => parsePath(textOf(path)));
  let length = 0;
  const texts = parsed.flatMap((steps) => {
    poll();
    return find(document, steps).map(({ value }) => {
      const text = printJson(value);
      if ((length += text.length) <= LIMITS.valueBytesMax) return text;
      throw new MysqlFailure(
        1301,
        "HY000",
        `The result of JSON_EXTRACT exceeds ${LIMITS.valueBytesMax} bytes`,
      );
    });
  });
  return texts.length === 0 || (parsed.length === 1 && isSingle(parsed[0]!))
    ? texts[0]
    : `[${texts.join(", ")}]`;
}

/**
 * Returns a value that SQLite sorts as MySQL sorts the JSON value. SQLite puts numbers before strings, and strings
 * before blobs. MySQL sorts arrays and objects by their size alone.
 */
function sortKeyOf(value: Json, keepsStrings: boolean): SqlValue {
  if (value === null) return -Number.MAX_VALUE;
  if (isNumber(value)) return numberOfDigits(printJson(value));
  if (typeof value === "string") {
    return keepsStrings ? value : Buffer.from(String.fromCharCode(Rank.string) + value);
  }
  const key = Buffer.alloc(5, rankOf(value));
  key.writeUInt32BE(typeof value === "boolean" ? flag(value) : sizeOf(value), 1);
  return key;
}

function contains(target: Json, wanted: Json, poll: Poll): boolean {
  if (isArray(target)) {
    return itemsOf(wanted).every((each) => {
      poll();
      return target.some((item) => contains(item, each, poll));
    });
  }
  if (!isObject(target) || !isObject(wanted)) return compareJson(target, wanted) === 0;
  return Object.keys(wanted).every((key) =>
    Object.hasOwn(target, key) && contains(target[key]!, wanted[key]!, poll)
  );
}

function overlaps(a: Json, b: Json, poll: Poll): boolean {
  if (isObject(a) && isObject(b)) {
    return Object.keys(a).some((key) => Object.hasOwn(b, key) && compareJson(a[key]!, b[key]!) === 0);
  }
  return itemsOf(a).some((item) => {
    poll();
    return itemsOf(b).some((other) => compareJson(item, other) === 0);
  });
}

function typeOf(value: Json): string {
  if (!isNumber(value)) return Object.keys(Rank)[rankOf(value)]!.toUpperCase();
  const text = printJson(value);
  if (/^-?\d+$/.test(text)) return Number(text) >= 2 ** 32 ? "UNSIGNED INTEGER" : "INTEGER";
  return normalizedJson(text, true) === text ? "DOUBLE" : "DECIMAL";
}

function merged(a: Json, b: Json): Json {
  if (!isObject(a) || !isObject(b)) return [...itemsOf(a), ...itemsOf(b)];
  const members = Object.entries(b).map((
    [key, value],
  ) => [key, Object.hasOwn(a, key) ? merged(a[key]!, value) : value]);
  return { ...a, ...Object.fromEntries(members) };
}

function patched(target: Json | undefined, patch: Json): Json {
  if (!isObject(patch)) return patch;
  const members = new Map(Object.entries(isObject(target) ? target : {}));
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) members.delete(key);
    else members.set(key, patched(members.get(key), value));
  }
  return Object.fromEntries(members);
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

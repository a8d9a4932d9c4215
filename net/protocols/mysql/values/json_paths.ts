/** Finds and replaces the values that a JSON path such as `$.a[last]` selects. */
import { MysqlFailure } from "../failure.ts";
import { isArray, isObject, type Json, keysOf } from "./json.ts";

/** A position counts from the start of an array, or from its end if `isFromEnd` is set. `last` has the offset -1. */
interface Position {
  readonly offset: number;
  readonly isFromEnd: boolean;
}

/** One step of a path. `key` and `index` select at most one value. The other kinds may select several. */
export type Step =
  | { readonly kind: "key"; readonly key: string }
  | { readonly kind: "index" | "range"; readonly from: Position; readonly to: Position }
  | { readonly kind: "members" | "items" | "descendants" };

interface Found {
  readonly value: Json;
  readonly path: string;
}

/** `#` is SQLite's name for the position after the last item. */
const POSITION = String.raw`((?:last|#)(?:\s*-\s*\d+)?|\d+)`;
const STEP = new RegExp(
  String.raw`\s*(?:(\.\s*\*|\[\s*\*\s*\]|\*\*)|\.\s*(?:("(?:[^"\\]|\\.)*")|([^.[\]*"]+))|` +
    String.raw`\[\s*${POSITION}(?:\s+to\s+${POSITION})?\s*\])`,
  "y",
);
/** The limit is twice MySQL's maximum document depth, because each step may be preceded by `**`. */
const STEPS_MAX = 200;

/** @throws MysqlFailure */
export function parsePath(given: string): readonly Step[] {
  const path = given.trim();
  const invalid = (): MysqlFailure =>
    new MysqlFailure(3143, "42000", `Invalid JSON path expression: '${path.slice(0, 100)}'`);
  const steps: Step[] = [];
  STEP.lastIndex = 1;
  while (STEP.lastIndex < path.length) {
    const [step, wildcard, quoted, key, from, to] = STEP.exec(path) ?? [];
    if (step === undefined || steps.length >= STEPS_MAX) throw invalid();
    if (wildcard !== undefined) {
      steps.push({ kind: wildcard === "**" ? "descendants" : wildcard[0] === "." ? "members" : "items" });
    } else if (from !== undefined) {
      steps.push({
        kind: to === undefined ? "index" : "range",
        from: position(from),
        to: position(to ?? from),
      });
    } else {
      try {
        steps.push({ kind: "key", key: key?.trim() ?? JSON.parse(quoted!) as string });
      } catch {
        throw invalid();
      }
    }
  }
  if (!path.startsWith("$") || steps.at(-1)?.kind === "descendants") throw invalid();
  return steps;
}

function position(text: string): Position {
  const count = Number(/\d+/.exec(text)?.[0] ?? 0);
  const isFromEnd = !/^\d/.test(text);
  return { offset: !isFromEnd ? count : text[0] === "#" ? -count : -1 - count, isFromEnd };
}

/** Returns the index of a position in an array of this length. The index may be outside the array. */
export function indexOf({ offset, isFromEnd }: Position, length: number): number {
  return isFromEnd ? length + offset : offset;
}

export function isSingle(steps: readonly Step[]): boolean {
  return steps.every(({ kind }) => kind === "key" || kind === "index");
}

/** Parses a path that must select at most one value. */
export function parseSinglePath(path: string): readonly Step[] {
  const steps = parsePath(path);
  if (isSingle(steps)) return steps;
  throw new MysqlFailure(
    3149,
    "42000",
    "In this situation, path expressions may not contain the * and ** tokens or an array range.",
  );
}

export function find(value: Json, steps: readonly Step[]): readonly Found[] {
  let all: readonly Found[] = [{ value, path: "$" }];
  for (const step of steps) {
    all = all.flatMap((each) => next(each, step));
    // After `**`, several routes can lead to the same value.
    if (all.length > 1) all = [...new Map(all.map((each) => [each.path, each])).values()];
  }
  return all;
}

function next(start: Found, step: Step): readonly Found[] {
  const { value, path } = start;
  if (step.kind === "descendants") {
    const children = next(start, { kind: isArray(value) ? "items" : "members" });
    return [start, ...children.flatMap((child) => next(child, step))];
  }
  if (step.kind === "key" || step.kind === "members") {
    if (!isObject(value)) return [];
    return (step.kind === "key" ? [step.key] : keysOf(value)).filter((key) => Object.hasOwn(value, key))
      .map((key) => ({
        value: value[key]!,
        path: `${path}.${/^[\p{L}_$][\p{L}\d_$]*$/u.test(key) ? key : JSON.stringify(key)}`,
      }));
  }
  const length = isArray(value) ? value.length : 1;
  const first = "from" in step ? Math.max(indexOf(step.from, length), 0) : 0;
  const end = "to" in step ? Math.max(indexOf(step.to, length) + 1, 0) : length;
  // An index or range treats a non-array value as an array with one item.
  if (!isArray(value)) return "from" in step && first === 0 && end > 0 ? [start] : [];
  return value.slice(first, end).map((item, at) => ({ value: item, path: `${path}[${first + at}]` }));
}

/**
 * Returns a copy with `change` applied to the value at the path. The path must select at most one value. If
 * it selects none, nothing changes.
 */
export function changed(value: Json, steps: readonly Step[], change: (old: Json) => Json): Json {
  const [step, ...rest] = steps;
  if (step === undefined) return change(value);
  const [child] = next({ value, path: "" }, step);
  if (child === undefined) return value;
  const own = changed(child.value, rest, change);
  if (step.kind === "key" && isObject(value)) return { ...value, [step.key]: own };
  return "from" in step && isArray(value) ? value.with(indexOf(step.from, value.length), own) : own;
}

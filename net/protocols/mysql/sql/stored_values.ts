/** Extracts the values that a translated INSERT or UPDATE assigns to each column. */
import { NAME, plainName } from "./literals.ts";
import { chunksOf, positionOf, positionOfAny, splitList } from "./top_level.ts";

/** The beginning of an INSERT or REPLACE. */
export interface InsertHead {
  readonly table: string;
  /** The lowercase column names, or undefined if the statement has no column list. */
  readonly columns: readonly string[] | undefined;
  /** The uppercase keyword that introduces the rows, such as `VALUES`. */
  readonly source: string;
  /** The text after `source`. */
  readonly rest: string;
}

export interface StoredValue {
  /** The column's lowercase name or its position in the table. */
  readonly column: string | number;
  readonly value: string;
}

const INSERT = new RegExp(
  `^(?:INSERT|REPLACE)\\s+(?:OR\\s+\\w+\\s+)?INTO\\s+(?:main\\s*\\.\\s*)?(${NAME})\\s*(?:\\(((?:\`[^\`]*\`|[^()\`])*)\\)\\s*)?(\\w+)`,
  "i",
);
const UPDATE = new RegExp(`^UPDATE\\s+(?:OR\\s+\\w+\\s+)?(?:main\\s*\\.\\s*)?(${NAME})`, "i");
const AFTER_SET = new Set(["WHERE", "ORDER", "LIMIT", "RETURNING", "FROM"]);
const AFTER_SELECT = new Set(["FROM", "WHERE", "UNION", "ON", "LIMIT", "ORDER", "GROUP", "RETURNING"]);

/** @returns undefined for other statements, including an INSERT that begins with WITH */
export function insertHead(text: string): InsertHead | undefined {
  const [start, table, columns, source = ""] = INSERT.exec(text) ?? [];
  if (start === undefined || table === undefined) return undefined;
  return {
    table: plainName(table),
    columns: columns === undefined ? undefined : namesOf(columns),
    source: source.toUpperCase(),
    rest: text.slice(start.length),
  };
}

/** Returns the table that a statement writes to. */
export function tableWritten(text: string): string | undefined {
  const name = UPDATE.exec(text)?.[1];
  return name === undefined ? insertHead(text)?.table : plainName(name);
}

/** Yields each assigned value. This scans the whole statement, so call it only when necessary. */
export function* storedValues(text: string): Generator<StoredValue> {
  const head = insertHead(text);
  if (head !== undefined) {
    const columnAt = (at: number): string | number =>
      head.columns === undefined ? at : head.columns[at] ?? at;
    const rows = head.source === "VALUES" ? rowsOf(head.rest) : [splitList(upTo(AFTER_SELECT, head.rest))];
    for (const row of rows) {
      for (const [at, value] of row.entries()) yield { column: columnAt(at), value };
    }
  }
  const set = positionOf("SET", text);
  if (set < 0) return;
  for (const part of splitList(upTo(AFTER_SET, text.slice(set + "SET".length)))) {
    const [name = ""] = chunksOf(part);
    yield { column: plainName(name).toLowerCase(), value: part.slice(part.indexOf("=") + 1).trim() };
  }
}

/** Yields the rows of a VALUES list, stopping at the next clause. */
export function* rowsOf(text: string): Generator<readonly string[]> {
  let depth = 0;
  let row: string[] = [];
  for (const [chunk] of text.matchAll(/'[^']*'|`[^`]*`|[(),]|[^'`(),]+/g)) {
    if (chunk === ")") depth -= 1;
    if (depth === 0) {
      if (chunk === ")") yield row.map((value) => value.trim());
      else if (chunk === "(") row = [""];
      else if (chunk !== "," && chunk.trim() !== "") return;
    } else if (chunk === "," && depth === 1) row.push("");
    else row[row.length - 1] += chunk;
    if (chunk === "(") depth += 1;
  }
}

/**
 * Replaces values in a VALUES list.
 * @param map receives a value with its column position and row number, and returns its replacement or
 * undefined to keep it
 */
export function mapRows(
  text: string,
  map: (place: number, value: string, row: number) => string | undefined,
): string {
  let [written, kept, start, depth, place, row] = ["", 0, 0, 0, 0, 0];
  for (const { 0: chunk, index } of text.matchAll(/'[^']*'|`[^`]*`|[(),]|[^'`(),]+/g)) {
    if (chunk === ")") depth -= 1;
    const isEnd = (depth === 1 && chunk === ",") || (depth === 0 && chunk === ")");
    if (isEnd) {
      const own = map(place, text.slice(start, index).trim(), row);
      if (own !== undefined) {
        written += text.slice(kept, start) + own;
        kept = index;
      }
      place += 1;
      start = index + 1;
    } else if (depth === 0 && chunk === "(") {
      [place, start] = [0, index + 1];
      row += 1;
    } else if (depth === 0 && chunk !== "," && chunk.trim() !== "") break;
    if (chunk === "(") depth += 1;
  }
  return kept === 0 ? text : written + text.slice(kept);
}

/**
 * Like `mapRows`, but for the SET clause of UPDATE or ON CONFLICT DO UPDATE.
 * @param map receives the lowercase column name and the value
 */
export function mapAssignments(
  text: string,
  map: (column: string, value: string) => string | undefined,
): string {
  const set = positionOf("SET", text);
  if (set < 0) return text;
  const start = set + "SET".length;
  const list = upTo(AFTER_SET, text.slice(start));
  let isChanged = false;
  const parts = splitList(list).map((part) => {
    const sign = part.indexOf("=");
    const own = map(plainName(part.slice(0, sign).trim()).toLowerCase(), part.slice(sign + 1).trim());
    isChanged ||= own !== undefined;
    return own === undefined ? part : `${part.slice(0, sign)}= ${own}`;
  });
  return isChanged ? `${text.slice(0, start)} ${parts.join(", ")} ${text.slice(start + list.length)}` : text;
}

function namesOf(list: string): string[] {
  return splitList(list).map((name) => plainName(name).toLowerCase());
}

/** Returns the text before the first of the keywords. */
function upTo(words: ReadonlySet<string>, text: string): string {
  return text.slice(0, positionOfAny(words, text));
}

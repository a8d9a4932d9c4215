/** Finds a query's parameters and sqlc's macros. */
import { foldCase, nameOf, QUOTED, type SqlToken, WORD } from "../../../core/sql_text/sql_tokens.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { distinctName, suggestedNames } from "./parameter_names.ts";
import { located, type QueryFile, type Report, type Span } from "./query_problems.ts";
import type { ColumnInfo } from "./row_interfaces.ts";

/** One occurrence of a parameter. The span of a list includes its parentheses. */
export interface ParameterUse extends Span {
  readonly name: string;
  readonly isList: boolean;
  /** Whether the query tests the value for NULL. Bytecode cannot show this, because index lookups do the same. */
  readonly expectsNull: boolean;
  /** Whether `sqlc.narg()` declares that the value can be NULL. */
  readonly isNullable: boolean;
  /** Whether the value is a full-text query. */
  readonly isMatched: boolean;
}

/** One occurrence of `sqlc.embed(table)`. */
export interface Embed extends Span {
  readonly table: string;
  /** The SQL that replaces it. */
  readonly sql: string;
}

interface Placeholder {
  readonly kind: "named" | "positional" | "arg" | "narg" | "slice" | "embed";
  /** For a positional parameter, its text. */
  readonly name: string;
  /** The index of its token. */
  readonly at: number;
}

/** sqlc allows extra parentheses around the name. */
const MACRO = new RegExp(String.raw`^sqlc \. (arg|narg|slice|embed)(?: \()+ (?:${WORD}|${QUOTED})(?: \))+$`);
/** Matches the tokens before a parameter that follows IS, or that is inside coalesce(). */
const BEFORE_NULLABLE = / (?:is|is not|distinct from|(?:coalesce|ifnull) \((?: \w+ \(| \S+ ,)*)$/;
/** Enough tokens for a few arguments or nested calls. */
const LOOKBEHIND = 12;

function wordsOf(tokens: readonly SqlToken[], from: number, to: number): string {
  return tokens.slice(Math.max(0, from), to).map(({ text }) => text.toLowerCase()).join(" ");
}

/** Returns undefined if it reported an error. */
export function placeholdersOf(
  file: QueryFile,
  written: readonly SqlToken[],
  columns: readonly ColumnInfo[],
  report: Report,
): { uses: ParameterUse[]; embeds: Embed[] } | undefined {
  const errors: string[] = [];
  const fail = (start: number, problem: string): void => void errors.push(located(file, start, problem));
  const { tokens, placeholders } = scan(written, fail);
  const parameters = placeholders.filter(({ kind }) => kind !== "embed");
  const names = namesOf(parameters, suggestedNames(tokens, columns));
  const uses = parameters.map((parameter, at) => useOf(parameter, names[at]!, tokens));
  uses.forEach(({ start, isList }, at) => {
    if (parameters[at]!.kind !== "slice" || isList) return;
    fail(start, "sqlc.slice() must be the whole list; write IN (sqlc.slice(name))");
  });
  const embeds = placeholders.filter(({ kind }) => kind === "embed").map(({ name, at }) => ({
    start: tokens[at]!.start,
    end: tokens[at]!.end,
    table: name,
    sql: `${quoteName(name)}.*`,
  }));
  for (const error of errors) report.error(error);
  return errors.length === 0 ? { uses, embeds } : undefined;
}

/** Finds the placeholders, and replaces the tokens of each macro with one `?` token. */
function scan(
  written: readonly SqlToken[],
  fail: (start: number, problem: string) => void,
): { tokens: SqlToken[]; placeholders: Placeholder[] } {
  const tokens: SqlToken[] = [];
  const placeholders: Placeholder[] = [];
  for (let next = 0; next < written.length; next++) {
    const token = written[next]!;
    const at = tokens.push(token) - 1;
    if (token.text.startsWith("?")) placeholders.push({ kind: "positional", name: token.text, at });
    else if (/^[:@$]./.test(token.text)) placeholders.push({ kind: "named", name: token.text.slice(1), at });
    else if (foldCase(token.text) === "sqlc" && /^\. \S+ \($/.test(wordsOf(written, next + 1, next + 4))) {
      const last = written.findIndex(({ text, depth }, index) =>
        index > next && text === ")" && depth === token.depth
      );
      const kind = MACRO.exec(wordsOf(written, next, last + 1))?.[1];
      if (kind === undefined) {
        fail(token.start, "invalid macro; write sqlc.arg, sqlc.narg, sqlc.slice or sqlc.embed with one name");
        continue;
      }
      const name = nameOf(written.slice(next, last).findLast(({ text }) => text !== ")")!);
      placeholders.push({ kind: kind as Placeholder["kind"], name, at });
      tokens[at] = { ...token, text: "?", end: written[last]!.end };
      next = last;
    }
  }
  return { tokens, placeholders };
}

/** Positional parameters share a name only if SQLite would give them the same number. */
function namesOf(parameters: readonly Placeholder[], suggested: readonly (string | undefined)[]): string[] {
  const taken = new Set<string>();
  let highest = 0;
  const numbers = parameters.map(({ kind, name }) => {
    if (kind === "positional") {
      const number = name === "?" ? highest + 1 : Number(name.slice(1));
      highest = Math.max(highest, number);
      return number;
    }
    if (!taken.has(name)) highest++;
    taken.add(name);
    return undefined;
  });
  const byNumber = new Map<number, string>();
  for (const [number, own] of Map.groupBy(parameters, (_, index) => numbers[index])) {
    if (number === undefined) continue;
    byNumber.set(number, distinctName(own.map(({ at }) => suggested[at]).find(Boolean) ?? "param", taken));
  }
  return parameters.map(({ name }, index) =>
    numbers[index] === undefined ? name : byNumber.get(numbers[index])!
  );
}

function useOf({ kind, at }: Placeholder, name: string, tokens: readonly SqlToken[]): ParameterUse {
  const [before, after] = [` ${wordsOf(tokens, at - LOOKBEHIND, at)}`, `${wordsOf(tokens, at + 1, at + 3)} `];
  // In sqlc, `IN (?)` and `IN (sqlc.arg(name))` take one value.
  const mayBeList = kind === "named" || kind === "slice";
  const isEnclosed = mayBeList && before.endsWith(" in (") && after.startsWith(") ");
  return {
    name,
    start: tokens[isEnclosed ? at - 1 : at]!.start,
    end: tokens[isEnclosed ? at + 1 : at]!.end,
    isList: isEnclosed || before.endsWith(" in"),
    expectsNull: BEFORE_NULLABLE.test(before) || /^(?:is|isnull|notnull|not null) /.test(after),
    isNullable: kind === "narg",
    isMatched: before.endsWith(" match"),
  };
}

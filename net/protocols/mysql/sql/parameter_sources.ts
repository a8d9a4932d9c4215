import type { SqlParameter } from "../../../../core/sql/values.ts";
import type { ServerFacts } from "./sql_writer.ts";
import { comparedDateTime, type DateTimeKind } from "./stored_date_times.ts";

/**
 * What one of SQLite's parameters stands for:
 *
 * - a text or a blob: a literal of the client's that is too long for SQLite's texts
 * - `value`: the client's own parameter of that number, from 0, as a column of this kind has it
 * - `variable`, `fact`, `own`, `lock`: what the connection says whenever the statement runs; see `ServerFacts`
 */
export type ParameterSource =
  | string
  | Uint8Array
  | { readonly value: number; readonly moment?: DateTimeKind }
  | { readonly variable: string }
  | { readonly fact: string }
  | { readonly own: string }
  | LockCall;

/** `GET_LOCK('name', 10)` and its family, with literals or the client's parameters. */
export interface LockCall {
  /** Its name in capitals. */
  readonly lock: string;
  readonly values: readonly (string | number | { readonly value: number })[];
}

export type KnownKind = "variable" | "fact" | "own";

/** The parameters of one statement, numbered: functions that are replaced may repeat a value, or turn two around. */
export class ParameterSources {
  readonly all: ParameterSource[] = [];
  /** Numbers of those that the connection knows, by their names: a statement may ask for one in each of its rows. */
  readonly #known = new Map<string, number>();
  /** @returns SQLite's name for it */
  add(source: ParameterSource): string {
    return `?${this.all.push(source)}`;
  }

  /** @param number of the client's value, from 0 */
  addValue(number: number, moment?: DateTimeKind): string {
    return this.add(moment === undefined ? { value: number } : { value: number, moment });
  }

  addKnown(kind: KnownKind, name: string): string {
    const key = `${kind} ${name}`;
    const number = this.#known.get(key) ??
      this.all.push(
        kind === "fact" ? { fact: name } : kind === "own" ? { own: name } : { variable: name },
      );
    this.#known.set(key, number);
    return `?${number}`;
  }
}

/** @param values the client's */
export function valuesOf(
  sources: readonly ParameterSource[],
  values: readonly SqlParameter[],
  facts: ServerFacts,
): readonly SqlParameter[] {
  return sources.map((source) => {
    if (typeof source === "string" || source instanceof Uint8Array) return source;
    if ("value" in source) {
      const value = values[source.value] ?? null;
      const { moment } = source;
      return moment !== undefined && typeof value === "string" ? comparedDateTime(value, moment) : value;
    }
    if ("lock" in source) return facts.lock(source);
    if ("own" in source) return facts.own(source.own);
    return ("fact" in source ? facts.fact(source.fact) : facts.variable(source.variable)) ?? null;
  });
}

const CHUNK = /'[^']*'|`[^`]*`|"[^"]*"|\?(\d+)/g;

/** The text with its parameters as literals: for statements that SQLite never sees, such as SET and KILL. */
export function withValues(text: string, values: readonly SqlParameter[]): string {
  return text.replace(CHUNK, (chunk, number?: string) => {
    if (number === undefined) return chunk;
    const value = values[Number(number) - 1];
    return typeof value === "string" ? `'${value.replaceAll("'", "''")}'` : String(value ?? "NULL");
  });
}

import type { SqlParameter, SqlValue } from "../../../../core/sql/values.ts";
import type { Warning } from "../values/assignment.ts";
import type { ServerFacts } from "./sql_writer.ts";

/**
 * The source of a SQLite parameter's value. A plain string or byte array holds a literal that is too long to
 * inline. `variable`, `fact`, `own` and `lock` are read from the connection each time the statement
 * runs (see `ServerFacts`).
 */
export type ParameterSource =
  | string
  | Uint8Array
  | ClientValue
  | { readonly variable: string }
  | { readonly fact: string }
  | { readonly own: string }
  | LockCall;

/** A parameter that the client supplies. */
export interface ClientValue {
  /** The parameter's zero-based index. */
  readonly value: number;
  /** Converts the value before it is bound. */
  readonly convert?: (value: SqlValue, warnings?: Warning[]) => SqlValue;
}

/** A call such as `GET_LOCK('name', 10)`. See `lock_calls.ts`. */
export interface LockCall {
  /** The uppercase function name. */
  readonly lock: string;
  /** Identifies the call in its statement, because the translation may repeat it. */
  readonly start: number;
  readonly isDeferred: boolean;
  readonly isInBranch: boolean;
  /** The literals or client parameters. Undefined if an argument is computed, in which case SQLite reports them. */
  readonly values: readonly (string | { readonly value: number })[] | undefined;
}

export function isLockCall(source: ParameterSource): source is LockCall {
  return typeof source === "object" && "lock" in source;
}

export type KnownKind = "variable" | "fact" | "own";

/**
 * Collects the parameters of one statement. Placeholders are numbered, because translated functions may
 * repeat or reorder their arguments.
 */
export class ParameterSources {
  readonly #all: ParameterSource[] = [];
  /**
   * Maps the name of each connection value to its parameter number, so that a value that appears in every row
   * needs only one parameter.
   */
  readonly #known = new Map<string, number>();
  /** @returns the SQLite placeholder, such as `?1` */
  add(source: ParameterSource): string {
    return `?${this.#all.push(source)}`;
  }

  /** Renumbers the placeholders in a statement from 1, and returns the sources that it uses. */
  numbered(sql: string): { readonly text: string; readonly sources: readonly ParameterSource[] } {
    const sources: ParameterSource[] = [];
    const numbers = new Map<string, number>();
    const text = this.#all.length === 0 ? sql : sql.replace(CHUNK, (chunk, number?: string) => {
      if (number === undefined) return chunk;
      if (!numbers.has(number)) numbers.set(number, sources.push(this.#all[Number(number) - 1]!));
      return `?${numbers.get(number)}`;
    });
    return { text, sources };
  }

  addKnown(kind: KnownKind, name: string): string {
    const key = `${kind} ${name}`;
    const number = this.#known.get(key) ??
      this.#all.push(
        kind === "fact" ? { fact: name } : kind === "own" ? { own: name } : { variable: name },
      );
    this.#known.set(key, number);
    return `?${number}`;
  }
}

/** @param values the parameter values that the client sent */
export function valuesOf(
  sources: readonly ParameterSource[],
  values: readonly SqlParameter[],
  facts: ServerFacts,
  warnings?: Warning[],
): readonly SqlParameter[] {
  return sources.map((source) => {
    if (typeof source === "string" || source instanceof Uint8Array) return source;
    if ("value" in source) {
      const value = values[source.value] ?? null;
      return source.convert === undefined ? value : source.convert(plainValue(value), warnings);
    }
    if ("lock" in source) return facts.lock(source);
    if ("own" in source) return facts.own(source.own);
    return ("fact" in source ? facts.fact(source.fact) : facts.variable(source.variable)) ?? null;
  });
}

export function plainValue(value: SqlParameter): SqlValue {
  if (typeof value === "boolean") return Number(value);
  return typeof value === "object" && value !== null && "real" in value ? value.real : value;
}

const CHUNK = /'[^']*'|`[^`]*`|"[^"]*"|\?(\d+)/g;

/** Inlines the parameters as literals, for statements such as SET and KILL that never reach SQLite. */
export function withValues(text: string, values: readonly SqlParameter[]): string {
  return text.replace(CHUNK, (chunk, number?: string) => {
    if (number === undefined) return chunk;
    const value = values[Number(number) - 1];
    return typeof value === "string" ? `'${value.replaceAll("'", "''")}'` : String(value ?? "NULL");
  });
}

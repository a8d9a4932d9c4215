/** The building blocks of function translations. */
import { MysqlFailure } from "../../failure.ts";
import type { MysqlType } from "../../values/types.ts";
import type { Context, Value } from "../expressions/value.ts";

/** The translation of one MySQL function. */
export interface CallForm {
  /** The least and the greatest number of arguments. */
  readonly count: readonly [least: number, most: number];
  /**
   * Returns the SQLite expression and its MySQL type. The arguments are not converted yet. An `INTERVAL 2 DAY`
   * argument arrives as two values, the amount and the string `DAY`.
   */
  translate(context: Context, values: readonly Value[]): Value;
}

/** Function translations by uppercase name. */
export type CallForms = Readonly<Record<string, CallForm>>;

/** Defines a function. A maximum `count` of `Infinity` allows any number of arguments. */
export function form(count: number | CallForm["count"], translate: CallForm["translate"]): CallForm {
  return { count: typeof count === "number" ? [count, count] : count, translate };
}

export function typesOf(values: readonly Value[]): readonly MysqlType[] {
  return values.map(({ type }) => type);
}

export function wrongCount(name: string): MysqlFailure {
  return new MysqlFailure(
    1582,
    "42000",
    `Incorrect parameter count in the call to native function '${name}'`,
  );
}

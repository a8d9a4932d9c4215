/** Pads the values of ZEROFILL columns. As in MySQL, only a column that is used as a string is padded. */
import { ASCII_TEXT, zerofillWidth } from "../../values/types.ts";
import { convert } from "./conversions.ts";
import { builtIn, type Context, operand, type Value } from "./value.ts";

/**
 * Returns the padded string, or undefined unless the column has ZEROFILL.
 * @param declared the column's type
 */
export function zeroFilled(context: Context, value: Value, declared: string): Value | undefined {
  const width = zerofillWidth(declared);
  if (width === undefined) return undefined;
  const { kind } = value.type;
  const places = /,(\d+)\)/.exec(declared)?.[1];
  const format = kind === "integer" ? "d" : places === undefined ? ".15g" : `.${places}f`;
  // SQLite's formats have only the precision of a double, but a schema cannot call walraft's functions.
  const isBuiltIn = kind === "integer" || context.isPortable || (kind === "double" && places !== undefined);
  const padded = isBuiltIn
    ? `format('%0${width}${format}', ${value.sql})`
    : `replace(format('%${width}s', ${convert(context, value, ASCII_TEXT).sql}), ' ', '0')`;
  return builtIn(ASCII_TEXT, "iif", `${operand(value)} IS NULL`, "NULL", padded);
}

/** A call such as ABS may translate to its own argument, but its result is not padded. */
export function withoutZerofill(value: Value): Value {
  const { column, printed: _, ...rest } = value;
  return column !== undefined && zerofillWidth(column.declared) !== undefined ? rest : value;
}

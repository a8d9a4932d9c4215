/**
 * Translates `CALL orders.buy('{"item":7}')`. MySQL tools treat the part before the dot as a database, so
 * `orders_buy` is also accepted.
 */
import { forSqlite } from "../expressions/conversions.ts";
import { listOf } from "../grammar/clauses.ts";
import { syntaxFailure } from "../../failure.ts";
import type { Token } from "../grammar/statement.ts";
import { plainName } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";

/** In a name without a dot, the first underscore ends the module name. */
const PROCEDURE = /^([A-Za-z_]\w*)\.([A-Za-z_]\w*)$|^([A-Za-z][A-Za-z0-9]*)_([A-Za-z_]\w*)$/;
/** The optional second argument. */
const JSON_MODE = /^(?:plain|tagged)$/i;

export function call(writer: SqlWriter, [, ...tokens]: readonly Token[]): void {
  const input = tokens.at(-1)?.kind === "group" ? tokens.pop() : undefined;
  const name = tokens.map(({ text }) => plainName(text)).join("");
  const found = PROCEDURE.exec(name);
  const [module, procedure] = [found?.[1] ?? found?.[3], found?.[2] ?? found?.[4]];
  if (module === undefined) {
    throw syntaxFailure(
      "CALL needs a procedure, such as orders.buy or orders_buy, with its input in parentheses",
    );
  }
  const inner = input?.inner ?? [];
  const hasMode = inner.at(-2)?.word === "," && inner.at(-1)?.kind === "string" &&
    JSON_MODE.test(inner.at(-1)!.text);
  if ((hasMode ? inner.slice(0, -2) : inner).some(({ word }) => word === ",")) {
    throw syntaxFailure(
      `${module}.${procedure} takes one JSON string as input: build it with JSON_OBJECT('name', value, …)`,
    );
  }
  const values = listOf(inner).map((part) => forSqlite(writer, writer.value(part)).sql);
  writer.add(`CALL ${module}.${procedure}(${values.join(", ")})`);
}

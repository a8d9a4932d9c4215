/**
 * Supports `PREPARE s FROM …` and `EXECUTE s USING @a`, which scripts use for dynamic SQL. The statement text
 * is stored like a user variable.
 */
import { syntaxFailure } from "../../failure.ts";
import type { Token } from "../grammar/statement.ts";
import { plainName } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";

type Tokens = readonly Token[];

/** The leading space prevents collisions with user variables. */
export function preparedName(name: string): string {
  return ` ${plainName(name).toLowerCase()}`;
}

export function prepare(writer: SqlWriter, [, name, from, ...value]: Tokens): void {
  if (name === undefined || from?.word !== "FROM" || value.length !== 1) {
    throw syntaxFailure("PREPARE needs a name, FROM, and a string or a variable");
  }
  writer.into = [preparedName(name.text)];
  writer.add(`SELECT ${writer.value(value).sql}`);
}

/** Translates `DEALLOCATE PREPARE s` and `DROP PREPARE s`. */
export function deallocate(writer: SqlWriter, tokens: Tokens): void {
  const name = tokens[2];
  if (name === undefined || tokens[1]?.word !== "PREPARE") {
    throw syntaxFailure("DEALLOCATE needs PREPARE and a name");
  }
  writer.into = [preparedName(name.text)];
  writer.add("SELECT NULL");
}

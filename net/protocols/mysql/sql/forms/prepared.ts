/** `PREPARE s FROM …`, `EXECUTE s USING @a`: scripts run what they have put together. Its text is kept like a variable. */
import { syntaxFailure } from "../../failure.ts";
import type { Token } from "../grammar/statement.ts";
import { plainName } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";

type Tokens = readonly Token[];

/** No variable of a client's has a space in front. */
export function preparedName(name: string): string {
  return ` ${plainName(name).toLowerCase()}`;
}

export function prepare(writer: SqlWriter, [, name, from, ...value]: Tokens): void {
  if (name === undefined || from?.word !== "FROM" || value.length !== 1) {
    throw syntaxFailure("PREPARE needs a name, FROM, and a text or a variable");
  }
  writer.into = [preparedName(name.text)];
  writer.add(`SELECT ${writer.expression(value)}`);
}

/** DEALLOCATE PREPARE s, DROP PREPARE s */
export function deallocate(writer: SqlWriter, tokens: Tokens): void {
  const name = tokens[2];
  if (name === undefined || tokens[1]?.word !== "PREPARE") {
    throw syntaxFailure("DEALLOCATE needs PREPARE and a name");
  }
  writer.into = [preparedName(name.text)];
  writer.add("SELECT NULL");
}

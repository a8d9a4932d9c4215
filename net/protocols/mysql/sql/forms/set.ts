/** Translates SET for system variables and user variables. */
import { syntaxFailure } from "../../failure.ts";
import { warn } from "../../values/assignment.ts";
import { listOf } from "../grammar/clauses.ts";
import { forSqlite } from "../expressions/conversions.ts";
import { made, type Token } from "../grammar/statement.ts";
import { ownVariable } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";

type Tokens = readonly Token[];

/** The user variable that holds a computed value. The leading space prevents collisions with ordinary names. */
const COMPUTED = " setting";

/** Emits one statement per assignment, in order, as `SET @old = @@sql_mode, sql_mode = ''` requires. */
export function set(writer: SqlWriter, tokens: Tokens): void {
  // The commas in `SET TRANSACTION READ ONLY, ISOLATION LEVEL …` do not separate assignments.
  const isTransaction = tokens[1]?.word === "TRANSACTION" || tokens[2]?.word === "TRANSACTION";
  for (const part of isTransaction ? [tokens.slice(1)] : listOf(tokens.slice(1))) {
    const [first, sign] = part;
    if (first === undefined) throw syntaxFailure("SET needs a setting");
    if (/^(?:@@)?(?:GLOBAL|PERSIST)\b/i.test(first.text)) {
      warn(
        writer.warnings,
        1235,
        "SET GLOBAL affects only this connection; set the variable in each connection",
      );
    }
    if (first.kind !== "variable") {
      const at = part.findIndex(({ word }) => word === "=" || word === ":=");
      const name = writer.verbatim(settable(writer, at < 0 ? part : part.slice(0, at))).trim();
      writer.add(at < 0 ? `SET ${name}` : `SET ${name} = ${valueText(writer, part.slice(at + 1))}`);
      continue;
    }
    if (sign?.word !== "=" && sign?.word !== ":=") {
      throw syntaxFailure(`SET ${first.text} needs "=" and a value`);
    }
    const value = part.slice(2);
    const own = ownVariable(first.text);
    if (own === undefined) {
      const name = first.text.replace(/^@@(?:\w+\.)?/, "");
      writer.add(`SET ${name} = ${valueText(writer, value)}`);
    } else evaluate(writer, own, value);
  }
}

/**
 * Replaces unknown system variables with `missing`. Scripts save and restore settings, including some that
 * this server lacks.
 */
function settable(writer: SqlWriter, tokens: Tokens, missing = "DEFAULT"): Tokens {
  return tokens.map((token) => {
    const name = token.kind === "variable" ? /^@@(?:\w+\.)?(\w+)$/.exec(token.text)?.[1] : undefined;
    const isMissing = name !== undefined && writer.facts.variable(name.toLowerCase()) === undefined;
    return isMissing ? made("sqlite", missing, token.gap) : token;
  });
}

/** Writes a value. An expression is first evaluated into a user variable. */
function valueText(writer: SqlWriter, tokens: Tokens): string {
  const isPlain = tokens.length <= (tokens[0]?.word === "-" ? 2 : 1) && tokens.at(-1)?.kind !== "group";
  if (isPlain) return writer.verbatim(settable(writer, tokens)).trim();
  evaluate(writer, COMPUTED, tokens);
  return writer.variable(`@${COMPUTED}`).sql;
}

function evaluate(writer: SqlWriter, variable: string, tokens: Tokens): void {
  writer.into = [variable];
  writer.add(`SELECT ${forSqlite(writer, writer.value(settable(writer, tokens, "NULL"))).sql}`);
}

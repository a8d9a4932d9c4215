/** Translates SET for system variables and user variables. */
import { syntaxFailure } from "../../failure.ts";
import { listOf } from "../grammar/clauses.ts";
import { made, type Token } from "../grammar/statement.ts";
import { ownVariable } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";

type Tokens = readonly Token[];

/** Emits one statement per assignment, in order, as `SET @old = @@sql_mode, sql_mode = ''` requires. */
export function set(writer: SqlWriter, tokens: Tokens): void {
  // The commas in `SET TRANSACTION READ ONLY, ISOLATION LEVEL …` do not separate assignments.
  const isTransaction = tokens[1]?.word === "TRANSACTION" || tokens[2]?.word === "TRANSACTION";
  for (const part of isTransaction ? [tokens.slice(1)] : listOf(tokens.slice(1))) {
    const [first, sign] = part;
    if (first === undefined) throw syntaxFailure("SET needs a setting");
    if (first.kind !== "variable") {
      writer.add(`SET${spaced(writer.expression(settable(writer, part)))}`);
      continue;
    }
    if (sign?.word !== "=" && sign?.word !== ":=") {
      throw syntaxFailure(`SET ${first.text} needs "=" and a value`);
    }
    const value = part.slice(2);
    const own = ownVariable(first.text);
    if (own === undefined) {
      const name = first.text.replace(/^@@(?:\w+\.)?/, "");
      writer.add(`SET ${name} =${spaced(writer.expression(settable(writer, value)))}`);
    } else {
      writer.into = [own];
      writer.add(`SELECT${spaced(writer.expression(settable(writer, value, "NULL")))}`);
    }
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

function spaced(text: string): string {
  return /^\s/.test(text) ? text : ` ${text}`;
}

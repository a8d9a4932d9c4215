/** Translates SET for system variables and user variables. */
import { syntaxFailure } from "../../failure.ts";
import { listOf } from "../grammar/clauses.ts";
import { forSqlite } from "../expressions/conversions.ts";
import { grouped, made, type Token } from "../grammar/statement.ts";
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
      writer.add(`SET ${settingText(writer, part)}`);
      continue;
    }
    if (sign?.word !== "=" && sign?.word !== ":=") {
      throw syntaxFailure(`SET ${first.text} needs "=" and a value`);
    }
    const value = part.slice(2);
    const own = ownVariable(first.text);
    if (own === undefined) {
      const name = first.text.replace(/^@@(?:\w+\.)?/, "");
      writer.add(`SET ${name} = ${settingText(writer, value)}`);
    } else {
      writer.into = [own];
      writer.add(`SELECT ${forSqlite(writer, writer.value(settable(writer, value, "NULL"))).sql}`);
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

/** Writes a setting or its value. A computed value is parenthesized, which `Variables.set` ignores. */
function settingText(writer: SqlWriter, tokens: Tokens): string {
  const own = settable(writer, tokens);
  const call = own.findIndex((token, at) => token.kind === "word" && own[at + 1]?.kind === "group");
  const text = writer.verbatim(call < 0 ? own : [...own.slice(0, call), grouped(own.slice(call), " ")]);
  return text.trim();
}

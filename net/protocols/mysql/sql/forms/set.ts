/** Translates SET for system variables and user variables. */
import { syntaxFailure, unsupported } from "../../failure.ts";
import { warn } from "../../values/assignment.ts";
import { listOf } from "../grammar/clauses.ts";
import { forSqlite } from "../expressions/conversions.ts";
import { made, type Token } from "../grammar/statement.ts";
import { ownVariable, plainName } from "../literals.ts";
import { isImplemented } from "../setting_effects.ts";
import type { SqlWriter } from "../sql_writer.ts";

type Tokens = readonly Token[];

/** The user variable that holds a computed value. The leading space prevents collisions with ordinary names. */
const COMPUTED = " setting";

const SCOPE = /^(?:GLOBAL|PERSIST|PERSIST_ONLY|SESSION|LOCAL)$/;
const GLOBAL_SCOPE = /^(?:@@)?(?:GLOBAL|PERSIST|PERSIST_ONLY)(?:\.|$)/i;

/** Emits one statement per assignment, in order, as `SET @old = @@sql_mode, sql_mode = ''` requires. */
export function set(writer: SqlWriter, tokens: Tokens): void {
  // The commas in `SET TRANSACTION READ ONLY, ISOLATION LEVEL …` do not separate assignments.
  const isTransaction = tokens[1]?.word === "TRANSACTION" || tokens[2]?.word === "TRANSACTION";
  const assigned = new Set<string>();
  // A scope keyword also applies to the later assignments that have none.
  let scope = "";
  for (const part of isTransaction ? [tokens.slice(1)] : listOf(tokens.slice(1))) {
    const [first, sign] = part;
    if (first === undefined) throw syntaxFailure("SET needs a setting");
    const hasScope = SCOPE.test(first.word) && sign !== undefined;
    if (hasScope) scope = first.word;
    const target = variableName(hasScope ? sign : first);
    if (GLOBAL_SCOPE.test(first.kind === "variable" ? first.text : scope)) checkGlobal(writer, target);
    requireUnassigned(part.slice(1), assigned);
    assigned.add(target);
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

/** Returns a system variable's name without its scope, or a user variable's name with its `@`. */
function variableName({ kind, text }: Token): string {
  const own = kind === "variable" ? ownVariable(text) : undefined;
  return own === undefined ? plainName(text.replace(/^@@(?:\w+\.)?/, "")).toLowerCase() : `@${own}`;
}

/** Variables belong to a connection, so only one without an effect can be set globally. */
function checkGlobal(writer: SqlWriter, name: string): void {
  if (isImplemented(name)) {
    const fix = name === "sql_mode" ? "run walraft compat --mysql-sql-mode" : "set it in each connection";
    throw unsupported(`SET GLOBAL ${name} (${fix})`);
  }
  warn(writer.warnings, 1235, "SET GLOBAL affects only this connection; set the variable in each connection");
}

/** MySQL evaluates all values before it assigns any, so it would read the variable's former value. */
function requireUnassigned(tokens: Tokens, assigned: ReadonlySet<string>): void {
  for (const token of tokens) {
    if (token.kind === "variable" && !GLOBAL_SCOPE.test(token.text) && assigned.has(variableName(token))) {
      throw unsupported(`Reading ${token.text} in the SET that assigns it (use separate statements)`);
    }
    requireUnassigned(token.inner, assigned);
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

/**
 * Proves that a trigger has the same effect in every time zone, as one that stores NOW() in a TIMESTAMP does. The
 * trigger's MySQL text is translated for two zones. If all conversions cancel out, the translations are equal.
 */
import { foldCase, nameOf, tokensOf } from "../../../../../core/sql_text/sql_tokens.ts";
import { MysqlFailure } from "../../failure.ts";
import { holdsUtc, toUtc } from "../expressions/session_zone.ts";
import { deleteRows } from "../forms/delete.ts";
import { insert } from "../forms/insert.ts";
import { conditionOf } from "../forms/select.ts";
import { assignmentsOf } from "../forms/trigger.ts";
import { update } from "../forms/update.ts";
import { readStatement, type Token } from "../grammar/statement.ts";
import { type Step, triggerBodyOf } from "../grammar/trigger_body.ts";
import { inBackticks, keyOf, toBinary } from "../literals.ts";
import { MysqlTokens } from "../mysql_tokens.ts";
import { settingOf } from "../setting_effects.ts";
import { type ServerFacts, SqlWriter, withFacts } from "../sql_writer.ts";
import type { Column, TableFacts } from "../table_facts.ts";
import { noteOf } from "./notes.ts";

/** The start of a statement in which a trigger body can be read. */
const HEAD = "CREATE TRIGGER g AFTER DELETE ON t FOR EACH ROW";

/** @param sql the trigger's stored definition */
export function ignoresZone(writer: SqlWriter, table: TableFacts, sql: string): boolean {
  const source = noteOf(sql)?.source;
  if (source === undefined || isOutdated(source, sql)) return false;
  // The triggers that this one fires are checked during its translation, each of them once.
  const tried = writer.zoneTrial ?? new Set<string>();
  if (tried.has(sql)) return true;
  tried.add(sql);
  const translationIn = (zone: string): string => {
    const statement = readStatement(new MysqlTokens(`${HEAD} ${toBinary(source)}`), false);
    const steps = triggerBodyOf(statement.tokens.slice(HEAD.split(" ").length));
    const facts = factsIn(writer, zone);
    return partsOf(steps).map(([verb, tokens]) => {
      const trial = new SqlWriter({ ...statement, tokens }, facts, []);
      trial.zoneTrial = tried;
      for (const name of ["new", "old"]) {
        trial.scope.sources.push({ name, columns: table.source, isQualified: true });
      }
      return translated(trial, table, verb, tokens);
    }).join(";");
  };
  return isSameInAllZones(writer, translationIn);
}

/**
 * Like `ignoresZone`, for the MySQL text of a check or generated column.
 * @param target the generated column
 */
export function expressionIgnoresZone(
  writer: SqlWriter,
  table: TableFacts,
  source: string,
  target?: Column,
): boolean {
  return isSameInAllZones(writer, (zone) => {
    const statement = readStatement(new MysqlTokens(`SELECT ${toBinary(source)}`), false);
    const trial = new SqlWriter(statement, factsIn(writer, zone), []);
    trial.zoneTrial = new Set();
    trial.scope.sources.push({
      name: keyOf(inBackticks(toBinary(table.schema[0]!.name))),
      columns: table.source,
    });
    const value = trial.value(statement.tokens.slice(1));
    return (holdsUtc(target) ? toUtc(trial, value) : value).sql;
  });
}

function isSameInAllZones(writer: SqlWriter, translationIn: (zone: string) => string): boolean {
  const own = settingOf(writer.facts, "time_zone") as string;
  try {
    return translationIn(own) === translationIn(own.startsWith("-") ? "+13:57" : "-13:57");
  } catch (error) {
    if (error instanceof MysqlFailure) return false;
    throw error;
  }
}

/** A rename changes only the stored SQL, where SQLite writes the new name in double quotes. */
function isOutdated(source: string, sql: string): boolean {
  const names = new Set(tokensOf(source).map((token) => foldCase(nameOf(token))));
  return tokensOf(sql.slice(sql.indexOf(" BEGIN ")))
    .some((token) => token.text.startsWith('"') && !names.has(foldCase(nameOf(token))));
}

function factsIn({ facts, database = facts.database }: SqlWriter, zone: string): ServerFacts {
  return withFacts(facts, {
    database,
    variable: (name) => name === "time_zone" ? zone : name === "sql_mode" ? "" : facts.variable(name),
  });
}

/** Lists the statements and the conditions of a body, each with its first keyword. */
function partsOf(steps: readonly Step[]): readonly (readonly [verb: string, tokens: readonly Token[]])[] {
  return steps.flatMap((step) => {
    if (step.kind === "statement") return [[step.tokens[0]!.word, step.tokens] as const];
    return step.branches.flatMap(({ condition, steps }) =>
      condition === undefined ? partsOf(steps) : [["IF", condition] as const, ...partsOf(steps)]
    );
  });
}

function translated(writer: SqlWriter, table: TableFacts, verb: string, tokens: readonly Token[]): string {
  switch (verb) {
    case "SIGNAL":
      return "";
    case "IF":
      return conditionOf(writer, tokens).sql;
    case "SET":
      return assignmentsOf(tokens).map(([name, expression]) => {
        const value = writer.value(expression);
        return holdsUtc(table.source.get(name)?.column) ? toUtc(writer, value).sql : value.sql;
      }).join();
    case "INSERT":
    case "REPLACE":
      return writer.within(() => insert(writer, tokens));
    case "UPDATE":
      return writer.within(() => update(writer, tokens));
    case "DELETE":
      return writer.within(() => deleteRows(writer, tokens));
    default:
      return writer.query(tokens).text();
  }
}

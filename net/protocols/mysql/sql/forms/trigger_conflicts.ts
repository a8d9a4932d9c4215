/**
 * SQLite applies a statement's OR REPLACE or OR IGNORE to the writes of its triggers too. A trigger would then overwrite
 * or skip a row, where MySQL fails. Triggers since 0.14 reject duplicates and NULL themselves, but not a failed check.
 */
import { eventOf } from "../../../../../core/sql_text/mysql_triggers.ts";
import { foldCase, nameOf, tokensOf } from "../../../../../core/sql_text/sql_tokens.ts";
import { unsupported } from "../../failure.ts";
import { isOfType } from "../definition/implied_values.ts";
import { isHidden } from "../definition/marker.ts";
import { noteOf } from "../definition/notes.ts";
import { tableText } from "../definition/table_text.ts";
import { made } from "../grammar/statement.ts";
import type { SqlWriter } from "../sql_writer.ts";
import type { Column, TableFacts } from "../table_facts.ts";
import { sqlName } from "./key_lookups.ts";

/** A statement in a trigger's body. */
interface Write {
  readonly table: string;
  readonly events: readonly string[];
  readonly replaces?: boolean;
  /** Whether it may give the column a value that the statement does not check for duplicates itself. */
  readonly sets: (column: Column, position: number) => boolean;
}

/**
 * Rejects a statement whose triggers, or the triggers that they fire, may write a duplicate key or ignore a check.
 * @param verb the SQLite statement's first words, such as `INSERT OR IGNORE`
 */
export function requireOwnConflicts(
  writer: SqlWriter,
  verb: string,
  facts: TableFacts,
): void {
  const form = /(?:REPLACE|IGNORE)$/.exec(verb)?.[0];
  if (form === undefined || writer.isStored) return;
  const database = made("sqlite", sqlName(writer.database ?? writer.facts.database));
  const seen = new Set<string>();
  const visit = ({ schema }: TableFacts, events: readonly string[]): void => {
    for (const { type, name, sql } of schema) {
      // Triggers from other protocols keep SQLite's rules.
      if (type !== "trigger" || !noteOf(sql) || !events.includes(eventOf(sql)) || seen.has(name)) continue;
      seen.add(name);
      for (const { table, events: fired, replaces, sets } of writesOf(sql)) {
        // A write to the trigger's own table implements SET NEW.
        if (table === foldCase(schema[0]!.name)) continue;
        const target = writer.tableFacts({ database, table: made("sqlite", sqlName(table)) });
        const mayRepeat = [...target.keys, ...target.functionalKeys ?? []].some(({ parts }) =>
          parts.some(({ column }) => sets(column, target.columns.indexOf(column)))
        );
        const maySkip = form === "IGNORE" && (replaces || (fired[0] !== "DELETE" && hasChecks(target)));
        if (maySkip || (mayRepeat && !writer.isDefinition)) {
          const what = replaces ? "replaces rows" : maySkip ? "must pass a check" : "writes a unique key";
          throw unsupported(
            `${form} while the trigger ${name} ${what} of ${table} ` +
              "(use a plain statement, or ON DUPLICATE KEY UPDATE)",
          );
        }
        visit(target, fired);
      }
    }
  };
  visit(
    facts,
    verb.startsWith("UPDATE") ? ["UPDATE"] : form === "REPLACE" ? ["INSERT", "DELETE"] : ["INSERT"],
  );
}

/** Whether a table has a check other than the one that implements ENUM. */
export function hasChecks({ schema: [table] }: TableFacts): boolean {
  if (table?.sql.startsWith("CREATE TABLE") !== true) return false;
  const { columns, constraints } = tableText(table.sql);
  return [
    ...constraints,
    ...columns.flatMap((column) => column.parts.filter((part) => !isOfType(column, part))),
  ]
    .some(({ kind, name }) => kind === "CHECK" && !isHidden(name));
}

function writesOf(trigger: string): readonly Write[] {
  const statements: string[][] = [];
  for (const token of tokensOf(trigger)) {
    if (token.text === ";" || (token.text === "BEGIN" && statements.length === 0)) statements.push([]);
    else statements.at(-1)?.push(foldCase(nameOf(token)));
  }
  return statements.flatMap((words) => writeOf(words) ?? []);
}

/** @param all the tokens of a statement in lowercase, without quotes */
function writeOf(all: readonly string[]): Write | undefined {
  const [verb] = all;
  const clause = all[1] === "or" ? all[2] : verb;
  const words = all.slice(all[1] === "or" ? 3 : 1);
  if (verb === "delete") return { table: words[1]!, events: ["DELETE"], sets: () => false };
  const isNamed = (list: readonly string[], { name }: Column): boolean => list.includes(foldCase(name));
  if (verb === "update") {
    const assigned = words.filter((_, at) =>
      /^(?:set|,)$/.test(words[at - 1] ?? "") && words[at + 1] === "="
    );
    return {
      table: words[0]!,
      events: ["UPDATE"],
      sets: (column) => column.isGenerated || isNamed(assigned, column),
    };
  }
  if (verb !== "insert" && verb !== "replace") return undefined;
  const isUpsert = words.some((word, at) => word === "conflict" && words[at - 1] === "on");
  const listed = words[2] === "("
    ? words.slice(3, words.indexOf(")")).filter((word) => word !== ",")
    : undefined;
  const start = listed === undefined ? 2 : words.indexOf(")") + 1;
  const isGeneratedId = (column: Column, position: number): boolean =>
    column.isId && (listed?.includes(foldCase(column.name)) === false ||
      ((listed?.indexOf(foldCase(column.name)) ?? position) === 0 &&
        words.slice(start, start + 4).join("") === "values(null,"));
  return {
    table: words[1]!,
    events: ["INSERT", ...isUpsert ? ["UPDATE"] : [], ...clause === "replace" ? ["DELETE"] : []],
    replaces: clause === "replace",
    sets: (column, position) => !isUpsert && clause !== "replace" && !isGeneratedId(column, position),
  };
}

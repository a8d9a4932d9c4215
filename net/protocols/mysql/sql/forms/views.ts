/** Translates a view's MySQL text again for each statement or trigger. Its stored SQL has no guards, and runs in UTC. */
import { unsupported } from "../../failure.ts";
import { UNKNOWN } from "../../values/types.ts";
import { noteOf } from "../definition/notes.ts";
import { dependsOnZone } from "../definition/zone_dependence.ts";
import { zoneOf } from "../expressions/session_zone.ts";
import { made, readStatement, type Token } from "../grammar/statement.ts";
import { toBinary } from "../literals.ts";
import { MysqlTokens } from "../mysql_tokens.ts";
import { requireDefault } from "../setting_effects.ts";
import type { SqlWriter } from "../sql_writer.ts";
import type { TableFacts } from "../table_facts.ts";
import { sqlName } from "./key_lookups.ts";
import { type Query, queryOf } from "./query.ts";
import { foldCase, nameOf, tokensOf } from "../../../../../core/sql_text/sql_tokens.ts";
import { HIDDEN } from "../definition/marker.ts";

/** SQLite can report this query as a table that is read, so the name must not be a reserved one. */
const ROWS = `\`${HIDDEN}view\``;

/**
 * Returns the query to read in place of a view, or undefined to read the stored view.
 * @throws MysqlFailure if the stored view must be read but depends on the time zone, or if its table is hidden
 */
export function translatedView(
  writer: SqlWriter,
  qualifier: Token | undefined,
  view: TableFacts,
): Query | undefined {
  if (writer.isPortable && !writer.isTrigger) return undefined;
  const database = qualifier ?? made("word", sqlName(writer.facts.database));
  const { name, sql } = view.schema[0]!;
  const { source, settings } = noteOf(sql) ?? {};
  const isTarget = /^(?:UPDATE|DELETE)$/.test(writer.statement.tokens[0]!.word) && writer.depth === 0 &&
    writer.scope.sources.length === 0;
  // In MySQL, a view reads the permanent table, whose definition the translation cannot get.
  const hidden = tokensOf(sql).map(nameOf).find((table) =>
    view.sourceDigests?.has(foldCase(table)) && writer.schemaOf(database, { text: sqlName(table) }) === "temp"
  );
  if (source !== undefined && !isTarget && hidden !== undefined) {
    throw unsupported(
      `Reading the view ${name} while a temporary table hides ${hidden} (give the temporary table another name)`,
    );
  }
  if (source === undefined || isTarget) {
    if (zoneOf(writer) !== undefined && dependsOnZone(writer, database, view, view.schema[0]!)) {
      requireDefault(writer.facts, "time_zone", `Using the view ${name}, which computes times in UTC,`);
    }
    return undefined;
  }
  const names = view.columns.map((column) => sqlName(column.name)).join(", ");
  const text = `WITH ${ROWS} (${names}) AS (${toBinary(source)}) SELECT * FROM ${ROWS}`;
  const statement = readStatement(new MysqlTokens(text), false);
  // A database name in a trigger would keep other programs from attaching the file.
  return writer.inView(writer.isTrigger ? qualifier : database, statement, settings, () => {
    const query = queryOf(writer, statement.tokens, "table");
    const translated = writer.counted({ sql: query.text(), type: UNKNOWN }).sql;
    return {
      columns: query.columns?.map((column) => ({ ...column, keepsName: true })),
      text: (map) => map === undefined ? translated : query.text(map),
    };
  });
}

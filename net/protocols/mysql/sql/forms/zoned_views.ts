/** Applies `time_zone` to views. Their stored SQL runs in UTC, so a statement translates their MySQL text again. */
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

/**
 * Returns the query to read in place of a view, or undefined if the stored view gives the right result.
 * @throws MysqlFailure if the view depends on the zone, but is the target of a write or has no MySQL text
 */
export function zonedView(
  writer: SqlWriter,
  qualifier: Token | undefined,
  view: TableFacts,
): Query | undefined {
  if (zoneOf(writer) === undefined) return undefined;
  const database = qualifier ?? made("word", sqlName(writer.facts.database));
  if (!dependsOnZone(writer, database, view, view.schema[0]!)) return undefined;
  const { name, sql } = view.schema[0]!;
  const source = noteOf(sql)?.source;
  const isTarget = /^(?:UPDATE|DELETE)$/.test(writer.statement.tokens[0]!.word) && writer.depth === 0 &&
    writer.scope.sources.length === 0;
  if (source === undefined || isTarget) {
    requireDefault(writer.facts, "time_zone", `Using the view ${name}, which computes times in UTC,`);
    return undefined;
  }
  const names = view.columns.map((column) => sqlName(column.name)).join(", ");
  const text = `WITH walraft_view (${names}) AS (${toBinary(source)}) SELECT * FROM walraft_view`;
  const statement = readStatement(new MysqlTokens(text), false);
  return writer.inView(database, statement, () => {
    const query = queryOf(writer, statement.tokens, "table");
    const translated = writer.counted({ sql: query.text(), type: UNKNOWN }).sql;
    return {
      columns: query.columns?.map((column) => ({ ...column, keepsName: true })),
      text: (map) => map === undefined ? translated : query.text(map),
    };
  });
}

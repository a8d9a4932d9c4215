/** Finds the tables and views of a loaded database that have reserved names, or need another program's functions or collations. */
import { messageOf } from "../../../core/base/thrown.ts";
import { virtualTableOf } from "../../../core/sql_text/virtual_table.ts";
import { type Database, isWalraftError } from "../../client/mod.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import type { CommandContext } from "../command.ts";
import { IS_USER_OBJECT } from "../schema/user_objects.ts";

/** Each object takes a few requests, so this limit keeps the check to several seconds. */
const OBJECTS_MAX = 1_000;
const WITH_EXPRESSIONS = `SELECT DISTINCT tbl_name AS name FROM sqlite_schema WHERE ${IS_USER_OBJECT} AND (
  type IN ('view', 'trigger') OR sql LIKE '%CHECK%(%' OR sql LIKE '%DEFAULT%(%(%' OR sql LIKE '%(%AS%(%'
    OR sql LIKE '%COLLATE%')
  LIMIT ${OBJECTS_MAX + 1}`;
/** An older backup may have walraft's own table `walraft_idempotency`. */
const RESERVED = `SELECT name FROM sqlite_schema
  WHERE name LIKE 'walraft\\_%' ESCAPE '\\' AND tbl_name <> 'walraft_idempotency' LIMIT ${OBJECTS_MAX}`;
/** SQLite protects these tables by their name, even if the index has `content = …` and so did not create them. */
const CONTENT_TABLES = `SELECT t.name, v.sql FROM pragma_table_list AS t
  JOIN sqlite_schema AS v ON t.name = v.name || '_content' COLLATE NOCASE
  WHERE t.type = 'shadow' AND v.type = 'table' LIMIT ${OBJECTS_MAX}`;
const UNAVAILABLE = /(?:(?:unknown|no such) (?:function|collation sequence):|unsafe use of) [^\s;]+/;

/** Prints a warning for each such object. It never throws, because the load has already succeeded. */
export async function warnOfUnusableObjects(db: Database, { output, signal }: CommandContext): Promise<void> {
  const warn = (text: string): void => output.stderr(`Warning: ${text}\n`);
  try {
    for (const { name } of (await db.query<{ name: string }>(RESERVED, [], { signal })).rows) {
      warn(
        `the name ${name} is reserved, so SQL exports will omit that object; rename it and load the file again`,
      );
    }
    for (
      const { name, sql } of (await db.query<{ name: string; sql: string }>(CONTENT_TABLES, [], { signal }))
        .rows
    ) {
      const index = virtualTableOf(sql);
      if (index?.options.has("content") !== true || index.options.get("contentless_unindexed") === "1") {
        continue;
      }
      warn(
        `the table ${name} is read-only, because the full-text index ${index.name} reserves that name; ` +
          "rename the table, recreate the index if it reads that table, and load the file again",
      );
    }
    const { rows } = await db.query<{ name: string }>(WITH_EXPRESSIONS, [], { signal });
    for (const { name } of rows.slice(0, OBJECTS_MAX)) {
      const problem = await problemOf(db, name, signal);
      if (problem === undefined) continue;
      warn(
        `some statements on ${name} will fail with "${problem}"; ` +
          "change its definition or triggers to use only SQLite's own functions and collations",
      );
    }
    if (rows.length > OBJECTS_MAX) {
      warn(`only ${OBJECTS_MAX} tables and views were checked for unknown functions`);
    }
  } catch (error) {
    warn(`the schema was not checked for unknown functions: ${messageOf(error)}`);
  }
}

/** Makes the node compile each kind of statement. EXPLAIN would accept unknown functions in a table's definition. */
async function problemOf(db: Database, name: string, signal: AbortSignal): Promise<string | undefined> {
  const table = quoteName(name);
  // Only the writer compiles CHECK constraints and triggers.
  const dryRun = (sql: string): Promise<unknown> => db.execute(sql, [], { signal, dryRun: true });
  const update = async (): Promise<unknown> => {
    const { rows } = await db.query<{ name: string }>("SELECT name FROM pragma_table_info(?)", [name], {
      signal,
    });
    const assignments = rows.map((column) => `${quoteName(column.name)} = NULL`);
    return await dryRun(`UPDATE ${table} SET ${assignments.join()} WHERE 0`);
  };
  const results = await Promise.allSettled([
    update(),
    db.query(`SELECT DISTINCT * FROM ${table} LIMIT 0`, [], { signal }),
    dryRun(`INSERT INTO ${table} DEFAULT VALUES`),
    dryRun(`DELETE FROM ${table} WHERE 0`),
  ]);
  for (const result of results) {
    if (result.status === "fulfilled") continue;
    const { reason } = result;
    if (!isWalraftError(reason) || reason.retry !== "never") throw reason;
    const problem = UNAVAILABLE.exec(reason.message);
    if (problem !== null) return problem[0];
  }
  return undefined;
}

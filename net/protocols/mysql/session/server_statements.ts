/** Server-level statements: database management and KILL. */
import { NodeError } from "../../../../core/base/errors.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { Sql } from "../../../../core/service/sql.ts";
import type { Databases } from "../../../../core/service/databases.ts";
import { AS_ROWS } from "../../../../core/base/settings.ts";
import { MysqlFailure, syntaxFailure } from "../failure.ts";
import { type DeclaredCollation, declaredCollation } from "../sql/definition/collations.ts";
import { COLLATION_MARKERS } from "../sql/definition/marker.ts";
import { quoteName } from "../../../../core/sql_text/quote_name.ts";
import { hasTable } from "../tables/table_columns.ts";

/** ALTER DATABASE may omit the name, in which case an option follows the keyword. */
const DATABASE_STATEMENT =
  /^(CREATE|DROP|ALTER)\s+(?:DATABASE|SCHEMA)\s+(IF\s+(?:NOT\s+)?EXISTS\s+)?(?:[`']([\w.-]+)[`']|(?=(?:DEFAULT|CHARACTER|CHARSET|COLLATE)[\s=]+\S)|([\w.-]+)(?:\s|$))/i;
const COLLATE = /\bCOLLATE[\s=]*[`']?(\w+)/i;
const CHARSET = /\b(?:CHARSET|CHAR(?:ACTER)?\s+SET)[\s=]*[`']?(\w+)/i;

/**
 * Runs CREATE, ALTER or DROP DATABASE. All text is UTF-8, so the options only determine the default
 * collation of new tables.
 * @param current the client's current database
 * @returns false for any other statement
 */
export async function changeDatabases(
  node: Databases & Sql,
  text: string,
  current: string,
): Promise<boolean> {
  if (!await changeAtLeader(node, text, current)) return false;
  // Database listings use local state, which may lag on a follower, so wait for this node to catch up. Ignore
  // errors, because the change is already committed.
  await node.listDatabases("linearizable", { limit: 1 }).catch(() => {});
  return true;
}

/** A hidden view records the database's collation, so that backups and branches keep it. */
async function setCollation(node: Sql, database: string, wanted: DeclaredCollation): Promise<void> {
  const statements: { sql: string; parameters: [] }[] = [];
  for (const [collation, marker] of COLLATION_MARKERS) {
    const isWanted = collation === wanted;
    if (isWanted === await hasTable(node, database, marker)) continue;
    const view = quoteName(marker);
    const sql = isWanted ? `CREATE VIEW IF NOT EXISTS ${view} AS SELECT 1` : `DROP VIEW IF EXISTS ${view}`;
    statements.push({ sql, parameters: [] });
  }
  if (statements.length === 0) return;
  await node.write({ database, kind: "batch", statements, timeoutMs: LIMITS.requestMsDefault, ...AS_ROWS });
}

async function changeAtLeader(node: Databases & Sql, text: string, current: string): Promise<boolean> {
  const [head = "", action, condition, quoted, plain] = DATABASE_STATEMENT.exec(text) ?? [];
  const verb = action?.toUpperCase();
  if (verb === undefined) return false;
  const name = quoted ?? plain ?? (verb === "ALTER" ? current : undefined);
  if (name === undefined) throw syntaxFailure(`${verb} DATABASE needs a name`);
  if (verb !== "DROP") {
    const options = text.slice(head.length);
    const named = (COLLATE.exec(options) ?? CHARSET.exec(options))?.[1];
    const collation = named === undefined ? undefined : declaredCollation(named);
    if (verb === "ALTER") await node.describeDatabase(name);
    else if (!(await node.createDatabase(name, condition === undefined, LIMITS.requestMsDefault)).created) {
      return true;
    }
    if (collation !== undefined) await setCollation(node, name, collation);
    return true;
  }
  try {
    await node.dropDatabase(name, LIMITS.requestMsDefault);
  } catch (error) {
    if (!(error instanceof NodeError) || error.code !== "database_not_found") throw error;
    if (condition !== undefined) return true;
    throw new MysqlFailure(1008, "HY000", `Can't drop database '${name}'; database doesn't exist`);
  }
  return true;
}

/** See `ClientSessionDeps`. */
type Kill = (connectionId: number, ends: boolean) => Promise<boolean>;

/**
 * Runs a statement such as `KILL QUERY 5`. It also accepts the ids that SHOW PROCESSLIST reports for clients
 * of other protocols.
 */
export async function killOther(
  node: Sql,
  database: string,
  id: string,
  isQueryOnly: boolean,
  kill: Kill,
): Promise<void> {
  if (!/^\d{1,15}(?:-\d+)?$/.test(id)) {
    throw syntaxFailure("KILL QUERY needs an id: use a connection id or an id from SHOW PROCESSLIST");
  }
  if (id.includes("-")) {
    await node.cancel(database, id);
    return;
  }
  if (!await kill(Number(id), !isQueryOnly)) {
    throw new MysqlFailure(1094, "HY000", `Unknown thread id: ${id}`);
  }
}

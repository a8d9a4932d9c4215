/** Server-level statements: database management and KILL. */
import { NodeError } from "../../../../core/base/errors.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { Sql } from "../../../../core/service/sql.ts";
import type { Databases } from "../../../../core/service/databases.ts";
import { MysqlFailure, syntaxFailure } from "../failure.ts";

const DATABASE_STATEMENT =
  /^(CREATE|DROP|ALTER)\s+(?:DATABASE|SCHEMA)\s+(IF\s+(?:NOT\s+)?EXISTS\s+)?(?:[`']([\w.-]+)[`']|([\w.-]+)(?:\s|$))/i;

/**
 * Runs CREATE, ALTER or DROP DATABASE. Their options concern character sets and are ignored, because all text
 * is UTF-8.
 * @returns false for any other statement
 */
export async function changeDatabases(node: Databases, text: string): Promise<boolean> {
  if (!await changeAtLeader(node, text)) return false;
  // Database listings use local state, which may lag on a follower, so wait for this node to catch up. Ignore
  // errors, because the change is already committed.
  await node.listDatabases("linearizable", { limit: 1 }).catch(() => {});
  return true;
}

async function changeAtLeader(node: Databases, text: string): Promise<boolean> {
  const [, action, condition, quoted, plain = ""] = DATABASE_STATEMENT.exec(text) ?? [];
  const name = quoted ?? plain;
  switch (action?.toUpperCase()) {
    case undefined:
      return false;
    case "CREATE":
      await node.createDatabase(name, condition === undefined, LIMITS.requestMsDefault);
      return true;
    case "ALTER":
      await node.describeDatabase(name);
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

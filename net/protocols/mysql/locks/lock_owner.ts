import { NodeError } from "../../../../core/base/errors.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import { AS_ROWS } from "../../../../core/base/settings.ts";
import { MysqlFailure } from "../failure.ts";
import type { ClientTransactionsDeps } from "../session/client_transactions.ts";

/**
 * Throws if another cluster of the fleet has the database, and therefore its named locks. Call it after a lock is stored.
 * A move seals the database before it looks for locks, and this query waits for a sealed database, so one of them fails.
 */
export async function requireOwnLocks(
  { node, fleet }: Pick<ClientTransactionsDeps, "node" | "fleet">,
  database: string,
): Promise<void> {
  if (fleet === undefined) return;
  try {
    const query = { database, sql: "SELECT 1", parameters: [], level: "linearizable" } as const;
    await node.query({ ...query, timeoutMs: LIMITS.requestMsDefault, ...AS_ROWS });
  } catch (error) {
    // A client that has selected no database may lack the default one.
    if (!(error instanceof NodeError) || !["database_not_found", "forbidden"].includes(error.code)) {
      throw error;
    }
  }
  const owner = fleet.clusterOf(database);
  if (owner === undefined) return;
  throw new MysqlFailure(
    1235,
    "42000",
    `Cannot use a named lock here, because ${database} is in cluster ${owner}; connect to that cluster's address`,
  );
}

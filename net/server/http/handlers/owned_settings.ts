/** In a fleet, a database's quota and compatibility settings take effect only in the cluster that has it. */
import { NodeError } from "../../../../core/base/errors.ts";
import { databaseMoved } from "../../../../core/base/failures/move_errors.ts";
import { ALL_DATABASES } from "../../../../core/service/quota_table.ts";
import type { Exchange } from "../exchange.ts";

/**
 * Runs a change to a database's settings. The second check finds a move that read the settings before the change.
 * @throws NodeError `database_moved` or `database_moving`
 */
export async function whileOwned<T>(
  exchange: Exchange,
  database: string,
  change: () => Promise<T>,
): Promise<T> {
  if (database === ALL_DATABASES || !exchange.node.hasFleetStore()) return await change();
  const currentStay = async (): Promise<number | undefined> => {
    const location = await exchange.node.locate(database, exchange.timeoutMs);
    if (location.state === "away") throw databaseMoved(database, location.cluster);
    return location.state === "unowned" ? undefined : location.arrival?.index;
  };
  const stay = await currentStay();
  const result = await change();
  // A database that has left and returned has brought its earlier settings back.
  if (await currentStay() === stay) return result;
  throw new NodeError("database_moving", `Database ${database} was moved during the request; try again`);
}

/** Omits the rows that databases left behind when they moved. They are replaced if a database returns. */
export async function withoutMoved<Row>(
  { node }: Exchange,
  rows: readonly Row[],
  databaseOf: (row: Row) => string,
): Promise<Row[]> {
  const moved = new Set(node.hasFleetStore() ? await node.listMoved() : []);
  const served = moved.size === 0 ? [] : await node.listDatabases("linearizable");
  for (const { name } of served) moved.delete(name);
  return rows.filter((row) => !moved.has(databaseOf(row)));
}

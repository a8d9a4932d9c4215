import { DEFER_FOREIGN_KEYS, modeStatement } from "../../../core/sql_text/foreign_keys_switch.ts";
import { type QueryOptions, type SqlParameters } from "../../client/mod.ts";
import type { ImportDatabase } from "../../tabular/import_rows.ts";
import { Transaction } from "../../client/transactions/transaction.ts";
import type { SqlText } from "../../client/values/call_arguments.ts";
import type { SendOptions } from "../../client/scripts/script_requests.ts";
import type { HranaResult, HranaStatement } from "../../client/transactions/hrana_values.ts";
import type { ServerTransaction } from "../../client/scripts/server_transaction.ts";

/** Applies the shell's foreign key setting to an import that runs its own transactions. */
export function importOutside(database: ImportDatabase, foreignKeys: "on" | "off"): ImportDatabase {
  if (foreignKeys === "on") return database;
  return {
    get lastIndex() {
      return database.lastIndex;
    },
    query: database.query.bind(database),
    batch: (statements, options) => database.batch(statements, { ...options, foreignKeys: "unchecked" }),
    transaction: (work, options) =>
      database.transaction(async (tx) => {
        await tx.run(modeStatement("off"));
        return await work(tx);
      }, options),
  };
}

/** Lets an import write into an open transaction. Savepoints replace the import's own transactions. */
export function importInside(
  server: ServerTransaction,
  foreignKeys: "on" | "off",
  options: SendOptions,
): ImportDatabase {
  const run = async (statement: HranaStatement): Promise<HranaResult> =>
    (await server.run([statement], foreignKeys, options))[0]!;
  const tx = new Transaction({
    // Deferring foreign keys would affect the rest of the user's transaction.
    run: (list) =>
      Array.fromAsync(
        list,
        (each) => run(each.sql === DEFER_FOREIGN_KEYS ? { sql: "SELECT 1" } : each),
      ),
  });
  const transaction: ImportDatabase["transaction"] = async (work) => {
    await run({ sql: "SAVEPOINT _walraft_import" });
    try {
      return await work(tx);
    } catch (error) {
      if (server.state !== "ended") await run({ sql: "ROLLBACK TO _walraft_import" });
      throw error;
    } finally {
      if (server.state !== "ended") await run({ sql: "RELEASE _walraft_import" });
    }
  };
  const uncommitted = { index: 0, timeMs: 0, ageMs: 0, level: "linearizable", replayed: false } as const;
  return {
    lastIndex: 0,
    isInTransaction: true,
    transaction,
    async query<Row extends object>(
      sql: SqlText<Row>,
      params?: SqlParameters,
      { rows = "objects" }: QueryOptions = {},
    ) {
      return { ...await tx.query<Row>(sql, params, { rows }), ...uncommitted };
    },
    batch: (statements) => transaction(async () => ({ ...await tx.batch(statements), ...uncommitted })),
  };
}

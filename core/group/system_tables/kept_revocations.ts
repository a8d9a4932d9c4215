import { LIMITS } from "../../base/limits.ts";
import { isNothingSet, SETTINGS_DATABASE, toRows } from "../../base/settings.ts";
import type { Database } from "../../pages/database.ts";
import {
  CREATE_REVOKED,
  IS_REVOKED,
  restoredTokensWarning,
  REVOKED_TABLE,
  SELECT_ACCESS,
  type TokenAccess,
} from "../../base/tables/revoked_tokens.ts";
import type { Statement } from "../../sql/values.ts";
import type { ModuleCodeDeps } from "./module_code.ts";

/** The number of rows per query. Their result fits in the smallest memory budget. */
const PAGE_ROWS = 2_000;
const ADD =
  `INSERT OR IGNORE INTO ${REVOKED_TABLE} SELECT value ->> 'id', value ->> 'created_ms' FROM json_each(?)`;

/**
 * Applies the cluster's revocations to an upload that will replace the settings database.
 * @param write writes to the upload
 * @returns a warning if the upload has tokens that the cluster knows nothing about
 */
export async function keepRevocations(
  deps: ModuleCodeDeps,
  upload: Database,
  write: (statements: readonly Statement[]) => Promise<unknown>,
): Promise<string | undefined> {
  const current = (): Database | undefined => deps.store.find(SETTINGS_DATABASE);
  const tokensOf = async (database: Database | undefined): Promise<TokenAccess> =>
    (await Array.fromAsync(pagesOf<TokenAccess[number]>(deps, database, SELECT_ACCESS))).flat();
  let hasRevoked = false;
  for await (const rows of pagesOf(deps, current(), `SELECT * FROM ${REVOKED_TABLE}`)) {
    await write([{ sql: CREATE_REVOKED, parameters: [] }, { sql: ADD, parameters: [JSON.stringify(rows)] }]);
    hasRevoked = true;
  }
  if (hasRevoked) {
    await write([{ sql: `DELETE FROM tokens WHERE ${IS_REVOKED}`, parameters: [] }]).catch((error) => {
      if (!isNothingSet(error)) throw error;
    });
  }
  return restoredTokensWarning(await tokensOf(current()), await tokensOf(upload));
}

/** Yields a query's rows in pages. It yields nothing if the database or the table does not exist. */
export async function* pagesOf<Row>(
  { pool, clock, store }: Pick<ModuleCodeDeps, "pool" | "clock" | "store">,
  database: Database | undefined,
  select: string,
): AsyncGenerator<Row[]> {
  if (database === undefined || store.get(database.id) !== database) return;
  const view = database.openView();
  const query = {
    sql: `${select} LIMIT ${PAGE_ROWS} OFFSET ?`,
    format: "json",
    rowShape: "objects",
  } as const;
  try {
    for (let offset = 0;; offset += PAGE_ROWS) {
      const deadlineMs = clock.nowMs() + LIMITS.requestMsDefault;
      const rows = toRows<Row>((await pool.read(view, { ...query, parameters: [offset], deadlineMs })).bytes);
      if (rows.length > 0) yield rows;
      if (rows.length < PAGE_ROWS) return;
    }
  } catch (error) {
    if (!isNothingSet(error)) throw error;
  } finally {
    view.close();
  }
}

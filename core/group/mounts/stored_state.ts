/** Reads the published state of a database. These reads do not count as client traffic. */
import type { Milliseconds, PageNumber } from "../../base/ids.ts";
import { AS_ROWS, isNothingSet, toRows } from "../../base/settings.ts";
import type { Database } from "../../pages/database.ts";
import type { Statement } from "../../sql/values.ts";
import type { MountDeps } from "./mount_deps.ts";

export async function readStoredPages(
  { pool }: MountDeps,
  database: Database,
  first: PageNumber,
  count: number,
): Promise<Uint8Array> {
  const view = database.openView();
  try {
    return await pool.pages.readPages(view, first, count);
  } finally {
    view.close();
  }
}

/** Returns undefined if the database was never written. */
export async function readFirstPage(deps: MountDeps, database: Database): Promise<Uint8Array | undefined> {
  return database.pageCount === 0 ? undefined : await readStoredPages(deps, database, 1, 1);
}

/** Returns undefined if the query's table does not exist. */
export async function readRows<Row>(
  { pool }: MountDeps,
  database: Database,
  query: Statement,
  deadlineMs: Milliseconds,
): Promise<Row[] | undefined> {
  const view = database.openView();
  try {
    return toRows<Row>((await pool.read(view, { ...query, deadlineMs, share: "none", ...AS_ROWS })).bytes);
  } catch (error) {
    if (isNothingSet(error)) return undefined;
    throw error;
  } finally {
    view.close();
  }
}

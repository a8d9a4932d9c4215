/** A stored token reads no state that was replaced before its creation, so data can be removed and then shared. */
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import type { Log } from "../../log/log.ts";
import type { Database } from "../../pages/database.ts";
import { changeIndexOf } from "../../pages/file_shape.ts";
import type { PageStore } from "../../pages/page_store.ts";
import { timeAt } from "./index_at.ts";

export interface HistoryDeps {
  readonly store: PageStore;
  readonly log: Log;
}

/**
 * Whether a write or a rollback had replaced the database's state at `index` when the token was created. The result
 * is reliable only if this node still has that state.
 * @param storedTokenMs see `TokenAge`
 */
export function isReplacedBeforeToken(
  deps: HistoryDeps,
  database: Database | undefined,
  index: LogIndex,
  storedTokenMs: Milliseconds | undefined,
): boolean {
  if (storedTokenMs === undefined || database === undefined) return false;
  const replacedAt = Math.min(
    database.feed.nextChange(index)?.index ?? Infinity,
    database.names?.find(({ from }) => from > index)?.from ?? Infinity,
  );
  return replacedAt <= deps.store.publishedIndex && precedesToken(deps, replacedAt, storedTokenMs);
}

/** Whether a published entry was written before the token was created. An unknown time counts as earlier. */
export function precedesToken(
  { store, log }: HistoryDeps,
  index: LogIndex,
  storedTokenMs: Milliseconds | undefined,
): boolean {
  if (storedTokenMs === undefined) return false;
  // The settings database has the token, so an entry after its last change is later regardless of the clocks.
  const settings = store.find(SETTINGS_DATABASE);
  if (settings !== undefined && index > changeIndexOf(settings)) return false;
  // The samples usually avoid reading the entry.
  if ((store.times.notAfter(index) ?? 0) > storedTokenMs) return false;
  return (timeAt(index, store, log) ?? 0) <= storedTokenMs;
}

export function replacedBeforeToken(name: string): NodeError {
  return new NodeError(
    "forbidden",
    `Cannot read ${name} at that point in time: that state was replaced before this token was created; ` +
      "use an admin token, or a token that existed at that time",
  );
}

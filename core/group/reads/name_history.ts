import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { PageStore } from "../../pages/page_store.ts";

/**
 * Whether a token must be denied access to the database that was called `name` at `index`. A token may not
 * read a name's history if the name was dropped before the token was created.
 *
 * A drop normally makes the history unreadable for all tokens. Rollbacks are the exception: the replaced
 * database still exists under a new name. Its history stays readable under the old name, even after the old
 * name is dropped and reused.
 * @param tokenCreatedMs when the token was created, or undefined for an admin
 */
export function isHiddenInLog(
  store: PageStore,
  name: string,
  index: LogIndex,
  tokenCreatedMs: Milliseconds | undefined,
): boolean {
  if (tokenCreatedMs === undefined) return false;
  const current = store.find(name);
  let at = index;
  // Follows the name from one rollback to the next.
  for (let holder = store.findAt(name, at); holder !== undefined; holder = store.findAt(name, at)) {
    const renamed = holder.names?.find(({ from }) => from > at && from <= store.publishedIndex);
    if (holder === current || renamed === undefined) return false;
    at = renamed.from;
  }
  return at > index && (store.times.notAfter(at) ?? 0) <= tokenCreatedMs;
}

export function droppedBeforeToken(name: string): NodeError {
  return new NodeError(
    "database_not_found",
    `Cannot read ${name} at that point in time: this token has no access to databases that were dropped before it was ` +
      "created; choose a later time, or use an admin token",
  );
}

import { clusterHashOf } from "../archive/owners.ts";
import { StoredFiles } from "../archive/restore_files.ts";
import { archivedChanges } from "../archive/restore_history.ts";
import type { LogIndex, Milliseconds } from "../base/ids.ts";
import type { ArchiveService } from "../group/archive_service.ts";
import type { GroupOptions } from "../group/group_options.ts";
import { arrivalOf, requireOwnPoint } from "../group/reads/arrival.ts";
import { isHiddenInLog } from "../group/reads/name_history.ts";
import { notFound } from "../group/reads/read_path.ts";
import { type HistoryDeps, precedesToken } from "../group/reads/replaced_states.ts";
import type { Database } from "../pages/database.ts";
import type { EntryRange, PastChange } from "../service/databases.ts";
import { hiddenStates } from "./dropped_states.ts";

interface PastChangesDeps extends Pick<GroupOptions, "store" | "archive" | "clock" | "changed"> {
  readonly clusterId: string;
  readonly duty: Pick<ArchiveService, "foreignFiles">;
}

const STEP_MS_MIN = 1_000;
/**
 * The length of a time step, as a fraction of the step's age. Changes within one step are merged. A month of
 * history has about 200 steps.
 */
const STEP_PART = 0.07;
/** Ten years. */
const AGO_MS_MAX = 10 * 366 * 86_400_000;

/**
 * Lists when a database changed, using this node's Raft log for recent changes and the archive for older ones. In a
 * fleet, the list begins with the database's last move.
 */
export async function pastChanges(
  { store, archive, clock, clusterId, changed, duty }: PastChangesDeps,
  name: string,
  untilMs?: Milliseconds,
  tokenCreatedMs?: Milliseconds,
): Promise<PastChange[]> {
  if (untilMs !== undefined) requireOwnPoint(store, name, { wallMs: untilMs });
  const arrivalIndex = arrivalOf(store, name)?.index ?? -1;
  const steps = timeSteps(untilMs ?? clock.wallMs());
  const logged = loggedChanges(store, name, steps).filter(({ index }) =>
    index > arrivalIndex && !isHiddenInLog(store, name, index, tokenCreatedMs)
  );
  if (archive === undefined) {
    if (store.find(name) === undefined) throw notFound(name);
    return logged;
  }
  const logBeginMs = logged[0]?.wallMs ?? Infinity;
  const older = steps.filter((endMs) => endMs < logBeginMs);
  const files = new StoredFiles(archive.store, name);
  const hidden = await hiddenStates({ store, changed, clusterId }, files, tokenCreatedMs);
  const isForeign = await duty.foreignFiles();
  const archived = (await archivedChanges(files, older))
    .filter(({ header }) =>
      header.index > arrivalIndex && !hidden.includes(header) && isForeign?.(header) !== true
    );
  if (archived.length === 0 && store.find(name) === undefined) throw notFound(name);
  const clusterHash = clusterHashOf(clusterId);
  return archived.map(({ header, bytes }): PastChange => ({
    wallMs: header.timeMs,
    // Log indexes from another cluster are meaningless here.
    index: header.clusterHash === clusterHash ? header.index : 0,
    bytes,
    source: "archive",
  })).concat(logged);
}

/** Returns the end times of the steps in ascending order. Older steps are longer. */
function timeSteps(untilMs: Milliseconds): Milliseconds[] {
  const steps: Milliseconds[] = [];
  for (let agoMs = 0; agoMs < AGO_MS_MAX; agoMs += Math.max(STEP_MS_MIN, agoMs * STEP_PART)) {
    steps.push(untilMs - agoMs);
  }
  return steps.reverse();
}

/** Unlike `historyFrom`, this excludes the history that the next query would release. */
function readableFrom({ historyFrom, oldestNeeded }: Database): LogIndex {
  return Math.max(historyFrom, oldestNeeded);
}

/** Lists single log entries, oldest first. It omits those whose preceding state the token may not read. */
export function loggedEntries(
  deps: HistoryDeps,
  database: Database,
  { countMax, lastIndex = Infinity }: EntryRange,
  storedTokenMs?: Milliseconds,
): PastChange[] {
  const { store } = deps;
  const { feed, pageSize, transactionCounts } = database;
  const firstIndex = Math.max(readableFrom(database), database.namedAt()) + 1;
  const entries: PastChange[] = [];
  let change = feed.lastChange(Math.min(lastIndex, database.published));
  while (change !== undefined && change.index >= firstIndex && entries.length < countMax) {
    const { index, versionCount } = change;
    if (precedesToken(deps, index, storedTokenMs)) break;
    change = feed.lastChange(index - 1);
    entries.push({
      index,
      wallMs: store.times.notBefore(index) ?? store.times.latestMs,
      bytes: (versionCount - (change?.versionCount ?? 0)) * pageSize,
      source: "log",
      transactions: transactionCounts.at(index),
    });
  }
  return entries.reverse();
}

function loggedChanges(
  store: GroupOptions["store"],
  name: string,
  steps: readonly Milliseconds[],
): PastChange[] {
  const changes: PastChange[] = [];
  /**
   * The number of page versions already reported. It is tracked per database, not per name, because a
   * rollback moves the name to another database.
   */
  const reported = new Map<Database, number>();
  for (const endMs of steps) {
    const around = store.times.around(endMs);
    if (around === undefined) continue;
    const last = Math.min((around.to ?? Infinity) - 1, store.publishedIndex);
    const database = store.findAt(name, last);
    const change = database?.feed.lastChange(Math.min(last, database.published));
    if (database === undefined || change === undefined) continue;
    const changedAt = Math.max(change.index, database.namedAt(last));
    // The state after an older change can still be read at a later index, until the next change.
    const index = Math.max(changedAt, readableFrom(database));
    if (index > last || index === changes.at(-1)?.index) continue;
    changes.push({
      index,
      wallMs: store.times.notBefore(changedAt) ?? endMs,
      bytes: (change.versionCount - (reported.get(database) ?? 0)) * database.pageSize,
      source: "log",
    });
    reported.set(database, change.versionCount);
  }
  return changes;
}

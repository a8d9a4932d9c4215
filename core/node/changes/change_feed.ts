import { FIRST_PLACE, formatPosition, parsePosition } from "../../sql/changes/change_position.ts";
import { NodeError } from "../../base/errors.ts";
import type { LogIndex } from "../../base/ids.ts";
import { bufferLimits } from "../../base/resources/buffer_limits.ts";
import type { SqlPool } from "../../executor/pool/pool.ts";
import { fromBytes } from "../../codec/frames.ts";
import type { GroupOptions } from "../../group/group_options.ts";
import type { ReadPath } from "../../group/reads/read_path.ts";
import { isReplacedBeforeToken, replacedBeforeToken } from "../../group/reads/replaced_states.ts";
import type { Database, View } from "../../pages/database.ts";
import type { ChangesRequest, ChangesResponse, ResetReason } from "../../service/changes.ts";
import type { ChangesPart } from "../../sql/changes/change_reader.ts";
import { encodeChanges } from "../../sql/changes/encode_changes.ts";
import { ResultCode } from "../../sql/engine.ts";

interface ChangeFeedDeps extends Pick<GroupOptions, "clock" | "store" | "log" | "memory"> {
  readonly reads: ReadPath;
  readonly pool: Pick<SqlPool, "read">;
}

/**
 * The pool estimates a job's cost by its name. Jobs with up to this many page versions have their own name, so
 * that they are scheduled like short queries.
 */
const FEW_VERSIONS = 32;
/** By default, the TypeScript client accepts a response of 128 MiB. */
const RESPONSE_BYTES_MAX = 127 * 1024 * 1024;

/** See `Changes.readChanges`. */
export async function readChanges(deps: ChangeFeedDeps, request: ChangesRequest): Promise<ChangesResponse> {
  const { clock, store, reads, pool } = deps;
  const { database: name, tables, detail, changesMax, format, signal, tokenId } = request;
  const deadlineMs = clock.nowMs() + request.timeoutMs;
  const position = request.after === undefined ? undefined : parsePosition(request.after);
  await reads.catchUp(deadlineMs);
  await reads.copied(name, deadlineMs);
  const database = reads.find(name);
  const current = store.publishedIndex;
  const until = request.until ?? current;
  const { from, partial } = position ?? { from: until };
  const to = partial?.to ?? until;
  const nothing = { fields: encodeChanges([], format), hasMore: false, isUnchanged: false };
  const reset = (reason: ResetReason, index = current): ChangesResponse => ({
    ...nothing,
    position: `${index}`,
    index,
    reset: reason,
  });
  // The position comes from a log that a restore has replaced.
  if (position !== undefined && (partial?.to ?? from) > current) return reset("replaced");
  requireOrder(from, to, until, current);
  const oldest = from === 0 ? to : from;
  if (oldest < database.namedAt()) return reset("replaced");
  if (oldest < lastChangeAt(database, database.historyFrom)) return reset("expired");
  if (isReplacedBeforeToken(deps, database, oldest, request.storedTokenMs)) {
    if (request.until !== undefined) throw replacedBeforeToken(name);
    return reset("expired");
  }
  const isUnchanged = from > 0 && lastChangeAt(database, viewIndexOf(database, to)) <= from;
  // With a table filter, the job runs anyway in order to reject unknown names.
  if (isUnchanged && tables === undefined && detail !== "summary") {
    return { ...nothing, position: `${to}`, index: to, isUnchanged };
  }
  const bytesMax = Math.min(RESPONSE_BYTES_MAX, bufferLimits(deps.memory).responsesBytesMax);
  const newer = database.openView(viewIndexOf(database, to));
  const older = from === 0 ? undefined : database.openView(viewIndexOf(database, from));
  try {
    const { bytes } = await pool.read(newer, {
      kind: "changes",
      sql: older !== undefined && versionsBetween(older, newer) <= FEW_VERSIONS ? "few changes" : "changes",
      changes: {
        from,
        to,
        place: partial?.place,
        tables,
        detail,
        changesMax,
        bytesMax,
        olderIndex: older?.index,
      },
      otherViews: older && [older],
      ...{ parameters: [], rowShape: "arrays", format, deadlineMs, signal, tokenId },
    });
    const { fields, next: place, isSchemaChanged, isTooLarge } = fromBytes(bytes) as ChangesPart;
    if (isSchemaChanged) return reset("schema", to);
    if (isTooLarge) return reset("too_large", to);
    const position = formatPosition(place ? { from, partial: { to, place } } : { from: to });
    const start = isUnchanged
      ? undefined
      : formatPosition({ from, partial: partial ?? { to, place: FIRST_PLACE } });
    return { fields, start, position, index: to, hasMore: Boolean(place), isUnchanged };
  } catch (error) {
    if (isRowTooLarge(error)) return reset("too_large", to);
    throw error;
  } finally {
    older?.close();
    newer.close();
  }
}

/** Whether SQLite could not load a row. A node with more memory, or an uploaded file, can have stored such a row. */
function isRowTooLarge(error: unknown): boolean {
  const code = error instanceof NodeError ? error.details.sqlite_code : undefined;
  return code === ResultCode.noMemory || code === ResultCode.tooBig;
}

function requireOrder(from: LogIndex, to: LogIndex, until: LogIndex, current: LogIndex): void {
  const last = Math.max(from, to, until);
  if (last > current) {
    const message = `Cannot read changes at index ${last}: the log ends at ${current}; ` +
      "check that the index comes from this cluster";
    throw new NodeError("bad_request", message, { field: "until" });
  }
  if (last > until) {
    const message = `Cannot read changes until index ${until}: the position is already at index ${last}`;
    throw new NodeError("bad_request", message, { field: "until" });
  }
}

/** Returns the index of the last write at or before `index`. If that write is checkpointed, it may be older. */
export function lastChangeAt(database: Database, index: LogIndex): LogIndex {
  return database.feed.lastChange(index)?.index ?? database.checkpoint.index;
}

/** An index before the start of the history is still readable if the database was not written in between. */
export function viewIndexOf(database: Database, index: LogIndex): LogIndex {
  return Math.max(index, database.historyFrom);
}

function versionsBetween(older: View, { database: { feed }, index }: View): number {
  return (feed.lastChange(index)?.versionCount ?? 0) - (feed.lastChange(older.index)?.versionCount ?? 0);
}

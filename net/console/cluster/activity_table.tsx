import { useState } from "preact/hooks";
import { describeMountActivity } from "../../client/cluster/mount_report.ts";
import type { ActivityEntry, CancelOutcome } from "../../client/mod.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import { formatDuration } from "../parts/format.ts";
import { report, showError } from "../parts/messages.ts";
import { type Running, SHOWN_FROM_MS, useRunning } from "./use_running.ts";
import { hasPermission, type ViewProps } from "../session.ts";

const OUTCOMES: Readonly<Record<CancelOutcome, string>> = {
  cancelled: "was canceled",
  stopping: "is being canceled",
  logged: "is already in the Raft log and cannot be canceled",
};

const KINDS: Readonly<Record<ActivityEntry["kind"], string>> = {
  query: "read",
  write: "write",
  transaction: "transaction",
};

interface ActivityTableProps extends ViewProps {
  /** The active databases, busiest first. */
  readonly busy: readonly string[];
}

/** Lists running and waiting statements on all nodes. */
export function ActivityTable({ client, database, me, busy }: ActivityTableProps) {
  const [isWide, setIsWide] = useState(false);
  const asked = [...new Set([...(database === undefined ? [] : [database]), ...(isWide ? busy : [])])];
  const { running, silentMembers, problem } = useRunning(client, asked);
  if (database === undefined) return null;
  const end = async ({ database, entry: { id } }: Running) => {
    try {
      report(`${id} ${OUTCOMES[await client.database(database).cancel(id)]}`);
    } catch (error) {
      showError(`Cannot cancel ${id}`, error);
    }
  };
  return (
    <section class="activity">
      <header>
        <h2>Activity</h2>
        <select
          aria-label="Scope"
          value={isWide ? "busy" : "one"}
          onChange={({ currentTarget }) => setIsWide(currentTarget.value === "busy")}
        >
          <option value="one">in {database}</option>
          <option value="busy">in all active databases</option>
        </select>
      </header>
      {problem === undefined ? null : <p role="alert">{problem}</p>}
      {silentMembers.map((id) => (
        <p key={id} class="quiet">Node {id} is unreachable, so its activity is not shown.</p>
      ))}
      {running === undefined
        ? null
        : running.length === 0
        ? <p class="quiet">Nothing has been running for more than {formatDuration(SHOWN_FROM_MS)}.</p>
        : (
          <table>
            <thead>
              <tr>
                <th scope="col" class="number">Duration</th>
                <th scope="col">Type</th>
                <th scope="col">Statement</th>
                <th scope="col">
                  <span class="unseen">Cancel</span>
                </th>
              </tr>
            </thead>
            <tbody>
              {running.map((each) => (
                <RunningRow
                  key={`${each.database} ${each.entry.id}`}
                  running={each}
                  isWide={isWide}
                  onEnd={hasPermission(me, "write", each.database) ? () => end(each) : undefined}
                />
              ))}
            </tbody>
          </table>
        )}
    </section>
  );
}

interface RunningRowProps {
  readonly running: Running;
  /** Whether the table covers several databases. */
  readonly isWide: boolean;
  /** Cancels the statement. Undefined if the token lacks permission to do so. */
  readonly onEnd: (() => void) | undefined;
}

function RunningRow({ running: { database, entry }, isWide, onEnd }: RunningRowProps) {
  const mountState = describeMountActivity(entry);
  return (
    <tr>
      <td class="number">{formatDuration(entry.ms)}</td>
      <td>
        {mountState === undefined ? KINDS[entry.kind] : "mount"}
        {isWide ? ` in ${database}` : ""}
        <small>{entry.id}, {mountState ?? describeState(entry)}</small>
      </td>
      <td class="statement">
        <code title={entry.sql}>{entry.sql}</code>
      </td>
      <td class="end">
        {onEnd === undefined
          ? null
          : <button type="button" aria-label={`Cancel ${entry.id}`} onClick={onEnd}>Cancel</button>}
      </td>
    </tr>
  );
}

function describeState(entry: ActivityEntry): string {
  const { state, waitsFor, tokenId, writtenBytes, replicatedBytes, lockReason } = entry;
  const by = (lockReason === undefined ? "" : ` (lock reason: ${lockReason})`) +
    (tokenId === undefined ? "" : `, token ${tokenId}`);
  if (entry.concurrent === true) return `idle, concurrent${by}`;
  if (waitsFor !== undefined) return `waiting for ${waitsFor}${by}`;
  if (writtenBytes !== undefined) {
    return replicatedBytes === undefined
      ? `running, ${formatBytes(writtenBytes)} written${by}`
      : `replicating, ${formatBytes(replicatedBytes)} of ${formatBytes(writtenBytes)}${by}`;
  }
  return (state === "idle" ? "blocking other writers" : state.replaceAll("_", " ")) + by;
}

import { usedBytes } from "../../../core/base/resources/disk_usage.ts";
import { useState } from "preact/hooks";
import type { Client, MemberTraffic, Traffic } from "../../client/mod.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import { formatCount, formatDuration, formatRate } from "../parts/format.ts";
import { HISTORY_MS } from "./cluster_watch.ts";
import { Lane, type LaneProps } from "./lane.tsx";
import { topRate } from "./lane_shapes.ts";
import { MemberDialog } from "./member_dialog.tsx";
import { isDown, type MemberOverview } from "./overview.ts";
import { useWatched } from "./use_watched.ts";
import "./members.css";

interface MembersTableProps {
  /** The client for membership changes. Undefined if the token lacks permission to make them. */
  readonly client: Client | undefined;
  readonly traffic: Traffic | undefined;
  /** Whether the token is allowed to view disk usage. */
  readonly hasDisks: boolean;
}

/** Lists the nodes on a shared time axis, which makes leadership changes easy to see. */
export function MembersTable({ client, traffic, hasDisks }: MembersTableProps) {
  const { overview, samples, eventLog } = useWatched((watched) => watched);
  const [managed, setManaged] = useState<number>();
  if (overview === undefined) return null;
  const top = topRate(samples.values());
  const nowMs = [...samples.values()].reduce((latest, own) => Math.max(latest, own.at(-1)?.atMs ?? 0), 0);
  const member = overview.members.find(({ info }) => info.id === managed);
  return (
    <section class="members">
      <table>
        <thead>
          <tr>
            <th scope="col">Node</th>
            <th scope="col">State</th>
            <th scope="col" class="history">
              <div>
                <span>
                  Last minute{top === 0 ? "" : `: log entries written, peak ${formatRate(top)}/s`}
                </span>
                <span>now</span>
              </div>
            </th>
            <th scope="col" class="number">Log index</th>
            <th scope="col" class="number">Replication</th>
            {!hasDisks ? null : (
              <>
                <th scope="col" class="number">Data</th>
                <th scope="col" class="number">Free disk space</th>
              </>
            )}
            {client === undefined ? null : (
              <th scope="col">
                <span class="unseen">Manage</span>
              </th>
            )}
          </tr>
        </thead>
        <tbody>
          {overview.members.map((member) => (
            <MemberRow
              key={member.info.id}
              member={member}
              downSince={eventLog.downSince.get(member.info.id)}
              traffic={traffic?.members.find(({ id }) => id === member.info.id)}
              hasDisks={hasDisks}
              lane={{ samples: samples.get(member.info.id) ?? [], nowMs, spanMs: HISTORY_MS, top }}
              onManage={client === undefined ? undefined : () => setManaged(member.info.id)}
            />
          ))}
        </tbody>
      </table>
      <p>
        The leader replicates each write through the Raft log and acknowledges it once a majority has it on
        disk.
      </p>
      {client === undefined || member === undefined
        ? null
        : <MemberDialog client={client} member={member} onClose={() => setManaged(undefined)} />}
    </section>
  );
}

interface MemberRowProps {
  readonly member: MemberOverview;
  readonly downSince: number | undefined;
  /** The node's traffic, or undefined while the node is unreachable. */
  readonly traffic: MemberTraffic | undefined;
  readonly hasDisks: boolean;
  readonly lane: LaneProps;
  readonly onManage: (() => void) | undefined;
}

function MemberRow({ member, downSince, traffic, hasDisks, lane, onManage }: MemberRowProps) {
  const { info, state, index } = member;
  const [word, meaning] = describeState(member, downSince === undefined ? undefined : lane.nowMs - downSince);
  return (
    <tr class={state}>
      <th scope="row">
        <strong title={info.name}>{info.name ?? `Node ${info.id}`}</strong>
        <small title={info.httpAddress}>
          {info.name === undefined ? "" : `Node ${info.id}, `}
          {info.httpAddress}
        </small>
      </th>
      <td class="state">
        <strong>{word}</strong>
        <small>{meaning}</small>
      </td>
      <td class="history">
        <Lane {...lane} />
      </td>
      <Figure name="Log index" text={index === undefined ? undefined : formatCount(index)} />
      <Figure name="Replication" text={describeReplication(member)} />
      {hasDisks ? <DiskFigures traffic={traffic} /> : null}
      {onManage === undefined ? null : (
        <td class="manage">
          <button type="button" class="bare" aria-label={`Manage node ${info.id}`} onClick={onManage}>
            Manage
          </button>
        </td>
      )}
    </tr>
  );
}

function DiskFigures({ traffic }: { readonly traffic: MemberTraffic | undefined }) {
  const { disk, freeBytes } = traffic ?? {};
  const dataBytes = disk ? usedBytes(disk) : traffic?.dataBytes;
  return (
    <>
      <Figure name="Data" text={dataBytes === undefined ? undefined : formatBytes(dataBytes)} />
      <Figure name="Free disk space" text={freeBytes === undefined ? undefined : formatBytes(freeBytes)} />
    </>
  );
}

/** @param text undefined if the value is unknown */
function Figure({ name, text }: { readonly name: string; readonly text: string | undefined }) {
  return <td class="number" data-name={name}>{text ?? "–"}</td>;
}

/** A lag of up to this many entries is normal, because they are still in flight from the leader. */
const BEHIND_USUALLY = 20;

function describeReplication(member: MemberOverview): string | undefined {
  const { behind } = member;
  if (isDown(member)) return "Unreachable";
  if (behind === undefined) return undefined;
  return behind <= BEHIND_USUALLY ? "up to date" : `${formatCount(behind)} behind`;
}

/** Returns the label for a node's state and a short explanation. */
function describeState(
  { state, info: { role }, isDiskFull }: MemberOverview,
  downMs: number | undefined,
): readonly [string, string] {
  if (isDiskFull) return ["Disk full", "rejecting writes"];
  const since = downMs === undefined
    ? ""
    : `for ${formatDuration(Math.max(1_000, downMs)).replace(/\.\d/, "")}`;
  switch (state) {
    case "leads":
      return ["Leader", "handles all writes"];
    case "stands":
      return ["Candidate", "requesting votes"];
    case "catches_up":
      return ["Catching up", "receiving missed writes"];
    case "unreachable":
      return ["Unreachable", since];
    case "cut_off":
      return ["Disconnected", `from the leader ${since}`];
    case "follows":
      if (role === "stand_by") return ["Standby", "non-voting replica"];
      if (role === "spare") return ["Spare", "no data, no vote"];
      return ["Follower", "voting replica"];
  }
}

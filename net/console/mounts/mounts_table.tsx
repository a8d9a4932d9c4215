import { unprotectedAdvice } from "../../../core/base/mounts/unprotected_advice.ts";
import { messageOf } from "../../../core/base/thrown.ts";
import {
  describeLag,
  describeUnnamed,
  groupMounts,
  type Mount,
  readStoredMounts,
  readUnnamed,
} from "../../client/cluster/mount_report.ts";
import type { Client } from "../../client/mod.ts";
import { useWatched } from "../cluster/use_watched.ts";
import { formatNumberOf } from "../parts/format.ts";
import { useLive } from "../parts/use_live.ts";
import { toHash } from "../place.ts";
import { MOUNT_PAUSE_MS } from "./use_mount.ts";
import "./mounts.css";

/** Each search scans a mount's list of files, and each mount needs its own request. */
const UNNAMED_PAUSE_MS = 30_000;
const SEARCHED_MAX = 30;

/** Lists each running or stopped mount once. */
export function MountsTable({ client }: { readonly client: Client }) {
  const info = useWatched((watched) => watched.connection === "lost" ? undefined : watched.overview?.info);
  const stored = useLive((signal) => readStoredMounts(client, {}, signal), [client], true, MOUNT_PAUSE_MS);
  const mounts = groupMounts(info?.mounts ?? [], stored.value ?? []);
  if (mounts.length === 0) return null;
  return (
    <section class="mounts" aria-label="Mounts">
      <h2>Mounts</h2>
      {stored.error === undefined
        ? null
        : <p role="alert">Cannot list stopped mounts: {messageOf(stored.error)}</p>}
      <table>
        <thead>
          <tr>
            {["Databases", "Owner", "Standbys"].map((name) => <th key={name} scope="col">{name}</th>)}
          </tr>
        </thead>
        <tbody>
          {mounts.map((mount, at) => (
            <MountRow
              key={mount.databases.join()}
              mount={mount}
              client={at < SEARCHED_MAX ? client : undefined}
              hasLeader={info?.leaderId !== undefined}
            />
          ))}
        </tbody>
      </table>
    </section>
  );
}

interface MountRowProps {
  readonly mount: Mount;
  /** Undefined if the row must not search for the databases among its files. */
  readonly client: Client | undefined;
  /** Only the leader knows the owners. */
  readonly hasLeader: boolean;
}

function MountRow({ mount, client, hasLeader }: MountRowProps) {
  const { databases, filesDatabase, named, owner, standbys = [] } = mount;
  const { value: unnamed = [] } = useLive(
    async (signal) =>
      client && filesDatabase !== undefined ? await readUnnamed(client, filesDatabase, signal) : undefined,
    [client, filesDatabase],
    true,
    UNNAMED_PAUSE_MS,
  );
  return (
    <tr>
      <td>
        {databases.map((database) => (
          <div key={database}>
            <a href={toHash({ view: "data", database, rest: [] })}>{database}</a>{" "}
            <span class="quiet">
              {database === filesDatabase ? "files" : named.find((each) => each.database === database)?.path}
            </span>
          </div>
        ))}
        {unnamed.length === 0
          ? null
          : <div class="quiet">SQLite databases among its files: {describeUnnamed(unnamed)}</div>}
      </td>
      <td>
        {owner ?? (hasLeader ? "Stopped" : "Unknown")}
        <SetAside count={mount.setAside} />
        {mount.unprotected ? <div class="bad">Warning: {unprotectedAdvice(mount.unprotected)}</div> : null}
        {mount.atQuota ? <div class="bad">A size quota recently rejected a commit</div> : null}
      </td>
      <td>
        {standbys.length === 0 && owner !== undefined ? <span class="quiet">None</span> : null}
        {standbys.map((standby) => (
          <div key={standby.name}>
            {standby.name} <span class="quiet">{describeLag(mount, standby)}</span>
            <SetAside count={standby.setAside} />
          </div>
        ))}
      </td>
    </tr>
  );
}

function SetAside({ count }: { readonly count: number | undefined }) {
  return count ? <div class="quiet">{formatNumberOf(count, "file")} in .walraft/set-aside</div> : null;
}

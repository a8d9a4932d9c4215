/** Describes each mount as a whole, for `walraft status` and the console. */
import { databasesIn } from "../../../core/base/mounts/mount_options_text.ts";
import type { NameRange } from "../../../core/base/names/name_range.ts";
import { MOUNT_MARK } from "../../../core/sql_text/statement_options.ts";
import { callLimits } from "../calls/call_limits.ts";
import { Client } from "../client.ts";
import { listQuery } from "../fleet/list_fleet.ts";
import type { ActivityEntry } from "../mod.ts";
import { isWalraftError } from "../walraft_error.ts";
import type { ClusterInfo } from "./cluster_types.ts";

type Lease = NonNullable<ClusterInfo["mounts"]>[number];

/** An entry of `GET /v1/cluster/mounts`. */
export interface StoredMount {
  readonly name: string;
  readonly externally_written: boolean;
  readonly undone?: true;
  readonly record?: { readonly database: string; readonly named: Mount["named"] };
  readonly file?: {
    readonly path: string;
    readonly mode: number;
    readonly uid: number;
    readonly gid: number;
  };
}

/** A stopped mount has no owner. Without `--files`, each of its databases then counts as a mount. */
export interface Mount extends Partial<Omit<Lease, "database">> {
  readonly databases: readonly string[];
  /** Set if the mount has `--files`, as are the paths of its named databases. */
  readonly filesDatabase?: string | undefined;
  readonly named: readonly { readonly path: string; readonly database: string }[];
  /** The paths of the SQLite databases among its files, if they were looked for. */
  readonly unnamed?: readonly string[] | undefined;
}

/** An application with a database for each tenant can have many more. */
const UNNAMED_MAX = 1_000;
const UNNAMED_SHOWN = 10;
/**
 * A database's size is a multiple of 512, so the query reads the first chunk of few other files. See
 * core/mount/directory/stored_format.ts.
 */
const SELECT_UNNAMED =
  `${MOUNT_MARK}SELECT CAST(path AS BLOB) AS path FROM files WHERE size > 0 AND size % 512 = 0
  AND (SELECT substr(data, 1, 16) FROM chunks WHERE key = inode << 28) = CAST('SQLite format 3' || char(0) AS BLOB)
  ORDER BY files.path LIMIT ${UNNAMED_MAX}`;

export async function readStoredMounts(
  client: Client,
  range: NameRange,
  signal: AbortSignal,
): Promise<StoredMount[]> {
  const { runner, defaults } = Client.depsOf(client);
  const path = `/v1/cluster/mounts${listQuery(range)}`;
  const call = { method: "GET", path, isWrite: false, repeat: "always", purpose: "leader" } as const;
  const { databases } = await runner.run({ ...call, ...callLimits({ signal }, defaults.timeoutMs) });
  return databases as StoredMount[];
}

export async function readStoredMount(
  client: Client,
  name: string,
  signal: AbortSignal,
): Promise<StoredMount | undefined> {
  return (await readStoredMounts(client, { prefix: name, limit: 1 }, signal)).find((each) =>
    each.name === name
  );
}

/** Omits the states that rollbacks have kept. */
export function groupMounts(leases: readonly Lease[], stored: readonly StoredMount[]): Mount[] {
  const records = new Map(
    stored.flatMap(({ record }) => record ? databasesIn(record).map((name) => [name, record] as const) : []),
  );
  const leased = new Map(leases.map((lease) => [lease.database, lease]));
  const stopped = stored.filter((each) =>
    each.record !== undefined || each.externally_written && !each.undone
  );
  const names = new Set([...leased.keys(), ...stopped.map(({ name }) => name)].sort());
  const keyOf = (name: string): string => {
    const owner = leased.get(name)?.owner;
    return records.get(name)?.database ?? (owner === undefined ? name : `owner ${owner}`);
  };
  return Array.from(Map.groupBy(names, keyOf).values(), (members) => {
    const record = records.get(members[0]!);
    const own = members.flatMap((name) => leased.get(name) ?? []);
    const { database: _, ...lease } = own.find(({ atQuota }) => atQuota) ?? own[0] ?? { database: "" };
    const databases = record === undefined ? members : databasesIn(record).sort();
    return { databases, filesDatabase: record?.database, named: record?.named ?? [], ...lease };
  });
}

/** Returns undefined if the token cannot read the files, or there are none yet. */
export async function readUnnamed(
  client: Client,
  filesDatabase: string,
  signal: AbortSignal,
): Promise<string[] | undefined> {
  try {
    const { rows } = await client.database(filesDatabase).query<{ path: Uint8Array }>(SELECT_UNNAMED, [], {
      signal,
    });
    return rows.map(({ path }) => new TextDecoder().decode(path));
  } catch (error) {
    if (isWalraftError(error) && ["forbidden", "database_not_found", "sql_error"].includes(error.code)) {
      return undefined;
    }
    throw error;
  }
}

export function describeUnnamed(paths: readonly string[]): string {
  const shown = paths.slice(0, UNNAMED_SHOWN).join(", ");
  if (paths.length <= UNNAMED_SHOWN) return shown;
  return `${shown} and ${paths.length === UNNAMED_MAX ? "at least " : ""}${
    paths.length - UNNAMED_SHOWN
  } more`;
}

/** A standby without `--files` stores nothing, so it is always current. */
export function describeLag(mount: Mount, standby: Pick<Lease, "position">): string {
  if (standby.position === undefined) {
    return (mount.filesDatabase ?? mount.position) === undefined ? "current" : "catching up";
  }
  if (mount.position === undefined) return "waiting for the owner's report";
  const count = mount.position - standby.position;
  return count <= 0 ? "current" : `${count} ${count === 1 ? "version" : "versions"} behind`;
}

/** Returns undefined unless the entry is a mount, which nodes report as a transaction. */
export function describeMountActivity({ kind, sql, state }: ActivityEntry): string | undefined {
  if (kind !== "transaction" || !sql.startsWith('MOUNTED BY "')) return undefined;
  return state === "idle" ? "mounted" : state === "waits_for_majority" ? "committing" : undefined;
}

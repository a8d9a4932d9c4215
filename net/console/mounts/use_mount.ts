import { createContext } from "preact";
import { useContext, useMemo } from "preact/hooks";
import { databasesIn } from "../../../core/base/mounts/mount_options_text.ts";
import { readStoredMount } from "../../client/cluster/mount_report.ts";
import type { Client } from "../../client/mod.ts";
import { useWatched } from "../cluster/use_watched.ts";
import { useLive } from "../parts/use_live.ts";

/** Marks and records change rarely. The owner comes from the cluster's status, which is polled more often. */
export const MOUNT_PAUSE_MS = 3_000;

/** The mount that a database belongs to. */
export interface DatabaseMount {
  /** Undefined while nothing has mounted the database. */
  readonly owner: string | undefined;
  readonly rejectsWrites: boolean;
  /** The other databases of a mount with `--files`. */
  readonly others: readonly string[];
}

const NO_MOUNT: DatabaseMount = { owner: undefined, rejectsWrites: false, others: [] };

/** Describes the selected database. */
export const MountContext = createContext<DatabaseMount>(NO_MOUNT);

export function useMount(): DatabaseMount {
  return useContext(MountContext);
}

export function useMountOf(client: Client, name: string | undefined): DatabaseMount {
  const leases = useWatched((watched) => watched.overview?.info.mounts);
  const owner = leases?.find(({ database }) => database === name)?.owner;
  const { value } = useLive(
    async (signal) => name === undefined ? undefined : await readStoredMount(client, name, signal),
    [client, name, owner],
    true,
    MOUNT_PAUSE_MS,
  );
  const stored = value?.name === name ? value : undefined;
  const rejectsWrites = owner !== undefined || stored?.externally_written === true;
  const others = stored?.record === undefined
    ? []
    : databasesIn(stored.record).filter((each) => each !== name);
  return useMemo(() => ({ owner, rejectsWrites, others }), [owner, rejectsWrites, others.join()]);
}

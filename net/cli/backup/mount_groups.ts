/** Finds the databases that belong to one mount, and are therefore consistent only at one log index. */
import { databasesIn } from "../../../core/base/mounts/mount_options_text.ts";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { timeText } from "../../../core/base/text/time_text.ts";
import { SELECT_RECORDS } from "../../../core/group/mounts/record_table.ts";
import type { MountRecord } from "../../../core/service/mounts.ts";
import { type BackupOptions, type Client, type DatabaseInfo, isWalraftError } from "../../client/mod.ts";
import type { ClientContext } from "../connection/client_command.ts";
import { describeError } from "../terminal/describe_error.ts";
import { inClusterOf } from "./fleet_backup.ts";

type ReadOptions = Pick<BackupOptions, "level" | "signal">;

/** Returns each database's record, or none if the token cannot read the settings. */
async function readRecords(client: Client, options: ReadOptions): Promise<Map<string, MountRecord>> {
  try {
    const settings = client.database(SETTINGS_DATABASE);
    const { rows } = await settings.query<{ database: string; record: string }>(SELECT_RECORDS, [], options);
    return new Map(rows.map(({ database, record }) => [database, JSON.parse(record)]));
  } catch (error) {
    const codes = ["forbidden", "database_not_found", "sql_error"];
    if (isWalraftError(error) && codes.includes(error.code)) return new Map();
    throw error;
  }
}

export interface MountGroup {
  readonly names: readonly string[];
  /** Whether the mount has `--files`. */
  readonly hasFiles: boolean;
}

/** Returns the sets of listed databases that share a record or, without one, a current owner. */
export async function findMountGroups(
  listed: readonly DatabaseInfo[],
  client: Client,
  options: ReadOptions,
): Promise<MountGroup[]> {
  const groups: MountGroup[] = [];
  const fleet = listed[0]?.cluster === undefined
    ? undefined
    : await client.fleet({ ...options, level: "stale" });
  for (const [cluster, databases] of Map.groupBy(listed, (each) => each.cluster)) {
    // This is another client even without a fleet, because a stale backup must not discover the other nodes.
    const own = client.pinned(fleet?.clusters.find(({ name }) => name === cluster));
    const hasSettings = fleet !== undefined || databases.some(({ name }) => name === SETTINGS_DATABASE);
    const records = hasSettings ? await readRecords(own, options) : undefined;
    const { mounts = [] } = await own.cluster(options.signal && { signal: options.signal });
    const owners = new Map(mounts.map(({ database, owner }) => [database, `owner ${owner}`]));
    const byMount = Map.groupBy(databases, ({ name }) => owners.get(name) ?? records?.get(name)?.database);
    for (const [mount, members] of byMount) {
      const names = members.map(({ name }) => name);
      // Only a mount with `--files` reports a position.
      const hasFiles = names.some((name) => records?.has(name)) ||
        mounts.some(({ database, position }) => position !== undefined && names.includes(database));
      if (mount !== undefined && names.length > 1) groups.push({ names, hasFiles });
    }
  }
  return groups;
}

/** Prints a note if the databases were restored without the rest of their mount. It never fails. */
export async function noteRestOfMount(restored: readonly string[], given: ClientContext): Promise<void> {
  const [name] = restored as [string];
  const record = await inClusterOf(name, given)
    .then(({ client, signal }) => readRecords(client, { signal }))
    .then((records) => records.get(name), () => undefined);
  const rest = record === undefined ? [] : databasesIn(record).filter((each) => !restored.includes(each));
  if (rest.length === 0) return;
  given.output.stderr(
    `Note: ${name} is mounted together with ${
      rest.join(", ")
    }. Unless all of them have the same point in time, ` +
      "rows can refer to missing files\n",
  );
}

/**
 * A failure is only printed, so that it does not stop the restore.
 * @param timesMs the time of each restored database's state
 */
export async function warnAboutOlderFiles(
  client: Client,
  timesMs: ReadonlyMap<string, number>,
  { signal, output }: ClientContext,
): Promise<void> {
  try {
    for (const warning of olderFilesWarnings(await readRecords(client, { signal }), timesMs)) {
      output.stderr(warning);
    }
  } catch (error) {
    if (signal.aborted) throw error;
    output.stderr(
      `Cannot check whether a mount's files are older than its databases: ${describeError(error)}\n`,
    );
  }
}

function olderFilesWarnings(
  records: ReadonlyMap<string, MountRecord>,
  timesMs: ReadonlyMap<string, number>,
): string[] {
  return [...records].flatMap(([name, { database: files }]) => {
    const [namedMs, filesMs] = [timesMs.get(name), timesMs.get(files)];
    if (namedMs === undefined || filesMs === undefined || filesMs >= namedMs) return [];
    return `Warning: the files in ${files} (${timeText(filesMs)}) are older than ${name} (${
      timeText(namedMs)
    }). ` +
      `If the application stored files between these times, ${name} can refer to missing ones\n`;
  });
}

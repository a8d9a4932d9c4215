/**
 * Carries a database's release through a backup and a restore. MySQL's TIMESTAMP columns hold UTC since release
 * 0.5, and held the client's local time before. A database file does not record which applies.
 */
import { isSince05 } from "../../../core/base/history/cluster_lineage.ts";
import { isWalraftError, type QueryOptions } from "../../client/mod.ts";
import {
  type DatabaseCompatibility,
  isAtLeast,
  KEPT_RELEASES,
  type KeptRelease,
} from "../../../core/base/tables/compatibility_table.ts";
import type { ClientContext } from "../connection/client_command.ts";
import { ownClusterOf } from "./fleet_backup.ts";
import { statOf } from "./file_stream.ts";

const FILE_VERSION = 1;

/** The triggers for ON UPDATE CURRENT_TIMESTAMP have had a second condition since release 0.5. */
const SELECT_TRACES = `SELECT
  EXISTS (SELECT 1 FROM sqlite_schema s WHERE CASE WHEN s.type = 'table' AND instr(s.sql, '"walraft mysql 1"')
    THEN EXISTS (SELECT 1 FROM pragma_table_info(s.name) c WHERE c.type LIKE 'timestamp%') END) AS timestamps,
  (SELECT min(iif(sql LIKE '%\` IS old.\`%\` AND new.\`%', '0.5', '0.4')) FROM sqlite_schema WHERE type = 'trigger'
    AND name LIKE '%.%' AND sql LIKE '%\` IS old.\`% WHERE rowid = new.rowid; END') AS creator`;

interface Traces {
  /** Whether a marked table has a TIMESTAMP column. */
  readonly timestamps: number;
  /** The oldest release that created one of the tables, if the schema shows it. */
  readonly creator: KeptRelease | null;
}

async function tracesOf(
  name: string,
  { client, signal }: ClientContext,
  options?: QueryOptions,
): Promise<Traces | undefined> {
  return (await client.database(name).query<Traces>(SELECT_TRACES, [], { ...options, signal })).rows[0];
}

/** Returns the release that is set for a database, or else for all databases. */
export function releaseIn(settings: readonly DatabaseCompatibility[], name: string): KeptRelease | undefined {
  const of = (wanted: string) => settings.find(({ database }) => database === wanted)?.release ?? undefined;
  return of(name) ?? of("*");
}

/** Returns the release of a cluster that has marked tables, but no stored release. */
export function initialRelease(clusterId: string): KeptRelease {
  return isSince05(clusterId) ? "0.5" : "0.4";
}

async function currentRelease(
  name: string,
  context: ClientContext,
): Promise<{ readonly release: KeptRelease; readonly isSet: boolean }> {
  const [client, { signal }] = [await ownClusterOf(context), context];
  const set = releaseIn(await client.compatibility({ signal }), name);
  return {
    release: set ?? initialRelease((await client.cluster({ signal })).clusterId),
    isSet: set !== undefined,
  };
}

/** Writes `FILE.release` next to a backup whose values depend on the release. */
export async function saveRelease(
  name: string,
  file: string,
  options: QueryOptions,
  context: ClientContext,
): Promise<void> {
  const path = `${file}.release`;
  if (await statOf(path) !== undefined) await Deno.remove(path);
  try {
    // Reading the settings needs a leader, which a stale backup must not wait for.
    if (options.level === "stale" || !(await tracesOf(name, context, options))?.timestamps) return;
    const { release } = await currentRelease(name, context);
    await Deno.writeTextFile(path, `${JSON.stringify({ version: FILE_VERSION, release })}\n`, {
      mode: 0o600,
    });
  } catch (error) {
    // Only an admin can read the settings. The backup is complete, and a restore warns if it needs the release.
    if (!isWalraftError(error)) throw error;
  }
}

/** Reads what `saveRelease` wrote. A file in any other format counts as missing. */
export async function savedRelease(file: string): Promise<KeptRelease | undefined> {
  const saved = await Deno.readTextFile(`${file}.release`).then(JSON.parse).catch(() => undefined);
  return saved?.version === FILE_VERSION && KEPT_RELEASES.includes(saved.release) ? saved.release : undefined;
}

/**
 * Makes a restored database read its TIMESTAMP values as it did before, or warns if that is not possible.
 * @param recorded returns the release that the backup or archive records
 */
export async function restoreRelease(
  name: string,
  recorded: () => Promise<KeptRelease | undefined>,
  context: ClientContext,
): Promise<void> {
  const { client, output, signal } = context;
  const warn = (reason: string): void =>
    output.stderr(
      `Warning: ${name} has MySQL TIMESTAMP columns, but ${reason}. If it comes from release 0.4 or a cluster that ` +
        `keeps that release, clients that set time_zone read shifted times until you run: walraft compat ${name} --release 0.4\n`,
    );
  let traces: Traces | undefined;
  try {
    traces = await tracesOf(name, context);
    if (!traces?.timestamps) return;
    const current = await currentRelease(name, context);
    // A table may be older or newer than the release that its cluster kept, so a setting overrides the traces.
    const isNew = !current.isSet && isAtLeast(current.release, "0.5");
    const known = await recorded();
    const release = known ?? (isNew ? traces.creator : current.release);
    if (release === null) return warn("the backup does not show which release wrote them");
    if (isAtLeast(release, "0.5") === isAtLeast(current.release, "0.5")) return;
    await client.setCompatibility(name, { release }, { signal });
    output.stderr(
      known === undefined
        ? `Warning: ${name} keeps the behavior of release ${release}, which created its tables. If its cluster had ` +
          `adopted a later release, clients that set time_zone read shifted times until you run: walraft compat ${name} --release 0.5\n`
        : `Note: ${name} keeps the behavior of release ${release}, which wrote its TIMESTAMP values; see walraft compat\n`,
    );
  } catch (error) {
    if (!isWalraftError(error)) throw error;
    if (traces !== undefined) warn(`its release could not be set (${error.message})`);
  }
}

/**
 * Carries a database's release through a backup and a restore. MySQL's TIMESTAMP columns hold UTC since release
 * 0.5, and held the client's local time before. A file from before a conversion does not record which applies.
 */
import { isSince05 } from "../../../core/base/history/cluster_lineage.ts";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import {
  compatibilityOf,
  compatibilityWrites,
  SELECT_COMPATIBILITY,
  STORED_RELEASES,
  type StoredChange,
  type StoredRelease,
} from "../../../core/base/tables/compatibility_table.ts";
import {
  changeTo,
  concatenates,
  converted,
  hasLocalTimestamps,
  isOldRelease,
  isUnconverted,
  meaningOf,
  withPipes,
} from "../../../core/base/tables/mysql_meaning.ts";
import {
  HAS_LOCAL_VIEW,
  HAS_MARKED_TABLES,
  HAS_TIMESTAMPS,
  SELECT_CONVERTED_MS,
} from "../../../core/base/tables/timestamp_traces.ts";
import { readSettingsRows, writeSettings } from "../../client/cluster/settings_rows.ts";
import { type Client, isWalraftError, type QueryOptions, type WalraftError } from "../../client/mod.ts";
import { withMessage } from "../../client/walraft_error.ts";
import type { ClientContext } from "../connection/client_command.ts";
import { settingsOwner } from "../fleet/settings_owner.ts";
import { ownClusterOf } from "./fleet_backup.ts";
import { statOf } from "./file_stream.ts";

const FILE_VERSION = 1;

/** The triggers for ON UPDATE CURRENT_TIMESTAMP have had a second condition since release 0.5. */
const SELECT_TRACES =
  `SELECT ${HAS_TIMESTAMPS} AS timestamps, ${HAS_MARKED_TABLES} AS marked, ${HAS_LOCAL_VIEW} AS view,
  (SELECT min(iif(sql LIKE '%\` IS old.\`%\` AND new.\`%', '0.5', '0.4')) FROM sqlite_schema WHERE type = 'trigger'
    AND name LIKE '%.%' AND sql LIKE '%\` IS old.\`% WHERE rowid = new.rowid; END') AS creator`;

interface Traces {
  readonly timestamps: number;
  readonly marked: number;
  readonly view: number;
  /** The oldest release that created one of the tables, if the schema shows it. */
  readonly creator: StoredRelease | null;
}

/** Queries a cluster's settings database. A missing table has no rows. */
export type SelectSettings = (sql: string, params: (string | number)[]) => Promise<Record<string, unknown>[]>;

async function tracesOf(
  name: string,
  { client, signal }: ClientContext,
  options?: QueryOptions,
): Promise<Traces> {
  return (await client.database(name).query<Traces>(SELECT_TRACES, [], { ...options, signal })).rows[0]!;
}

/** Returns a database's own settings, and the cluster's defaults. */
async function settingsOf(name: string, select: SelectSettings): Promise<(StoredChange | undefined)[]> {
  const tables = SELECT_COMPATIBILITY.map((sql) => select(`${sql} WHERE database IN (?, '*')`, [name]));
  const rows = compatibilityOf((await Promise.all(tables)).flat());
  return [name, "*"].map((wanted) => rows.find(({ database }) => database === wanted));
}

function selectIn(client: Client, signal: AbortSignal): SelectSettings {
  return (sql, params) => readSettingsRows(client, sql, params, { signal });
}

/** What a backup or an archive records about a database's meaning. */
export interface Recorded {
  /** The one release that stands for the database's release and dialect. */
  readonly release: StoredRelease;
  /** Whether `||` concatenated for MySQL clients. */
  readonly pipes?: boolean;
}

/** @param timeMs the time of the database's state, which may precede a conversion */
export async function recordedRelease(
  name: string,
  timeMs: number,
  clusterId: string,
  select: SelectSettings,
): Promise<Recorded> {
  const [own, defaults] = await settingsOf(name, select);
  // If no release is stored, only marked tables matter, and those did not exist before 0.4.
  const implied = isSince05(clusterId) ? "0.5" : "0.4";
  const meaning = meaningOf(own, { ...defaults, release: defaults?.release ?? implied }, clusterId);
  const [{ release, mysqlDialect }, pipes] = [meaning, concatenates(meaning)];
  if (mysqlDialect === "sqlite") return { release: "0.2", pipes };
  if (release !== "0.5") return { release: release === "0.2" ? "0.4" : release, pipes };
  const [conversion] = await select(SELECT_CONVERTED_MS, [name, own?.release ? 1 : 0]);
  const isEarlier = conversion !== undefined && timeMs <= Number(conversion.converted_ms);
  return { release: isEarlier ? "0.5-local" : release, pipes };
}

/** Writes `FILE.release` next to a backup whose meaning depends on the release. */
export async function saveRelease(
  name: string,
  file: string,
  options: QueryOptions,
  context: ClientContext,
): Promise<void> {
  const path = `${file}.release`;
  if (await statOf(path) !== undefined) await Deno.remove(path);
  // Reading the settings needs a leader, which a stale backup must not wait for.
  if (options.level === "stale" || name === SETTINGS_DATABASE) return;
  try {
    const [client, { signal }] = [await ownClusterOf(context), context];
    const { clusterId } = await client.cluster({ signal });
    const { asOf } = options;
    const timeMs = asOf === undefined || typeof asOf === "number" ? Infinity : new Date(asOf).getTime();
    const { release, pipes } = await recordedRelease(name, timeMs, clusterId, selectIn(client, signal));
    if (!pipes && !(await tracesOf(name, context, options)).timestamps) return;
    // Earlier releases ignore a file whose release they do not know.
    const known = release === "0.5-local" ? { release: "0.4", converted: true } : { release };
    const saved = JSON.stringify({ version: FILE_VERSION, ...known, ...pipes && { pipes } });
    await Deno.writeTextFile(path, `${saved}\n`, { mode: 0o600 });
  } catch (error) {
    // Only an admin can read the settings. The backup is complete, and a restore warns if it needs the release.
    if (!isWalraftError(error)) throw error;
    if (!isTemporary(error)) return;
    throw withMessage(
      error,
      `Saved ${file}, but cannot read its MySQL settings: ${error.message}; back up again`,
    );
  }
}

/** After such an error, the command must fail, because running it again would carry the release. */
function isTemporary({ retry }: WalraftError): boolean {
  return retry !== "never";
}

/** Reads what `saveRelease` wrote. A file in any other format counts as missing. */
export async function savedRelease(file: string): Promise<Recorded | undefined> {
  const saved = await Deno.readTextFile(`${file}.release`).then(JSON.parse).catch(() => undefined);
  if (saved?.version !== FILE_VERSION || !STORED_RELEASES.includes(saved.release)) return undefined;
  return { release: saved.converted === true ? "0.5-local" : saved.release, pipes: saved.pipes === true };
}

/**
 * Gives a restored database the meaning that it had before, or warns if that is not possible.
 * @param recorded returns what the backup or archive records
 */
export async function restoreRelease(
  name: string,
  recorded: () => Promise<Recorded | undefined>,
  context: ClientContext,
): Promise<void> {
  const { output, signal } = context;
  const warn = (reason: string): void =>
    output.stderr(
      `Warning: ${name} has MySQL TIMESTAMP columns, but ${reason}. If they hold local time, as in release 0.4, ` +
        `clients that set time_zone read shifted times until you run: walraft compat ${name} --mysql-timestamps local\n`,
    );
  let traces: Traces | undefined;
  if (name === SETTINGS_DATABASE) return;
  try {
    traces = await tracesOf(name, context);
    const record = await recorded();
    const known = traces.view ? "0.5-local" : record?.release;
    if (record?.pipes) await restorePipes(name, context);
    if (!traces.timestamps && (known === undefined || !isOldRelease(known))) return;
    const client = await settingsOwner(name, context);
    const { clusterId } = await client.cluster({ signal });
    const [own, defaults] = await settingsOf(name, selectIn(client, signal));
    const current = meaningOf(own, defaults, clusterId);
    // A table may be older or newer than its database's release, so a setting overrides the traces.
    const release = known ?? (own?.release || isUnconverted(current) ? current.release : traces.creator);
    if (release === null) return warn("the backup does not show which release wrote them");
    const wanted = meaningOf(
      { ...own, release, mysqlDialect: release === "0.2" ? "sqlite" : "mysql" },
      defaults,
      clusterId,
    );
    const isKept = isUnconverted(current)
      ? known === undefined || hasLocalTimestamps(wanted)
      : JSON.stringify(converted(wanted, traces.timestamps === 1)) === JSON.stringify(current);
    if (isKept) return;
    await store(client, name, changeTo(wanted, own, defaults, clusterId), true, signal);
    output.stderr(describeRestored(name, release, known === undefined));
  } catch (error) {
    if (!isWalraftError(error)) throw error;
    if (traces?.timestamps && !traces.view) warn(`its release could not be set (${error.message})`);
    if (isTemporary(error)) throw error;
  }
}

/** A conversion stores the meaning of `||` in `sql_mode`. A mode that was set for this name stays. */
async function restorePipes(name: string, context: ClientContext): Promise<void> {
  const [client, { signal }] = [await settingsOwner(name, context), context];
  const [own, defaults] = await settingsOf(name, selectIn(client, signal));
  const current = meaningOf(own, defaults, (await client.cluster({ signal })).clusterId);
  if (concatenates(current) || typeof own?.mysqlSqlMode === "string") return;
  const mysqlSqlMode = withPipes(current.mysqlSqlMode);
  await store(client, name, { mysqlSqlMode }, true, signal);
  context.output.stderr(`Note: ${name} keeps || as concatenation, with the sql_mode ${mysqlSqlMode}\n`);
}

function describeRestored(name: string, release: StoredRelease, isGuess: boolean): string {
  if (!isOldRelease(release)) {
    return `Note: the TIMESTAMP columns of ${name} hold ${
      release === "0.5" ? "UTC" : "local time"
    }; see walraft compat\n`;
  }
  const advice = `MySQL clients cannot use it until you run: walraft compat ${name} --convert`;
  return isGuess
    ? `Warning: release ${release} created the tables of ${name}, so ${advice}\nIf its cluster had adopted a later ` +
      `release, then also run: walraft compat ${name} --mysql-timestamps utc\n`
    : `Note: ${name} has the settings of release ${release}, so ${advice}\n`;
}

/**
 * Call after restoring another cluster's settings. If that cluster predates 0.5 and stored no release, only its ID
 * showed that its accounts and databases must be converted.
 */
export async function restoreClusterRelease(
  originId: string | undefined,
  context: ClientContext,
): Promise<void> {
  if (originId === undefined || isSince05(originId)) return;
  const [client, { signal }] = [await ownClusterOf(context), context];
  const [, defaults] = await settingsOf("*", selectIn(client, signal));
  if (defaults?.release || !isSince05((await client.cluster({ signal })).clusterId)) return;
  let release: StoredRelease = "unknown";
  for (const { name } of await client.databases({ signal })) {
    // A database that SQLite cannot read must not stop the restore.
    const traces = await tracesOf(name, { ...context, client }).catch((error) => {
      if (!isWalraftError(error) || error.retry !== "never") throw error;
    });
    if (!traces?.marked) continue;
    release = "0.4";
    break;
  }
  await store(client, "*", { release }, false, signal);
  context.output.stderr(
    "Note: the restored cluster predates 0.5, so MySQL logins and --cors-origin patterns are off until you run: " +
      "walraft compat --convert\n",
  );
}

/** No route stores an older release, so this uses SQL. */
async function store(
  client: Client,
  name: string,
  change: StoredChange,
  replaces: boolean,
  signal: AbortSignal,
): Promise<void> {
  const writes = compatibilityWrites(name, change, replaces);
  await writeSettings(client, writes.map(({ sql, parameters }) => ({ sql, params: parameters })), { signal });
}

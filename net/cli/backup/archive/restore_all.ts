/** Restores all databases, tokens and quotas from an archive. The cluster then takes over the archive. */
import { fingerprintOf, readOwner } from "../../../../core/archive/owners.ts";
import { COMPATIBILITY_TABLES } from "../../../../core/base/tables/compatibility_table.ts";
import { CONVERSIONS_TABLE } from "../../../../core/base/tables/timestamp_traces.ts";
import { restoreClusterRelease } from "../restored_release.ts";
import { NoState } from "../../../../core/archive/restore_state.ts";
import { isFromOtherLog } from "../../../../core/base/history/index_range.ts";
import { DATABASE_NAME_PATTERN } from "../../../../core/base/limits.ts";
import { SETTINGS_DATABASE } from "../../../../core/base/settings.ts";
import { REVOKED_TABLE } from "../../../../core/base/tables/revoked_tokens.ts";
import { HOLDS_TABLE } from "../../../../core/group/holds/hold_table.ts";
import { ACCESS_TABLE } from "../../../../core/group/mounts/access_table.ts";
import { RECORD_TABLE } from "../../../../core/group/mounts/record_table.ts";
import { USED_NAMES_TABLE } from "../../../../core/base/tables/first_use.ts";
import { timeText } from "../../../../core/base/text/time_text.ts";
import { EXIT } from "../../command.ts";
import type { ClientContext } from "../../connection/client_command.ts";
import { UsageError } from "../../../common/usage_error.ts";
import { describeError } from "../../terminal/describe_error.ts";
import { ProgressBar } from "../../terminal/progress_bar.ts";
import { visible } from "../../../common/visible_text.ts";
import type { ArchiveSource, FetchedDatabase } from "./archive_source.ts";
import { restoreReleases } from "./archived_release.ts";
import { copySettings } from "./archived_settings.ts";
import { DatabaseExists, describeLoss, restoreOne, type RestoreOptions } from "./restore_one.ts";
import { beginRestore, endRestore, isUnfinished } from "./unfinished_restore.ts";
import { BeforeArrival, type FleetRestore } from "../fleet_restore.ts";
import { RangeChange } from "../index_range.ts";
import { warnAboutOlderFiles } from "../mount_groups.ts";
import { once } from "../once.ts";
import { withTokenWarning } from "../restored_tokens.ts";

interface RestoreAllOptions extends RestoreOptions {
  readonly asOf: { readonly wallMs: number } | undefined;
  /** The databases to leave out. */
  readonly skip: readonly string[];
  /** How many databases are restored concurrently. */
  readonly concurrency: number;
  /** Set if the cluster belongs to a fleet. */
  readonly fleet?: FleetRestore | undefined;
}

interface RunOptions extends RestoreAllOptions {
  /** The ID of the cluster that wrote the archive. */
  readonly origin: string | undefined;
  /** Called before each upload. */
  readonly prepare: (name: string, path: string) => Promise<void>;
}

/**
 * The restore gives up after this many consecutive failures, because the object store or the cluster probably
 * has a problem.
 */
const FAILURES_IN_A_ROW_MAX = 20;
/** The maximum number of database names in one message. */
const NAMES_MAX = 10;

/**
 * Restores module code, then the databases, and finally tokens and quotas. Module code comes first because a
 * restored database may need it immediately. If tokens were restored earlier, an application could connect
 * and create an empty database in place of the archived one. If quotas were restored earlier, they could
 * reject a database that already exceeded its limit.
 */
export async function runRestoreAll(
  source: ArchiveSource,
  options: RestoreAllOptions,
  context: ClientContext,
): Promise<number> {
  const { client, output, signal } = context;
  const { store } = source;
  const { asOf, skip, replace, fleet } = options;
  const fingerprint = await fingerprintOf(store);
  if (fingerprint === undefined) throw await nothingIn(source);
  const unknown = skip.filter((name) => !source.directories.includes(name));
  if (unknown.length > 0) {
    throw new UsageError(`Cannot skip ${listed(unknown)}: ${store.name} has no such database`);
  }
  const origin = (await readOwner(store))?.clusterId;
  const { clusterId, commitIndex } = await client.cluster({ signal });
  const isOwn = origin === clusterId;
  // When restoring from the cluster's own archive, keep the live settings, which are newer than the archived
  // ones.
  using settings = isOwn || skip.includes(SETTINGS_DATABASE) ? undefined : await fetchSettings(source);
  const time = asOf === undefined ? "" : timeText(asOf.wallMs);
  const wasBegun = await isUnfinished(store.name, context);
  const includes = (name: string): Promise<boolean> => willRestore(source, name, options);
  const onChange = (): Promise<void> | undefined => wasBegun ? endRestore(context) : undefined;
  const range = new RangeChange({ ...options, includes, origin, onChange }, context);
  // An earlier run may have kept the first index range. If --replace now permits a new one, the restore starts
  // over, because old positions cause a reset only in databases that are uploaded after the change.
  const isResumed = wasBegun && !(replace && !isFromOtherLog(1, commitIndex) && await range.isPlanned());
  // Nothing changes until a database has been fetched and has passed its checks.
  const begin = once(async (): Promise<number> => {
    await fleet?.setRestoring(true);
    const index = await beginRestore(store.name, time, context);
    if (settings !== undefined) await copySettings(settings.path, "module_code", {}, context);
    return index;
  });
  if (time !== "") output.stdout(`If the restore is interrupted, run it again with --as-of ${time}\n`);

  const keepsPresent = isOwn && asOf === undefined && !replace;
  const resumedIndex = isResumed ? await begin() : Infinity;
  const done = (await client.databases({ signal }))
    .filter(({ uploadedIndex = 0 }) => keepsPresent || uploadedIndex > resumedIndex);
  const prepare = async (name: string, path: string): Promise<void> => {
    if (!isResumed) await range.before(name, path);
    await begin();
  };
  const run = new DatabasesRun(source, { ...options, origin, prepare }, context);
  await run.restore(new Set(done.map(({ name }) => name)));
  const sinceIndex = await begin();

  await fleet?.copyRevocations();
  if (settings !== undefined) {
    await restoreSettings(settings, origin, replace, context);
    if (describeLoss(settings) !== undefined) run.older.push(SETTINGS_DATABASE);
  }
  // Only this cluster's settings have the records if the archive is its own.
  await warnAboutOlderFiles(fleet === undefined ? client : client.pinned(), run.timesMs, context);
  await fleet?.copyTokens();
  if (!isOwn) await restoreReleases(source, sinceIndex, asOf?.wallMs, context);
  output.stdout(`${await takeOver(store.name, fingerprint, context)}\n`);
  await fleet?.setRestoring(false);
  await endRestore(context);
  if (run.older.length > 0) {
    throw new Error(
      `The restore finished, but the latest changes to ${listed(run.older)} were lost to corruption`,
    );
  }
  await fleet?.requireNoneLost();
  return run.leftCount === 0 ? EXIT.ok : EXIT.failure;
}

/** A directory may hold only a database that was dropped, or was created after the `--as-of` time. */
async function willRestore(
  source: ArchiveSource,
  name: string,
  { skip, asOf }: RestoreAllOptions,
): Promise<boolean> {
  if (!source.directories.includes(name) || skip.includes(name)) return false;
  try {
    await source.checkHasState(name, asOf);
    return true;
  } catch (error) {
    if (error instanceof NoState) return false;
    throw error;
  }
}

async function restoreSettings(
  settings: FetchedDatabase,
  origin: string | undefined,
  replace: boolean,
  context: ClientContext,
): Promise<void> {
  const quotas = await copySettings(settings.path, "quotas", { replace }, context);
  for (const table of COMPATIBILITY_TABLES) await copySettings(settings.path, table, { replace }, context);
  await copySettings(settings.path, CONVERSIONS_TABLE, {}, context);
  await restoreClusterRelease(origin, context);
  await copySettings(settings.path, RECORD_TABLE, { replace }, context);
  await copySettings(settings.path, ACCESS_TABLE, { replace }, context);
  await copySettings(settings.path, REVOKED_TABLE, {}, context);
  await copySettings(settings.path, USED_NAMES_TABLE, {}, context);
  // A consumer that reconnected during the restore was created again, without a reset.
  await copySettings(settings.path, HOLDS_TABLE, { replace: true }, context);
  const copyTokens = () => copySettings(settings.path, "tokens", { replace }, context);
  const tokens = await withTokenWarning(SETTINGS_DATABASE, context, copyTokens);
  const loss = describeLoss(settings);
  context.output.stdout(`Tokens: ${tokens}, quotas: ${quotas}${loss === undefined ? "" : `; ${loss}`}\n`);
}

/** Fetches the latest settings regardless of `--as-of`, so that a revoked token is never restored. */
async function fetchSettings(source: ArchiveSource): Promise<FetchedDatabase | undefined> {
  try {
    return await source.fetch(SETTINGS_DATABASE, undefined);
  } catch (cause) {
    if (!(cause instanceof NoState)) throw cause;
    if (cause.reason !== "lost") return undefined;
    const advice =
      `use --skip ${SETTINGS_DATABASE} to continue without tokens, quotas and the code of large modules`;
    throw new Error(`${cause.message}; ${advice}`, { cause });
  }
}

async function nothingIn(source: ArchiveSource): Promise<Error> {
  const [directory] = source.directories;
  const reason = directory === undefined ? undefined : await source.explainDirectory(directory);
  const found = reason === undefined ? "" : `. ${visible(directory ?? "")}: ${reason}`;
  return new Error(
    `Nothing to restore: ${source.store.name} has no NAME.db files and is not an archive${found}`,
  );
}

/** @returns a message that describes what happened to the archive */
async function takeOver(
  name: string,
  fingerprint: string,
  { client, signal }: ClientContext,
): Promise<string> {
  const { archive, continued } = await client.takeOverArchive(fingerprint, { signal });
  if (continued) return `The cluster now archives to ${archive}`;
  if (archive === undefined) return `${name} is unchanged; this cluster has no archive (see serve --archive)`;
  if (archive === name) {
    return `${name} was not taken over: another cluster or a copy of this one wrote to it, or this cluster uses a different ` +
      "store with the same name; see walraft status";
  }
  return `${name} is unchanged; this cluster archives to ${archive}`;
}

/** Restores the databases for one run of the command and counts the outcomes. */
class DatabasesRun {
  /** The databases that were restored without their latest changes. */
  readonly older: string[] = [];
  /** The time of each restored database's state. */
  readonly timesMs = new Map<string, number>();
  readonly #failed: string[] = [];
  readonly #counts = {
    restored: 0,
    "already present": 0,
    dropped: 0,
    "created later": 0,
    skipped: 0,
    "in other clusters": 0,
    outdated: 0,
    "with a taken name": 0,
  };
  readonly #source: ArchiveSource;
  readonly #options: RunOptions;
  readonly #context: ClientContext;
  readonly #bar: ProgressBar;
  #bytes = 0;
  #failuresInARow = 0;

  constructor(source: ArchiveSource, options: RunOptions, context: ClientContext) {
    this.#source = source;
    this.#options = options;
    this.#context = context;
    this.#bar = new ProgressBar(context.output, "transferred", undefined);
  }

  /** The number of databases that the operator must restore from another archive or under another name. */
  get leftCount(): number {
    return this.#counts.outdated + this.#counts["with a taken name"];
  }

  /** Resolves once every database has been restored or deliberately skipped. */
  async restore(done: ReadonlySet<string>): Promise<void> {
    const { output, signal } = this.#context;
    const { skip, concurrency } = this.#options;
    const names = this.#source.directories.filter((name) => {
      if (name === SETTINGS_DATABASE) return false;
      const reason = done.has(name) ? "already present" : skip.includes(name) ? "skipped" : undefined;
      if (reason !== undefined) this.#counts[reason]++;
      return reason === undefined;
    });
    let [begun, ended] = [0, 0];
    const place = () => `[${++ended}/${names.length}]`;
    const work = async (): Promise<void> => {
      while (begun < names.length && !signal.aborted && this.#failuresInARow < FAILURES_IN_A_ROW_MAX) {
        await this.#report(names[begun++] as string, place);
      }
    };
    await Promise.all(Array.from({ length: concurrency }, work));
    this.#bar.end();
    signal.throwIfAborted();
    const counts = Object.entries(this.#counts).filter(([what, count]) => count > 0 || what === "restored");
    output.stdout(`Databases: ${counts.map(([what, count]) => `${count} ${what}`).join(", ")}\n`);
    const { restored, "already present": there, "created later": later } = this.#counts;
    if (this.#failed.length + restored + there === 0 && later > 0) {
      throw new Error(`Nothing to restore: ${this.#source.store.name} starts after the --as-of time`);
    }
    if (this.#failed.length === 0) return;
    throw new Error(
      `Not restored: ${listed(this.#failed)}${
        begun < names.length ? `; ${names.length - begun} were not tried` : ""
      }. ` +
        "Tokens and quotas were not restored either, and the archive was not taken over. Run the command again to resume, " +
        "or use --skip NAME to leave a database out",
    );
  }

  async #report(name: string, place: () => string): Promise<void> {
    const { output, signal } = this.#context;
    try {
      const summary = await this.#restore(name);
      this.#failuresInARow = 0;
      this.#bar.end();
      output.stdout(`${place()} ${visible(name)}: ${summary}\n`);
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof DatabaseExists || error instanceof NoState)) this.#failuresInARow++;
      this.#failed.push(name);
      this.#bar.end();
      output.stderr(`${place()} ${visible(name)}: ${describeError(error)}\n`);
    }
  }

  /** @returns a message that describes the outcome */
  async #restore(name: string): Promise<string> {
    if (!DATABASE_NAME_PATTERN.test(name)) return await this.#skipNonDatabase(name);
    const onBytes = (count: number) => this.#bar.update(this.#bytes += count);
    const { fleet } = this.#options;
    const owner = await fleet?.otherOwner(name);
    if (owner !== undefined) {
      const { origin } = this.#options;
      if (
        await willRestore(this.#source, name, this.#options) && await fleet!.isTakenBy(owner, name, origin)
      ) {
        this.#counts["with a taken name"]++;
        return `not restored, because cluster ${owner} has since created its own ${name}. Restore this one ` +
          "under another name, with walraft restore";
      }
      this.#counts["in other clusters"]++;
      return `in cluster ${owner}, skipped`;
    }
    try {
      const prepare = async (file: FetchedDatabase): Promise<void> => {
        await fleet?.requireCurrent(name, file);
        await this.#options.prepare(name, file.path);
      };
      const database = { directory: name, name, isWhole: true, onBytes, prepare };
      const { summary, loss, timeMs } = await restoreOne(
        this.#source,
        database,
        this.#options,
        this.#context,
      );
      this.#counts.restored++;
      this.timesMs.set(name, timeMs);
      if (loss === undefined) return summary;
      this.older.push(name);
      return `${summary}; ${loss}`;
    } catch (error) {
      if (error instanceof BeforeArrival) {
        this.#counts.outdated++;
        return error.message;
      }
      if (!(error instanceof NoState) || error.reason === "lost") throw error;
      if (error.reason === "never") return await this.#skipNonDatabase(name);
      const reason = error.reason === "dropped" ? "dropped" : "created later";
      if (reason === "dropped") await fleet?.acceptDrop(name, error.lastState);
      this.#counts[reason]++;
      return `${reason}, skipped`;
    }
  }

  async #skipNonDatabase(directory: string): Promise<string> {
    const reason = directory === "lost+found" ? undefined : await this.#source.explainDirectory(directory);
    if (reason === undefined) return "not a database, skipped";
    throw new Error(`Cannot restore it: ${reason}`);
  }
}

function listed(names: readonly string[]): string {
  const rest = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : "";
  return names.toSorted().slice(0, NAMES_MAX).map((name) => visible(name)).join(", ") + rest;
}

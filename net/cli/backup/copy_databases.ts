/** Implements `backup` and `restore` for SQLite files. */
import { basename } from "node:path";
import { withoutCaseSuffix } from "../../../core/base/names/case_suffix.ts";
import { DATABASE_NAME_PATTERN } from "../../../core/base/limits.ts";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { type DatabaseInfo, isWalraftError } from "../../client/mod.ts";
import { type CommandContext, EXIT } from "../command.ts";
import type { ClientContext, ConnectionOptions } from "../connection/client_command.ts";
import type { CopyOptions, StateOptions } from "./file_options.ts";
import { describeError } from "../terminal/describe_error.ts";
import { ProgressBar } from "../terminal/progress_bar.ts";
import { savedOrigin, saveOrigin } from "./backup_origin.ts";
import { describeSetAside } from "./dropped_backups.ts";
import { statOf } from "./file_stream.ts";
import { inClusterOf, ownClusterOf, saveOtherSettings, settingsFileOf } from "./fleet_backup.ts";
import { findReplaced, FleetRestore } from "./fleet_restore.ts";
import { RangeChange } from "./index_range.ts";
import { backUpJointly, describeJointResult } from "./joint_backup.ts";
import { findMountGroups, type MountGroup, noteRestOfMount } from "./mount_groups.ts";
import { findLocalPlace } from "./leave_mount.ts";
import { once } from "./once.ts";
import { omittedWith, omittedWithAll } from "./omitted_settings.ts";
import { entriesOf, pathForName } from "./named_files.ts";
import { restoreClusterRelease, restoreRelease, savedRelease, saveRelease } from "./restored_release.ts";
import { type Keeping, replaceDatabase } from "./kept_copy.ts";
import { shellQuote } from "./shell_word.ts";
import { openSource, type Source } from "./source.ts";
import { isStandardOutput, saveDatabase, targetName } from "./save_database.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import { visible } from "../../common/visible_text.ts";
import { readMarker, stateOfFile, writeMarker } from "./state_marker.ts";
import { checkSource, findContent, upload } from "./upload.ts";

/** A database and its file. For `backup --all`, `file` is the directory. */
interface Copy {
  readonly name: string;
  readonly file: string;
}

type Connected<Options> = Options & Pick<ConnectionOptions, "timeoutMs">;

export async function runBackup(
  options: Connected<CopyOptions & StateOptions>,
  context: ClientContext,
): Promise<number> {
  const { database, path, replace, level, asOf } = options;
  const { client, signal, output } = context;
  const timeMs = Date.now();
  const listed = await findDatabases(options, context);
  const present = new Map(listed.map((each) => [each.name, each]));
  const pointInTime = asOf === undefined ? {} : { asOf };
  const download = { level, signal, timeoutMs: options.timeoutMs, ...pointInTime };
  const call = { ...download, replace };
  if (present.size === 0 && asOf === undefined) {
    throw new Error("Nothing to back up: the cluster has no databases");
  }
  if (database === undefined) await Deno.mkdir(path, { recursive: true, mode: 0o700 });
  else if (asOf === undefined && !present.has(database)) {
    throw new Error(`Database ${database} does not exist; walraft status lists the databases`);
  }
  const entries = database === undefined ? await entriesOf(path) : undefined;
  const wanted = database === undefined ? [...present.keys()] : [database];
  const copies = wanted.map((name) => ({ name, file: path }));
  const files: string[] = [];
  const save = async (
    name: string,
    begun?: AsyncIterable<Uint8Array>,
    concurrent: readonly string[] = [],
  ): Promise<string> => {
    const file = entries === undefined ? path : await pathForName(path, entries, name, ".db", concurrent);
    using bar = new ProgressBar(output, name, asOf === undefined ? present.get(name)?.bytes : undefined);
    const source = begun === undefined ? client.database(name) : { backup: () => begun };
    const local = database === undefined || isStandardOutput(file)
      ? undefined
      : await findLocalPlace(name, file, level, context);
    const bytes = await saveDatabase(source, file, { ...call, local }, output, (n) => bar.update(n));
    if (!isStandardOutput(file)) {
      await writeMarker(file, present.get(name));
      await saveRelease(name, file, { level, ...pointInTime }, await inClusterOf(name, context));
    }
    files.push(basename(file));
    return `saved${asOf === undefined ? "" : ` as of ${asOf}`} as ${targetName(file)}, ${formatBytes(bytes)}`;
  };
  const groups = database === undefined ? await findGroupsOrWarn(listed, level, context) : [];
  const saveWithMount = new Map(
    groups.flatMap(({ names, hasFiles }) => {
      // `asOf` already gives the databases one time, and a node fetches only a few from its archive concurrently.
      if (asOf !== undefined && !hasFiles) return [];
      const joint = { ...download, isAllOrNothing: hasFiles && replace };
      const backup = once(() =>
        backUpJointly(client, names, joint, (name, begun) => save(name, begun, names))
      );
      return names.map((name) => [name, async () => describeJointResult(await backup(), name)] as const);
    }),
  );
  const run = { timeMs, databases: listed, files, isCurrent: level === "linearizable" && asOf === undefined };
  const code = await copyEach(copies, context, ({ name }) => saveWithMount.get(name)?.() ?? save(name))
    .catch(async (error) => {
      // A failing database must not keep dropped ones in the backup. Only the first error is reported.
      if (database === undefined && files.length > 0) await saveOrigin(path, run, context).catch(() => {});
      throw error;
    });
  if (database === undefined) {
    await saveOrigin(path, run, context);
    const note = await saveOtherSettings(path, listed, call, context);
    if (note !== undefined) output.stdout(`${note}\n`);
  }
  await noteOmittedSettings(options, context);
  return code;
}

async function noteOmittedSettings(
  { database, path, level }: CopyOptions & StateOptions,
  context: ClientContext,
): Promise<void> {
  // Reading the settings needs a leader, which a stale backup must not wait for.
  const note = database === undefined
    ? await omittedWithAll(context)
    : level === "stale"
    ? undefined
    : await omittedWith(database, await inClusterOf(database, context));
  if (note !== undefined) context.output[isStandardOutput(path) ? "stderr" : "stdout"](`${note}\n`);
}

/** A problem with the settings must not prevent the backup of the other databases. */
async function findGroupsOrWarn(
  listed: readonly DatabaseInfo[],
  level: StateOptions["level"],
  { client, signal, output }: ClientContext,
): Promise<MountGroup[]> {
  try {
    return await findMountGroups(listed, client, { level, signal });
  } catch (error) {
    if (signal.aborted) throw error;
    output.stderr(
      `Cannot look for mounts, so each database is saved at its own time: ${describeError(error)}\n`,
    );
    return [];
  }
}

/** The backup of one database avoids a listing if it can, because that needs every cluster of a fleet. */
async function findDatabases(
  { database, level }: CopyOptions & StateOptions,
  { client, signal }: ClientContext,
): Promise<DatabaseInfo[]> {
  if (database === undefined || level === "stale") return await client.databases({ level, signal });
  return await client.describeDatabase(database, { signal }).then((found) => [found], (error) => {
    if (!isWalraftError(error) || error.retry !== "never") throw error;
    return client.databases({ signal });
  });
}

export async function runRestore(options: Connected<CopyOptions>, context: ClientContext): Promise<number> {
  const { database, path } = options;
  if (database === undefined) return await restoreDirectory(options, context);
  const copy = { name: database, file: path };
  const code = await copyEach([copy], context, () => restoreFile(copy, options, context));
  await restoreRelease(database, () => savedRelease(path), context);
  await noteRestOfMount([database], context);
  return code;
}

async function restoreDirectory(options: Connected<CopyOptions>, given: ClientContext): Promise<number> {
  for (const line of await describeSetAside(options.path)) given.output.stdout(`${line}\n`);
  const [found, origin] = [await copiesIn(options.path), await savedOrigin(options.path)];
  const fleet = await FleetRestore.open(given);
  const copies = fleet === undefined ? found : await withOwnSettings(found, options.path, fleet.cluster);
  const context = fleet?.context ?? given;
  const names = new Set(copies.map(({ name }) => name));
  // A cluster of a fleet has its revocations from the start, and a restore keeps them.
  const hadNoSettings = names.has(SETTINGS_DATABASE) &&
    (fleet !== undefined || await lacksSettings(context));
  const includes = (name: string): boolean => names.has(name);
  const range = new RangeChange({ ...options, includes, origin: origin?.clusterId }, context);
  await fleet?.copyRevocations();
  const restored: Copy[] = [];
  let triedCount = 0;
  const code = await copyEach(copies, context, async (copy) => {
    const { name } = copy;
    const owner = await fleet?.otherOwner(name);
    if (owner !== undefined) return `in cluster ${owner}, skipped`;
    if (name === SETTINGS_DATABASE && triedCount > 0 && restored.length === 0) {
      throw new Error(
        "Tokens and quotas were not restored, because no database was. To restore only them, run walraft restore " +
          `${name} ${shellQuote(copy.file)}`,
      );
    }
    triedCount++;
    await fleet?.requireCurrent(name, origin?.stateOf(name));
    // Restoring the other databases can make the nodes create the settings database.
    const replace = options.replace ||
      (name === SETTINGS_DATABASE && hadNoSettings && await lacksTokensAndQuotas(context));
    const summary = await restoreFile(copy, { ...options, replace }, context, range);
    restored.push(copy);
    return summary;
  }).finally(async () => {
    // This comes last, because restoring the settings database replaces all releases and tokens.
    if (restored.some(({ name }) => name === SETTINGS_DATABASE)) {
      await restoreClusterRelease(origin?.clusterId, context);
    }
    for (const { name, file } of restored) await restoreRelease(name, () => savedRelease(file), context);
    await fleet?.copyTokens();
  });
  await fleet?.setRestoring(false);
  await fleet?.requireNoneLost();
  return code;
}

/** In a backup that was taken through another cluster of the fleet, this cluster's settings have their own file. */
async function withOwnSettings(
  copies: readonly Copy[],
  directory: string,
  cluster: string,
): Promise<readonly Copy[]> {
  const file = `${directory}/${settingsFileOf(cluster)}`;
  if (await statOf(file) === undefined) return copies;
  return [...copies.filter(({ name }) => name !== SETTINGS_DATABASE), { name: SETTINGS_DATABASE, file }];
}

/** @returns a message that describes the outcome */
async function restoreFile(
  { name, file }: Copy,
  { database, replace, keepCopy, timeoutMs }: Connected<CopyOptions>,
  context: ClientContext,
  range?: RangeChange,
): Promise<string> {
  const source = await openSource(file, context);
  await checkSource(source, context);
  const check = async (): ReturnType<typeof findReplaced> => {
    const found = await findReplaced(context.client, name, { timeoutMs, signal: context.signal });
    if (found.bytes === undefined || replace) return found;
    throw new Error(
      `Cannot restore ${name}: it already exists (${
        formatBytes(found.bytes)
      }); use --replace to overwrite it with ${source.name}`,
    );
  };
  const first = await check();
  await range?.before(name, file);
  // The index is outdated if a new range has begun.
  const { bytes: old, index } = range !== undefined && first.index > 0 ? await check() : first;
  const ifUnchangedSince = replace ? undefined : index;
  const hasTables = old !== undefined;
  const state = database === undefined
    ? await readMarker(file)
    : await stateOfFile(name, source.path, hasTables);
  const isUndone = state !== undefined && "undone" in state;
  const send = (keeping: Keeping, from: Source) => {
    const mark = isUndone && keeping.keepAs !== undefined ? { paused: true } : state;
    return upload(context.client, name, from, { timeoutMs, ifUnchangedSince, ...mark, ...keeping }, context);
  };
  const { summary } = await replaceDatabase(
    { database: name, hasTables, keepCopy, keepsHistory: !isUndone, source, timeoutMs, send },
    context,
  );
  return `restored from ${source.name}, ${summary}${
    old === undefined ? "" : `; it replaced ${formatBytes(old)}`
  }`;
}

async function lacksSettings({ client, signal }: ClientContext): Promise<boolean> {
  try {
    return (await findContent(client, SETTINGS_DATABASE, { signal })).bytes === undefined;
  } catch (error) {
    if (isWalraftError(error, "forbidden")) return false;
    throw error;
  }
}

async function lacksTokensAndQuotas(context: ClientContext): Promise<boolean> {
  const [{ client, signal }, own] = [context, await ownClusterOf(context)];
  const lists = await Promise.all([client.tokens({ signal }), own.quotas({ signal })]);
  return lists.every(({ length }) => length === 0);
}

/**
 * Lists a directory's backups, with the settings database last. Otherwise, its tokens would admit clients before
 * their databases exist, and its quotas could reject a database that already exceeded its limit.
 */
async function copiesIn(directory: string): Promise<Copy[]> {
  const files = new Map<string, string>();
  for await (const { name: file } of Deno.readDir(directory)) {
    if (!file.endsWith(".db")) continue;
    const name = withoutCaseSuffix(file.slice(0, -".db".length));
    const other = files.get(name);
    if (other !== undefined) {
      const both = [file, other].sort().join(" and ");
      throw new Error(
        `Cannot restore from ${directory}: ${both} are both backups of ${name}; remove one of them`,
      );
    }
    files.set(name, file);
  }
  if (files.size === 0) throw new Error(`Nothing to restore: ${directory} has no NAME.db files`);
  const isLast = (name: string): number => Number(name === SETTINGS_DATABASE);
  return [...files.keys()].sort().sort((a, b) => isLast(a) - isLast(b)).map((name) => ({
    name,
    file: `${directory}/${files.get(name)}`,
  }));
}

/** Copies each database in turn. A failure does not stop the remaining copies. */
async function copyEach(
  copies: readonly Copy[],
  { output, signal }: CommandContext,
  run: (copy: Copy) => Promise<string>,
): Promise<number> {
  const failed: string[] = [];
  for (const copy of copies) {
    try {
      // The name becomes part of a path, so it must be validated.
      if (!DATABASE_NAME_PATTERN.test(copy.name)) throw new Error("Invalid database name");
      const done = `${copy.name}: ${await run(copy)}\n`;
      // When the database goes to standard output, nothing else may be written there.
      if (isStandardOutput(copy.file)) output.stderr(done);
      else output.stdout(done);
    } catch (error) {
      if (signal.aborted || copies.length === 1) throw error;
      output.stderr(`${visible(copy.name)}: ${describeError(error)}\n`);
      failed.push(copy.name);
    }
  }
  if (failed.length === 0) return EXIT.ok;
  throw new Error(`${failed.length} of ${copies.length} databases failed: ${failed.join(", ")}`);
}

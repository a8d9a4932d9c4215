/** Restores one database from an archive. */
import { NoState } from "../../../../core/archive/restore_state.ts";
import { SETTINGS_DATABASE } from "../../../../core/base/settings.ts";
import { timeText } from "../../../../core/base/text/time_text.ts";
import type { AsOf } from "../../../../core/service/sql.ts";
import { EXIT } from "../../command.ts";
import type { ClientContext } from "../../connection/client_command.ts";
import { ProgressBar } from "../../terminal/progress_bar.ts";
import { formatBytes } from "../../../common/format_bytes.ts";
import { openStream } from "../file_stream.ts";
import { findReplaced } from "../fleet_restore.ts";
import { type Keeping, replaceDatabase } from "../kept_copy.ts";
import { noteRestOfMount } from "../mount_groups.ts";
import { openSource } from "../source.ts";
import { notePaused } from "../paused_notes.ts";
import { explainUnknownOutcome } from "../unknown_outcome.ts";
import { printWarnings } from "../upload.ts";
import type { ArchiveSource, FetchedDatabase } from "./archive_source.ts";
import { ArchivedReleases } from "./archived_release.ts";
import { copySettings, sharedCodeOf } from "./archived_settings.ts";
import { restoreRelease } from "../restored_release.ts";
import { withTokenWarning } from "../restored_tokens.ts";

export interface RestoreOptions {
  /** The point in time to restore. If undefined, the latest state is restored. */
  readonly asOf: AsOf | undefined;
  readonly replace: boolean;
  readonly keepCopy?: boolean;
  readonly timeoutMs: number;
}

/** Thrown if the database already exists and `--replace` was not given. */
export class DatabaseExists extends Error {}

interface RestoredState {
  /** A description of the result for the user. */
  readonly summary: string;
  readonly timeMs: number;
  /**
   * A warning for the user. It is set if corrupt or missing archive files made the restored state older than
   * requested.
   */
  readonly loss: string | undefined;
}

interface OneDatabase {
  /**
   * The database's directory in the archive. It may differ from `name`, which is the database's name in the
   * cluster.
   */
  readonly directory: string;
  readonly name: string;
  /** Whether all of the archive's databases are being restored. */
  readonly isWhole?: boolean;
  /** Receives the size of each chunk that is downloaded or uploaded. */
  readonly onBytes: (count: number) => void;
  /** Runs before the upload, to check the state or to copy anything that the database depends on. */
  readonly prepare?: (file: FetchedDatabase) => Promise<void> | undefined;
}

/** @throws NoState, DatabaseExists */
export async function restoreOne(
  source: ArchiveSource,
  { directory, name, isWhole = false, onBytes, prepare }: OneDatabase,
  { asOf, replace, keepCopy, timeoutMs }: RestoreOptions,
  context: ClientContext,
): Promise<RestoredState> {
  const { client, signal } = context;
  const check = async (): ReturnType<typeof findReplaced> => {
    const found = await findReplaced(client, name, { timeoutMs, signal });
    if (found.bytes === undefined || replace) return found;
    // If the archive shows that the database was dropped, report that error rather than the name conflict.
    await source.checkHasState(directory, asOf);
    throw new DatabaseExists(
      `Cannot restore ${name}: it already exists (${
        formatBytes(found.bytes)
      }); use --replace to overwrite it`,
    );
  };
  const first = await check();
  using file = await source.fetch(directory, asOf, onBytes);
  await prepare?.(file);
  // The index is outdated if a new range has begun.
  const { bytes: old, index } = first.index > 0 ? await check() : first;
  const open = () => {
    let before = 0;
    return openStream(file.path, (sent) => {
      onBytes(sent - before);
      before = sent;
    });
  };
  const call = { timeoutMs, signal, ...(replace ? {} : { ifUnchangedSince: index }) };
  const isUndone = file.isUndone === true && name === directory && (old === undefined || isWhole);
  // A copy under another name is paused. A replaced database keeps its state, unless the whole archive is restored.
  const paused = name !== directory || file.isUndone === true || file.isPaused === true;
  const send = (keeping: Keeping) => {
    const state = isUndone && keeping.keepAs === undefined
      ? { undone: true }
      : old === undefined || isWhole
      ? { paused }
      : {};
    const options = { ...call, ...keeping, ...state };
    return withTokenWarning(name, context, () => client.database(name).restore(open, options)).catch(
      (error) => {
        throw explainUnknownOutcome(error, name);
      },
    );
  };
  const fetched = await openSource(file.path, context);
  const restored = await replaceDatabase(
    {
      database: name,
      hasTables: old !== undefined,
      keepCopy,
      keepsHistory: !isUndone,
      source: fetched,
      timeoutMs,
      send,
    },
    context,
  );
  printWarnings(name, restored.warnings, context.output);
  if (restored.paused) notePaused(name, context);
  const replaced = old === undefined ? "" : `; it replaced ${formatBytes(old)}`;
  const size = formatBytes(file.pageCount * file.pageSize);
  return {
    summary: `restored as of ${timeText(file.timeMs)}, ${size}${replaced}`,
    timeMs: file.timeMs,
    loss: describeLoss(file),
  };
}

export function describeLoss({ isOlder, damaged }: FetchedDatabase): string | undefined {
  if (!isOlder) return undefined;
  const files = [...damaged].map(([name, reason]) => `${name} (${reason})`);
  return `later changes are missing because these archive files are unusable: ${files.join(", ")}`;
}

/**
 * Restores a single database. The cluster does not take over the archive, because the archive may hold other
 * databases too.
 */
export async function runRestoreOne(
  source: ArchiveSource,
  directory: string,
  name: string,
  options: RestoreOptions,
  context: ClientContext,
): Promise<number> {
  const { output } = context;
  using bar = new ProgressBar(output, "transferred", undefined);
  let bytes = 0;
  const onBytes = (count: number) => bar.update(bytes += count);
  const prepare = ({ path }: FetchedDatabase) => copyCodeOf(source, sharedCodeOf(path), context);
  const { summary, timeMs, loss } = await restoreOne(
    source,
    { directory, name, onBytes, prepare },
    options,
    context,
  );
  bar.end();
  output.stdout(`${name}: ${summary}\n`);
  using releases = new ArchivedReleases(source);
  await restoreRelease(name, () => releases.of(directory, timeMs), context);
  await noteRestOfMount([name], context);
  if (loss === undefined) return EXIT.ok;
  throw new Error(`${name} was restored, but ${loss}`);
}

async function copyCodeOf(
  source: ArchiveSource,
  keys: readonly string[],
  context: ClientContext,
): Promise<void> {
  if (keys.length === 0) return;
  try {
    using settings = await source.fetch(SETTINGS_DATABASE, undefined);
    await copySettings(settings.path, "module_code", { keys }, context);
  } catch (error) {
    if (!(error instanceof NoState)) throw error;
    context.output.stderr(
      `Note: ${source.store.name} does not contain the code of this database's modules; deploy them again\n`,
    );
  }
}

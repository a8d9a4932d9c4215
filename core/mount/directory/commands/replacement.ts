/** `walraft files upload --replace` makes a directory the whole content of a stopped mount. */
import { mountOptionsText } from "../../../base/mounts/mount_options_text.ts";
import { messageOf } from "../../../base/thrown.ts";
import type { Lease } from "../../lease.ts";
import type { RemoteDatabase } from "../../remote_database.ts";
import { DirectoryError } from "../errors.ts";
import { type DirectoryState, selectsSameFiles } from "../life_cycle/directory_state.ts";
import { PageSql } from "../owner/page_sql.ts";
import type { LocalEntry } from "../owner/tracked_tree.ts";
import { keptCopies, replacementMark, undoCommand, UnfinishedReplacement } from "../replacement_mark.ts";
import { typeOf } from "../stored_format.ts";
import { requireOwnSideFiles } from "./side_files.ts";
import { uploadFirstCopy } from "./upload.ts";

/** The names of copies have a precision of one second. */
const NAME_STEP_MS = 1_000;

export interface ReplacementSteps {
  /** The printed commands include these URLs, because the default one may belong to another cluster. */
  readonly urls: string;
  /** Whether the directory has a file for any named database. */
  readonly hasNamed: boolean;
  branch(database: string, name: string): Promise<unknown>;
  /** Gives each named database the content of its local file. That file must stay, so that a repetition finds it. */
  replaceNamed(): Promise<void>;
}

/**
 * Throws unless the cluster has files that were stored with this command's options. The options must stay, because
 * an undo would not restore the mount's record. Returns the start time of an interrupted replacement, if any.
 */
export async function requireReplaceable({ tree, record }: DirectoryState): Promise<number | undefined> {
  const found = await tree.head().catch((error) =>
    error instanceof UnfinishedReplacement ? error : Promise.reject(error)
  );
  const isUnfinished = found instanceof UnfinishedReplacement;
  if (found === undefined || !isUnfinished && !found.isComplete) {
    throw new DirectoryError(
      `${record.database} has no files to replace; check --files and --url, or omit --replace for a first upload`,
    );
  }
  if (!selectsSameFiles(found.record, record)) {
    const options = mountOptionsText({ ...found.record, database: record.database });
    throw new DirectoryError(`--replace cannot change the mount's options; pass ${options}`);
  }
  return isUnfinished ? found.startedMs : undefined;
}

/** Keeps a copy of each database, and then stores the directory as if it were the first copy. Returns a summary. */
export async function replaceFiles(
  state: DirectoryState,
  lease: Lease,
  steps: ReplacementSteps,
): Promise<string> {
  const { record, ports, manifest } = state;
  const remote = await state.fence(lease);
  // A repetition must not keep the mixture in place of the former state.
  const interruptedMs = await requireReplaceable(state);
  await requireOwnSideFiles(state, "replacement");
  const startedMs = interruptedMs ?? await unusedTime(state).catch(cannotKeep);
  const copies = keptCopies(record, startedMs);
  const undo = `${undoCommand(record, startedMs)} --url ${steps.urls}`;
  const advice = `no mount starts until you repeat this command, or undo it with: ${undo}`;

  let hasBegun = false;
  const begin = async (files: readonly LocalEntry[]): Promise<void> => {
    await requireContent(state, files, steps.hasNamed);
    if (interruptedMs === undefined) {
      for (const [database, kept] of copies) await steps.branch(database, kept).catch(cannotKeep);
    }
    ports.report(`Replacing the files. If this is interrupted, ${advice}`);
    if (interruptedMs === undefined) await markUnfinished(state, remote, startedMs);
    hasBegun = true;
  };
  try {
    await uploadFirstCopy(state, remote, steps.replaceNamed, () => {}, begin);
  } catch (error) {
    if (hasBegun) ports.report(`The replacement failed halfway, so ${advice}`);
    throw error;
  }
  await manifest.close(true);
  return [
    `Replaced the content of ${copies.map(([database]) => database).join(", ")}. The previous state is kept.`,
    `  To undo:    ${undo}`,
    ...copies.map(([, kept]) => `  To discard: walraft drop ${kept} --url ${steps.urls}`),
  ].join("\n");
}

async function unusedTime({ record, ports: { clock, queries } }: DirectoryState): Promise<number> {
  for (let timeMs = Math.floor(clock.wallMs());; timeMs += NAME_STEP_MS) {
    const counts = await Promise.all(keptCopies(record, timeMs).map(([, kept]) => queries.pageCountOf(kept)));
    if (counts.every((count) => count === undefined)) return timeMs;
  }
}

function cannotKeep(cause: unknown): never {
  const isForbidden = cause instanceof Error && "code" in cause && cause.code === "forbidden";
  const fix = isForbidden ? "use an admin token" : "fix that, and run the command again";
  throw new DirectoryError(
    `nothing was replaced, because the previous state could not be kept for an undo. ${
      messageOf(cause)
    }; ${fix}`,
    { cause },
  );
}

/** Opens each file now, so that a missing permission does not stop the replacement halfway. */
async function requireContent(
  { copy, turns }: DirectoryState,
  files: readonly LocalEntry[],
  hasNamed: boolean,
): Promise<void> {
  if (!hasNamed && files.every(([, status]) => typeOf(status) === "directory")) {
    throw new DirectoryError(
      "it has no files, so --replace would only delete; unpack the backup there first",
    );
  }
  for (const [path, status] of files) {
    await turns.step();
    if (typeOf(status) === "file") copy.disk.open(path, "read")[Symbol.dispose]();
  }
}

/** The batch that completes the copy removes the mark. A standby that is already running reads only `is_complete`. */
async function markUnfinished(
  { ports }: DirectoryState,
  remote: RemoteDatabase,
  startedMs: number,
): Promise<void> {
  const sql = await PageSql.open(remote, ports);
  try {
    await sql.run([["UPDATE directory SET is_complete = 0, format = ?", replacementMark(startedMs)]]);
    await sql.commit();
  } finally {
    sql.close();
  }
}

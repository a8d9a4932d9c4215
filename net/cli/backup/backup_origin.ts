/**
 * Records which cluster wrote a backup directory, and which files. A restore then recognizes the cluster's own backup,
 * and a later backup recognizes the files of dropped databases.
 */
import { type DatabaseInfo, isWalraftError } from "../../client/mod.ts";
import type { ClientContext } from "../connection/client_command.ts";
import { setAsideDropped } from "./dropped_backups.ts";
import type { SavedState } from "./fleet_restore.ts";
import { entriesOf } from "./named_files.ts";

const FILE_NAME = "_walraft.origin";
const FILE_VERSION = 1;

interface OriginFile {
  readonly clusterId: string;
  /** Only in a fleet. Each file is from the same move as its entry, or a later one. */
  readonly listing?: { readonly timeMs: number; readonly indexes: readonly [string, number][] } | undefined;
  /** The `.db` files that the cluster wrote. Releases up to 0.14.0 omit it. */
  readonly files?: readonly string[];
}

/** One run of `backup --all`. */
interface BackupRun {
  readonly timeMs: number;
  /** The databases as they were listed before the backup. */
  readonly databases: readonly DatabaseInfo[];
  /** The names of the `.db` files that were written. */
  readonly files: readonly string[];
  /** Whether the listing was linearizable, and the backup is of the present. */
  readonly isCurrent: boolean;
}

/**
 * Sets aside the files of dropped databases, and updates the origin file. In a fleet, that file also records each
 * database's log index, which shows whether a backup precedes a move.
 */
export async function saveOrigin(directory: string, run: BackupRun, context: ClientContext): Promise<void> {
  const { client, output, signal } = context;
  const { timeMs, databases } = run;
  const [{ clusterId }, before] = [await client.cluster({ signal }), await readOriginFile(directory)];
  const isPartial = run.files.length < databases.length;
  const isOwn = before?.clusterId === clusterId;
  // After a failure, the directory is still partly the other cluster's backup.
  if (isPartial && before !== undefined && !isOwn) return;
  const own = new Set([...isOwn ? before.files ?? [] : [], ...run.files]);
  if (run.isCurrent && await listsEverything(context)) {
    const existing = new Set(databases.map(({ name }) => name));
    for (const line of await setAsideDropped(directory, existing, own)) output.stdout(`${line}\n`);
  }
  const files = [...own.intersection(await entriesOf(directory))].sort();
  const indexes = databases.map(({ name, index }): [string, number] => [name, index]);
  const listing = isPartial
    ? before?.listing
    : await client.fleet({ level: "stale", signal }) && { timeMs, indexes };
  const text = `${JSON.stringify({ version: FILE_VERSION, clusterId, listing, files })}\n`;
  await Deno.writeTextFile(`${directory}/${FILE_NAME}`, text, { mode: 0o600 });
}

/** Any other token lists only some databases, so a missing name proves nothing. */
async function listsEverything({ client, signal }: ClientContext): Promise<boolean> {
  try {
    return (await client.me({ signal })).role === "admin";
  } catch (error) {
    if (isWalraftError(error) && error.retry === "never") return false;
    throw error;
  }
}

export interface Origin {
  readonly clusterId: string;
  readonly stateOf: (name: string) => SavedState | undefined;
}

export async function savedOrigin(directory: string): Promise<Origin | undefined> {
  const saved = await readOriginFile(directory);
  if (saved === undefined) return undefined;
  const { clusterId, listing } = saved;
  const indexes = new Map(listing?.indexes);
  return {
    clusterId,
    stateOf: (name) => indexes.has(name) ? { index: indexes.get(name)!, timeMs: listing!.timeMs } : undefined,
  };
}

/** A file in any other format counts as missing. */
async function readOriginFile(directory: string): Promise<OriginFile | undefined> {
  const saved = await Deno.readTextFile(`${directory}/${FILE_NAME}`).then(JSON.parse).catch(() => undefined);
  return saved?.version === FILE_VERSION && typeof saved.clusterId === "string" ? saved : undefined;
}

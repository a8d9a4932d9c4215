/** Detects changes that are still in the log of a SQLite fork. SQLite does not read these logs, and neither does walraft. */
import { format, parse } from "node:path";
import { statOf } from "./file_stream.ts";

/** A journal mode that SQLite does not have. */
export interface ForkMode {
  readonly name: string;
  /** How to move the log's changes into the database file. */
  readonly remedy: string;
  /** The size of a log without changes. */
  readonly emptyBytes: number;
  logOf(database: string): string;
}

/** The modes, by the read version in the database header. */
const FORK_MODES = new Map<number | undefined, ForkMode>([
  [3, {
    name: "wal2 mode",
    remedy: "run PRAGMA journal_mode = delete in the program that wrote it",
    emptyBytes: 0,
    logOf: (database) => `${database}-wal2`,
  }],
  [255, {
    name: "Turso's MVCC mode",
    remedy: "run PRAGMA journal_mode = wal in Turso",
    emptyBytes: 56,
    logOf: (database) => format({ ...parse(database), base: undefined, ext: ".db-log" }),
  }],
]);

export function forkModeOf(header: Uint8Array): ForkMode | undefined {
  return FORK_MODES.get(header[19]);
}

/** Throws if the log has changes. For a symlink, this function looks next to both the link and its target. */
export async function checkForkLog(path: string, mode: ForkMode): Promise<void> {
  for (const log of [path, await Deno.realPath(path)].map(mode.logOf)) {
    if (((await statOf(log))?.size ?? 0) <= mode.emptyBytes) continue;
    throw new Error(`changes are still in ${log}; the database is in ${mode.name}, so ${mode.remedy}`);
  }
}

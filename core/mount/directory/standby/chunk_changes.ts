/**
 * Lists the chunks that each version has changed in large files, because `chunks.version` has no index. The lists are
 * the keys of the object in `changes.paths`. Release 0.10.0 reads only its values, and writes an array instead.
 */
import { bytesOfPath, type Path } from "../stored_format.ts";

/** Scanning the rows of a smaller file reads at most four pages. */
export const LARGE_FILE_BYTES = 1024 * 1024;
/** A standby that meets a longer list compares every file instead. */
const LISTED_PATH_BYTES_MAX = 256 * 1024;

/** Consecutive chunks, without the one at `end`. */
export type Run = readonly [first: number, end: number];

/** One version's change to a file. */
export interface ChunkChange {
  readonly inode: number;
  /** The file's version before this change. */
  readonly previous: number;
  /** The first chunk that was deleted, if the file was made shorter. */
  readonly cut: number | undefined;
  readonly runs: readonly Run[];
}

/** A row of `changes`, with one of its keys. */
export interface StoredChange {
  readonly version: number;
  readonly key: string;
}

export function runsOf(numbers: Iterable<number>): Run[] {
  return merged([...numbers].map((number) => [number, number + 1]));
}

/** Returns the value of `changes.paths`. */
export function encodeChanges(
  paths: readonly Path[],
  changes: ReadonlyMap<Path, ChunkChange>,
): string | null {
  if (paths.reduce((sum, path) => sum + path.length, 0) > LISTED_PATH_BYTES_MAX) return null;
  const hexOf = (path: Path): string => bytesOfPath(path).toString("hex");
  if (changes.size === 0) return JSON.stringify(paths.map(hexOf));
  const keyOf = ({ inode, previous, cut, runs }: ChunkChange): string =>
    `${inode}:${previous}:${cut ?? ""}:${runs.map((run) => run.join("-")).join()}`;
  return JSON.stringify(Object.fromEntries(paths.map((path, index) => {
    const change = changes.get(path);
    return [change === undefined ? index : keyOf(change), hexOf(path)];
  })));
}

/** The changes to large files in recent versions. It omits the keys that it cannot read. */
export class ChunkHistory {
  readonly #changes = new Map<string, ChunkChange>();

  constructor(stored: Iterable<StoredChange>) {
    for (const { version, key } of stored) {
      const [, inode, previous, cut, list] = /^(\d{1,15}):(\d{1,15}):(\d{0,9}):([\d,-]*)$/.exec(key) ?? [];
      const texts = list ? list.split(",") : [];
      if (list === undefined || !texts.every((text) => /^\d{1,8}-\d{1,8}$/.test(text))) continue;
      if (Number(previous) >= version) continue;
      this.#changes.set(`${inode} ${version}`, {
        inode: Number(inode),
        previous: Number(previous),
        cut: cut ? Number(cut) : undefined,
        runs: texts.map((text) => text.split("-").map(Number) as [number, number]),
      });
    }
  }

  /** Combines a file's changes between two of its versions. Returns undefined if any of them is not listed. */
  between(inode: number, older: number, newer: number): Pick<ChunkChange, "cut" | "runs"> | undefined {
    const changes: ChunkChange[] = [];
    for (let version = newer; version > older;) {
      const change = this.#changes.get(`${inode} ${version}`);
      if (change === undefined) return undefined;
      changes.push(change);
      version = change.previous;
    }
    const cut = changes.reduce((first, change) => Math.min(first, change.cut ?? Infinity), Infinity);
    return { cut: cut < Infinity ? cut : undefined, runs: merged(changes.flatMap(({ runs }) => runs)) };
  }
}

function merged(runs: readonly Run[]): Run[] {
  const result: [number, number][] = [];
  for (const [first, end] of runs.toSorted((a, b) => a[0] - b[0])) {
    const last = result.at(-1);
    if (last !== undefined && first <= last[1]) last[1] = Math.max(last[1], end);
    else result.push([first, end]);
  }
  return result;
}

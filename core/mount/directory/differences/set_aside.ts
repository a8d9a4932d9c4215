import { timeText } from "../../../base/text/time_text.ts";
import type { Run } from "../standby/chunk_changes.ts";
import { isZero } from "../chunk_hashes.ts";
import { listed } from "../errors.ts";
import { PRIVATE } from "../exclusions.ts";
import type { DirectoryPorts, LocalFile } from "../ports.ts";
import {
  CHUNK_BYTES,
  joinPath,
  parentOf,
  type Path,
  SET_ID_BITS,
  textOfPath,
  typeOf,
} from "../stored_format.ts";
import type { Turns } from "../turns.ts";
import type { WorkingCopy } from "../working_copy.ts";

export const SET_ASIDE: Path = `${PRIVATE}/set-aside`;
/** An operator may delete the files at any time, so they are counted again this often, up to a limit. */
const COUNT_EVERY_MS = 10_000;
const COUNT_MAX = 1_000;
/** A copy must leave this much space for the downloads and the application, relative to its size. */
const SPARE_SHARE = 0.25;

/** What to do with files that were set aside. */
export const SET_ASIDE_ADVICE =
  "The cluster has every acknowledged commit, unless you rolled it back, and these copies may be " +
  "older than its files. Copying a database back would discard newer commits. Keep only edits that you made by " +
  "hand, and delete the rest";

/** Keeps the local files that would otherwise be overwritten or deleted, although the cluster lacks them. */
export class SetAside {
  readonly #copy: WorkingCopy;
  readonly #ports: DirectoryPorts;
  /** Where the current pass puts files, and the paths that it has put there. */
  #directory: Path | undefined;
  #moved: Path[] = [];
  /** The paths of which it has kept only parts. */
  #split: Path[] = [];
  #count = 0;
  #countedMs = -Infinity;

  constructor(copy: WorkingCopy, ports: DirectoryPorts) {
    this.#copy = copy;
    this.#ports = ports;
  }

  move(path: Path): void {
    this.#copy.disk.rename(path, this.#targetOf(path));
    this.#moved.push(path);
  }

  /**
   * Copies a file that is about to be overwritten.
   * @param own the chunks that the cluster lacks; if space is short, only these are kept
   */
  async copy(path: Path, own: readonly Run[], turns: Turns): Promise<void> {
    const { disk } = this.#copy;
    using source = disk.open(path, "read");
    const status = source.status();
    const target = this.#targetOf(path);
    if (disk.freeBytes() >= status.size * (1 + SPARE_SHARE)) {
      await this.#copyBytes(source, 0, status.size, target, turns);
      disk.setAttributes(target, { ...status, mode: status.mode & ~SET_ID_BITS });
      this.#moved.push(path);
    } else {
      disk.makeDirectory(target);
      for (const run of own) {
        const [start, end] = run.map((number) => Math.min(number * CHUNK_BYTES, status.size)) as [
          number,
          number,
        ];
        if (start < end) await this.#copyBytes(source, start, end, `${target}/${start}`, turns);
      }
      this.#split.push(path);
    }
    await disk.syncAll();
  }

  /** Copies whole files that the cluster has too, and returns their directory. */
  async keep(paths: readonly Path[], turns: Turns): Promise<string> {
    const { disk } = this.#copy;
    const directory = this.#unusedDirectory();
    const bytes = paths.reduce((sum, path) => sum + (disk.status(path)?.size ?? 0), 0);
    if (disk.freeBytes() < bytes * (1 + SPARE_SHARE)) {
      throw new Error("the disk has no space for a copy of it");
    }
    for (const path of paths) {
      using source = disk.open(path, "read");
      const [status, target] = [source.status(), joinPath(directory, path)];
      this.#copy.makeDirectories(parentOf(target));
      await this.#copyBytes(source, 0, status.size, target, turns);
      disk.setAttributes(target, { ...status, mode: status.mode & ~SET_ID_BITS });
    }
    await disk.syncAll();
    this.#countedMs = -Infinity;
    return textOfPath(`${disk.path}/${directory}`);
  }

  /** Reports the files that were moved since the last call. */
  finishPass(): void {
    const directory = textOfPath(`${this.#copy.disk.path}/${this.#directory}`);
    if (this.#moved.length > 0) {
      this.#ports.report(
        `Warning: moved local files that differ from the cluster's to ${directory}: ${
          listed(this.#moved.sort())
        }. ${SET_ASIDE_ADVICE}`,
      );
    }
    if (this.#split.length > 0) {
      this.#ports.report(
        `Warning: the disk has no space for a copy of ${
          listed(this.#split.sort())
        }, so ${directory} has only the ` +
          `parts that differ from the cluster's, each named after its offset in bytes. ${SET_ASIDE_ADVICE}`,
      );
    }
    if (this.#directory !== undefined) this.#countedMs = -Infinity;
    this.#directory = undefined;
    this.#moved = [];
    this.#split = [];
  }

  /** Returns the number of files that are set aside, from any pass. */
  count(): number {
    const nowMs = this.#ports.clock.nowMs();
    if (nowMs < this.#countedMs + COUNT_EVERY_MS) return this.#count;
    this.#countedMs = nowMs;
    try {
      const files = this.#copy.walk(SET_ASIDE, () => false).filter(([, status]) =>
        typeOf(status) !== "directory"
      );
      this.#count = files.take(COUNT_MAX).toArray().length;
    } catch {
      // The directory is missing or being deleted, and a statistic must not stop a renewal.
      this.#count = 0;
    }
    return this.#count;
  }

  #targetOf(path: Path): Path {
    const target = joinPath(this.#directory ??= this.#unusedDirectory(), path);
    this.#copy.makeDirectories(parentOf(target));
    return target;
  }

  /** Holes stay holes. */
  async #copyBytes(source: LocalFile, start: number, end: number, target: Path, turns: Turns): Promise<void> {
    using file = this.#copy.disk.open(target, "create");
    const buffer = new Uint8Array(CHUNK_BYTES);
    for (let at = start; at < end; at += CHUNK_BYTES) {
      await turns.step();
      const bytes = buffer.subarray(0, source.readAt(buffer, at));
      if (!isZero(bytes)) file.writeAt(bytes, at - start);
    }
    file.truncate(end - start);
  }

  #unusedDirectory(): Path {
    for (let timeMs = Math.floor(this.#ports.clock.wallMs());; timeMs++) {
      const path = `${SET_ASIDE}/${timeText(timeMs).replaceAll(":", "")}`;
      if (this.#copy.disk.status(path) === undefined) return path;
    }
  }
}

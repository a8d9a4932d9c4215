import { timeText } from "../../base/text/time_text.ts";
import { listed } from "./errors.ts";
import { PRIVATE } from "./exclusions.ts";
import type { DirectoryPorts } from "./ports.ts";
import { joinPath, parentOf, type Path, textOfPath, typeOf } from "./stored_format.ts";
import type { WorkingCopy } from "./working_copy.ts";

const SET_ASIDE = `${PRIVATE}/set-aside`;
/** An operator may delete the files at any time, so they are counted again this often, up to a limit. */
const COUNT_EVERY_MS = 10_000;
const COUNT_MAX = 1_000;

/** Keeps the local files that would otherwise be overwritten or deleted, although the cluster lacks them. */
export class SetAside {
  readonly #copy: WorkingCopy;
  readonly #ports: DirectoryPorts;
  /** Where the current pass puts files, and the paths that it has put there. */
  #directory: Path | undefined;
  #moved: Path[] = [];
  #count = 0;
  #countedMs = -Infinity;

  constructor(copy: WorkingCopy, ports: DirectoryPorts) {
    this.#copy = copy;
    this.#ports = ports;
  }

  move(path: Path): void {
    const target = joinPath(this.#directory ??= this.#unusedDirectory(), path);
    this.#copy.makeDirectories(parentOf(target));
    this.#copy.disk.rename(path, target);
    this.#moved.push(path);
  }

  /** Reports the files that were moved since the last call. */
  finishPass(): void {
    if (this.#moved.length > 0) {
      const directory = textOfPath(`${this.#copy.disk.path}/${this.#directory}`);
      this.#ports.report(
        `Warning: moved local files that differ from the cluster's to ${directory}: ${
          listed(this.#moved.sort())
        }. ` +
          "Copy back what you need, and delete the rest",
      );
      this.#countedMs = -Infinity;
    }
    this.#directory = undefined;
    this.#moved = [];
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

  #unusedDirectory(): Path {
    for (let timeMs = Math.floor(this.#ports.clock.wallMs());; timeMs++) {
      const path = `${SET_ASIDE}/${timeText(timeMs).replaceAll(":", "")}`;
      if (this.#copy.disk.status(path) === undefined) return path;
    }
  }
}

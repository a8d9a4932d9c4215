/** Checks an archive that is written by two clusters whose histories have diverged. */
import { parseFileName } from "../../core/archive/names.ts";
import { type FileSums, readFile, unpacked } from "./check_archive.ts";
import type { LogModel, PageSums } from "./log_model.ts";

interface WrittenFile extends FileSums {
  readonly name: string;
  readonly database: string;
  /** The history of the cluster that wrote the file. */
  readonly model: LogModel;
}

/**
 * Checks each archive file against the history of the cluster that wrote it. Applying the file must reproduce
 * that cluster's state, whichever starting state a restore uses.
 */
export class HistoriesChecker {
  readonly #files = new Map<string, WrittenFile>();
  /**
   * Pairs of files that were in the store at the same time, with the lower-numbered file first. Each file is
   * also paired with itself.
   */
  readonly #pairs: (readonly [WrittenFile, WrittenFile])[] = [];

  onPut(name: string, bytes: Uint8Array, model: LogModel): void {
    if (parseFileName(name) === undefined) return;
    const file = { ...readFile(bytes), name, database: name.split("/")[0]!, model };
    this.#files.set(name, file);
    for (const other of this.#files.values()) {
      if (other.database !== file.database) continue;
      this.#pairs.push(other.last <= file.last ? [other, file] : [file, other]);
    }
  }

  onRemove(names: readonly string[]): void {
    for (const name of names) this.#files.delete(name);
  }

  /** Call this once the models have reached every archived index. */
  check(): void {
    for (const [older, newer] of this.#pairs) {
      const { model, database, index } = newer;
      if (newer.first === 1) model.assertPages(database, index, unpacked(newer, []), newer.name);
      if (older.last === newer.last) {
        model.assertPages(
          database,
          index,
          stateOf(older),
          `${older.name}, which has the number of ${newer.name},`,
        );
      } else if (newer.first > 1 && older.last >= newer.first - 1) {
        model.assertPages(database, index, unpacked(newer, stateOf(older)), `${newer.name} on ${older.name}`);
      }
    }
  }
}

function stateOf({ model, database, index }: WrittenFile): PageSums {
  return model.stateAt(database, index)?.sums ?? [];
}

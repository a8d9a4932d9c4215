/**
 * Rolls back the transactions that a former owner left unfinished. SQLite can do that only through a connection that
 * may write, so an application that first opens its database read-only would fail on every machine.
 */
import { messageOf } from "../../../base/thrown.ts";
import { HEADER_BYTES } from "../../../pages/database_header.ts";
import { isZeros } from "../../sqlite_format/file_bytes.ts";
import {
  type JournalHeader,
  readableJournalOf,
  savedPages,
  superJournalOf,
} from "../../sqlite_format/journal_format.ts";
import type { GuardedFile } from "../change_guard.ts";
import type { ChangeTracker } from "../owner/change_tracker.ts";
import type { LocalFile } from "../ports.ts";
import { type Path, textOfPath } from "../stored_format.ts";
import { databaseOf, isDatabase, isSuperJournal, journalStateOf, startOf } from "../unnamed/sqlite_files.ts";
import type { DirectoryState } from "./directory_state.ts";

/** Each change passes through the tracker, and so is replicated. A journal that was only stored stays as it is. */
export class HotJournals {
  /** The hot journals that are not known to be stored files, and every file that is named like a super-journal. */
  readonly leftOver: Path[] = [];
  readonly superJournals: Path[] = [];
  readonly #state: DirectoryState;
  readonly #tracker: ChangeTracker;
  /** The databases whose journals may be SQLite's own, with the rollback once it has started. */
  readonly #unsure = new Map<Path, Promise<void> | undefined>();

  constructor(state: DirectoryState, tracker: ChangeTracker) {
    this.#state = state;
    this.#tracker = tracker;
  }

  /** @param followsCrash whether the former owner may have ended without stopping cleanly */
  async find(followsCrash: boolean): Promise<void> {
    const { copy, tree, turns } = this.#state;
    const journals: Path[] = [];
    await turns.each(copy.byPath, ([path, { type }]) => {
      if (isSuperJournal(path)) this.superJournals.push(path);
      const hasDatabase = path.endsWith("-journal") && copy.byPath.get(databaseOf(path))?.type === "file";
      if (type === "file" && hasDatabase && journalStateOf(copy.disk, path) === "hot") journals.push(path);
    });
    const rows = journals.length === 0 ? undefined : (await tree.listPaths(journals)).rows;
    for (const path of journals) {
      await turns.step();
      const stored = copy.journalMarks.markIn(path, rows?.get(path)?.target ?? "");
      const mark = stored ?? (followsCrash ? "unsure" : "stored");
      copy.journalMarks.set(path, mark);
      // Only the first owner after an unmarked journal's can tell how that one ended.
      if (stored === undefined) this.#tracker.touch(path);
      if (stored !== "stored") this.leftOver.push(path);
      if (mark === "unsure") this.#unsure.set(databaseOf(path), undefined);
    }
  }

  /** Call after `find`, and before the application can open the files. */
  async rollBackOwn(): Promise<void> {
    const { copy: { journalMarks } } = this.#state;
    for (const path of this.leftOver) {
      const mark = journalMarks.markOf(path);
      if (mark === "sqlite" || mark === "lockless") await this.#rollBack(path, false);
    }
  }

  /** Call before SQLite locks a database. Returns a promise if its content may be changing. */
  beforeLock(database: Path): Promise<void> | undefined {
    if (!this.#unsure.has(database)) return undefined;
    const { journalMarks } = this.#state.copy;
    const path = `${database}-journal`;
    const start = async (): Promise<void> => {
      if (journalMarks.markOf(path) === "unsure") await this.#rollBack(path, true);
    };
    const rollback = this.#unsure.get(database) ?? start().finally(() => this.#unsure.delete(database));
    this.#unsure.set(database, rollback);
    return rollback;
  }

  async #rollBack(path: Path, keepsCopy: boolean): Promise<void> {
    const { copy: { disk }, ports, setAside, turns } = this.#state;
    const [database, name] = [databaseOf(path), textOfPath(databaseOf(path))];
    try {
      await turns.step();
      using journal = disk.open(path, "read");
      const header = readableJournalOf(journal);
      // Only the application's own SQLite can decrypt a file, or settle a transaction over several databases.
      if (header === undefined || superJournalOf(journal, journal.status().size) !== undefined) return;
      // A first transaction writes page 1 last.
      const isUnwritten = header.pageCount === 0 && isZeros(startOf(disk, database, HEADER_BYTES));
      if (!isUnwritten && !isDatabase(disk, database)) return;
      const kept = keepsCopy
        ? `. The former files are in ${await setAside.keep([database, path], turns)}`
        : "";
      await this.#restorePages(database, journal, header);
      // The journal goes last, so that a successor can repeat an interrupted rollback.
      await this.#tracker.remove(path, () => disk.remove(path));
      ports.report(`Rolled back an unfinished transaction in ${name}, which was never acknowledged${kept}`);
    } catch (error) {
      if (ports.signal.aborted) return;
      ports.report(
        `Warning: cannot roll back the unfinished transaction in ${name}: ${messageOf(error)}. SQLite does ` +
          "that when a connection opens the database for writing. Until then, read-only connections fail",
      );
    }
  }

  async #restorePages(path: Path, journal: LocalFile, header: JournalHeader): Promise<void> {
    const [{ copy, turns }, tracker, { pageCount, pageSize }] = [this.#state, this.#tracker, header];
    using database = copy.disk.open(path, "write");
    const file: GuardedFile = {
      identity: database.status().identity,
      path: () => path,
      status: () => database.status(),
    };
    await tracker.change(file, pageCount * pageSize, () => database.truncate(pageCount * pageSize));
    for (const [number, page] of savedPages(journal, header)) {
      await turns.step();
      const at = (number - 1) * pageSize;
      if (number <= pageCount) {
        await tracker.write(file, at, pageSize, false, () => database.writeAt(page, at));
      }
    }
  }
}

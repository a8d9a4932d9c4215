/**
 * Rolls back the transactions that a former owner left unfinished. SQLite can do that only through a connection that
 * may write, so an application that first opens its database read-only would fail on every machine.
 */
import { messageOf } from "../../../base/thrown.ts";
import {
  type JournalHeader,
  journalHeaderOf,
  savedPages,
  superJournalOf,
} from "../../sqlite_format/journal_format.ts";
import type { ChangeTracker } from "../owner/change_tracker.ts";
import type { LocalFile } from "../ports.ts";
import { type Path, textOfPath } from "../stored_format.ts";
import { databaseOf, isDatabase } from "../unnamed/sqlite_files.ts";
import type { DirectoryState } from "./directory_state.ts";

/** Call before the application can open the files. Each change passes through the tracker, and so is replicated. */
export async function rollBackHotJournals(state: DirectoryState, tracker: ChangeTracker): Promise<void> {
  const { copy: { byPath, disk }, ports } = state;
  const journals = byPath.keys().filter((path) =>
    path.endsWith("-journal") && [path, databaseOf(path)].every((part) => byPath.get(part)?.type === "file")
  ).toArray();
  for (const path of journals) {
    const [database, name] = [databaseOf(path), textOfPath(databaseOf(path))];
    try {
      await state.turns.step();
      using journal = disk.open(path, "read");
      const header = journalHeaderOf(journal);
      // Only the application's own SQLite can decrypt a file, or settle a transaction over several databases.
      if (header === undefined || !isDatabase(disk, database)) continue;
      if (superJournalOf(journal, journal.status().size) !== undefined) continue;
      await restorePages(state, tracker, database, journal, header);
      // The journal goes last, so that a successor can repeat an interrupted rollback.
      await tracker.remove(path, () => disk.remove(path));
      ports.report(`Rolled back an unfinished transaction in ${name}, which was never acknowledged`);
    } catch (error) {
      if (ports.signal.aborted) return;
      ports.report(
        `Warning: cannot roll back the unfinished transaction in ${name}: ${
          messageOf(error)
        }. SQLite does that ` +
          "when a connection opens the database for writing. Until then, read-only connections fail",
      );
    }
  }
}

async function restorePages(
  { copy, turns }: DirectoryState,
  tracker: ChangeTracker,
  path: Path,
  journal: LocalFile,
  header: JournalHeader,
): Promise<void> {
  const { pageCount, pageSize } = header;
  using database = copy.disk.open(path, "write");
  const file = { identity: database.status().identity, path: () => path, status: () => database.status() };
  await tracker.change(file, pageCount * pageSize, () => database.truncate(pageCount * pageSize));
  for (const [number, page] of savedPages(journal, header)) {
    await turns.step();
    const at = (number - 1) * pageSize;
    if (number <= pageCount) await tracker.write(file, at, pageSize, false, () => database.writeAt(page, at));
  }
}

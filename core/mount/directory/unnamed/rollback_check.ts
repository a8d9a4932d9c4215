import { Buffer } from "node:buffer";
import { readableJournalOf, savedPages } from "../../sqlite_format/journal_format.ts";
import type { LocalDirectory } from "../ports.ts";
import { type Path, typeOf } from "../stored_format.ts";
import { databaseOf } from "./sqlite_files.ts";

/**
 * Whether a database equals what its journal would restore, so that ending the journal commits nothing. Only the
 * content shows that, because SQLite makes the same calls for a commit, even after an error.
 */
export function isRolledBack(disk: LocalDirectory, journalPath: Path): boolean {
  const path = databaseOf(journalPath);
  if (path === journalPath || typeOf(disk.status(path)) !== "file") return false;
  using database = disk.open(path, "read");
  using journal = disk.open(journalPath, "read");
  const header = readableJournalOf(journal);
  if (header === undefined) return false;
  const { pageCount, pageSize } = header;
  if (database.status().size !== pageCount * pageSize) return false;
  const current = new Uint8Array(pageSize);
  for (const [number, original] of savedPages(journal, header)) {
    if (number > pageCount) continue;
    database.readAt(current, (number - 1) * pageSize);
    if (Buffer.compare(current, original) !== 0) return false;
  }
  return true;
}

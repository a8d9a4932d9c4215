import { RecentMap } from "../../core/base/collections/recent_map.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
import { hasJournalMagic } from "../../core/mount/sqlite_format/journal_format.ts";
import { hasWalMagic } from "../../core/mount/sqlite_format/wal_format.ts";
import { HEADER_BYTES, pageSizeOf } from "../../core/pages/database_header.ts";

/** The scan is only for a warning, so a directory of uploads must not delay the start. */
const ENTRIES_MAX = 1_000;
/** The limit applies to each period, so that a daily backup cannot permanently use up the warnings. */
const WARNINGS_MAX = 10;
const PERIOD_MS = 3_600_000;
/** This bounds the memory. An evicted database can be reported again. */
const REMEMBERED_MAX = 1_000;

const SIDE_SUFFIX = /-(wal|journal)$/;

/** Warns about the SQLite databases that stay on the local disk, once each. */
export class UnreplicatedDatabases {
  readonly #report: (message: string) => void;
  readonly #nowMs: () => Milliseconds;
  readonly #reported = new RecentMap<string, true>(REMEMBERED_MAX);
  #periodEndMs: Milliseconds = -Infinity;
  #count = 0;

  constructor(report: (message: string) => void, nowMs: () => Milliseconds) {
    this.#report = report;
    this.#nowMs = nowMs;
  }

  /** Checks the files at the top of a directory, which reveal a misspelled `--replicate`. Call this before mounting. */
  scan(directory: string, replicated: readonly string[]): void {
    Deno.readDirSync(directory).take(ENTRIES_MAX)
      .filter(({ name, isFile }) => isFile && !replicated.includes(name) && !name.endsWith(".before-walraft"))
      .map(({ name }) => name)
      .filter((name) => isDatabase(`${directory}/${name}`))
      .take(WARNINGS_MAX).toArray().sort()
      .forEach((name) => this.#warn(name));
  }

  /**
   * Checks a local file that was written.
   * @param pathOf returns the file's path in the mount, or undefined if it is deleted
   */
  noteWrite(header: Uint8Array, pathOf: () => string | undefined): void {
    const path = databaseOf(header, pathOf);
    if (path === undefined || this.#reported.get(path)) return;
    if (this.#nowMs() >= this.#periodEndMs) {
      this.#periodEndMs = this.#nowMs() + PERIOD_MS;
      this.#count = 0;
    }
    if (++this.#count <= WARNINGS_MAX) this.#warn(path);
    if (this.#count === WARNINGS_MAX + 1) {
      this.#report(
        `Warning: more databases are not replicated; the log names at most ${WARNINGS_MAX} per hour`,
      );
    }
  }

  #warn(path: string): void {
    this.#reported.set(path, true);
    this.#report(`Warning: the SQLite database ${path} is not replicated, because no --replicate names it`);
  }
}

function databaseOf(header: Uint8Array, pathOf: () => string | undefined): string | undefined {
  if (pageSizeOf(header) !== undefined) return pathOf();
  // A WAL or a journal reveals an encrypted database too.
  const path = hasWalMagic(header) || hasJournalMagic(header) ? pathOf() : undefined;
  return path !== undefined && SIDE_SUFFIX.test(path) ? path.replace(SIDE_SUFFIX, "") : undefined;
}

function isDatabase(path: string): boolean {
  try {
    using file = Deno.openSync(path);
    const header = new Uint8Array(HEADER_BYTES);
    file.readSync(header);
    return pageSizeOf(header) !== undefined;
  } catch {
    return false;
  }
}

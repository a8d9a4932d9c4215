import type { Milliseconds } from "../../../base/ids.ts";
import { LIMITS } from "../../../base/limits.ts";
import { unprotectedAdvice } from "../../../base/mounts/unprotected_advice.ts";
import { pageSizeOf } from "../../../pages/database_header.ts";
import { WAL_HEADER_BYTES } from "../../sqlite_format/wal_format.ts";
import type { WriteCall } from "../change_guard.ts";
import type { Entry } from "../entry.ts";
import type { DirectoryPorts } from "../ports.ts";
import { textOfPath } from "../stored_format.ts";
import { hasBegun } from "./sqlite_files.ts";

/** A commit's `fsync` or unlock follows its last write immediately. */
const PATIENCE_MS = 2_000;
/** Small commits soon write a page again. Remembering this many finds that. */
const OFFSETS_MAX = 1_000;
/** Each suspicion ends within `PATIENCE_MS` of its last write, so only a burst over many databases reaches this. */
const SUSPICIONS_MAX = 1_000;

/** A commit that has started, and has not reached a call that can wait. */
interface Suspicion {
  sinceMs: Milliseconds;
  readonly offsets: Set<number>;
}

/**
 * Finds the unnamed databases whose commits have no call that can wait. Without a journal, only a commit writes page 1,
 * and it writes each page once. An `fsync` or an unlock must therefore come before any page is written again.
 */
export class UnprotectedCommits {
  readonly #ports: Pick<DirectoryPorts, "clock" | "disk" | "report">;
  readonly #suspicions = new Map<Entry, Suspicion>();
  /** These have kept their lock after a commit, so their later commits need not write page 1. */
  readonly #keptLock = new WeakSet<Entry>();
  /** These have had an unprotected commit under their present lock. */
  readonly #foundUnderLock = new WeakSet<Entry>();
  readonly #found = new Set<Entry>();
  readonly #warned = new WeakSet<Entry>();

  constructor(ports: Pick<DirectoryPorts, "clock" | "disk" | "report">) {
    this.#ports = ports;
  }

  /** Call regularly. Returns the paths of some of the databases that were found. */
  review(): string[] {
    const nowMs = this.#ports.clock.nowMs();
    for (const [database, { sinceMs }] of this.#suspicions) {
      if (nowMs >= sinceMs + PATIENCE_MS) this.#find(database);
    }
    for (const database of this.#found) if (database.paths.length === 0) this.#found.delete(database);
    return Array.from(this.#found, ({ paths }) => textOfPath(paths[0]!)).sort();
  }

  /** Call for each write to a file that is not a side file. */
  noteWrite(database: Entry, { at, bytes }: WriteCall, isLocked: boolean): void {
    const suspicion = this.#suspicions.get(database);
    if (suspicion?.offsets.has(at)) return this.#find(database);
    if (suspicion !== undefined) {
      if (suspicion.offsets.size < OFFSETS_MAX) suspicion.offsets.add(at);
      if (isLocked) suspicion.sinceMs = this.#ports.clock.nowMs();
      return;
    }
    const startsCommit = this.#keptLock.delete(database) || at === 0;
    if (!startsCommit || !isLocked && (at !== 0 || pageSizeOf(bytes) !== bytes.length)) return;
    const { disk, clock } = this.#ports;
    if (["journal", "wal"].some((side) => hasBegun(disk, `${database.paths[0]}-${side}`))) return;
    // A program that copies a database takes no lock either, but it never writes a page twice.
    this.#suspect(database, { sinceMs: isLocked ? clock.nowMs() : Infinity, offsets: new Set([at]) });
  }

  /** Call for each write to a WAL that has neither a plain header nor an index, so that only an `fsync` can wait. */
  noteEncryptedFrame(database: Entry, at: number): void {
    if (at < WAL_HEADER_BYTES || this.#suspicions.has(database)) return;
    this.#suspect(database, { sinceMs: this.#ports.clock.nowMs(), offsets: new Set() });
  }

  /** Call for each call that a commit can wait in, and when the file is emptied. */
  noteWait(database: Entry, call: "journal" | "unlock" | "other"): void {
    this.#suspicions.delete(database);
    if (call === "journal") this.#keptLock.add(database);
    else this.#keptLock.delete(database);
    // A connection with exclusive locking also unlocks when it closes. The next one probably has the same settings.
    if (!this.#foundUnderLock.delete(database) || call !== "unlock") this.#found.delete(database);
  }

  #suspect(database: Entry, suspicion: Suspicion): void {
    if (this.#suspicions.size === SUSPICIONS_MAX) {
      this.#suspicions.delete(this.#suspicions.keys().next().value!);
    }
    this.#suspicions.set(database, suspicion);
  }

  #find(database: Entry): void {
    this.#suspicions.delete(database);
    const [path] = database.paths;
    if (path === undefined) return;
    this.#foundUnderLock.add(database);
    if (this.#found.size < LIMITS.mountUnprotectedShownMax) this.#found.add(database);
    if (this.#warned.has(database)) return;
    this.#warned.add(database);
    this.#ports.report(`Warning: ${unprotectedAdvice([textOfPath(path)])}`);
  }
}

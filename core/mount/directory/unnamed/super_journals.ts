import type { MaybePromise } from "../../../base/async/maybe_promise.ts";
import { messageOf } from "../../../base/thrown.ts";
import type { Lease } from "../../lease.ts";
import { JOURNAL_MAGIC, superJournalOf } from "../../sqlite_format/journal_format.ts";
import type { GuardedFile, WriteCall } from "../change_guard.ts";
import type { Entry } from "../entry.ts";
import type { ChangeTracker } from "../owner/change_tracker.ts";
import type { TrackedTree } from "../owner/tracked_tree.ts";
import { type Path, textOfPath, typeOf } from "../stored_format.ts";
import { isRolledBack } from "./rollback_check.ts";
import type { SqliteConnections } from "./sqlite_connections.ts";
import { databaseOf, hasBegun } from "./sqlite_files.ts";

/** A journal that names a super-journal. */
interface Member {
  readonly journal: Entry;
  readonly superJournal: string;
  /** The offset of the magic after the name. SQLite ignores a name without it. */
  readonly magicAt: number;
  /** With `shown`, the disk has the magic, and with `committed`, so has the cluster. */
  state: "hidden" | "shown" | "committed";
  /** The open file that last wrote to the database, and whether it has synced since. */
  writer: number | undefined;
  isSynced: boolean;
}

/**
 * Keeps a transaction over several attached databases whole on a successor. SQLite rolls their journals back only if
 * the super-journal that they name exists, but a successor may lack that file, or have it at another path.
 *
 * The names are therefore hidden on the disk, so that any successor rolls every database back. Reads through the mount
 * still see them. Once every database is written and synced, one batch shows all the names. A successor then rolls
 * back all of the databases or none. That `fsync` is the last call whose failure SQLite reports.
 */
export class SuperJournals {
  readonly #tracker: ChangeTracker;
  readonly #tree: TrackedTree;
  readonly #connections: SqliteConnections;
  readonly #lease: Lease;
  readonly #members = new Map<Entry, Member>();

  constructor(tracker: ChangeTracker, tree: TrackedTree, connections: SqliteConnections, lease: Lease) {
    this.#tracker = tracker;
    this.#tree = tree;
    this.#connections = connections;
    this.#lease = lease;
  }

  /** Call on a successor with the former owner's hot journals, which may still show their names. */
  resume(journals: readonly Path[], superJournals: readonly Path[]): void {
    const { byPath, disk } = this.#tree.copy;
    const present = new Map(superJournals.map((path) => [nameOf(path), path]));
    for (const entry of journals.map((path) => byPath.get(path)!)) {
      const member = this.#memberAt(entry, undefined);
      if (member === undefined) continue;
      const found = present.get(nameOf(member.superJournal));
      // The transaction has not committed, but SQLite would look for its super-journal at the former path.
      if (found !== undefined && member.superJournal !== `${disk.path}/${found}`) {
        this.#setState(member, "hidden");
      } else this.#members.set(entry, { ...member, state: "committed" });
    }
  }

  /** Runs a write to a journal, and hides the name that it completes before any batch can read it. */
  writeJournal(
    journal: Entry,
    { at, bytes }: WriteCall,
    write: () => MaybePromise<void>,
  ): MaybePromise<void> {
    const end = at + bytes.length;
    const member = this.#members.get(journal);
    // The bytes only looked like a name, as a page can that stores a journal.
    if (member !== undefined && end > member.magicAt) {
      this.#setState(member, "shown");
      this.forget(journal);
    }
    const mayEndName = bytes.at(-1) === JOURNAL_MAGIC.at(-1) &&
      (bytes.length <= JOURNAL_MAGIC.length || this.#connections.uses(journal.paths[0]!));
    if (!mayEndName) return write();
    this.#tracker.withoutPacing(write);
    this.#adopt(journal, end);
  }

  /** Puts a hidden name's magic back into the result of a read. */
  amendRead(identity: string, at: number, bytes: Uint8Array): void {
    const journal = this.#members.size === 0 ? undefined : this.#tree.entryOf(identity);
    const member = journal && this.#members.get(journal);
    if (member?.state !== "hidden") return;
    for (const [index, byte] of JOURNAL_MAGIC.entries()) bytes[member.magicAt + index - at] = byte;
  }

  /** Call before a database is written or truncated. After its sync, that can only be a rollback. */
  noteDatabaseChange(database: Path, writer: number | undefined): void {
    const member = this.#memberOf(database);
    if (member === undefined) return;
    member.writer = writer;
    member.isSynced = false;
    for (const each of this.#groupOf(member)) this.#setState(each, "hidden");
  }

  /** Returns undefined unless the file is a database whose commit depends on this `fsync`. */
  sync(file: GuardedFile): Promise<void> | undefined {
    const path = this.#tree.entryOf(file.identity)?.paths[0];
    const journal = path === undefined ? undefined : this.#tree.copy.byPath.get(`${path}-journal`);
    if (journal === undefined || !this.#members.has(journal) && !this.#connections.uses(path!)) {
      return undefined;
    }
    const member = this.#members.get(journal) ?? this.#adopt(journal, undefined, file.handle);
    if (member === undefined || isRolledBack(this.#tree.copy.disk, `${path}-journal`)) return undefined;
    member.isSynced ||= member.writer === file.handle;
    const group = this.#groupOf(member);
    const isLast = group.every(({ isSynced }) => isSynced) && !this.#mayHaveMoreMembers(path!);
    return isLast ? this.#commitOrHide(group) : Promise.resolve(this.#tree.flush());
  }

  /** Call before a super-journal is removed, which commits. Returns undefined if there is nothing to wait for. */
  beforeRemoval(superJournal: Path): Promise<void> | undefined {
    const group = this.#all().filter((member) => nameOf(member.superJournal) === nameOf(superJournal));
    return group.some(({ state }) => state !== "committed") ? this.#commitOrHide(group) : undefined;
  }

  /**
   * Call before a journal ends. Returns undefined unless its transaction has a super-journal and has committed.
   * SQLite then ignores errors, so the result resolves only if the cluster has the commit.
   */
  beforeEnd(journal: Entry): Promise<void> | undefined {
    const member = this.#members.get(journal);
    if (member === undefined) return undefined;
    if (member.state === "committed") return Promise.resolve();
    const path = journal.paths[0]!;
    if (isRolledBack(this.#tree.copy.disk, path)) return undefined;
    return this.#commit(this.#groupOf(member)).catch((cause) => {
      const message =
        `SQLite committed a transaction over ${textOfPath(databaseOf(path))} and other attached ` +
        `databases that the cluster may lack, so the mount stops. ${messageOf(cause)}`;
      return this.#lease.endWithoutReply(new Error(message, { cause }));
    });
  }

  /** Call when a journal has ended or was truncated. */
  forget(journal: Entry, size = 0): void {
    const member = this.#members.get(journal);
    if (member !== undefined && size < member.magicAt + JOURNAL_MAGIC.length) this.#members.delete(journal);
  }

  async #commit(group: readonly Member[]): Promise<void> {
    for (const member of group) this.#setState(member, "shown");
    await this.#tree.flush();
    for (const member of group) if (member.state === "shown") member.state = "committed";
  }

  async #commitOrHide(group: readonly Member[]): Promise<void> {
    try {
      await this.#commit(group);
    } catch (error) {
      for (const member of group) if (this.#members.has(member.journal)) this.#setState(member, "hidden");
      throw error;
    }
  }

  /** SQLite locks all of a transaction's databases before it writes the first name. */
  #mayHaveMoreMembers(database: Path): boolean {
    const { byPath, disk } = this.#tree.copy;
    return byPath.entries().some(([path, entry]) =>
      path.endsWith("-journal") && !this.#members.has(entry) && hasBegun(disk, path) &&
      this.#connections.mayShareWriter(databaseOf(path), database)
    );
  }

  #adopt(journal: Entry, end: number | undefined, writer?: number): Member | undefined {
    const member = this.#memberAt(journal, end);
    if (member === undefined) return undefined;
    member.writer = writer;
    this.#members.set(journal, member);
    this.#setState(member, "hidden");
    return member;
  }

  /** @param end where the name ends, if that is not the end of the file */
  #memberAt(journal: Entry, end: number | undefined): Member | undefined {
    if (journal.type !== "file") return undefined;
    using file = this.#tree.copy.disk.open(journal.paths[0]!, "read");
    end ??= file.status().size;
    const superJournal = superJournalOf(file, end);
    if (superJournal === undefined) return undefined;
    const magicAt = end - JOURNAL_MAGIC.length;
    return { journal, superJournal, magicAt, state: "shown", writer: undefined, isSynced: false };
  }

  #setState(member: Member, state: "hidden" | "shown"): void {
    if ((member.state === "hidden") === (state === "hidden")) return;
    const { disk } = this.#tree.copy;
    const path = member.journal.paths[0];
    if (path === undefined || typeOf(disk.status(path)) !== "file") return;
    using opened = disk.open(path, "write");
    const bytes = state === "hidden" ? new Uint8Array(JOURNAL_MAGIC.length) : JOURNAL_MAGIC;
    const file = { identity: member.journal.identity, path: () => path, status: () => opened.status() };
    // A batch must not start before the rest of the group has changed too.
    this.#tracker.withoutPacing(() =>
      this.#tracker.forceWrite(
        file,
        member.magicAt,
        bytes.length,
        () => opened.writeAt(bytes, member.magicAt),
      )
    );
    member.state = state;
  }

  #memberOf(database: Path): Member | undefined {
    const journal = this.#members.size === 0 ? undefined : this.#tree.copy.byPath.get(`${database}-journal`);
    return journal && this.#members.get(journal);
  }

  #groupOf({ superJournal }: Member): Member[] {
    return this.#all().filter((member) => member.superJournal === superJournal);
  }

  /** A journal can also be replaced by a rename. */
  #all(): Member[] {
    for (const journal of this.#members.keys()) if (journal.paths.length === 0) this.#members.delete(journal);
    return [...this.#members.values()];
  }
}

/** A super-journal's name has a random part, so it identifies the file at any path. */
function nameOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

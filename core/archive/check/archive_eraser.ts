import { NodeError } from "../../base/errors.ts";
import type { LogIndex } from "../../base/ids.ts";
import type { ErasureStep } from "../../service/erasure.ts";
import { decodeDropNote } from "../drop_note.ts";
import { SNAPSHOT_LEVEL } from "../names.ts";
import { lastWhere } from "../restore_plan.ts";
import type { ArchiveLease } from "../write/archive_lease.ts";
import type { DatabaseArchive } from "../write/database_archive.ts";
import { readHeader } from "../write/newest_file.ts";
import { type Directory, inDeletionOrder, listDirectory } from "./directory.ts";
import { type ListedFile, newestOf } from "./expired_files.ts";
import type { NamedCopies } from "./named_copies.ts";
import { findVerificationFailure, type VerifyDeps } from "./verify.ts";

interface ArchiveEraserDeps extends VerifyDeps {
  readonly lease: Pick<ArchiveLease, "owner" | "standingOf" | "othersMayWriteMs" | "requireValid">;
  readonly clusterHash: number;
  readonly namedCopies: NamedCopies;
  readonly archiveOf: (name: string) => DatabaseArchive;
}

/**
 * Deletes the archived states of a name that precede an index. It keeps no state: each call reads from the files'
 * headers what is left to do. The archive must be complete up to that index.
 */
export class ArchiveEraser {
  readonly #deps: ArchiveEraserDeps;

  constructor(deps: ArchiveEraserDeps) {
    this.#deps = deps;
  }

  get namedCopies(): NamedCopies {
    return this.#deps.namedCopies;
  }

  /** The index at which this cluster took the archive from another history, or 0. No earlier index may be erased. */
  get takeoverIndex(): LogIndex {
    return this.#deps.lease.owner.takeover?.reach.index ?? 0;
  }

  /**
   * Returns the index at which this cluster dropped the name's last database, or 0 if the archive has no file of it.
   * @throws NodeError if the files may be the only copy of a database that this cluster never dropped
   */
  async dropIndex(name: string): Promise<LogIndex> {
    const { store, clusterHash, foreignFiles } = this.#deps;
    const { files, drops } = await listDirectory(store, name);
    const [newest, drop] = [newestOf(files), drops.at(-1)];
    if (newest === undefined) return 0;
    const note = drop && drop.last >= newest.last ? decodeDropNote(await store.get(drop.name)) : undefined;
    // A takeover also writes notes, for the databases that only the other history had.
    const header = await readHeader(store, name, newest);
    const isOwn = header !== undefined && !(await foreignFiles())(header);
    if (isOwn && note?.origin?.clusterHash === clusterHash) return note.index;
    throw new NodeError(
      "database_not_found",
      `Cannot erase ${name}: it does not exist, but this cluster did not drop it, so ${store.name} may have its only copy; ` +
        "restore it and drop it first, or delete its directory from the store",
    );
  }

  /** Returns the names with this prefix that have a directory in the archive. */
  namesWith(prefix: string): Promise<string[]> {
    return Array.fromAsync(this.#deps.store.listDirectories(prefix), (rest) => prefix + rest);
  }

  /** @param isDropped whether the database was dropped at `index`, so that no file needs a replacement */
  erase(name: string, index: LogIndex, isDropped: boolean): Promise<ErasureStep> {
    return this.#deps.archiveOf(name).alone(() => this.#erase(name, index, isDropped));
  }

  async #erase(name: string, index: LogIndex, isDropped: boolean): Promise<ErasureStep> {
    const { store, pages, archiveOf } = this.#deps;
    const [archive, find] = [archiveOf(name), () => pages.find(name)];
    if (this.takeoverIndex > index) throw again("the archive was taken over");
    let directory = await listDirectory(store, name);
    const erased = await this.#lastBefore(name, directory, index);
    if (erased === undefined) return this.#waitForOthers() ?? await this.#removeUnfinished();
    if (firstSnapshotAfter(erased, directory) === Infinity) {
      const state = await archive.updateAndOpen(find);
      if (state !== undefined) await archive.writeSnapshot(state).finally(() => state.view.close());
      directory = await listDirectory(store, name);
    }
    const kept = firstSnapshotAfter(erased, directory);
    const newest = newestOf(directory.files)?.last ?? 0;
    if (kept === Infinity && (!isDropped || newest > erased.last)) throw again(`${name} was dropped`);
    const waiting = this.#waitForOthers();
    if (waiting !== undefined) return waiting;
    const flaw = kept < Infinity && find() && await findVerificationFailure(this.#deps, archive, name);
    if (typeof flaw === "string") {
      await archive.restartChain(find, newest);
      throw new NodeError(
        "archive_failed",
        `the new copy cannot be restored, and is uploaded again: ${flaw}`,
      );
    }
    // The new copy of a dropped database cannot be verified, and nothing else could replace it.
    if (!isDropped && find() === undefined) throw again(`${name} was dropped`);
    const isOld = ({ last }: { readonly last: number }): boolean => last < kept;
    const old = { files: directory.files.filter(isOld), drops: directory.drops.filter(isOld) };
    await archive.remove(inDeletionOrder(old), kept === Infinity);
    const deleted = new Set(old.files.map((file) => file.name));
    const left = (await listDirectory(store, name)).files.find((file) => deleted.has(file.name));
    if (left !== undefined) {
      throw new NodeError("archive_failed", `${store.name} still lists ${left.name} after its deletion`);
    }
    return await this.#removeUnfinished();
  }

  /** Returns undefined once every earlier lease has expired. */
  #waitForOthers(): ErasureStep | undefined {
    const seconds = Math.ceil(this.#deps.lease.othersMayWriteMs / 1_000);
    if (seconds === 0) return undefined;
    return { state: "waiting", reason: `a former leader may write to it for another ${seconds} s` };
  }

  async #removeUnfinished(): Promise<ErasureStep> {
    const { store, lease } = this.#deps;
    lease.requireValid();
    await store.removeUnfinished();
    return { state: "done" };
  }

  /** Returns the newest file whose state precedes `index`. The files of earlier owners precede every index. */
  #lastBefore(name: string, { files }: Directory, index: LogIndex): Promise<ListedFile | undefined> {
    const { store, lease } = this.#deps;
    return lastWhere(files.toSorted((a, b) => a.last - b.last), async (file) => {
      const header = await readHeader(store, name, file);
      if (header === undefined) {
        throw new NodeError("archive_failed", `${file.name} is corrupt; delete it from ${store.name}`);
      }
      const standing = await lease.standingOf(name, header);
      return standing === "inherited" || standing === "replaced" || header.index < index;
    });
  }
}

/** Returns its number, or Infinity if there is none. */
function firstSnapshotAfter(file: ListedFile, { files }: Directory): number {
  return files.reduce(
    (first, { level, last }) => level === SNAPSHOT_LEVEL && last > file.last ? Math.min(first, last) : first,
    Infinity,
  );
}

function again(event: string): NodeError {
  return new NodeError("archive_failed", `${event} after the erasure began; run walraft erase again`);
}

import { Buffer } from "node:buffer";
import type { MaybePromise } from "../../../base/async/maybe_promise.ts";
import { messageOf } from "../../../base/thrown.ts";
import type { Lease } from "../../lease.ts";
import { type MappedMemory, readMapped } from "../../mapped_memory.ts";
import { bytesAt, isZeros, type ReadableFile, uint32At } from "../../sqlite_format/file_bytes.ts";
import { WalCommits } from "../../sqlite_format/wal_commits.ts";
import {
  FRAME_HEADER_BYTES,
  FrameHeader,
  hasCurrentSalt,
  saltOf,
  sealedHeader,
  WAL_HEADER_BYTES,
  WalLayout,
} from "../../sqlite_format/wal_format.ts";
import {
  INDEX_HEADER_BYTES,
  INDEX_HEADERS_BYTES,
  indexHeaderOf,
} from "../../sqlite_format/wal_index_format.ts";
import type { GuardedFile, WriteCall } from "../change_guard.ts";
import type { Entry } from "../entry.ts";
import type { ChangeTracker } from "../owner/change_tracker.ts";
import type { TrackedTree } from "../owner/tracked_tree.ts";
import { type Path, textOfPath } from "../stored_format.ts";
import { databaseOf } from "./sqlite_files.ts";

/** A writer usually starts right after a commit. This bounds the search for that commit if it does not. */
const SEARCHED_FRAMES_MAX = 10_000;

interface Wal {
  /** It is undefined unless the WAL has SQLite's plain header, and was written since the last failure. */
  commits: WalCommits | undefined;
  /** The lowest offset of a write that no call has waited for. */
  unawaitedAt: number;
  /** The first frame whose checksum the mount must supply, once SQLite has omitted one in this generation. */
  unsealed: number | undefined;
  /** The number of frames up to the commit that the present writer has made, if a recovery would keep them. */
  committed?: number | undefined;
}

export interface WalGuardDeps {
  readonly tracker: ChangeTracker;
  readonly tree: TrackedTree;
  readonly lease: Lease;
  report(message: string): void;
  /** Waits for the cluster. If that fails, it writes the bytes, which cancel the commit. */
  flushOrUndo(file: GuardedFile, path: Path, at: number, bytes: Uint8Array): Promise<void>;
}

/** Makes the write that commits to an unnamed database's WAL wait, and checks against SQLite's index that one did. */
export class WalGuard {
  readonly #deps: WalGuardDeps;
  readonly #wals = new WeakMap<Entry, Wal>();
  /** A WAL is created again for each use of its database, so these are the databases' entries. */
  readonly #warned = new WeakSet<Entry>();

  constructor(deps: WalGuardDeps) {
    this.#deps = deps;
  }

  write(file: GuardedFile, entry: Entry, call: WriteCall, work: () => void): MaybePromise<void> {
    const { tracker, tree } = this.#deps;
    const { at, bytes } = call;
    const end = at + bytes.length;
    const wal = this.#stateOf(entry);
    using opened = tree.copy.disk.open(entry.paths[0]!, "read");
    const known = wal.commits?.writer === file.handle && at >= WAL_HEADER_BYTES ? wal.commits : undefined;
    const change = known?.changeOf(opened, at, bytes);
    // The cluster may have the transaction already, so neither an identical rewrite nor padding may fail.
    if (change === "nothing" && end <= known!.layout.startOf(known!.count)) {
      return void tracker.forceWrite(file, at, bytes.length, work);
    }
    const mayPad = change === undefined && known !== undefined && known.count > 0 &&
      end <= known.layout.startOf(known.count + 1);
    const paced = mayPad
      ? tracker.forceWrite(file, at, bytes.length, work)
      : tracker.write(file, at, bytes.length, call.isMapped, work);
    const wasAwaited = wal.unawaitedAt >= (known?.layout.startOf(known.count) ?? Infinity);
    wal.unawaitedAt = Math.min(wal.unawaitedAt, at);

    const commits = wal.commits = known ?? startCommits(opened, at);
    if (commits === undefined) return paced;
    if (at < WAL_HEADER_BYTES) wal.committed = undefined;
    if (change === "content") commits.rewind(commitsBefore(opened, commits.layout, at));
    const countBefore = commits.count;
    const sealed = change === "checksums" && hasSalt(opened, commits) ? countBefore - 1 : undefined;
    const last = acceptCommits(opened, commits, at, end, file.handle) ?? sealed;
    if (wal.unsealed !== undefined) {
      wal.unsealed = at < WAL_HEADER_BYTES ? undefined : Math.min(wal.unsealed, commits.layout.frameAt(at));
    }
    if (last !== undefined) {
      wal.unsealed ??= commits.firstOmission(opened);
      if (wal.unsealed !== undefined) this.#seal(file, entry, commits);
      const isRecoverable = wal.unsealed !== undefined || !commits.hasInvalidCommit;
      return this.#commit(file, entry, commits.layout.startOf(last)).then(() => {
        wal.committed = isRecoverable ? last + 1 : undefined;
      });
    }
    if (wasAwaited && commits.count > countBefore) wal.unawaitedAt = Infinity;
    return paced;
  }

  /** Call before any other change to a WAL. */
  noteChange(entry: Entry, size: number | undefined): void {
    const wal = this.#stateOf(entry);
    if (size !== undefined && size < WAL_HEADER_BYTES) wal.committed = undefined;
    if (size === undefined || wal.commits === undefined) return;
    if (size < wal.commits.layout.startOf(wal.commits.count)) wal.commits = undefined;
    else wal.commits.noteTruncation(size);
  }

  /** Whether this open file may have written a commit that no write has waited for. */
  isInDoubt({ identity, handle }: GuardedFile): boolean {
    const entry = this.#deps.tree.entryOf(identity);
    const commits = entry && this.#wals.get(entry)?.commits;
    return commits !== undefined && commits.writer === handle && commits.isInDoubt;
  }

  /** Call before the write lock in a WAL index is released. */
  checkIndex(index: Path, mapped: MappedMemory): MaybePromise<void> {
    const entry = this.#deps.tree.copy.byPath.get(`${databaseOf(index)}-wal`);
    if (entry === undefined) return;
    const { unawaitedAt, committed } = this.#stateOf(entry);
    if (unawaitedAt === Infinity && committed === undefined) return;
    return this.#checkIndex(index, entry, mapped);
  }

  async #checkIndex(index: Path, entry: Entry, mapped: MappedMemory): Promise<void> {
    const { tree, lease, report } = this.#deps;
    const wal = this.#stateOf(entry);
    const { committed = 0 } = wal;
    wal.committed = undefined;
    using stored = tree.copy.disk.open(index, "read");
    const start = await readMapped(mapped, stored, 0, INDEX_HEADERS_BYTES);
    const header = start && indexHeaderOf(start);
    if (header !== undefined && header.frameCount < committed) return await this.#invalidate(index, mapped);
    if (header === undefined || header.frameCount === 0) return;
    if (!entry.hasUnsentChanges) wal.unawaitedAt = Infinity;
    if (wal.unawaitedAt >= new WalLayout(header.pageSize).startOf(header.frameCount)) return;
    const name = textOfPath(databaseOf(index));
    const fix =
      "If its VFS encrypts the WAL, set synchronous = FULL. Otherwise, upgrade walraft, or use the " +
      "SQLite version that the application had before";
    try {
      await tree.flush();
    } catch (cause) {
      const message =
        `SQLite made a commit to ${name} that the mount did not recognize in time and cannot send, ` +
        `so the mount stops. ${fix}. ${messageOf(cause)}`;
      return await lease.endWithoutReply(new Error(message, { cause }));
    }
    wal.commits = undefined;
    wal.unawaitedAt = Infinity;
    const database = tree.copy.byPath.get(databaseOf(index)) ?? entry;
    if (this.#warned.has(database)) return;
    this.#warned.add(database);
    report(
      `Warning: SQLite made a commit to ${name} that the mount recognized only from the WAL index. The cluster has ` +
        `it, but the mount must stop if the cluster rejects such a commit. ${fix}`,
    );
  }

  /**
   * The writer has died or failed after its commit point. The next one would overwrite a commit that the standbys may
   * have shown, so it must rebuild the index from the WAL.
   */
  #invalidate(index: Path, mapped: MappedMemory): MaybePromise<void> {
    const { tracker, tree } = this.#deps;
    const invalid = new Uint8Array(INDEX_HEADER_BYTES);
    using opened = tree.copy.disk.open(index, "write");
    const file = { identity: opened.status().identity, path: () => index, status: () => opened.status() };
    void tracker.forceWrite(file, 0, invalid.length, () => opened.writeAt(invalid, 0));
    return mapped.store(invalid);
  }

  /** A successor's recovery would stop at a frame without a checksum, and at the later ones that continue from it. */
  #seal(file: GuardedFile, entry: Entry, { layout, count }: WalCommits): void {
    const { tracker, tree } = this.#deps;
    const wal = this.#stateOf(entry);
    using opened = tree.copy.disk.open(entry.paths[0]!, "write");
    for (let frame = wal.unsealed!; frame < count; frame++) {
      const [at, header] = [layout.startOf(frame), sealedHeader(opened, layout, frame)];
      tracker.withoutPacing(() =>
        tracker.forceWrite(file, at, header.length, () => opened.writeAt(header, at))
      );
    }
    wal.unsealed = count;
  }

  async #commit(file: GuardedFile, entry: Entry, frameAt: number): Promise<void> {
    const wal = this.#stateOf(entry);
    try {
      await this.#deps.flushOrUndo(file, entry.paths[0]!, frameAt, new Uint8Array(FRAME_HEADER_BYTES));
      wal.unawaitedAt = Infinity;
    } catch (error) {
      wal.commits = undefined;
      throw error;
    }
  }

  #stateOf(entry: Entry): Wal {
    const wal = this.#wals.get(entry) ?? { commits: undefined, unawaitedAt: Infinity, unsealed: undefined };
    this.#wals.set(entry, wal);
    if (!entry.hasUnsentChanges) wal.unawaitedAt = Infinity;
    return wal;
  }
}

/** Returns undefined unless the WAL has SQLite's plain header. */
function startCommits(wal: ReadableFile, at: number): WalCommits | undefined {
  const layout = WalLayout.of(bytesAt(wal, 0, WAL_HEADER_BYTES));
  return layout && new WalCommits(layout, commitsBefore(wal, layout, at));
}

/** Returns the number of frames up to the last commit before a write. */
function commitsBefore(wal: ReadableFile, layout: WalLayout, at: number): number {
  const walHeader = bytesAt(wal, 0, WAL_HEADER_BYTES);
  const written = Math.max(0, layout.frameAt(at));
  for (let count = written; count > 0; count--) {
    if (written - count === SEARCHED_FRAMES_MAX) return written;
    const header = bytesAt(wal, layout.startOf(count - 1), FRAME_HEADER_BYTES);
    const isCurrent = hasCurrentSalt(header, walHeader) || isZeros(saltOf(header));
    if (isCurrent && uint32At(header, FrameHeader.pageCount) > 0) return count;
  }
  return 0;
}

/** Returns the last frame of the first commit that a write has finished, unless that is only padding. */
function acceptCommits(
  wal: ReadableFile,
  commits: WalCommits,
  at: number,
  end: number,
  writer: number | undefined,
): number | undefined {
  let first: number | undefined;
  for (const piece of commits.layout.pieces(Math.max(at, WAL_HEADER_BYTES), end)) {
    for (
      let last = commits.noteWrite(wal, ...piece, writer);
      last !== undefined;
      last = commits.nextValid(wal)
    ) {
      if (last > commits.count || !repeatsFrame(wal, commits.layout, last)) first ??= last;
      commits.accept(last);
    }
  }
  return first;
}

/** SQLite may repeat a commit frame to fill a sector. */
function repeatsFrame(wal: ReadableFile, layout: WalLayout, frame: number): boolean {
  if (frame === 0) return false;
  const [previous, own] = [frame - 1, frame].map((each) =>
    bytesAt(wal, layout.startOf(each), layout.frameBytes).fill(0, FrameHeader.checksum, FRAME_HEADER_BYTES)
  );
  return Buffer.compare(previous!, own!) === 0;
}

/** A successor recovers a commit only with its checksums, and SQLite writes the last frame's last. */
function hasSalt(wal: ReadableFile, { layout, count }: WalCommits): boolean {
  return !isZeros(saltOf(bytesAt(wal, layout.startOf(count - 1), FRAME_HEADER_BYTES)));
}

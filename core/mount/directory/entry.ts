import { assert, assertDefined } from "../../base/assert.ts";
import { ChunkHashes } from "./chunk_hashes.ts";
import type { LocalStatus } from "./ports.ts";
import { type FileRow, type FileType, type Path, typeOf } from "./stored_format.ts";

/** No row has this inode, so a follower replaces such an entry's file. */
export const NO_INODE = 0;

/** What a manifest stores of an entry. One from 0.10.0 has no hashes. */
export interface EntryRecord {
  readonly inode: number;
  readonly type: keyof typeof FileType;
  readonly version: number;
  readonly truncated: number;
  readonly stamp: string;
  readonly hashes: ChunkHashes | undefined;
}

/** What a batch stores of an entry. */
export interface Shipment {
  readonly inode: number;
  readonly stamp: string;
  /** The first chunk that the batch deletes, if the file was made shorter. */
  cut: number | undefined;
  readonly hashes: Map<number, Uint8Array>;
}

/**
 * A local file, directory or symbolic link that has rows in the cluster, or is about to get them. It is either
 * settled, with a stamp that the cluster has had, or changing, from an owner's change until its batch commits.
 */
export class Entry {
  readonly type: keyof typeof FileType;
  #inode: number;
  #paths: readonly Path[] = [];
  #version: number;
  #truncated: number;
  #stamp: string;
  #hashes: ChunkHashes | undefined;
  /** The file's stamp after the owner's last change to it, or "" for a new file. */
  #written = "";
  #identity = "";
  #isStored = true;
  #source: Path | undefined;

  /** Describes a file that the owner has created or is about to send, and of which the cluster has nothing. */
  static unsent(inode: number, status: LocalStatus): Entry {
    const entry = Entry.empty(inode, assertDefined(typeOf(status), "type of a replicated file"));
    entry.#identity = status.identity;
    entry.#isStored = false;
    return entry;
  }

  /** Describes an inode of which this machine has no content yet. */
  static empty(inode: number, type: Entry["type"]): Entry {
    return new Entry({ inode, type, version: 0, truncated: 0, stamp: "", hashes: new ChunkHashes() });
  }

  /** Describes a local file that has a row's content. */
  static equalTo(row: FileRow, inode: number, status: LocalStatus, hashes: ChunkHashes): Entry {
    const entry = new Entry({
      ...row,
      inode,
      type: assertDefined(typeOf(row), "type of a row"),
      stamp: "",
      hashes,
    });
    entry.accept(status);
    return entry;
  }

  constructor({ inode, type, version, truncated, stamp, hashes }: EntryRecord) {
    this.type = type;
    this.#inode = inode;
    this.#version = version;
    this.#truncated = truncated;
    this.#stamp = stamp;
    this.#hashes = hashes;
  }

  get inode(): number {
    return this.#inode;
  }

  get paths(): readonly Path[] {
    return this.#paths;
  }

  /** One of its paths. It must have one. */
  get path(): Path {
    return assertDefined(this.#paths[0], "path of an entry");
  }

  /** The local file has every change up to this version. */
  get version(): number {
    return this.#version;
  }

  /** The last version that made the file shorter. */
  get truncated(): number {
    return this.#truncated;
  }

  /** The file's status when the cluster last had all of it, or "" if it has changed since. */
  get stamp(): string {
    return this.#stamp;
  }

  get hasUnsentChanges(): boolean {
    return this.#stamp === "";
  }

  /** They describe the content that the cluster has had. A comparison gives them to every entry that it keeps. */
  get hashes(): ChunkHashes | undefined {
    return this.#hashes;
  }

  /** See `LocalStatus`. It is "" until this process has seen the file. */
  get identity(): string {
    return this.#identity;
  }

  /** Whether the cluster may have chunks of this inode. */
  get isStored(): boolean {
    return this.#isStored;
  }

  /** Where its content is read while it is being sent ahead of its first replicated name. */
  get source(): Path | undefined {
    return this.#source;
  }

  /** Like a comparison of stamps, but it ignores the change time, which a new hard link also sets. */
  resembles(status: LocalStatus | undefined): status is LocalStatus {
    return status !== undefined && this.#stamp.startsWith(visibleStampOf(status));
  }

  /** Whether a file has changed without passing through the owner's mount. */
  wasBypassed(status: LocalStatus): boolean {
    const expected = this.#stamp || this.#written;
    return expected !== "" && this.type !== "directory" && !expected.startsWith(visibleStampOf(status));
  }

  addPath(path: Path): void {
    assert(!this.#paths.includes(path), "An entry has a path twice");
    this.#paths = this.#paths.concat(path);
  }

  removePath(path: Path): void {
    assert(this.#paths.includes(path), "An entry loses a path that it does not have");
    this.#paths = this.#paths.filter((other) => other !== path);
  }

  /** Records that the cluster has had the file as it is now. */
  accept(status: LocalStatus, hashes: ChunkHashes | undefined = this.#hashes): void {
    assert(typeOf(status) === this.type, "An entry's file has another type");
    this.#stamp = stampOf(status);
    this.#identity = status.identity;
    this.#hashes = hashes;
  }

  /** Call once the local file has a row's content and attributes. */
  finishDownload({ inode, version, truncated }: FileRow): void {
    assert(inode === this.#inode && !this.hasUnsentChanges, "A download does not belong to its file");
    this.#version = version;
    this.#truncated = truncated;
  }

  /** Call before the owner changes the file or its names. */
  beginChange(): void {
    this.#written ||= this.#stamp;
    this.#stamp = "";
  }

  /** Call after the change, even if it failed. */
  endChange(status: LocalStatus): void {
    assert(this.hasUnsentChanges, "A file changed without reaching the backlog");
    this.#written = stampOf(status);
  }

  /** Continues as an empty file under a new inode. */
  renumber(inode: number): void {
    assert(inode > this.#inode && this.type === "file", "Only a file gets a new inode, and never a used one");
    this.#inode = inode;
    this.#version = this.#truncated = 0;
    this.#hashes = new ChunkHashes();
    this.#isStored = false;
  }

  /** Call when a batch reads the file. The batch may take effect even if it seems to fail. */
  beginShipment(version: number, { cut }: Shipment): void {
    assert(version > this.#version, "A batch has an old version");
    if (cut !== undefined) this.#truncated = version;
    if (this.type === "file") this.#isStored = true;
  }

  /** Call when that batch has committed. */
  finishShipment(version: number, { inode, stamp, cut, hashes }: Shipment, hasChangedSince: boolean): void {
    // The file has been renumbered, so the batch had its former content.
    if (inode !== this.#inode) return;
    const own = assertDefined(this.#hashes, "hashes of an owner's file");
    if (cut !== undefined) own.cut(cut);
    for (const [number, hash] of hashes) own.set(number, hash);
    this.#version = version;
    if (!hasChangedSince) this.#stamp = this.#written = stamp;
  }

  startSendingAhead(source: Path): void {
    assert(this.#paths.length === 0 && !this.#isStored, "Only a new inode without a name is sent ahead");
    this.#source = source;
  }

  stopSendingAhead(): void {
    this.#source = undefined;
  }

  /** Call when its file was deleted underneath the mount. Its rows stay. */
  detach(): void {
    this.#identity = "";
  }

  /** Call once the backlog has discarded its content. */
  discard(): void {
    assert(this.#paths.length === 0, "An entry that has a name is discarded");
    this.#source = undefined;
    this.#isStored = false;
  }
}

/** A directory's size and times also change with its excluded files. */
export function stampOf(status: LocalStatus): string {
  return typeOf(status) === "directory" ? visibleStampOf(status) : visibleStampOf(status) + status.changedNs;
}

export function visibleStampOf(status: LocalStatus): string {
  const { mode, uid, gid, inode, size, modifiedNs } = status;
  const fields = typeOf(status) === "directory"
    ? [mode, uid, gid, ""]
    : [mode, uid, gid, inode, size, modifiedNs, ""];
  return fields.join(":");
}

/** Returns a status with the owner and the inode number from a stamp, so that the rest can be compared. */
export function withOriginOf(stamp: string, status: LocalStatus): LocalStatus {
  const [, uid, gid, inode] = stamp.split(":");
  return { ...status, uid: Number(uid), gid: Number(gid), inode: BigInt(inode ?? "") };
}

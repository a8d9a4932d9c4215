/** A local directory in memory, which reuses inode numbers, has a coarse clock, and can lose power. */
import type { Clock } from "../../core/base/ports.ts";
import { hexDigestOf } from "../../core/codec/page_digest.ts";
import type { LocalDirectory, LocalFile, LocalStatus } from "../../core/mount/directory/ports.ts";
import { type Attributes, FileType, parentOf, typeOf } from "../../core/mount/directory/stored_format.ts";
import type { SeededRandom } from "./seeded_random.ts";

const TICK_MS = 4;
/** Older states have reached the disk anyway. */
const UNSYNCED_STATES_MAX = 60;

/** The failure of a system call. */
export class DiskError extends Error {
  readonly errno = 5;
}

/** It is replaced at each change, so a copy of the tables is a snapshot. */
interface Inode extends Attributes {
  readonly changedNs: bigint;
  readonly data: Uint8Array;
  readonly target: string;
  /** Distinguishes the files that have had one number. */
  readonly generation: number;
}

interface Tables {
  readonly names: Map<string, number>;
  readonly inodes: Map<number, Inode>;
}

export class MemoryDirectory implements LocalDirectory {
  readonly path = "/data";
  readonly keepsOwners = true;
  bootId = "boot-0";
  /** While set, every write of content fails. */
  isFull = false;
  /** A write fails if the files would then have more bytes than this. */
  capacity = Infinity;
  readonly volumes = new Set<string>();
  readonly #clock: Pick<Clock, "wallMs">;
  #tables: Tables = { names: new Map(), inodes: new Map() };
  /** The states that a power loss may return to, and for each file, the contents that it may have then. */
  #states: Tables[] = [];
  #contents = new Map<number, Uint8Array[]>();
  #generation = 0;

  constructor(clock: Pick<Clock, "wallMs">) {
    this.#clock = clock;
    this.#add("", FileType.directory | 0o755);
  }

  /** Names and attributes return to one earlier state. Each file's unsynced content may be older or newer. */
  losePower(random: SeededRandom) {
    const { names, inodes } = this.#tables = random.pick(this.#states);
    for (const [number, inode] of inodes) {
      const data = new Uint8Array(inode.data.length);
      data.set(random.pick(this.#contents.get(inode.generation) ?? [inode.data]).subarray(0, data.length));
      inodes.set(number, { ...inode, data });
    }
    this.#tables = { names, inodes };
    this.bootId = `boot-${++this.#generation}`;
    void this.syncAll();
  }

  /** Returns a line for each path that `isLocal` rejects, without the times of directories. */
  describe(isLocal: (path: string) => boolean = (path) => path.startsWith(".walraft")) {
    const firstNames = new Map<number, string>();
    return this.paths.filter((path) => !isLocal(path)).map((path) => {
      const number = this.#numberOf(path);
      const { mode, uid, gid, data, target, modifiedNs } = this.#tables.inodes.get(number)!;
      if (!firstNames.has(number)) firstNames.set(number, path);
      const time = typeOf({ mode }) === "directory" ? "" : modifiedNs;
      return [
        path,
        mode.toString(8),
        `${uid}:${gid}`,
        data.length,
        hexDigestOf(data),
        target,
        time,
        firstNames.get(number),
      ]
        .join(" ");
    });
  }

  get paths() {
    return [...this.#tables.names.keys()].filter((path) => path !== "").sort();
  }

  bytes(path: string) {
    return this.#tables.inodes.get(this.#numberOf(path))!.data;
  }

  text(path: string) {
    return new TextDecoder().decode(this.bytes(path));
  }

  status(path: string) {
    const number = this.#tables.names.get(path);
    return number === undefined ? undefined : { ...this.#statusOf(number), isVolume: this.volumes.has(path) };
  }

  *list(path: string): Iterable<[string, LocalStatus]> {
    this.#requireDirectory(path);
    for (const child of this.#childrenOf(path)) {
      const status = this.status(child);
      if (status !== undefined) yield [child.slice(child.lastIndexOf("/") + 1), status];
    }
  }

  open(path: string, access: "read" | "write" | "create"): LocalFile {
    if (access === "create") this.#add(path, FileType.file | 0o600);
    if (typeOf(this.status(path)) !== "file") throw new DiskError(`${path} is not a file`);
    const number = this.#numberOf(path);
    const current = () => this.#tables.inodes.get(number)!;
    const resized = (size: number) => {
      const data = new Uint8Array(size);
      data.set(current().data.subarray(0, size));
      return data;
    };
    const store = (data: Uint8Array) => {
      const earlier = this.#contents.get(current().generation) ?? [current().data];
      this.#contents.set(current().generation, [...earlier.slice(-4), data]);
      this.#change(number, { data, size: data.length, modifiedNs: this.#nowNs });
      this.#remember();
    };
    return {
      status: () => this.#statusOf(number),
      readAt(into, offset) {
        const bytes = current().data.subarray(offset, offset + into.length);
        into.set(bytes);
        return bytes.length;
      },
      writeAt: (bytes, offset) => {
        if (bytes.length === 0) return;
        if (this.isFull || offset + bytes.length - current().size > this.freeBytes()) {
          throw new DiskError("No space left on device");
        }
        const data = resized(Math.max(current().size, offset + bytes.length));
        data.set(bytes, offset);
        store(data);
      },
      truncate: (size) => store(resized(size)),
      sync: () => {
        this.#contents.delete(current().generation);
        return this.syncDirectory();
      },
      [Symbol.dispose]() {},
    };
  }

  readLink(path: string) {
    return this.#tables.inodes.get(this.#numberOf(path))!.target;
  }

  makeDirectory(path: string) {
    this.#add(path, FileType.directory | 0o700);
  }

  makeSymlink(path: string, target: string) {
    this.#add(path, FileType.symlink | 0o777, target);
  }

  link(from: string, to: string) {
    if (typeOf(this.status(from)) === "directory") throw new DiskError(`${from} is a directory`);
    const number = this.#numberOf(from);
    this.#requireFree(to);
    this.#name(to, number);
    this.#remember();
  }

  rename(from: string, to: string, isExchange = false) {
    const [source, target] = [this.#numberOf(from), this.status(to)];
    this.#requireDirectory(parentOf(to));
    if (`${to}/`.startsWith(`${from}/`) || `${from}/`.startsWith(`${to}/`)) {
      throw new DiskError("nested paths");
    }
    if (isExchange && this.#numberOf(to) === source) return;
    if (target !== undefined && !isExchange) {
      const isDirectory = typeOf(target) === "directory";
      if (isDirectory !== (typeOf(this.#statusOf(source)) === "directory")) {
        throw new DiskError("different types");
      }
      if (this.#childrenOf(to).length > 0) throw new DiskError(`${to} is not empty`);
      this.#name(to, undefined);
    }
    const { names } = this.#tables;
    const below = (top: string) => [...names].filter(([path]) => `${path}/`.startsWith(`${top}/`));
    const moves = [
      ...below(from).map(([path, number]) => [path, to + path.slice(from.length), number] as const),
      ...below(to).map(([path, number]) => [path, from + path.slice(to.length), number] as const),
    ];
    for (const [path] of moves) names.delete(path);
    for (const [, path, number] of moves) names.set(path, number);
    for (const path of [from, to]) this.#name(path, names.get(path));
    this.#remember();
  }

  remove(path: string) {
    if (typeOf(this.#statusOf(this.#numberOf(path))) === "directory") {
      throw new DiskError(`${path} is a directory`);
    }
    this.#name(path, undefined);
    this.#remember();
  }

  removeDirectory(path: string) {
    this.#requireDirectory(path);
    if (this.#childrenOf(path).length > 0) throw new DiskError(`${path} is not empty`);
    this.#name(path, undefined);
    this.#remember();
  }

  setAttributes(path: string, { mode, uid, gid, modifiedNs }: Attributes) {
    this.#change(this.#numberOf(path), { mode, uid, gid, modifiedNs });
    this.#remember();
  }

  freeBytes() {
    if (this.capacity === Infinity) return Infinity;
    return Math.max(0, this.#tables.inodes.values().reduce((free, { size }) => free - size, this.capacity));
  }

  /** As in a journaling file system, this makes all names and attributes durable. */
  syncDirectory() {
    this.#states = [];
    this.#remember();
    return Promise.resolve();
  }

  syncAll() {
    this.#contents.clear();
    return this.syncDirectory();
  }

  get #nowNs() {
    return BigInt(Math.floor(this.#clock.wallMs() / TICK_MS) * TICK_MS) * 1_000_000n;
  }

  #add(path: string, mode: number, target = "") {
    if (path !== "") this.#requireFree(path);
    const { inodes } = this.#tables;
    let number = 1;
    while (inodes.has(number)) number++;
    const times = { modifiedNs: this.#nowNs, changedNs: this.#nowNs };
    const content = { size: target.length, data: new Uint8Array(0), target };
    inodes.set(number, { mode, uid: 0, gid: 0, ...times, ...content, generation: ++this.#generation });
    this.#name(path, number);
    this.#remember();
  }

  /** Sets the times that a new or removed name changes, and frees an inode without a name. */
  #name(path: string, number: number | undefined) {
    const { names, inodes } = this.#tables;
    const affected = number ?? names.get(path);
    if (number === undefined) names.delete(path);
    else names.set(path, number);
    this.#change(this.#numberOf(parentOf(path)), { modifiedNs: this.#nowNs });
    if (affected === undefined) return;
    if (names.values().some((other) => other === affected)) this.#change(affected, {});
    else inodes.delete(affected);
  }

  #change(number: number, changes: Partial<Inode>) {
    const { inodes } = this.#tables;
    inodes.set(number, { ...inodes.get(number)!, ...changes, changedNs: this.#nowNs });
  }

  #remember() {
    const { names, inodes } = this.#tables;
    if (this.#states.push({ names: new Map(names), inodes: new Map(inodes) }) > UNSYNCED_STATES_MAX) {
      this.#states.shift();
    }
  }

  #statusOf(number: number): LocalStatus {
    const { mode, uid, gid, size, modifiedNs, changedNs } = this.#tables.inodes.get(number)!;
    const identity = `${number}:${typeOf({ mode })}`;
    let links = 0;
    for (const other of this.#tables.names.values()) if (other === number) links++;
    return {
      identity,
      inode: BigInt(number),
      links,
      mode,
      uid,
      gid,
      size,
      modifiedNs,
      changedNs,
      isVolume: false,
    };
  }

  #numberOf(path: string) {
    const number = this.#tables.names.get(path);
    if (number === undefined) throw new DiskError(`${path} does not exist`);
    return number;
  }

  #childrenOf(path: string) {
    return this.paths.filter((other) => parentOf(other) === path);
  }

  #requireDirectory(path: string) {
    if (typeOf(this.status(path)) !== "directory") throw new DiskError(`${path} is not a directory`);
  }

  #requireFree(path: string) {
    this.#requireDirectory(parentOf(path));
    if (this.#tables.names.has(path)) throw new DiskError(`${path} exists`);
  }
}

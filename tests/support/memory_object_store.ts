import { Buffer } from "node:buffer";
import type { Milliseconds } from "../../core/base/ids.ts";
import type { ObjectChunks, ObjectInfo, ObjectRange, ObjectStore } from "../../core/archive/object_store.ts";

export interface StoredObject {
  readonly bytes: Uint8Array;
  readonly writtenMs: Milliseconds;
}

/** An in-memory object store whose objects a test can modify. */
export class MemoryObjectStore implements ObjectStore {
  readonly name = "memory";
  readonly objects = new Map<string, StoredObject>();
  /** The interrupted writes that a test has added, by object name. */
  readonly unfinished = new Map<string, Uint8Array>();
  /** A description of each request received. */
  readonly requests: string[] = [];
  /** The total number of objects that listings have returned. */
  listedCount = 0;

  async put(name: string, chunks: ObjectChunks, timeMs: Milliseconds): Promise<boolean> {
    this.requests.push(`put ${name}`);
    const bytes = new Uint8Array(Buffer.concat(await Array.fromAsync(chunks)));
    if (this.objects.has(name)) return false;
    this.objects.set(name, { bytes, writtenMs: timeMs });
    return true;
  }

  get(name: string, range?: ObjectRange): Promise<Uint8Array | undefined> {
    this.requests.push(`get ${name}`);
    const bytes = this.objects.get(name)?.bytes;
    if (bytes === undefined || range === undefined) return Promise.resolve(bytes?.slice());
    const from = "last" in range ? Math.max(0, bytes.length - range.last) : range.from;
    const length = "last" in range ? range.last : range.length;
    return Promise.resolve(bytes.slice(from, from + length));
  }

  async *list(prefix: string, after = ""): AsyncGenerator<ObjectInfo> {
    this.requests.push(`list ${prefix}`);
    for (const name of [...this.objects.keys()].sort()) {
      const object = this.objects.get(name);
      if (object === undefined || !name.startsWith(prefix) || name <= after) continue;
      this.listedCount++;
      yield { name, bytes: object.bytes.length, writtenMs: object.writtenMs };
    }
  }

  async *listDirectories(prefix: string): AsyncGenerator<string> {
    const directories = new Set<string>();
    for await (const { name } of this.list(prefix)) {
      const end = name.indexOf("/", prefix.length);
      if (end > 0) directories.add(name.slice(prefix.length, end));
    }
    yield* directories;
  }

  remove(names: readonly string[]): Promise<void> {
    this.requests.push(`remove ${names.join(" ")}`);
    for (const name of names) this.objects.delete(name);
    return Promise.resolve();
  }

  removeUnfinished(): Promise<void> {
    this.requests.push("remove unfinished");
    this.unfinished.clear();
    return Promise.resolve();
  }
}

/** Checks a write's condition when the request arrives, and stores the object later. */
export class RacingStore extends MemoryObjectStore {
  override async put(name: string, chunks: ObjectChunks, timeMs: Milliseconds): Promise<boolean> {
    if (this.objects.has(name)) return false;
    const bytes = new Uint8Array(Buffer.concat(await Array.fromAsync(chunks)));
    this.objects.set(name, { bytes, writtenMs: timeMs });
    return true;
  }
}

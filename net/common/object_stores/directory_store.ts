import { dirname } from "node:path";
import { withoutCaseSuffix } from "../../../core/base/names/case_suffix.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { Clock } from "../../../core/base/ports.ts";
import type { ObjectChunks, ObjectInfo, ObjectRange } from "../../../core/archive/object_store.ts";
import { DatabaseDirectories } from "./database_directories.ts";
import { archiveFailed, type OpenStore, type StoreDeps, UNFINISHED_MS_MAX } from "./store_deps.ts";

/** The directory for objects that are still being written. Listings skip it because its name starts with a dot. */
const UNFINISHED = ".unfinished";
const LEVELS = "ltx/";
/**
 * A write is rejected if it stalls for this long. Such a stall means that the process was suspended, so its
 * view of the archive is stale. S3 has the same limit.
 */
const STALL_MS_MAX = 15 * 60_000;
/** A large object is synced in steps, because one large sync would delay a Raft log on the same device. */
const UNSYNCED_BYTES_MAX = 8 * 1024 * 1024;

/** An object store in a local directory, using a layout that unmodified Litestream can read. */
export class DirectoryStore implements OpenStore {
  readonly name: string;
  readonly #clock: Pick<Clock, "wallMs">;
  readonly #directories: DatabaseDirectories;
  /** The file system that held the archive at the first write. */
  #device: number | undefined;
  readonly #volume: StoreDeps["volume"];
  /** The paths of the files that this instance is writing. */
  readonly #writing = new Set<string>();

  constructor(dir: string, clock: Pick<Clock, "wallMs">, volume?: StoreDeps["volume"]) {
    this.#volume = volume;
    this.#clock = clock;
    this.name = dir;
    this.#directories = new DatabaseDirectories(dir, clock);
  }

  async put(name: string, chunks: ObjectChunks, timeMs: Milliseconds): Promise<boolean> {
    let stepMs = this.#clock.wallMs();
    const step = (): void => {
      const nowMs = this.#clock.wallMs();
      if (nowMs - stepMs > STALL_MS_MAX) {
        throw archiveFailed(`write ${name} to ${this.name}`, "this process was suspended during the write");
      }
      stepMs = nowMs;
    };
    return await this.#run(`write ${name} to`, async () => {
      await this.#requireVolume(`write ${name} to`);
      if (this.#device === undefined || await this.#wasEmptied()) await this.#prepare();
      const unfinished = `${this.name}/${UNFINISHED}/${crypto.randomUUID()}`;
      this.#writing.add(unfinished);
      try {
        await writeWhole(unfinished, chunks, timeMs, step);
        step();
        return await this.#link(unfinished, name);
      } finally {
        await Deno.remove(unfinished).catch(() => {});
        this.#writing.delete(unfinished);
      }
    });
  }

  async get(name: string, range?: ObjectRange): Promise<Uint8Array | undefined> {
    return await this.#run(`read ${name} from`, async () => {
      await this.#requireVolume(`read ${name} from`);
      using file = await unlessMissing(Deno.open(await this.#pathOf(name)));
      if (file === undefined) return undefined;
      const { size } = await file.stat();
      const from = range === undefined ? 0 : "last" in range ? Math.max(0, size - range.last) : range.from;
      const length = range === undefined || "last" in range ? size : range.length;
      const bytes = new Uint8Array(Math.max(0, Math.min(length, size - from)));
      await file.seek(from, Deno.SeekMode.Start);
      let done = 0;
      while (done < bytes.length) {
        const read = await file.read(bytes.subarray(done));
        if (read === null) break;
        done += read;
      }
      return bytes.subarray(0, done);
    });
  }

  async *list(prefix: string, after = ""): AsyncGenerator<ObjectInfo> {
    for await (
      const { name, path } of this.#objectsBelow(prefix.slice(0, prefix.lastIndexOf("/") + 1), prefix, after)
    ) {
      // The file may have been removed since its directory was read.
      const info = await this.#run("list", () => unlessMissing(Deno.stat(path)));
      if (info === undefined) continue;
      const writtenMs = (info.ctime ?? info.mtime)?.getTime() ?? 0;
      yield { name, bytes: info.size, writtenMs };
    }
  }

  async *listDirectories(prefix: string): AsyncGenerator<string> {
    const dir = prefix.slice(0, prefix.lastIndexOf("/") + 1);
    for (const name of (await this.#entries(dir)).names) {
      if (!name.endsWith("/") || !(dir + name).startsWith(prefix)) continue;
      yield (dir + name).slice(prefix.length, -1);
    }
  }

  async remove(names: readonly string[]): Promise<void> {
    for (const name of names) {
      const path = await this.#run(`remove ${name} from`, () => this.#pathOf(name));
      await this.#run(`remove ${name} from`, () => unlessMissing(Deno.remove(path)));
      await this.#removeEmptyDirectories(path);
    }
  }

  async removeUnfinished(): Promise<void> {
    const what = "remove unfinished files from";
    await this.#run(what, async () => {
      await this.#requireVolume(what);
      for (const path of await this.#unfinishedPaths()) {
        if (!this.#writing.has(path)) await unlessMissing(Deno.remove(path));
      }
    });
  }

  async abortWrites(): Promise<void> {
    await Promise.allSettled(Array.from(this.#writing, (path) => Deno.remove(path)));
  }

  async #unfinishedPaths(): Promise<string[]> {
    const dir = `${this.name}/${UNFINISHED}`;
    const paths: string[] = [];
    await unlessMissing(addEntries(dir, `${dir}/`, paths));
    return paths;
  }

  async #requireVolume(what: string): Promise<void> {
    const problem = await this.#volume?.problem();
    if (problem !== undefined) throw archiveFailed(`${what} ${this.name}`, problem);
  }

  /** Removes empty parent directories, since object stores do not have empty directories. */
  async #removeEmptyDirectories(path: string): Promise<void> {
    for (let end = path.lastIndexOf("/"); end > this.name.length; end = path.lastIndexOf("/", end - 1)) {
      try {
        await Deno.remove(path.slice(0, end));
        this.#directories.removed(path.slice(this.name.length + 1, end));
      } catch {
        return;
      }
    }
  }

  /**
   * Whether the archive directory was deleted or emptied. An unmounted disk does not count, because archiving
   * must not resume in the empty mount point.
   */
  async #wasEmptied(): Promise<boolean> {
    if (await unlessMissing(Deno.stat(`${this.name}/${UNFINISHED}`)) !== undefined) return false;
    const info = await unlessMissing(Deno.stat(this.name)) ??
      await unlessMissing(Deno.stat(dirname(this.name)));
    return info?.dev === this.#device;
  }

  async #prepare(): Promise<void> {
    const dir = `${this.name}/${UNFINISHED}`;
    await Deno.mkdir(dir, { recursive: true, mode: 0o700 });
    for (const path of await this.#unfinishedPaths()) {
      const info = await unlessMissing(Deno.stat(path));
      const ageMs = this.#clock.wallMs() - (info?.ctime?.getTime() ?? Infinity);
      if (ageMs > UNFINISHED_MS_MAX) await unlessMissing(Deno.remove(path));
    }
    this.#device = (await Deno.stat(dir)).dev;
  }

  /**
   * Publishes a file by creating a hard link, and returns false if the target already exists. A rename cannot
   * be used, because it would overwrite the target.
   */
  async #link(from: string, name: string): Promise<boolean> {
    let dir: string;
    for (let isLast = false;; isLast = true) {
      const path = await this.#pathOf(name, "claim");
      dir = path.slice(0, path.lastIndexOf("/"));
      await Deno.mkdir(dir, { recursive: true, mode: 0o700 });
      try {
        await Deno.link(from, path);
        break;
      } catch (error) {
        if (error instanceof Deno.errors.AlreadyExists) return false;
        // Retry once. Another process may have deleted the directory's last object and then removed the
        // directory.
        if (isLast || !(error instanceof Deno.errors.NotFound)) throw error;
      }
    }
    // Sync the parent directories too, since they may have just been created.
    for (let end = dir.length; end >= this.name.length; end = dir.lastIndexOf("/", end - 1)) {
      using opened = await Deno.open(dir.slice(0, end));
      await opened.sync();
    }
    return true;
  }

  /** Yields all objects under a directory, sorted by name. */
  async *#objectsBelow(
    dir: string,
    prefix: string,
    after: string,
  ): AsyncGenerator<{ name: string; path: string }> {
    const { path, names } = await this.#entries(dir);
    for (const name of names) {
      const whole = dir + name;
      const isWanted = whole.startsWith(prefix) || prefix.startsWith(whole);
      // Skip a directory if it sorts before `after`, unless `after` is inside it.
      if (!isWanted || whole <= after && !after.startsWith(whole)) continue;
      if (name.endsWith("/")) yield* this.#objectsBelow(whole, prefix, after);
      else if (whole > after) yield { name: whole, path: path + name };
    }
  }

  /** Returns a directory's path and its sorted entries. Subdirectory names end with `/`. */
  async #entries(dir: string): Promise<{ path: string; names: string[] }> {
    const names: string[] = [];
    await this.#run("list", () => this.#requireVolume("list"));
    const path = await this.#run("list", () => this.#pathOf(dir));
    await this.#run("list", () => unlessMissing(addEntries(path, "", names)));
    const levels = names.indexOf(LEVELS);
    if (levels >= 0 && /^[^/]+\/$/.test(dir)) {
      names.splice(levels, 1);
      await this.#run("list", () => unlessMissing(addEntries(path + LEVELS, "000", names)));
    }
    if (dir !== "") return { path, names: names.sort() };
    const databases = names.map((name) => name.replace(/^.+(?=\/$)/, withoutCaseSuffix));
    return { path, names: [...new Set(databases)].sort() };
  }

  /**
   * Maps an object name to a path. Litestream's directory layout differs from its S3 layout: `shop/0009/` in
   * S3 corresponds to the directory `shop/ltx/9/`.
   */
  async #pathOf(name: string, lookUp: "find" | "claim" = "find"): Promise<string> {
    const slash = name.indexOf("/");
    if (slash < 0) return `${this.name}/${name}`;
    const directory = await this.#directories[lookUp](name.slice(0, slash));
    return `${this.name}/${directory}${name.slice(slash).replace(/^\/000([0-9])\//, `/${LEVELS}$1/`)}`;
  }

  /**
   * Runs `action` and adds the archive's name to file system errors. Errors from the data source pass through
   * unchanged.
   */
  async #run<Result>(what: string, action: () => Promise<Result>): Promise<Result> {
    try {
      return await action();
    } catch (error) {
      const isSystemError = error instanceof Error && !(error instanceof NodeError) &&
        ("code" in error || error instanceof Deno.errors.NotCapable);
      throw isSystemError ? archiveFailed(`${what} ${this.name}`, error.message, error) : error;
    }
  }
}

async function addEntries(path: string, before: string, names: string[]): Promise<void> {
  for await (const { name, isDirectory } of Deno.readDir(path)) {
    if (!name.startsWith(".")) names.push(before + name + (isDirectory ? "/" : ""));
  }
}

/**
 * Writes and syncs a file. The modification time is set here because it must be correct before the file
 * becomes visible.
 */
async function writeWhole(
  path: string,
  chunks: ObjectChunks,
  timeMs: Milliseconds,
  onChunk: () => void,
): Promise<void> {
  using file = await Deno.open(path, { write: true, createNew: true, mode: 0o600 });
  let unsyncedBytes = 0;
  for await (const chunk of chunks) {
    onChunk();
    for (let at = 0; at < chunk.length;) at += await file.write(chunk.subarray(at));
    unsyncedBytes += chunk.length;
    if (unsyncedBytes < UNSYNCED_BYTES_MAX) continue;
    unsyncedBytes = 0;
    await file.syncData();
  }
  await file.utime(new Date(timeMs), new Date(timeMs));
  await file.sync();
}

async function unlessMissing<Result>(result: Promise<Result>): Promise<Result | undefined> {
  try {
    return await result;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}

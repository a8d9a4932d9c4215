import { dirname, resolve } from "node:path";
import { decodeCheckedJson, encodeCheckedJson } from "../../core/codec/checked_json.ts";
import { archivePlace } from "../common/object_stores/archive_place.ts";

const VERSION = 1;

interface MountRecord {
  readonly version: number;
  /** The store's directory, as the option names it. */
  readonly directory: string;
  readonly mountPoint: string;
}

/**
 * Keeps a node from using the empty mount point of a store's file system, which looks like a new store. A file in
 * the data directory records the mount point, because the node may start while the file system is missing.
 */
export class VolumeGuard {
  readonly #directory: string;
  readonly #file: string;
  /** The store's device at the last successful check. */
  #device: number | undefined;

  constructor(directory: string, file: string) {
    this.#directory = directory;
    this.#file = file;
  }

  /** Returns undefined for a bucket. */
  static of(url: string, dataDirectory: string, option: "archive" | "fleet"): VolumeGuard | undefined {
    const place = archivePlace(url);
    if (!("directory" in place)) return undefined;
    return new VolumeGuard(place.directory, `${resolve(dataDirectory)}/${option}-mount`);
  }

  /** Records the mount point on a node that does not use the store yet. A hanging file server must not delay it. */
  remember(): void {
    this.problem().catch(() => {});
  }

  /** Returns why the store must not be used now, or undefined if it may be. */
  async problem(): Promise<string | undefined> {
    const { path, device } = await nearestExisting(this.#directory);
    if (device === this.#device) return undefined;
    const [known, mountPoint] = [await this.#read(), await mountPointOf(path, device)];
    const isMounted = known === undefined || `${mountPoint}/`.startsWith(`${known}/`);
    if (!isMounted && !await hasDirectories(this.#directory)) {
      return `nothing is mounted at ${known}; mount it, or delete ${this.#file} to use the directory as it is`;
    }
    if (mountPoint === known || await this.#write(mountPoint, device)) this.#device = device;
    return undefined;
  }

  async #read(): Promise<string | undefined> {
    try {
      const record = decodeCheckedJson(await Deno.readFile(this.#file)) as MountRecord;
      const isOwn = record.version === VERSION && record.directory === this.#directory;
      return isOwn ? record.mountPoint : undefined;
    } catch {
      // The file is missing, or a crash left it incomplete.
      return undefined;
    }
  }

  /** Returns false if the next check must try again. A full disk must not stop the archive. */
  async #write(mountPoint: string, device: number): Promise<boolean> {
    try {
      // The node cannot run without these two file systems.
      if (mountPoint === "/" || (await Deno.stat(dirname(this.#file))).dev === device) {
        await Deno.remove(this.#file).catch(() => {});
        return true;
      }
      const record: MountRecord = { version: VERSION, directory: this.#directory, mountPoint };
      await Deno.writeFile(this.#file, encodeCheckedJson(record), { mode: 0o600 });
      using file = await Deno.open(this.#file);
      await file.sync();
      return true;
    } catch {
      return false;
    }
  }
}

async function nearestExisting(path: string): Promise<{ path: string; device: number }> {
  try {
    return { path, device: (await Deno.stat(path)).dev };
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound) || dirname(path) === path) throw error;
    return await nearestExisting(dirname(path));
  }
}

async function mountPointOf(path: string, device: number): Promise<string> {
  let point = await Deno.realPath(path);
  const isSameDevice = (other: string): Promise<boolean> =>
    Deno.stat(other).then(({ dev }) => dev === device, () => false);
  while (dirname(point) !== point && await isSameDevice(dirname(point))) point = dirname(point);
  return point;
}

/** A store has directories. An empty mount point may have a file such as `.keep`. */
async function hasDirectories(directory: string): Promise<boolean> {
  try {
    for await (const entry of Deno.readDir(directory)) if (!entry.isFile) return true;
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  }
  return false;
}

/** An application's file operations on a `MemoryDirectory`, as the mount's file system passes them to its guard. */
import type { ChangeGuard, GuardedFile } from "../../core/mount/directory/change_guard.ts";
import type { ClusterQueries } from "../../core/mount/directory/ports.ts";
import { type Attributes, parentOf, typeOf } from "../../core/mount/directory/stored_format.ts";
import type { Node } from "../../core/node/node.ts";
import { decodeValue } from "../../net/client/values/json_values.ts";
import { DiskError, type MemoryDirectory } from "./memory_directory.ts";
import type { SeededRandom } from "./seeded_random.ts";

/** Without a mount, each operation only calls its last argument. */
const UNMOUNTED = new Proxy({} as ChangeGuard, {
  get: () => (...args: (() => unknown)[]) => typeof args.at(-1) === "function" ? args.at(-1)!() : undefined,
});

export class GuardedFiles {
  /** Called immediately after each change to the disk. */
  onChange = () => {};
  thread = 1;
  handle = 1;

  constructor(readonly disk: MemoryDirectory, readonly guard: ChangeGuard = UNMOUNTED) {}

  /** Creates or replaces a file, with the directories above it. */
  async put(path: string, content: string | Uint8Array) {
    await this.makeDirectories(parentOf(path));
    if (this.disk.status(path) === undefined) await this.create(path);
    else await this.truncate(path, 0);
    const bytes = typeof content === "string" ? new TextEncoder().encode(content) : content;
    for (let at = 0; at < bytes.length; at += 131_072) {
      await this.write(path, at, bytes.subarray(at, at + 131_072));
    }
  }

  async makeDirectories(path: string) {
    if (this.disk.status(path) !== undefined) return;
    await this.makeDirectories(parentOf(path));
    await this.guard.create(path, true, this.#work(() => this.disk.makeDirectory(path)));
  }

  async create(path: string) {
    await this.guard.create(path, false, this.#work(() => this.disk.open(path, "create")));
  }

  async symlink(path: string, target: string) {
    await this.guard.create(path, false, this.#work(() => this.disk.makeSymlink(path, target)));
  }

  async write(path: string, at: number, bytes: Uint8Array, isMapped = false) {
    const file = this.disk.open(path, "write");
    await this.guard.write(
      this.file(path),
      { at, bytes, isMapped },
      this.#work(() => file.writeAt(bytes, at)),
    );
  }

  async truncate(path: string, size: number) {
    const file = this.disk.open(path, "write");
    await this.guard.change(this.file(path), size, this.#work(() => file.truncate(size)));
  }

  async change(path: string, changes: Partial<Attributes>) {
    const file = this.file(path);
    await this.guard.change(
      file,
      undefined,
      this.#work(() => this.disk.setAttributes(path, { ...file.status(), ...changes })),
    );
  }

  async link(from: string, to: string) {
    await this.guard.link(this.file(from), to, this.#work(() => this.disk.link(from, to)));
  }

  async rename(from: string, to: string, isExchange = false) {
    if (this.file(from).identity === this.disk.status(to)?.identity) return;
    await this.guard.rename(from, to, isExchange, this.#work(() => this.disk.rename(from, to, isExchange)));
  }

  async remove(path: string) {
    const isDirectory = typeOf(this.disk.status(path)) === "directory";
    await this.guard.remove(
      path,
      this.thread,
      this.#work(() => isDirectory ? this.disk.removeDirectory(path) : this.disk.remove(path)),
    );
  }

  file(path: string): GuardedFile {
    const status = () => {
      const found = this.disk.status(path);
      if (found === undefined) throw new DiskError(`${path} does not exist`);
      return found;
    };
    return { identity: status().identity, handle: this.handle, path: () => path, status };
  }

  /** Runs one operation. Names called `tmp` or ending in `.log` are meant to be excluded. */
  async changeRandomly(random: SeededRandom) {
    const { disk } = this;
    const paths = disk.paths.filter((path) => !path.startsWith(".walraft"));
    const directories = [
      "",
      ...paths.filter((path) => typeOf(disk.status(path)) === "directory" && path.length < 9),
    ];
    const name = [random.pick(directories), random.pick(["a", "b", "c", "\xff", "tmp", "x.log"])].join("/")
      .replace(/^\//, "");
    const old = random.pick(paths.length === 0 ? [name] : paths);
    const size = () => random.integer(0, random.pick([10, 5_000, 5_000, 100_000]));
    const bytes = (length: number) =>
      new Uint8Array(length).fill(random.pick([0, random.integer(1, 255), 7]));
    const operations = [
      () => this.create(name),
      () => this.put(name, bytes(random.chance(0.1) ? 900_000 : size())),
      () => this.makeDirectories(name),
      () => this.symlink(name, "a"),
      () => this.write(old, size(), bytes(size() + 1)),
      () => this.write(old, size(), bytes(1)),
      () => this.truncate(old, random.chance(0.3) ? 0 : size()),
      () => this.change(old, { uid: random.integer(0, 2), modifiedNs: BigInt(random.integer(-9, 9)) }),
      () => this.link(old, name),
      () => this.rename(old, name),
      () => this.rename(old, random.pick([old, ...paths]), random.chance(0.5)),
      () => this.remove(old),
      () => this.remove(old),
    ];
    try {
      await random.pick(operations)();
    } catch (error) {
      // The kernel would not send an operation in a directory that another one has just removed.
      const isGone = / created underneath/.test((error as Error).message) &&
        (typeOf(disk.status(parentOf(name))) !== "directory" || paths.some((path) => !disk.status(path)));
      if (!(error instanceof DiskError) && !isGone) throw error;
    }
  }

  #work(work: () => unknown) {
    return () => {
      work();
      this.onChange();
    };
  }
}

export function isRandomExcluded(path: string) {
  return /^\.walraft|(^|\/)(tmp|x\.log)(\/|$)/.test(path);
}

/** @param call runs a function on a node, and may retry it */
export function queriesThrough(call: <T>(work: (node: Node) => Promise<T>) => Promise<T>): ClusterQueries {
  return {
    pageCountOf: (database) =>
      call((node) =>
        node.describeDatabase(database).then(
          ({ pages }) => pages,
          (error) => error.code === "database_not_found" ? undefined : Promise.reject(error),
        )
      ),
    query: (database, sql, parameters) =>
      call(async (node) => {
        const options = {
          level: "linearizable",
          timeoutMs: 3_000,
          format: "json",
          rowShape: "objects",
        } as const;
        const { fields } = await node.query({ database, sql, parameters, ...options });
        const { rows } = JSON.parse(`{${new TextDecoder().decode(fields.bytes)}}`);
        return rows.map((row: object) =>
          Object.fromEntries(Object.entries(row).map(([name, cell]) => [name, decodeValue(cell)]))
        );
      }),
  };
}

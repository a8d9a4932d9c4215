/** Replicates a native SQLite file through `Mounts`, by comparing its pages after each script. */
import { ok } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { DatabaseSync } from "node:sqlite";
import { databasesIn } from "../../core/base/mounts/mount_options_text.ts";
import { pageSizeOf } from "../../core/pages/database_header.ts";
import type {
  MountCommitPart,
  MountedState,
  MountRecord,
  MountRequest,
  Mounts,
} from "../../core/service/mounts.ts";
import type { NodeCluster } from "./node_cluster.ts";

export const CALL_MS = 5_000;

export function mountRequest(holder: string, ...names: string[]): MountRequest {
  const named = names.slice(1).map((database) => ({ path: `${database}.db`, database }));
  const databases = names.map((name) => ({ name, mayCreate: true }));
  return {
    key: `key of ${holder}`,
    holder,
    databases,
    directory: { database: names[0]!, excludes: [], named },
  };
}

/** The options `--replicate data.db=shop --files files --exclude '*.log' --exclude /cache`. */
export const RECORD: MountRecord = {
  database: "files",
  excludes: ["*.log", "/cache"],
  named: [{ path: "data.db", database: "shop" }],
};

export function directoryRequest(holder: string, directory = RECORD): MountRequest {
  return { ...mountRequest(holder, ...databasesIn(directory)), directory };
}

/** Starts a mount with `RECORD`, whose two databases each get a table `t`. */
export async function mountDirectory(mounts: Mounts): Promise<Record<"shop" | "files", MountedFile>> {
  const { owner } = await mounts.acquireMount(directoryRequest("web1"), CALL_MS);
  await mounts.recordMount(owner, RECORD, CALL_MS);
  const [shop, files] = [new MountedFile(mounts, owner, "shop"), new MountedFile(mounts, owner, "files")];
  for (const file of [files, shop]) {
    file.bytes = await file.download();
    if (file.bytes.length === 0) await file.commit("CREATE TABLE t (x)");
  }
  return { shop, files };
}

/** Returns a node's mount calls, each of which advances the clock until it ends. The default node is the leader. */
export function mountsOf(cluster: NodeCluster, id?: number): Mounts {
  const node = () => cluster.node(id ?? cluster.leaderId);
  return {
    acquireMount: (...given) => cluster.finish(node().acquireMount(...given)),
    renewMount: (...given) => cluster.finish(node().renewMount(...given)),
    recordMount: (...given) => cluster.finish(node().recordMount(...given)),
    accessMount: (...given) => cluster.finish(node().accessMount(...given)),
    releaseMount: (...given) => cluster.finish(node().releaseMount(...given)),
    fenceMount: (...given) => cluster.finish(node().fenceMount(...given)),
    readMount: (...given) => cluster.finish(node().readMount(...given)),
    commitMount: (...given) => cluster.finish(node().commitMount(...given)),
  };
}

/** Returns the file after native SQLite has run the script. It has a Unicode `lower()`, and a function `twice()`. */
export function afterScript(file: Uint8Array, sql: string): Uint8Array {
  const directory = Deno.makeTempDirSync();
  try {
    Deno.writeFileSync(`${directory}/app.db`, file);
    const sqlite = new DatabaseSync(`${directory}/app.db`, { defensive: false } as object);
    sqlite.function("lower", { deterministic: true }, (text) => String(text).toLowerCase());
    sqlite.function("twice", { deterministic: true }, (value) => 2 * Number(value));
    sqlite.exec(`PRAGMA synchronous = OFF; ${sql}`);
    sqlite.close();
    return Deno.readFileSync(`${directory}/app.db`);
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
}

export class MountedFile {
  bytes: Uint8Array = new Uint8Array(0);
  state!: MountedState;

  constructor(public mounts: Mounts, readonly owner: string, readonly database: string) {}

  static async open(mounts: Mounts, database = "main", holder = "web1"): Promise<MountedFile> {
    const { owner } = await mounts.acquireMount(mountRequest(holder, database), CALL_MS);
    const file = new MountedFile(mounts, owner, database);
    file.bytes = await file.download();
    return file;
  }

  async fence(): Promise<MountedState> {
    return this.state = await this.mounts.fenceMount(this.owner, this.database, CALL_MS);
  }

  renew(): Promise<void> {
    return this.mounts.renewMount(this.owner, CALL_MS);
  }

  release(): Promise<void> {
    return this.mounts.releaseMount(this.owner, CALL_MS);
  }

  /** Gets a new fence, and reads every page. */
  async download(): Promise<Uint8Array> {
    const { owner, database } = this;
    const { version, pageCount, pageSize } = await this.fence();
    const bytes = new Uint8Array(pageCount * pageSize);
    const countMax = 2 ** 20 / pageSize;
    for (let first = 1; first <= pageCount; first += countMax) {
      const read = { owner, database, version, first, count: Math.min(countMax, pageCount - first + 1) };
      bytes.set(await this.mounts.readMount(read, CALL_MS), (first - 1) * pageSize);
    }
    return bytes;
  }

  async assertStored(): Promise<void> {
    ok(Buffer.compare(await this.download(), this.bytes) === 0, "the cluster has different pages");
  }

  /** Returns a transaction without sending it. It omits new pages that contain only zeros. */
  partsFor(change: string | Uint8Array, partBytes = 2 ** 20): MountCommitPart[] {
    const after = typeof change === "string" ? afterScript(this.bytes, change) : change;
    const pageSize = pageSizeOf(after)!;
    const pageCount = after.length / pageSize;
    const before = Buffer.concat([this.bytes], after.length);
    const pageOf = (file: Uint8Array, page: number) => file.subarray((page - 1) * pageSize, page * pageSize);
    const changed = Array.from({ length: pageCount }, (_, at) => at + 1)
      .filter((page) => Buffer.compare(pageOf(before, page), pageOf(after, page)) !== 0);
    const { owner, database, state: { fence, version } } = this;
    const common = { owner, database, fence, version, pageSize, pageCount };
    const parts: MountCommitPart[] = [];
    while (changed.length > 0) {
      const pageNumbers = changed.splice(0, partBytes / pageSize);
      const pages = new Uint8Array(Buffer.concat(pageNumbers.map((page) => pageOf(after, page))));
      parts.push({ ...common, number: parts.length, isLast: changed.length === 0, pageNumbers, pages });
    }
    return parts;
  }

  async send(...parts: MountCommitPart[]): Promise<void> {
    for (const part of parts) {
      this.state = { ...this.state, version: await this.mounts.commitMount(part, CALL_MS) };
    }
  }

  /** @param change a script, or the new file */
  async commit(change: string | Uint8Array, partBytes?: number): Promise<void> {
    const after = typeof change === "string" ? afterScript(this.bytes, change) : change;
    await this.send(...this.partsFor(after, partBytes));
    this.bytes = after;
  }
}

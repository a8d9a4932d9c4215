/**
 * A `NodeCluster` with an archive. Tests restore from the archive and compare the result with the live
 * database byte for byte.
 */
import { ok } from "node:assert/strict";
import type { ArchiveOptions } from "../../core/archive/archive_options.ts";
import { unpackFile } from "../../core/archive/files/unpack_file.ts";
import { decodeHeader, type LtxHeader } from "../../core/archive/ltx/header.ts";
import { parseFileName } from "../../core/archive/names.ts";
import type { ObjectChunks, ObjectStore } from "../../core/archive/object_store.ts";
import { restoreDatabase } from "../../core/archive/restore_database.ts";
import { NodeError } from "../../core/base/errors.ts";
import { readWholeFile } from "../../core/log/replace_file.ts";
import type { Node } from "../../core/node/node.ts";
import type { ArchiveStatus } from "../../core/service/cluster.ts";
import type { AsOf } from "../../core/service/sql.ts";
import { MemoryObjectStore } from "./memory_object_store.ts";
import { NodeCluster, type NodeTuning } from "./node_cluster.ts";
import { SimDisk } from "./sim_disk.ts";

export const TABLE = "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT)";

/** Returns SQL that inserts rows. Twenty rows take about five pages. */
export const addRows = (count = 20): string =>
  `WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count}) INSERT INTO t (name) SELECT hex(randomblob(500)) FROM n`;

export const SHORT_PERIODS = {
  windowsMs: [3_000, 12_000],
  leaseRenewalMs: 2_000,
  mergedKeepMs: 30_000,
  checkMs: 86_400_000,
};
const STEP_MS = 25;

/**
 * An object store whose writes can be delayed or failed by a test. A write can fail either before or after it
 * takes effect.
 */
export class DisturbedStore extends MemoryObjectStore {
  beforePut: (name: string) => void | Promise<void> = () => {};
  afterPut: (name: string) => void = () => {};

  override async put(name: string, parts: ObjectChunks, timeMs: number): Promise<boolean> {
    await this.beforePut(name);
    const isWritten = await super.put(name, parts, timeMs);
    this.afterPut(name);
    return isWritten;
  }
}

export function failStore(reason: string): never {
  throw new NodeError("archive_failed", `Cannot write to memory: ${reason}`);
}

/**
 * Asserts that two databases are identical. `deepStrictEqual` is not used, because it would need minutes and
 * gigabytes to describe a difference.
 */
export function assertSameBytes(actual: Uint8Array, expected: Uint8Array, what = "the database"): void {
  ok(
    Buffer.compare(actual, expected) === 0,
    `${what} differs: it has ${actual.length} bytes, and the expected one has ${expected.length}`,
  );
}

export class ArchivingCluster implements AsyncDisposable {
  readonly store: DisturbedStore;
  /** The options for any nodes that are started later. */
  readonly tuning: { -readonly [Key in keyof NodeTuning]: NodeTuning[Key] };
  cluster!: NodeCluster;

  constructor(archive: Partial<ArchiveOptions>, tuning: NodeTuning) {
    this.store = archive.store as DisturbedStore ?? new DisturbedStore();
    const options = {
      everyMs: 1_000,
      keepMs: 30 * 86_400_000,
      requestsPerSecond: 200,
      periods: SHORT_PERIODS,
    };
    this.tuning = { ...tuning, archive: { ...options, ...archive, store: this.store as ObjectStore } };
  }

  static async start(
    size: number,
    archive: Partial<ArchiveOptions> = {},
    tuning: NodeTuning = {},
    seed = 1,
  ): Promise<ArchivingCluster> {
    const archiving = new ArchivingCluster(archive, tuning);
    archiving.cluster = await NodeCluster.start(size, archiving.tuning, seed);
    return archiving;
  }

  get leader(): Node {
    return this.cluster.leader!.node;
  }

  get status(): ArchiveStatus {
    return this.leader.member.group.archive.status!;
  }

  get wallMs(): number {
    return this.cluster.network.clock.wallMs();
  }

  /** Returns a database's archive files with their headers. */
  files(
    database = "main",
  ): (LtxHeader & { readonly name: string; readonly level: number; readonly bytes: number })[] {
    return [...this.store.objects].flatMap(([name, { bytes }]) => {
      const file = parseFileName(name);
      return file?.database === database
        ? [{ ...decodeHeader(bytes), name, level: file.level, bytes: bytes.length }]
        : [];
    }).sort((a, b) => a.last - b.last || a.level - b.level);
  }

  /** Restores a database and returns its bytes. Without `asOf`, it restores the latest state. */
  async restored(database = "main", asOf?: AsOf): Promise<Uint8Array> {
    const disk = new SimDisk({ seed: 1 });
    const unpack = ({ ltx, into }: { ltx: string; into: string }) =>
      Promise.try(() => unpackFile(disk, ltx, into));
    const { length } = this.store.requests;
    await restoreDatabase(
      { store: this.store, disk, unpack },
      { database, asOf, into: "db", nowMs: this.wallMs },
    );
    this.store.requests.length = length;
    return readWholeFile(disk, "db") as Uint8Array;
  }

  async live(database = "main"): Promise<Uint8Array> {
    const { chunks } = await this.cluster.finish(this.leader.backup(database, 10_000));
    return new Uint8Array(Buffer.concat(await this.cluster.finish(Array.fromAsync(chunks))));
  }

  write(sql: string, database = "main"): Promise<unknown> {
    return this.cluster.execute(sql, database, this.leader.nodeId);
  }

  wait(milliseconds: number): Promise<void> {
    return this.cluster.advance(milliseconds, STEP_MS);
  }

  until(condition: () => boolean): Promise<void> {
    return this.cluster.until(condition, STEP_MS);
  }

  /** Waits until the leader reports that everything published so far is archived. */
  async settle(): Promise<void> {
    await this.until(() => this.cluster.leader?.node.isReady() === true);
    const sinceMs = this.wallMs;
    await this.wait(STEP_MS);
    await this.until(() => this.status.problem === undefined && this.wallMs - this.status.behindMs > sinceMs);
  }

  async assertArchiveMatches(database = "main"): Promise<void> {
    await this.settle();
    assertSameBytes(await this.restored(database), await this.live(database));
  }

  events(name: string): Record<string, unknown>[] {
    return this.cluster.events.filter((event) => event.name === name).map(({ facts }) => facts);
  }

  /**
   * Advances the wall clock and waits for the next archive check to finish. By default, the clock advances by
   * one day.
   */
  async check(aheadMs = SHORT_PERIODS.checkMs): Promise<Record<string, unknown>> {
    const { length } = this.events("archive_checked");
    this.cluster.network.clock.stepWall(aheadMs);
    await this.until(() => this.events("archive_checked").length > length);
    return this.events("archive_checked").at(-1)!;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster.close();
  }
}

import { assert } from "../../base/assert.ts";
import { Abort } from "../../base/async/abort.ts";
import { NodeError } from "../../base/errors.ts";
import type { Milliseconds, NodeId } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock, Disk } from "../../base/ports.ts";
import { countOwn, type Holder, isWithinFairShare } from "../../base/resources/fair_share.ts";
import type { Database, View } from "../../pages/database.ts";
import { type EncodedFields, KEEPALIVE_PART, type Spooling } from "../../sql/values.ts";
import type { PartReceiver, PoolQuery } from "../pool/job.ts";
import type { PoolOptions } from "../pool/pool_options.ts";
import { spillQuotaError } from "../scheduling/spilled_bytes.ts";
import { SpoolFile } from "./spool_file.ts";

export interface SpooledResultsDeps {
  readonly disk: Disk;
  readonly nodeId: NodeId;
  /** A random number, so that ids issued before a restart do not match new results. */
  readonly firstId: number;
  readonly clock: Pick<Clock, "nowMs">;
  readonly sizeQuota: PoolOptions["sizeQuota"];
  /** See `SqlPool.read`. */
  readonly read: (view: View, query: PoolQuery) => Promise<EncodedFields>;
}

export type SpooledQuery = Omit<PoolQuery & { readonly kind?: undefined }, "deadlineMs" | "timeoutMs">;

interface Spool {
  readonly database: Database;
  readonly tokenId: string | undefined;
  /** Called whenever a part is written or read. */
  readonly onProgress: () => void;
  /** Undefined until the first part arrives. */
  file: SpoolFile | undefined;
  nextPart: number;
  /** When the result was last used, or Infinity while its query or a read is running. */
  usedMs: Milliseconds;
}

/** The results that this node holds on disk because they do not fit in memory. See "Large results" in README.md. */
export class SpooledResults {
  readonly #deps: SpooledResultsDeps;
  readonly #spools = new Map<number, Spool>();
  /** The files from `openFile`. Closed ones are removed when the capacity is checked. */
  #lent: (Holder & { readonly file: SpoolFile })[] = [];
  #lastId: number;
  #fileCount = 0;

  constructor(deps: SpooledResultsDeps) {
    this.#deps = deps;
    this.#lastId = deps.firstId;
  }

  /**
   * Runs a query to completion and stores its rows. The caller may close the view afterward.
   * @param onProgress called whenever a part is written or read
   */
  async run(
    view: View,
    query: SpooledQuery,
    { stallMs, totalMs }: Spooling,
    onProgress: () => void = () => {},
  ): Promise<EncodedFields> {
    const { clock, nodeId, read } = this.#deps;
    const { database } = view;
    const { signal, tokenId } = query;
    this.#requireCapacity({ database: database.name, tokenId });
    const id = ++this.#lastId;
    const spool: Spool = { database, tokenId, onProgress, file: undefined, nextPart: 0, usedMs: Infinity };
    this.#spools.set(id, spool);
    const stop = new Abort();
    const abort = (): void => stop.abort();
    if (signal?.aborted === true) abort();
    signal?.addEventListener("abort", abort);
    let failure: unknown;
    const onPart: PartReceiver = (part, bytes) => {
      try {
        if (!this.#spools.has(id)) throw this.#gone();
        return failure === undefined ? this.#add(spool, part, bytes) : undefined;
      } catch (error) {
        failure ??= error;
        return void abort();
      }
    };
    const parts = {
      stallMs,
      renewingBytes: LIMITS.spoolRenewalFactor * database.pageCount * database.pageSize,
    };
    try {
      const deadlineMs = clock.nowMs() + totalMs;
      const fields = await read(view, {
        ...query,
        parts,
        onPart,
        deadlineMs,
        timeoutMs: stallMs,
        signal: stop,
      });
      // The query may have finished before it noticed the abort.
      if (failure !== undefined) throw failure;
      if (spool.file === undefined) {
        this.close(id);
        return fields;
      }
      spool.usedMs = clock.nowMs();
      return { ...fields, spooled: { holder: nodeId, id, partCount: spool.file.partCount } };
    } catch (error) {
      this.close(id);
      throw failure ?? error;
    } finally {
      signal?.removeEventListener("abort", abort);
    }
  }

  /**
   * Returns an empty file, which counts as a result until the caller closes it.
   * @throws NodeError `queue_full`, `disk_full`
   */
  openFile(holder: Holder): SpoolFile {
    this.#requireCapacity(holder);
    const file = new SpoolFile(this.#deps.disk, ++this.#fileCount);
    this.#lent.push({ ...holder, file });
    return file;
  }

  #requireCapacity(holder: Holder): void {
    this.#lent = this.#lent.filter(({ file }) => !file.isClosed);
    const spools = this.#spools.values().map(({ database, tokenId }) => ({
      database: database.name,
      tokenId,
    }));
    const all = [...spools, ...this.#lent];
    const size = all.length;
    const value = LIMITS.spooledResultsMax;
    if (isWithinFairShare(value, size, countOwn(all, holder))) return;
    throw new NodeError(
      "queue_full",
      `Cannot return a large result: ${size} others are in progress on node ${this.#deps.nodeId}, which allows ` +
        `${value}, and half as many for one token in one database; try again later, or add a LIMIT`,
      { limit: { name: "spooledResultsMax", value } },
    );
  }

  #add(spool: Spool, part: number, bytes: Uint8Array): Promise<void> | undefined {
    const { database } = spool;
    // A query starts over if its executor is preempted or killed.
    if (part === 0) {
      spool.file?.close();
      spool.file = new SpoolFile(this.#deps.disk, ++this.#fileCount);
    }
    assert(spool.file?.partCount === part, () => `Part ${part} of a result arrived out of order`);
    let total = bytes.length;
    for (const other of this.#spools.values()) {
      if (other.database === database) total += other.file?.bytes ?? 0;
    }
    const rejection = spillQuotaError(database, total, this.#deps.sizeQuota);
    if (rejection !== undefined) throw rejection;
    spool.onProgress();
    return spool.file.add(bytes);
  }

  /** See `Sql.readSpooled`. */
  async read(id: number, part: number): Promise<Uint8Array> {
    const spool = this.#spools.get(id);
    if (spool !== undefined && part === KEEPALIVE_PART) {
      spool.usedMs = Math.max(spool.usedMs, this.#deps.clock.nowMs());
      spool.onProgress();
      return new Uint8Array();
    }
    if (spool?.file === undefined || spool.nextPart !== part || spool.usedMs === Infinity) throw this.#gone();
    spool.usedMs = Infinity;
    try {
      const bytes = await spool.file.read();
      if (bytes === undefined) throw this.#gone();
      spool.usedMs = this.#deps.clock.nowMs();
      spool.onProgress();
      if (++spool.nextPart === spool.file.partCount) this.close(id);
      return bytes;
    } catch (error) {
      this.close(id);
      throw error;
    }
  }

  #gone(): NodeError {
    const value = LIMITS.spoolIdleMsMax;
    return new NodeError(
      "timeout",
      `Cannot return the rest of the result: node ${this.#deps.nodeId} discarded it because the node stopped, or ` +
        `because no rows were read for ${value} ms; run the query again`,
      { limit: { name: "spoolIdleMsMax", value } },
    );
  }

  close(id: number): void {
    this.#spools.get(id)?.file?.close();
    this.#spools.delete(id);
  }

  /** Discards the results whose reader has disappeared, for example with its node. */
  tick(): void {
    for (const [id, { usedMs }] of this.#spools) {
      if (this.#deps.clock.nowMs() - usedMs > LIMITS.spoolIdleMsMax) this.close(id);
    }
  }

  stop(): void {
    for (const id of this.#spools.keys()) this.close(id);
  }
}

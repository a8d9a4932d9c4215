import { ok, strictEqual } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { NodeError } from "../../core/base/errors.ts";
import { LIMITS } from "../../core/base/limits.ts";
import { Lease } from "../../core/mount/lease.ts";
import { MountedDatabase } from "../../core/mount/mounted_database.ts";
import { RemoteDatabase } from "../../core/mount/remote_database.ts";
import type { MountCommitPart, MountRead, Mounts } from "../../core/service/mounts.ts";
import { ManualClock } from "./manual_clock.ts";
import { MountedPager, PAGE_BYTES } from "./mounted_pager.ts";
import { MemoryTemporaryDisk } from "./temporary_disk.ts";

type Call = "acquire" | "renew" | "record" | "release" | "fence" | "read" | "commit" | "committed";

/** One database behind `Mounts`, with scripted failures. The simulator runs the same callers on real nodes. */
export class MemoryMounts implements Mounts {
  readonly clock = new ManualClock();
  readonly ports = { cluster: this, clock: this.clock };
  readonly disk = new MemoryTemporaryDisk();
  readonly calls: Call[] = [];
  /** Each hook runs before its call, and `committed` runs before the last part's response. */
  readonly hooks: Partial<Record<Call, () => unknown>> = {};
  file = new Uint8Array(0);
  version = 0;
  #fence = 0;
  #parts: MountCommitPart[] = [];

  fail(call: Call, code: NodeError["code"], times = 1) {
    this.hooks[call] = () => times-- > 0 && Promise.reject(new NodeError(code, code));
  }

  count(call: Call) {
    return this.calls.filter((each) => each === call).length;
  }

  /** Advances the clock until the work ends. */
  async finish<T>(work: T | Promise<T>, stepMs = 100) {
    let isDone = false;
    Promise.allSettled([work]).then(() => isDone = true);
    for (await setImmediate(); !isDone; await setImmediate()) {
      ok(this.clock.nowMs() < 600_000, "The work did not end");
      this.clock.advance(stepMs);
    }
    return await work;
  }

  async open(cachePages = 4) {
    const lease = new Lease(this.ports, await this.acquireMount(), this.clock.nowMs());
    return new MountedDatabase(await RemoteDatabase.open(lease, "app", cachePages * PAGE_BYTES), this.disk);
  }

  /** Returns a connection to a table of about 20 pages. */
  async connect(journal: "wal" | "delete") {
    const pager = await MountedPager.open(await this.open());
    await pager.run(
      `CREATE TABLE t (x); INSERT INTO t VALUES (printf('%.20000c', 'a')); PRAGMA journal_mode = ${journal}`,
    );
    return pager;
  }

  async acquireMount() {
    await this.#begin("acquire");
    return { owner: "owner", leaseMs: 10_000, followsExpiry: false };
  }

  renewMount() {
    return this.#begin("renew");
  }

  recordMount() {
    return this.#begin("record");
  }

  accessMount() {
    return Promise.resolve(null);
  }

  releaseMount() {
    return this.#begin("release");
  }

  async fenceMount() {
    await this.#begin("fence");
    this.#parts = [];
    const pageCount = this.file.length / PAGE_BYTES;
    return {
      fence: `${++this.#fence}`,
      version: this.version,
      pageSize: pageCount === 0 ? 4_096 : PAGE_BYTES,
      pageCount,
    };
  }

  async readMount({ version, first, count }: MountRead) {
    await this.#begin("read");
    strictEqual(version, this.version);
    ok(count > 0 && count * PAGE_BYTES <= LIMITS.mountPartBytesMax);
    return this.file.slice((first - 1) * PAGE_BYTES, (first - 1 + count) * PAGE_BYTES);
  }

  async commitMount(part: MountCommitPart) {
    await this.#begin("commit");
    ok(
      part.fence === `${this.#fence}` && part.version === this.version && part.number === this.#parts.length,
    );
    ok(part.pages.length > 0 && part.pageNumbers.every((page, i, all) => page > (all[i - 1] ?? 0)));
    this.#parts.push(part);
    if (!part.isLast) return this.version;
    this.file = new Uint8Array(this.file.slice().buffer.transfer(part.pageCount * PAGE_BYTES));
    for (const { pageNumbers, pages } of this.#parts.splice(0)) {
      pageNumbers.forEach((page, i) =>
        this.file.set(pages.subarray(i * PAGE_BYTES, (i + 1) * PAGE_BYTES), (page - 1) * PAGE_BYTES)
      );
    }
    this.version++;
    await this.#begin("committed");
    return this.version;
  }

  async #begin(call: Call) {
    this.calls.push(call);
    await this.hooks[call]?.();
  }
}

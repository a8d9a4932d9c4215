import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { SimDisk } from "../../../tests/support/sim_disk.ts";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { Database } from "../../pages/database.ts";
import type { EncodedFields } from "../../sql/values.ts";
import type { PartReceiver, PoolQuery } from "../pool/job.ts";
import { spillQuotaError } from "../scheduling/spilled_bytes.ts";
import { SpooledResults } from "./spooled_results.ts";

const QUERY = { sql: "SELECT 1", parameters: [], format: "mysql", rowShape: "arrays" } as const;
const COLUMNS: EncodedFields = { format: "mysql", count: 0, bytes: Uint8Array.of(9) };

/** Plays the executor. */
type Produce = (onPart: PartReceiver, query: PoolQuery) => unknown;

class Fixture {
  readonly disk = new SimDisk({ seed: 1 });
  nowMs = 0;
  sizeQuota: number | undefined;
  progressCount = 0;
  database = new Database(0, "", 4_096, true);
  readonly cancel = new AbortController();
  #produce: Produce = () => {};
  readonly spools = new SpooledResults({
    disk: this.disk,
    nodeId: 1,
    firstId: 0,
    clock: { nowMs: () => this.nowMs },
    sizeQuota: () => this.sizeQuota,
    read: async (_view, query) => (await this.#produce(query.onPart!, query), COLUMNS),
  });

  /** Returns the result's id, or 0 if it has no parts. */
  async run(produce: Produce, tokenId?: string): Promise<number> {
    this.#produce = produce;
    const view = this.database.openView();
    const query = { ...QUERY, tokenId, signal: this.cancel.signal };
    const { spooled } = await this.spools.run(
      view,
      query,
      { stallMs: 1, totalMs: 5 },
      () => this.progressCount++,
    );
    return spooled?.id ?? 0;
  }

  async files(): Promise<string[]> {
    await setImmediate();
    return this.disk.list("tmp");
  }
}

const parts = (...all: number[][]): Produce => (onPart) =>
  all.forEach((bytes, part) => onPart(part, Uint8Array.from(bytes)));

Deno.test("a query that starts over replaces its parts, and each part is read once, in order", async () => {
  const fixture = new Fixture();
  const id = await fixture.run((
    ...given
  ) => [parts([7], [7], [7], [7])(...given), parts([1, 2], [3], [])(...given)]);
  const read = async (part: number): Promise<number[]> => [...await fixture.spools.read(id, part)];
  await rejects(read(1), { code: "timeout" });
  deepEqual([await read(0), await read(1), await read(2)], [[1, 2], [3], []]);
  await rejects(read(3), { code: "timeout" });
  deepEqual(await fixture.files(), []);
});

Deno.test("a query fails if any part was not stored, even if its executor finishes", async () => {
  const fixture = new Fixture();
  const crash: Produce = (...given) => {
    parts([1])(...given);
    throw new NodeError("engine_failed", "crashed");
  };
  await rejects(fixture.run(crash), { code: "engine_failed" });
  await rejects(fixture.run((...given) => [fixture.spools.stop(), parts([1])(...given)]), {
    code: "timeout",
  });
  fixture.disk.capacityBytes = LIMITS.diskReserveBytes;
  let isAborted = false;
  const fill: Produce = (
    onPart,
    query,
  ) => [parts([1], [2])(onPart, query), isAborted = query.signal!.aborted];
  await rejects(fixture.run(fill), {
    code: "disk_full",
    message: /need more than \d+ bytes of free disk space/,
  });
  deepEqual([isAborted, await fixture.files()], [true, []]);
});

Deno.test("the executor is paused while the disk is behind", async () => {
  const bytes = new Uint8Array(LIMITS.unsyncedBytesMax);
  await new Fixture().run(async (onPart) => {
    equal(onPart(0, bytes), undefined);
    const synced = onPart(1, bytes);
    ok(synced instanceof Promise);
    await synced;
  });
});

Deno.test("spooled results are limited per node and token, and expire unless they are read", async () => {
  const fixture = new Fixture();
  const run = (tokenId?: string): Promise<number> => fixture.run(parts([1], [2]), tokenId);
  let id = 0;
  for (const [tokenId, countMax] of [["greedy", LIMITS.spooledResultsMax / 2], [undefined, 6]] as const) {
    for (let count = 0; count < countMax; count++) id = await run(tokenId);
    await rejects(run(tokenId), { code: "queue_full" });
  }
  fixture.nowMs = LIMITS.spoolIdleMsMax;
  await fixture.spools.read(id, 0);
  fixture.nowMs += 1;
  fixture.spools.tick();
  equal((await fixture.files()).length, 1);
  await rejects(fixture.spools.read(id - 1, 0), { code: "timeout", message: /run the query again/ });
  await run("greedy");
});

Deno.test("lent files share the limits of results until they are closed", async () => {
  const fixture = new Fixture();
  const { spools } = fixture;
  const files = Array.from(
    { length: LIMITS.spooledResultsMax / 2 },
    () => spools.openFile({ database: fixture.database.name, tokenId: "greedy" }),
  );
  throws(() => spools.openFile({ database: fixture.database.name, tokenId: "greedy" }), {
    code: "queue_full",
  });
  await rejects(fixture.run(parts([1]), "greedy"), { code: "queue_full" });
  spools.close(await fixture.run(parts([1]), "modest"));
  files[0]!.close();
  await fixture.run(parts([1]), "greedy");
  throws(() => spools.openFile({ database: fixture.database.name, tokenId: "greedy" }), {
    code: "queue_full",
  });
});

Deno.test("one database cannot take the places of another, whichever tokens they use", () => {
  for (const tokenOf of [() => undefined, () => "backend", (count: number) => `user ${count}`]) {
    const { spools } = new Fixture();
    throws(() => {
      for (let count = 0;; count++) spools.openFile({ database: "busy", tokenId: tokenOf(count) });
    }, { code: "queue_full" });
    for (let count = 0; count < 3; count++) spools.openFile({ database: "quiet", tokenId: tokenOf(0) });
  }
});

Deno.test("queries that fail or have no parts leave their capacity free", async () => {
  const fixture = new Fixture();
  for (let count = 0; count <= LIMITS.spooledResultsMax; count++) {
    equal(await fixture.run(parts()), 0);
    await rejects(fixture.run(() => Promise.reject(new Error("crashed"))), /crashed/);
  }
});

Deno.test("the quota covers all results of one database, and its error replaces the cancellation", async () => {
  const fixture = new Fixture();
  fixture.sizeQuota = 1;
  const limit = spillQuotaError(fixture.database, Infinity, () => 1)!;
  // The file counts the whole length, but stores nothing.
  const openFile = fixture.disk.openFile.bind(fixture.disk);
  fixture.disk.openFile = (...given) => Object.assign(openFile(...given), { writeAt() {} });
  const half: Produce = (onPart, { signal }) => {
    onPart(0, { length: limit.details.limit!.value / 2 } as Uint8Array);
    if (signal!.aborted) throw new NodeError("cancelled", "The query was canceled");
  };
  await fixture.run(half);
  await rejects(fixture.run(half), { code: limit.code });
  fixture.database = new Database(1, "other", 4_096, true);
  await fixture.run(half);
});

Deno.test("a spooled query gets its caller's time limits and cancellation", async () => {
  const fixture = new Fixture();
  fixture.nowMs = 100;
  await fixture.run((_, { signal, deadlineMs, timeoutMs }) => {
    deepEqual([signal!.aborted, deadlineMs, timeoutMs], [false, 105, 1]);
    fixture.cancel.abort();
    ok(signal!.aborted);
  });
  await fixture.run((_, { signal }) => ok(signal!.aborted));
});

Deno.test("a result that is being written or read neither expires nor permits another read", async () => {
  const fixture = new Fixture();
  const { spools } = fixture;
  const disturb = (): Promise<void> => {
    fixture.nowMs += LIMITS.spoolIdleMsMax + 1;
    spools.tick();
    return rejects(spools.read(1, 0), { code: "timeout" });
  };
  const id = await fixture.run((...given) => {
    parts([1], [2])(...given);
    return disturb();
  });
  const [first] = await Promise.all([spools.read(id, 0), disturb()]);
  fixture.nowMs += LIMITS.spoolIdleMsMax;
  spools.tick();
  deepEqual([...first, ...await spools.read(id, 1)], [1, 2]);
  equal(fixture.progressCount, 4);
});

Deno.test("a result is discarded if a part is missing, a read fails or the node stops", async () => {
  const fixture = new Fixture();
  const { disk, spools } = fixture;
  await rejects(
    fixture.run((onPart) => [0, 2].map((part) => onPart(part, Uint8Array.of(1)))),
    /out of order/,
  );
  const read = spools.read(await fixture.run(parts([1], [2])), 0);
  spools.stop();
  await rejects(read, { code: "timeout" });
  disk.prefetch = () => Promise.reject(new Error("I/O error"));
  await rejects(spools.read(await fixture.run(parts([1], [2])), 0), /I\/O error/);
  deepEqual(await fixture.files(), []);
});

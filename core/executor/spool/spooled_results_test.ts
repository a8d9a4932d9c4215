import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { SimDisk } from "../../../tests/support/sim_disk.ts";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { Database } from "../../pages/database.ts";
import type { EncodedFields } from "../../sql/values.ts";
import type { PartReceiver, PoolQuery } from "../pool/job.ts";
import { SpooledResults } from "./spooled_results.ts";

const QUERY = { sql: "SELECT 1", parameters: [], format: "mysql", rowShape: "arrays" } as const;
const COLUMNS: EncodedFields = { format: "mysql", count: 0, bytes: Uint8Array.of(9) };

/** Plays the executor. */
type Produce = (onPart: PartReceiver, query: PoolQuery) => unknown;

class Fixture {
  readonly disk = new SimDisk({ seed: 1 });
  nowMs = 0;
  #produce: Produce = () => {};
  readonly spools = new SpooledResults({
    disk: this.disk,
    nodeId: 1,
    firstId: 0,
    clock: { nowMs: () => this.nowMs },
    sizeQuota: undefined,
    read: async (_view, query) => (await this.#produce(query.onPart!, query), COLUMNS),
  });

  /** Returns the result's id. */
  async run(produce: Produce, tokenId?: string): Promise<number> {
    this.#produce = produce;
    const view = new Database(0, "", 4_096, true).openView();
    const { spooled } = await this.spools.run(view, { ...QUERY, tokenId }, { stallMs: 1, totalMs: 1 });
    return spooled!.id;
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
  for (const tokenId of ["greedy", undefined]) {
    for (let count = 0; count < LIMITS.spooledResultsMax / 2; count++) id = await run(tokenId);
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

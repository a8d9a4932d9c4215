import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { ArchivedStates } from "../../tests/support/archived_states.ts";
import { MemoryObjectStore } from "../../tests/support/memory_object_store.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { SimDisk } from "../../tests/support/sim_disk.ts";
import type { AsOf } from "../service/sql.ts";
import { unpackFile } from "./files/unpack_file.ts";
import { type ArchiveFile, fileName, parseFileName } from "./names.ts";
import { restoreDatabase, type RestoredDatabase } from "./restore_database.ts";
import { restorableNumbers } from "./restore_plan.ts";

const INTO = "tmp/shop.db";

class Bench {
  readonly random: SeededRandom;
  readonly store = new MemoryObjectStore();
  readonly shop = new ArchivedStates(this.store, "shop");
  readonly disk: SimDisk;

  /** The time between consecutive states. */
  readonly stepMs: number;

  constructor(seed: number, stepMs = 1000) {
    this.random = new SeededRandom(seed);
    this.stepMs = stepMs;
    this.disk = new SimDisk({ seed });
    this.disk.makeDirectory("tmp");
  }

  /** Adds states. State n has log index 10 × n. */
  async change(count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const number = this.shop.last + 1;
      await this.shop.change(this.random, this.stepMs * number, 10 * number);
    }
  }

  restore(asOf?: AsOf): Promise<RestoredDatabase> {
    return restoreDatabase(
      {
        store: this.store,
        disk: this.disk,
        unpack: ({ ltx, into }) => Promise.resolve(unpackFile(this.disk, ltx, into)),
      },
      { database: "shop", asOf, clusterHash: 7, into: INTO },
    );
  }

  get restored(): Uint8Array {
    const file = this.disk.openFile(INTO, "read");
    const bytes = new Uint8Array(file.size());
    file.readAt(bytes, 0);
    file.close();
    return bytes;
  }

  spoil(name: string): void {
    const object = this.store.objects.get(name)!;
    const bytes = object.bytes.slice();
    bytes[bytes.length - 20]! ^= 1;
    this.store.objects.set(name, { ...object, bytes });
  }
}

Deno.test("restoreDatabase() restores the last state at or before a point in time and leaves no other files", async () => {
  const bench = new Bench(1);
  await bench.change(9);
  for (
    const [asOf, number] of [
      [undefined, 9],
      [{ wallMs: 99_000 }, 9],
      [{ wallMs: 4000 }, 4],
      [{ wallMs: 4999 }, 4],
      [{ index: 70 }, 7],
      [{ index: 69 }, 6],
    ] as const
  ) {
    const { last, timeMs, damaged } = await bench.restore(asOf);
    deepStrictEqual([last, timeMs, damaged.size], [number, 1000 * number, 0]);
    deepStrictEqual(bench.restored, bench.shop.bytesOf(number));
    deepStrictEqual(bench.disk.list("tmp"), ["shop.db"]);
  }
});

Deno.test("restoreDatabase() works around a corrupt or missing file and reports it", async () => {
  const bench = new Bench(2);
  await bench.change(6);
  const merged = await bench.shop.write(1, 2, 5);
  const snapshot = await bench.shop.write(9, 1, 4);
  bench.spoil(snapshot);
  deepStrictEqual([...(await bench.restore({ wallMs: 5000 })).damaged.keys()], [snapshot]);
  deepStrictEqual(bench.restored, bench.shop.bytesOf(5));
  bench.spoil(merged);
  deepStrictEqual([...(await bench.restore({ wallMs: 5000 })).damaged.keys()], [snapshot, merged]);
  deepStrictEqual(bench.restored, bench.shop.bytesOf(5));
  strictEqual((await bench.restore()).isOlder, false, "other files cover the same changes");
  const fifth = fileName("shop", { level: 0, first: 5, last: 5 });
  bench.store.objects.set(fifth, { bytes: new Uint8Array(0), writtenMs: 0 });
  const { last, damaged, isOlder } = await bench.restore();
  deepStrictEqual([last, isOlder, [...damaged.keys()]], [4, true, [snapshot, merged, fifth]]);
  deepStrictEqual(bench.restored, bench.shop.bytesOf(4));
});

Deno.test("restoreDatabase() flags the state before a gap as older", async () => {
  const bench = new Bench(7);
  await bench.change(6);
  const third = fileName("shop", { level: 0, first: 3, last: 3 });
  bench.store.objects.delete(third);
  const { last, isOlder, damaged } = await bench.restore();
  deepStrictEqual([last, isOlder, [...damaged]], [2, true, [[third, "it is missing"]]]);
  strictEqual((await bench.restore({ wallMs: 2000 })).isOlder, false);
});

Deno.test("restoreDatabase() distinguishes a database that did not exist from one whose files are lost", async () => {
  const bench = new Bench(8);
  const { shop, store } = bench;
  const nameOf = (number: number) => fileName("shop", { level: 0, first: number, last: number });
  await rejects(bench.restore(), { reason: "never" });
  await bench.change(2);
  await rejects(bench.restore({ wallMs: 999 }), { reason: "later" });
  await shop.drop(2500, 25);
  await rejects(bench.restore(), { reason: "dropped" });
  const first = store.objects.get(nameOf(1))!;
  store.objects.delete(nameOf(1));
  await rejects(bench.restore(), { reason: "dropped" }, "its files expire");
  await bench.change(1);
  await rejects(bench.restore(), { reason: "lost" }, "it was recreated");
  store.objects.set(nameOf(1), first);
  bench.spoil(nameOf(3));
  await rejects(bench.restore(), { reason: "lost" }, "only the dropped database is readable");
});

Deno.test("restoreDatabase() needs only one listing for a database with few files", async () => {
  const bench = new Bench(9);
  await bench.change(3);
  await bench.restore();
  deepStrictEqual(bench.store.requests.filter((request) => request.startsWith("list")), ["list shop/"]);
});

Deno.test("restoreDatabase() reports the available time range", async () => {
  const bench = new Bench(3);
  await rejects(bench.restore(), {
    code: "database_not_found",
    message: "Cannot restore shop: memory has no database with that name",
  });
  await bench.change(3);
  await rejects(bench.restore({ wallMs: 999 }), {
    code: "view_expired",
    message: "Cannot restore shop as of 1970-01-01T00:00:00.999Z: memory has it from " +
      "1970-01-01T00:00:01.000Z to 1970-01-01T00:00:03.000Z; choose a later time",
  });
  deepStrictEqual(bench.disk.list("tmp"), []);
});

Deno.test("restoreDatabase() rejects a dropped database but restores its earlier states and its successor", async () => {
  const bench = new Bench(4);
  await bench.change(3);
  await bench.shop.drop(3500, 35);
  const message =
    "Cannot restore shop: it was dropped at 1970-01-01T00:00:03.500Z; its last state in memory is from " +
    "1970-01-01T00:00:03.000Z";
  await rejects(bench.restore(), { code: "database_not_found", message });
  await rejects(bench.restore({ wallMs: 3600 }), { code: "database_not_found" });
  await rejects(bench.restore({ index: 35 }), { code: "database_not_found" });
  strictEqual((await bench.restore({ wallMs: 3400 })).last, 3);
  await bench.change(1);
  strictEqual((await bench.restore()).last, 4);
  await rejects(bench.restore({ wallMs: 3999 }), { code: "database_not_found" });
});

Deno.test("restoreDatabase() does not mistake another cluster's log indexes for this cluster's", async () => {
  const bench = new Bench(5);
  await bench.change(3);
  const next = new ArchivedStates(bench.store, "shop", 8);
  next.states.splice(0, 1, ...bench.shop.states);
  await next.change(bench.random, 4000, 12);
  const restore = (index: number) =>
    restoreDatabase(
      {
        store: bench.store,
        disk: bench.disk,
        unpack: ({ ltx, into }) => Promise.resolve(unpackFile(bench.disk, ltx, into)),
      },
      { database: "shop", asOf: { index }, clusterHash: 8, into: INTO },
    );
  strictEqual((await restore(12)).last, 4);
  await rejects(restore(11), { code: "view_expired", message: /as of index 11: .* specify a time instead$/ });
});

Deno.test("restoreDatabase() finds the nearest complete state with any mix of merged, missing and corrupt files", async () => {
  for (let seed = 100; seed < 160; seed++) {
    const bench = new Bench(seed, 3 * 3_600_000);
    const { random, shop, store } = bench;
    await bench.change(random.integer(2, 40));
    for (let i = 0; i < 8; i++) {
      const last = random.integer(1, shop.last);
      await shop.write(random.integer(1, 3), random.integer(Math.max(1, last - 3), last), last);
      if (i % 3 === 0) await shop.write(9, 1, last);
    }
    const whole: ArchiveFile[] = [];
    for (const name of store.objects.keys()) {
      const chance = random.next();
      if (chance < 0.2) store.objects.delete(name);
      else if (chance < 0.3) bench.spoil(name);
      else whole.push(parseFileName(name)!);
    }
    const number = random.integer(1, shop.last);
    const restored = await bench.restore({ wallMs: bench.stepMs * number }).catch((error) => {
      strictEqual(["view_expired", "database_not_found"].includes(error.code), true, error.stack);
    });
    const nearest = restorableNumbers(whole).findLast((each) => each <= number);
    strictEqual(restored?.last, nearest, `seed ${seed}`);
    const isBehindGap = whole.some(({ last }) => last > (nearest ?? Infinity) && last <= number);
    if (isBehindGap) strictEqual(restored?.isOlder, true, `seed ${seed}`);
    if (nearest !== undefined) deepStrictEqual(bench.restored, shop.bytesOf(nearest), `seed ${seed}`);
  }
});

Deno.test("restoreDatabase() lists only the days around the target time and reads few headers", async () => {
  const bench = new Bench(6, 3_600_000);
  const { store, shop } = bench;
  for (let day = 1; day <= 50; day++) {
    await bench.change(24);
    await shop.write(9, 1, shop.last);
  }
  store.requests.length = 0;
  strictEqual((await bench.restore({ wallMs: 10.5 * 86_400_000 })).last, 252);
  const files = 1 + 12;
  const headers = store.requests.filter((request) => request.startsWith("get")).length - files;
  strictEqual(headers <= 6 + 7, true, `${headers} headers`);
  strictEqual(store.listedCount <= 1_000 + 50 + 3 * 24, true, `${store.listedCount} listed`);
});

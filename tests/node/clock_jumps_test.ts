/** Tests lookups by time in the Raft log and in the archive after the leader's clock has jumped. */
import { deepStrictEqual, rejects } from "node:assert/strict";
import { ArchivingCluster, assertSameBytes } from "../support/archiving_cluster.ts";

const HOUR_MS = 3_600_000;

class History {
  readonly states: { wallMs: number; count: number; bytes: Uint8Array }[] = [];

  constructor(readonly archiving: ArchivingCluster) {}

  static async of(archiving: ArchivingCluster): Promise<History> {
    for (const name of ["main", "idle"]) await archiving.write("CREATE TABLE t (a)", name);
    return new History(archiving);
  }

  /** Jumps the clock, and then inserts and archives rows. It records a time after each one. */
  async insert(jumpMs: number, rows: number): Promise<void> {
    const { archiving, states } = this;
    archiving.cluster.network.clock.stepWall(jumpMs);
    for (let row = 0; row < rows; row++) {
      await archiving.write("INSERT INTO t VALUES (1)");
      await archiving.settle();
      states.push({ wallMs: archiving.wallMs, count: states.length + 1, bytes: await archiving.live() });
      await archiving.wait(1_000);
    }
  }

  count(wallMs: number, database = "main"): Promise<unknown> {
    return this.archiving.cluster.rows(1, "SELECT count(*) FROM t", {
      database,
      level: "as_of",
      asOf: { wallMs },
    });
  }

  async assertExact(...positions: number[]): Promise<void> {
    for (const { wallMs, count, bytes } of positions.map((at) => this.states[at]!)) {
      deepStrictEqual(await this.count(wallMs), [[count]]);
      assertSameBytes(await this.archiving.restored("main", { wallMs }), bytes);
    }
  }

  async assertAmbiguous(wallMs: number): Promise<void> {
    const error = { code: "view_expired", message: /clock jump makes that time ambiguous/ };
    await rejects(this.count(wallMs), error);
    await rejects(this.archiving.restored("main", { wallMs }), error);
  }
}

const start = () => ArchivingCluster.start(1, {}, { retainMs: 20_000 * HOUR_MS });

for (const jumpMs of [30_000, 2 * HOUR_MS, 9_000 * HOUR_MS, -30_000, -2 * HOUR_MS]) {
  Deno.test(`times stay exact after one write under a clock that is off by ${jumpMs} ms`, async () => {
    await using archiving = await start();
    const history = await History.of(archiving);
    await history.insert(0, 2);
    await history.insert(jumpMs, 1);
    await history.insert(-jumpMs, 3);
    await history.assertExact(0, 3, 4, 5);
    const duringMs = history.states[2]!.wallMs - jumpMs;
    await history.assertAmbiguous(duringMs);
    deepStrictEqual(await history.count(duringMs, "idle"), [[0]]);
  });
}

Deno.test("a time that occurred twice is ambiguous", async () => {
  await using archiving = await start();
  const history = await History.of(archiving);
  await history.insert(0, 10);
  await history.insert(history.states[4]!.wallMs - archiving.wallMs, 10);
  await history.assertExact(1, 18);
  await history.assertAmbiguous(history.states[7]!.wallMs);
});

Deno.test("the present includes a write under a fast clock, even before the next write", async () => {
  await using archiving = await start();
  const history = await History.of(archiving);
  await history.insert(0, 1);
  await history.insert(HOUR_MS, 1);
  await history.insert(-HOUR_MS, 0);
  deepStrictEqual(await history.count(archiving.wallMs + 1_000), [[2]]);
  await history.assertAmbiguous(archiving.wallMs - 500);
});

Deno.test("a drop under a slow clock keeps the earlier states restorable", async () => {
  await using archiving = await start();
  const history = await History.of(archiving);
  await history.insert(0, 2);
  await history.insert(-HOUR_MS, 0);
  await archiving.cluster.finish(archiving.leader.dropDatabase("main", 10_000));
  await archiving.settle();
  await history.insert(HOUR_MS, 0);
  const { wallMs, bytes } = history.states[0]!;
  assertSameBytes(await archiving.restored("main", { wallMs }), bytes);
});

for (const jumpMs of [HOUR_MS, -HOUR_MS]) {
  Deno.test(`an idle database keeps its history after the clock was off by ${jumpMs} ms`, async () => {
    await using archiving = await start();
    const history = await History.of(archiving);
    await history.insert(0, 2);
    await history.insert(jumpMs, jumpMs > 0 ? 1 : 0);
    await archiving.wait(3_000);
    await history.insert(-jumpMs, 0);
    await archiving.wait(3_000);
    const correctedMs = archiving.wallMs;
    await archiving.check(48 * HOUR_MS);
    deepStrictEqual(archiving.status.flaw, undefined);
    const last = history.states.at(-1)!;
    history.states.push({ ...last, wallMs: correctedMs + 1.5 * HOUR_MS });
    await history.assertExact(0, history.states.length - 1);
    if (jumpMs > 0) await history.assertAmbiguous(correctedMs);
    await history.insert(0, 1);
    await archiving.assertArchiveMatches();
  });
}

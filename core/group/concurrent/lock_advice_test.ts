import { deepStrictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { Database } from "../../pages/database.ts";
import { LockAdvice } from "./lock_advice.ts";

Deno.test("LockAdvice suggests the setting once a day, if waits are long and keep recurring", async () => {
  const cases = [
    { waitedMs: 50, everyMs: 100, forMs: 120_000, advised: 1 },
    { waitedMs: 50, everyMs: 2_000, forMs: 25 * 3_600_000, advised: 2 },
    { waitedMs: 49, everyMs: 100, forMs: 120_000, advised: 0 },
    { waitedMs: 5_000, everyMs: 1, forMs: 5_000, advised: 0 },
    { waitedMs: 5_000, everyMs: 4_000, forMs: 600_000, advised: 0 },
    { waitedMs: 50, everyMs: 100, forMs: 120_000, advised: 0, isOn: true },
  ];
  for (const each of cases) {
    const [clock, database] = [new ManualClock(), new Database(1, "shop", 512, true)];
    let advised = 0;
    const events = { event: () => void advised++ };
    const advice = new LockAdvice({ clock, events, concurrent: { isOn: () => each.isOn === true } });
    for (let ms = 0; ms < each.forMs; ms += each.everyMs) {
      clock.advance(each.everyMs);
      advice.onGranted(database, clock.nowMs() - each.waitedMs);
    }
    await Promise.resolve();
    deepStrictEqual({ ...each, advised }, each);
  }
});

Deno.test("a leader logs write_lock_contended when transactions keep queuing", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.execute("CREATE TABLE t (a)");
  const begin = () => cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 10_000 });
  let holder = await cluster.finish(begin());
  for (let second = 0; second < 20; second++) {
    const next = begin();
    await cluster.advance(1_000, 250);
    await cluster.finish(holder.rollback());
    holder = await cluster.finish(next);
  }
  await cluster.finish(holder.rollback());
  const advised = cluster.events.filter(({ name }) => name === "write_lock_contended");
  deepStrictEqual(advised.map(({ facts }) => facts.database), ["main"]);
  await cluster.close();
});

import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { MEMORY_BYTES_MIN } from "../../base/resources/memory_budget.ts";
import type { Database } from "../../pages/database.ts";
import { addTally, collect, newTally, p99Of } from "../../sql/statistics/tally.ts";
import { StatementStatistics } from "./statement_statistics.ts";

Deno.test("floods of statements and databases stay within the budget and evict no heavy hitter", () => {
  const statistics = new StatementStatistics({
    clock: { wallMs: () => 0 },
    memory: { totalBytes: MEMORY_BYTES_MIN },
  });
  const newDatabase = () => ({ name: "tenant" }) as Database;
  const [quiet, noisy] = [newDatabase(), Array.from({ length: 20 }, newDatabase)];
  statistics.add(quiet, [newTally(" heavy", 1, 50)]);
  statistics.add(noisy[0]!, [newTally(" heavy", 1, 50_000)]);
  for (let at = 0; at < 20_000; at++) {
    statistics.add(noisy[at % 20]!, [newTally(` unique ${at}`, 1, 100)]);
    statistics.add(newDatabase(), [newTally(" light", 1, 0.1)]);
  }
  const { tables } = statistics;
  ok(tables.values().reduce((sum, { bytes }) => sum + bytes, 0) <= MEMORY_BYTES_MIN / 128);
  for (const database of [quiet, noisy[0]!]) ok(tables.get(database)?.statements.has(" heavy"));
  strictEqual(tables.get(noisy[1]!)?.tally.sum("all", 0).calls, 1_000);
});

Deno.test("merged histograms give the 99th percentile of all runs", () => {
  const [sum, other] = [newTally(""), newTally("")];
  for (let at = 0; at < 980; at++) addTally(sum, newTally("", 1, 0.1));
  for (let at = 0; at < 20; at++) addTally(other, newTally("", 1, at === 0 ? 900 : 10));
  addTally(sum, other);
  ok(Math.abs(p99Of(sum) - 10) < 2);
  strictEqual(p99Of(other), 900);
});

Deno.test("a rare error outlasts a frequent one and a flood of busier databases", () => {
  const statistics = new StatementStatistics({ clock: { wallMs: () => 1 } });
  const quiet = { name: "quiet" } as Database;
  const failure = (message: string) => newTally(" CALL m.p", 1, 0.1, { code: "procedure_failed", message });
  const batch = [failure("rare")];
  collect(batch, failure("frequent"));
  statistics.add(quiet, batch);
  for (let at = 0; at < 100; at++) statistics.add(quiet, [failure("frequent")]);
  for (let at = 0; at < 5_000; at++) statistics.add({ name: "busy" } as Database, [newTally(" a", 1, 500)]);
  strictEqual(statistics.tables.get(quiet)?.failed.at(-1)?.error?.message, "rare");
});

Deno.test("recent figures cover the last 5 to 10 minutes, and totals keep every run", () => {
  let minute = 0;
  const statistics = new StatementStatistics({ clock: { wallMs: () => minute * 60_000 } });
  const database = { name: "shop" } as Database;
  const steps = [[0, 900], [6, 20], [9, 1], [11, 2], [16, 0], [60, 0], [61, 3]] as const;
  const seen = steps.map(([now, ms]) => {
    minute = now;
    statistics.advance();
    if (ms > 0) statistics.addLater(database, [newTally(" a", 1, ms)]);
    const { tally } = statistics.tables.get(database)!.statements.get(" a")!;
    const recent = tally.sum("recent", statistics.interval);
    return [recent.totalMs, p99Of(recent), tally.sum("all", statistics.interval).totalMs].join();
  });
  deepStrictEqual(seen, [
    "900,900,900",
    "920,900,920",
    "921,900,921",
    "23,20,923",
    "2,2,923",
    "0,0,923",
    "3,3,926",
  ]);
});

import { deepStrictEqual } from "node:assert/strict";
import { BusyDatabases } from "./busy_databases.ts";

const round = (databases: ReturnType<BusyDatabases["list"]>) =>
  databases.map(({ name, reads, writes }) => [name, Math.round(reads), Math.round(writes)]);

Deno.test("BusyDatabases reports the last minute's rates, busiest first, and forgets idle databases", () => {
  const databases = new BusyDatabases(0, (name) => name !== "none");
  let nowMs = 0;
  const pass = (seconds: number, act: () => void): void => {
    for (const end = nowMs + seconds * 1_000; nowMs < end; nowMs += 1_000) {
      act();
      databases.tick(nowMs);
    }
  };
  pass(150, () => {
    databases.count("quiet", "reads");
    databases.count("none", "reads");
    for (let count = 0; count < 10; count++) databases.count("shop", "writes");
  });
  deepStrictEqual(round(databases.list(nowMs)), [["shop", 0, 10], ["quiet", 1, 0]]);
  pass(30, () => {});
  deepStrictEqual(round(databases.list(nowMs)).map(([name]) => name), ["shop", "quiet"]);
  pass(120, () => {});
  deepStrictEqual(databases.list(nowMs), []);
});

Deno.test("BusyDatabases averages over the elapsed time during its first minute", () => {
  const databases = new BusyDatabases(0, () => true);
  for (let count = 0; count < 20; count++) databases.count("shop", "reads");
  deepStrictEqual(databases.list(10_000), [{ name: "shop", reads: 2, writes: 0 }]);
});

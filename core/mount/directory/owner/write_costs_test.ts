import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { withMachines } from "../../../../tests/support/directory_machine.ts";
import { GuardedFiles } from "../../../../tests/support/guarded_files.ts";
import { ManualClock } from "../../../../tests/support/manual_clock.ts";
import { MemoryDirectory } from "../../../../tests/support/memory_directory.ts";
import { emptyDatabasePage } from "../../../pages/database_header.ts";
import { WriteCosts } from "./write_costs.ts";

/** Returns the warnings for batches of 40 kB. */
async function warningsFor(path: string, chunkCount: number, gapsMs: readonly number[]) {
  const clock = new ManualClock();
  const disk = new MemoryDirectory(clock);
  await new GuardedFiles(disk).put("app.db", emptyDatabasePage(4_096));
  const log: string[] = [];
  const costs = new WriteCosts({ clock, disk, report: (message) => log.push(message) });
  for (const gapMs of gapsMs) {
    clock.advance(gapMs);
    costs.noteBatch(new Map([[path, chunkCount]]), 40_000);
  }
  return log;
}

Deno.test("WriteCosts warns once about steady small changes, and names the option that helps", async () => {
  const everySecond = Array(200).fill(1_000);
  deepStrictEqual(await warningsFor("logs/a*.log", 1, everySecond), [
    "Warning: at the last minute's rate, small changes to logs/a*.log add 4 GB a day to each node's Raft log. " +
    "If a successor does not need it, add --exclude '/logs/a\\*.log' with walraft files upload",
  ]);
  match(
    (await warningsFor("app.db-wal", 2, everySecond)).join(),
    /changes to app.db add .* --replicate app.db=DATABASE/,
  );
  strictEqual((await warningsFor("a", 1, [...everySecond, 86_400_000, ...everySecond])).length, 2);
});

Deno.test("WriteCosts ignores uploads, bursts and slow changes", async () => {
  deepStrictEqual(await warningsFor("a", 24, Array(200).fill(1_000)), []);
  deepStrictEqual(await warningsFor("a", 1, [...Array(500).fill(10), 60_000]), []);
  deepStrictEqual(await warningsFor("a", 1, Array(200).fill(2_500)), []);
});

Deno.test("an owner warns about a log that gets a line twice a second", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    await files.put("access", "x".repeat(16_000));
    for (let line = 0; line < 125; line++) {
      await files.write("access", 16_000 + 100 * line, new Uint8Array(100).fill(line + 1));
      await a.sleep(500);
    }
    match(a.log, /^Warning: .* small changes to access add \d GB a day .* --exclude \/access .*\n$/);
  }));

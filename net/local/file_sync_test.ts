import assert from "node:assert/strict";
import { AS_ROWS } from "../../core/base/settings.ts";
import { SystemClock } from "../../core/host/system_clock.ts";
import { FileSync } from "./file_sync.ts";
import type { FileChange, LocalFile } from "./local_file.ts";
import { openMemoryNode } from "./memory_node.ts";
import { testThreadScripts } from "./test_thread_scripts.ts";

Deno.test("a save writes only the changed pages, and keeps failing after one failure", async () => {
  const node = await openMemoryNode(new SystemClock(), testThreadScripts({}, () => ""));
  const counts: number[] = [];
  let failure: Error | undefined;
  const write = ({ pages }: FileChange) => {
    if (failure !== undefined) throw failure;
    counts.push(pages.size);
  };
  const sync = new FileSync(node, "d", { write } as LocalFile);
  const run = async (sql: string) => {
    const statements = [{ sql, parameters: [] }];
    await node.write({ database: "d", kind: "batch", statements, timeoutMs: 60_000, ...AS_ROWS });
    await sync.save();
  };
  try {
    await run("CREATE TABLE large AS SELECT zeroblob(1000000)");
    await run("CREATE TABLE small (x)");
    await run("INSERT INTO small VALUES (1)");
    await run("SELECT 1");
    assert.deepEqual(counts, [246, 2, 2]);
    failure = new Error("The disk is full");
    await assert.rejects(run("DELETE FROM small"), /full/);
    failure = undefined;
    await assert.rejects(sync.save(), /full/);
  } finally {
    await node.stop();
  }
});

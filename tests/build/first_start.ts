import assert from "node:assert/strict";
import { processMemory } from "../../bench/support/process_memory.ts";
import { MEMORY_BYTES_MIN } from "../../core/base/resources/memory_budget.ts";
import { eventually } from "../cluster/process_cluster.ts";
import { freePorts } from "../support/free_ports.ts";

/**
 * Checks that an idle node leaves room for work in the smallest memory budget. Linux only.
 * @param command runs a launcher whose Deno cache is empty
 */
export async function checkFirstStart(command: (args: string[]) => Deno.Command): Promise<void> {
  const port = freePorts(2);
  const addresses = [`--http=127.0.0.1:${port}`, `--raft=127.0.0.1:${port + 1}`];
  const budget = [`--memory=${MEMORY_BYTES_MIN}`, "--processes=0"];
  await using child = command(["serve", "--data=first-start", ...addresses, ...budget]).spawn();
  await eventually("the node is ready", async () => {
    const response = await fetch(`http://127.0.0.1:${port}/readyz`);
    await response.body?.cancel();
    return response.ok;
  });
  const { anonymous } = processMemory(child.pid);
  child.kill("SIGTERM");
  await child.output();
  assert.ok(anonymous < MEMORY_BYTES_MIN / 2, `the idle node uses ${anonymous} bytes`);
}

import { deepStrictEqual, equal } from "node:assert/strict";
import { spawn } from "node:child_process";
import { ProcessPipe } from "../../core/host/process_pipe.ts";
import { SystemClock } from "../../core/host/system_clock.ts";
import { serveNode } from "../../core/service/node_channel.ts";
import { NodeCluster } from "../support/node_cluster.ts";

const PROGRAM = new URL("./node_client.ts", import.meta.url).pathname;

/** Starts a child process and gives it access to the node. */
function start(
  cluster: NodeCluster,
  scenario: string,
): { ended: Promise<number | string>; leave: () => void } {
  const command = ["run", "-A", "--no-check", PROGRAM, scenario];
  const child = spawn(Deno.execPath(), command, { stdio: ["pipe", "pipe", "inherit"] });
  serveNode(cluster.node(1), new ProcessPipe(child.stdout, child.stdin), new SystemClock());
  const ended = new Promise<number | string>((resolve) => {
    child.on("exit", (code, signal) => resolve(code ?? signal ?? ""));
  });
  return { ended, leave: () => child.stdin.end() };
}

/** Advances the node's simulated clock in real time until `response` settles. */
async function inRealTime<T>(cluster: NodeCluster, response: Promise<T>): Promise<T> {
  let isSettled = false;
  const settle = (): void => void (isSettled = true);
  response.then(settle, settle);
  for (let nowMs = performance.now(); !isSettled;) {
    await new Promise((resolve) => setTimeout(resolve, 1));
    const passedMs = Math.floor(performance.now() - nowMs);
    nowMs += passedMs;
    if (passedMs > 0) await cluster.advance(passedMs, passedMs);
  }
  return await response;
}

Deno.test("a child process uses a node over stdio, and each side survives the loss of the other", async () => {
  const cluster = await NodeCluster.start(1);
  const works = start(cluster, "works");
  equal(await inRealTime(cluster, works.ended), 0);

  const dies = start(cluster, "dies");
  equal(await inRealTime(cluster, dies.ended), "SIGKILL");
  // The write lock is released immediately, and the dead process's transaction is rolled back.
  await inRealTime(cluster, cluster.write(1, "INSERT INTO t VALUES ('next')", { timeoutMs: 1_000 }));
  deepStrictEqual(await cluster.rows(1, "SELECT a FROM t WHERE typeof(a) = 'text'"), [["next"]]);

  const asked = Promise.withResolvers<void>();
  cluster.node(1).handleForwarded("never", () => {
    asked.resolve();
    return new Promise(() => {});
  });
  const outlives = start(cluster, "outlives");
  await inRealTime(cluster, asked.promise);
  outlives.leave();
  equal(await outlives.ended, 0);
  await cluster.close();
});

import { deepStrictEqual, doesNotMatch, strictEqual } from "node:assert/strict";
import { eventually } from "../cluster/process_cluster.ts";
import { freePorts } from "../support/free_ports.ts";
import { within } from "../support/waits.ts";

/** SIGUSR1's bit in the masks of /proc/PID/status. */
const SIGUSR1 = 1n << 9n;

/** Whether SIGUSR1 is in one of the named masks of a process. */
export function masksSignal(pid: number | string, ...names: ("SigBlk" | "SigIgn")[]) {
  const status = Deno.readTextFileSync(`/proc/${pid}/status`);
  return names.some((name) =>
    (BigInt(`0x${new RegExp(`${name}:\\t(\\w+)`).exec(status)![1]}`) & SIGUSR1) > 0n
  );
}

function childrenOf(pid: number) {
  return Deno.readTextFileSync(`/proc/${pid}/task/${pid}/children`).split(" ").filter(Boolean).map(Number);
}

/** Returns the node's processes in a process tree, with their roles. */
function processesOf(pid: number): { pid: number; role: string | undefined }[] {
  const role = Deno.readTextFileSync(`/proc/${pid}/cmdline`).match(/\0(serve|serving|executor)\0/)?.[1];
  return [...role === undefined ? [] : [{ pid, role }], ...childrenOf(pid).flatMap(processesOf)];
}

/** Checks that SIGUSR1 has no effect on any process of a node. */
export async function checkDebuggerSignal(program: string, env: Readonly<Record<string, string>>) {
  const directory = await Deno.makeTempDir({ prefix: "walraft-signal-" });
  const port = freePorts(2);
  const addresses = [`--http=127.0.0.1:${port}`, `--raft=127.0.0.1:${port + 1}`];
  const args = ["serve", `--data=${directory}`, "--processes=1", ...addresses];
  const node = new Deno.Command(program, { args, env, clearEnv: true, stdout: "null", stderr: "piped" })
    .spawn();
  const log = new Response(node.stderr).text();
  const write = async () => {
    const response = await fetch(`http://127.0.0.1:${port}/v1/databases/main/execute`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ sql: "CREATE TABLE IF NOT EXISTS t (x)" }),
      signal: AbortSignal.timeout(60_000),
    });
    await response.body?.cancel();
    return response.ok;
  };
  try {
    let processes: ReturnType<typeof processesOf> = [];
    await eventually("each kind of process runs", async () => {
      processes = await write() ? processesOf(node.pid) : [];
      return new Set(processes.map(({ role }) => role)).size === 3;
    });
    // Check the masks first, because an unprotected Deno would open a port that the test does not own.
    const denos = processes.filter(({ pid }) => /deno/.test(Deno.readLinkSync(`/proc/${pid}/exe`)));
    deepStrictEqual(denos.filter(({ pid }) => !masksSignal(pid, "SigBlk", "SigIgn")), []);
    for (const { pid } of processes) Deno.kill(pid, "SIGUSR1");
    await eventually("the node still writes", write);
    const running = processesOf(node.pid).map(({ pid }) => pid);
    deepStrictEqual(processes.filter(({ pid }) => !running.includes(pid)), []);
  } finally {
    node.kill("SIGTERM");
    await within(log, "the node to stop");
    await Deno.remove(directory, { recursive: true });
  }
  strictEqual((await node.status).code, 0);
  doesNotMatch(await log, /Debugger/);
}

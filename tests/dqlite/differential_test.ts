/**
 * Sends the same seeded requests to walraft and to the real dqlite in Debian's `go-dqlite` package, and compares rows,
 * counters and errors. Set `DQLITE_SEEDS` to run more seeds.
 */
import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { skipsTests } from "../support/installed_program.ts";
import { isOnPath, ServerProcesses } from "../../bench/baselines/server_processes.ts";
import { DQLITE } from "../../bench/baselines/wire_systems.ts";
import { eventually } from "../cluster/process_cluster.ts";
import { freePorts } from "../support/free_ports.ts";
import { send, stepsOf } from "./differential_steps.ts";
import { WireClient } from "./wire_client.ts";
import { WireNode } from "./wire_node.ts";

const SEEDS = Number(Deno.env.get("DQLITE_SEEDS") ?? 6);

const hasDqlite = await isOnPath("dqlite-demo") ||
  !skipsTests('dqlite-demo is not installed; run "apt-get install go-dqlite"');

async function open(port: number, name: string): Promise<WireClient & Disposable> {
  const client = await WireClient.connect(port);
  await client.expect("database", { kind: "open", name, flags: 0, vfs: "volatile" });
  return Object.assign(client, { [Symbol.dispose]: () => client.close() });
}

async function startDqlite(servers: ServerProcesses): Promise<number> {
  const port = freePorts(DQLITE.portsPerNode);
  DQLITE.start(servers, servers.directory, port, port, []);
  await eventually("dqlite accepts a write", async () => {
    using client = await open(port, "ready");
    return (await client.exec("CREATE TABLE IF NOT EXISTS t (a)")).kind === "result";
  });
  return port;
}

async function compareSeed(dqlitePort: number, walraftPort: number, seed: number): Promise<void> {
  using dqlite = await open(dqlitePort, `seed${seed}`);
  using walraft = await open(walraftPort, `seed${seed}`);
  const history: string[] = [];
  const kinds = new Set<string>();
  for (const step of stepsOf(seed)) {
    const [expected, actual] = await Promise.all([send(dqlite, step), send(walraft, step)]);
    history.push(
      `${JSON.stringify(step)}\n  dqlite: ${Deno.inspect(expected, { depth: 5, breakLength: Infinity })}`,
    );
    const report = `Seed ${seed}:\n${history.slice(-5).join("\n")}\n  walraft: ${
      Deno.inspect(actual, { depth: 5 })
    }`;
    deepStrictEqual(actual, expected, report);
    kinds.add(expected.kind);
  }
  deepStrictEqual([...kinds].sort(), ["failure", "result", "rows"]);
}

/** Runs a transaction whose read becomes stale before it writes, and then retries it. */
async function conflict(port: number): Promise<void> {
  using first = await open(port, "conflict");
  using second = await open(port, "conflict");
  await first.run("CREATE TABLE counter (n); INSERT INTO counter VALUES (0); BEGIN");
  await first.query("SELECT n FROM counter");
  await second.run("UPDATE counter SET n = n + 1");
  const [code, message] = await first.failure("UPDATE counter SET n = 1");
  strictEqual(code, 517);
  match(message, /^database is locked/);
  await first.run("ROLLBACK; BEGIN; UPDATE counter SET n = n + 1; COMMIT");
  deepStrictEqual(await second.values("SELECT n FROM counter"), [[2]]);
}

Deno.test({
  name: "the dqlite port returns the same rows, counters and errors as dqlite",
  ignore: !hasDqlite,
  fn: async (test) => {
    await using servers = await ServerProcesses.open("dqlite");
    await using wire = await WireNode.start({}, "sqlite-wasm", { isEager: true });
    await using plain = await WireNode.start({}, "sqlite-wasm", { isOff: true });
    const ports = [await startDqlite(servers), wire.server.port] as const;
    for (let seed = 1; seed <= SEEDS; seed++) {
      await test.step(`seed ${seed}, inline`, () => compareSeed(...ports, seed));
      await test.step(`seed ${SEEDS + seed}, in executors`, () =>
        compareSeed(ports[0], plain.server.port, SEEDS + seed));
    }
    await test.step("a conflict", async () => {
      for (const port of ports) await conflict(port);
    });
    deepStrictEqual([...wire.failures, ...plain.failures], []);
  },
});

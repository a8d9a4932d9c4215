/**
 * Runs the unmodified programs from Debian's `go-dqlite` package against a three-node cluster. The tests are
 * skipped with a notice if the programs are not installed.
 */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { skipsTests } from "../support/installed_program.ts";
import { eventually, type NodeProcess, ProcessCluster } from "../cluster/process_cluster.ts";
import { connect } from "../../net/client/mod.ts";
import { TestAuthority } from "../support/certificates.ts";
import { freePorts } from "../support/free_ports.ts";
import { WireClient } from "./wire_client.ts";

/** The ID that dqlite gives to a bootstrap node. */
const BOOTSTRAP_ID = "3297041220608546238";
const BENCHMARK_SECONDS = 2;
const LONG_BENCHMARK_SECONDS = 10;

interface Ended {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

async function run(program: string, args: readonly string[], cwd?: string): Promise<Ended> {
  const { code, stdout, stderr } = await new Deno.Command(program, {
    args: [...args],
    stdin: "null",
    ...(cwd === undefined ? {} : { cwd }),
  }).output();
  const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
  return { code, out: text(stdout), err: text(stderr) };
}

async function isInstalled(program: string): Promise<boolean> {
  try {
    await run(program, ["--help"]);
    return true;
  } catch {
    return !skipsTests(`${program} is not installed; run "apt-get install go-dqlite"`);
  }
}

const hasShell = await isInstalled("dqlite");
const hasBenchmark = await isInstalled("dqlite-benchmark");

/** Runs one command in the dqlite shell and returns its output. */
function shell(cluster: ProcessCluster, line: string, addresses = cluster.protocolAddresses): Promise<Ended> {
  return run("dqlite", ["-s", addresses.join(","), "test.db", line], cluster.directory);
}

async function assertPrints(cluster: ProcessCluster, line: string, expected: string): Promise<void> {
  const { code, out, err } = await shell(cluster, line);
  deepStrictEqual({ line, code, out: out.trimEnd() }, { line, code: 0, out: expected }, err);
}

Deno.test({
  name: "the stock dqlite shell works against three nodes, including after kill -9 of the leader",
  ignore: !hasShell,
  fn: async (test) => {
    await using cluster = await ProcessCluster.serving("dqlite");
    const addresses = cluster.protocolAddresses;

    await test.step("it finds the leader through any node and lists the members", async () => {
      const leader = (await cluster.leader()).protocolAddress;
      await assertPrints(cluster, ".leader", leader);
      const { out } = await shell(cluster, ".cluster");
      const lines = out.trim().split("\n").map((line) => line.split("|"));
      deepStrictEqual(
        lines.map(([, address, role]) => `${address} ${role}`).sort(),
        addresses.map((a) => `${a} voter`).sort(),
      );
      for (const address of addresses) {
        const alone = await shell(cluster, ".leader", [address]);
        strictEqual(alone.out.trim(), leader, alone.err);
      }
    });

    await test.step("it creates tables, writes typed values and reads them", async () => {
      await assertPrints(
        cluster,
        "CREATE TABLE t (i INTEGER PRIMARY KEY, f FLOAT, s TEXT, b BLOB, dt DATETIME, bo BOOLEAN)",
        "",
      );
      await assertPrints(
        cluster,
        "INSERT INTO t VALUES (1, 1.5, 'é, ''quoted''', x'6869', '2024-01-02 03:04:05', 1)",
        "",
      );
      await assertPrints(cluster, "INSERT INTO t (i, dt, bo) VALUES (9007199254740993, 1700000000, 0)", "");
      await assertPrints(cluster, "SELECT i, f, s FROM t WHERE i = 1", "1|1.5|é, 'quoted'");
      await assertPrints(cluster, "SELECT i, f FROM t WHERE i > 1", "9007199254740993|<nil>");
      await assertPrints(cluster, "SELECT dt, bo FROM t WHERE i = 1", "2024-01-02 03:04:05 +0000 UTC|true");
      await assertPrints(
        cluster,
        "SELECT bo, typeof(dt), unixepoch(dt, 'unixepoch') FROM t WHERE i > 1",
        "false|integer|1700000000",
      );
      await assertPrints(cluster, "UPDATE t SET s = 'changed'", "");
      await assertPrints(cluster, "DELETE FROM t WHERE i > 1", "");
      await assertPrints(cluster, "SELECT s, count(*) FROM t", "changed|1");
      const { code, err } = await shell(cluster, "INSERT INTO t (i) VALUES (1)");
      ok(code !== 0);
      match(err, /UNIQUE constraint failed: t\.i/);
      match((await shell(cluster, "SELEC 1")).err, /near "SELEC": syntax error/);
    });

    await test.step("it dumps a database to a file", async () => {
      const { code, err } = await shell(cluster, `.dump ${addresses[1]} test.db`);
      strictEqual(code, 0, err);
      const file = await Deno.readFile(`${cluster.directory}/test.db`);
      strictEqual(new TextDecoder().decode(file.subarray(0, 15)), "SQLite format 3");
      ok(file.length >= 8192);
    });

    await test.step("it shows member roles and sets weights", async () => {
      const [follower] = await cluster.followers();
      const address = (follower as NodeProcess).protocolAddress;
      await assertPrints(cluster, `.describe ${address}`, `${address}|0|0`);
      strictEqual((await shell(cluster, `.weight ${address} 7`)).code, 0);
      await assertPrints(cluster, `.describe ${address}`, `${address}|0|7`);
      const leader = await WireClient.connect((await cluster.leader()).protocolPort);
      const { nodes } = await leader.expect("nodes", { kind: "cluster", format: 1 });
      const nodeId = nodes.find((node) => node.address === address)?.nodeId ?? 0;
      const shown = async () => {
        const { out } = await shell(cluster, ".cluster");
        return out.trim().split("\n").find((line) => line.includes(address))?.split("|")[2];
      };
      for (const [role, name] of [[1, "stand-by"], [2, "spare"], [0, "voter"]] as const) {
        await leader.expect("empty", { kind: "assign", nodeId, role });
        strictEqual(await shown(), name);
        await assertPrints(cluster, "SELECT s FROM t", "changed");
      }
      await assertPrints(cluster, `.describe ${address}`, `${address}|0|7`);
      strictEqual((await shell(cluster, `.weight ${address} 0`)).code, 0);
      leader.close();
    });

    await test.step("followers respond with not leader, and a leadership transfer redirects clients", async () => {
      const database = connect(cluster.nodes.map(({ url }) => url), { database: "test.db" });
      strictEqual((await database.first<{ n: number }>("SELECT count(*) AS n FROM t"))?.n, 1);
      const [follower] = await cluster.followers();
      const other = await WireClient.connect((follower as NodeProcess).protocolPort);
      deepStrictEqual(await other.failure("SELECT 1"), [10250, "not leader"]);
      deepStrictEqual(await other.failure("COMMIT"), [10250, "not leader"]);
      const leader = await WireClient.connect((await cluster.leader()).protocolPort);
      await leader.expect("database", { kind: "open", name: "test.db", flags: 0, vfs: "" });
      await leader.run("BEGIN; INSERT INTO t (s) VALUES ('lost')");
      const to = await other.expect("nodes", { kind: "cluster", format: 1 });
      const target = to.nodes.find(({ address }) => address === (follower as NodeProcess).protocolAddress);
      await leader.expect("empty", { kind: "transfer", nodeId: target?.nodeId ?? 0 });
      deepStrictEqual(await leader.failure("INSERT INTO t (s) VALUES ('alone')"), [10250, "not leader"]);
      strictEqual((await database.execute("UPDATE t SET s = 'changed'")).changes, 1);
      strictEqual((await leader.expect("node", { kind: "leader" })).address, target?.address);
      for (const client of [leader, other]) client.close();
    });

    await test.step("it finds the new leader, which has all acknowledged writes", async () => {
      const killed = await cluster.leader();
      await killed.kill();
      await eventually("another node responds", async () => {
        const { code, out } = await shell(cluster, "SELECT s FROM t");
        return code === 0 && out.trim() === "changed";
      });
      ok((await shell(cluster, ".leader")).out.trim() !== killed.protocolAddress);
      await assertPrints(cluster, "INSERT INTO t (s) VALUES ('after')", "");
      await assertPrints(cluster, "SELECT count(*) FROM t", "2");
    });

    await test.step("it removes a member", async () => {
      const gone = cluster.nodes.find((node) => !node.isRunning) as NodeProcess;
      const { code, err } = await shell(cluster, `.remove ${gone.protocolAddress}`);
      strictEqual(code, 0, err);
      strictEqual((await shell(cluster, ".cluster")).out.trim().split("\n").length, 2);
    });
  },
});

/**
 * Prepares a directory for the benchmark. The benchmark starts its own dqlite node and asks that node for the
 * cluster members. `info.yaml` makes the node appear to be an existing single-node cluster. `cluster.yaml`
 * lists the walraft nodes, so that they receive the statements.
 */
async function prepareBenchmark(directory: string, own: string, addresses: readonly string[]): Promise<void> {
  await Deno.mkdir(`${directory}/${own}`, { recursive: true });
  await Deno.writeTextFile(
    `${directory}/${own}/info.yaml`,
    `Address: ${own}\nID: ${BOOTSTRAP_ID}\nRole: 0\n`,
  );
  const members = addresses.map((address, index) => `- Address: ${address}\n  ID: ${index + 1}\n  Role: 0\n`);
  await Deno.writeTextFile(`${directory}/${own}/cluster.yaml`, members.join(""));
}

/**
 * Reads the benchmark's result files. Returns the number of calls and the number of failures, each summed
 * over all workers.
 */
async function readResults(directory: string): Promise<{ calls: number; failures: number }> {
  let calls = 0;
  let failures = 0;
  for await (const { name } of Deno.readDir(directory)) {
    const text = await Deno.readTextFile(`${directory}/${name}`);
    calls += Number(/^n (\d+)$/m.exec(text)?.[1]);
    failures += Number(/^n_err (\d+)$/m.exec(text)?.[1]);
  }
  return { calls, failures };
}

Deno.test({
  name: "the stock dqlite-benchmark runs against three nodes, including during kill -9 of the leader",
  ignore: !hasBenchmark || !hasShell,
  fn: async () => {
    await using cluster = await ProcessCluster.serving("dqlite");
    const workers = 8;
    let seconds = BENCHMARK_SECONDS;
    const benchmark = async (directory: string): Promise<{ calls: number; failures: number }> => {
      const own = `127.0.0.1:${freePorts(1)}`;
      await prepareBenchmark(directory, own, cluster.protocolAddresses);
      const args = [
        "--db",
        own,
        "--driver",
        "--cluster",
        own,
        "--dir",
        directory,
        "--workload",
        "kvreadwrite",
      ];
      const ended = await run("dqlite-benchmark", [
        ...args,
        "--workers",
        `${workers}`,
        "--duration",
        `${seconds}`,
        "--cluster-timeout",
        "10",
      ]);
      strictEqual(ended.code, 0, ended.err);
      return await readResults(`${directory}/${own}/results`);
    };
    let quiet = await benchmark(`${cluster.directory}/quiet`);
    // The number of calls depends on the machine, so a busy machine gets a longer run.
    if (quiet.calls < workers * 20) {
      seconds = LONG_BENCHMARK_SECONDS;
      quiet = await benchmark(`${cluster.directory}/longer`);
    }
    ok(quiet.calls >= workers, JSON.stringify(quiet));
    // A worker's last call may fail because the benchmark's deadline interrupts it.
    ok(quiet.failures <= workers * 2, `no call fails in a healthy cluster: ${JSON.stringify(quiet)}`);

    const before = Number((await lastRowid(cluster)).out);
    // The leader may die after the first call, so the run must outlast an election and the driver's backoff.
    seconds = LONG_BENCHMARK_SECONDS;
    const disturbed = benchmark(`${cluster.directory}/disturbed`);
    await eventually("it writes again", async () => Number((await lastRowid(cluster)).out) > before);
    await (await cluster.leader()).kill();
    const { calls } = await disturbed;
    ok(calls >= workers, `${calls} calls`);
    await eventually("the new leader has the rows", async () => {
      const { code, out } = await lastRowid(cluster);
      return code === 0 && Number(out) > before;
    });
  },
});

Deno.test({
  name: "the stock dqlite shell connects over TLS with a client certificate",
  ignore: !hasShell,
  fn: async () => {
    using authority = await TestAuthority.create();
    await using cluster = await ProcessCluster.empty(["--tls-ca", authority.file]);
    const node = cluster.addNode();
    const files = await authority.sign(node.name);
    node.authority = authority.text;
    node.extra.push("--tls-cert", files.certificate, "--tls-key", files.key);
    node.listen("dqlite");
    node.start();
    await cluster.ready();
    const { certificate, key } = await authority.sign("admin", "client");
    await Deno.writeTextFile(certificate, authority.text, { append: true });
    const tls = ["-c", certificate, "-k", key];
    const { code, out, err } = await run("dqlite", [
      "-s",
      node.protocolAddress,
      ...tls,
      "main",
      "SELECT 'over TLS'",
    ]);
    deepStrictEqual([code, out], [0, "over TLS\n"], err);
  },
});

/** Every run of the benchmark draws from the same sequence of keys, so a later run may only replace rows. */
function lastRowid(cluster: ProcessCluster): Promise<Ended> {
  return run("dqlite", [
    "-s",
    cluster.protocolAddresses.join(","),
    "benchmark",
    "SELECT max(rowid) FROM model",
  ]);
}

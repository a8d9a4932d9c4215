/** Tests MySQL and libSQL clients across upgrades from earlier releases. */
import { deepStrictEqual, doesNotMatch, match, strictEqual } from "node:assert/strict";
import { PacketClient } from "../mysql/packet_client.ts";
import {
  PEOPLE,
  type Program,
  PROGRAM_0_2,
  PROGRAM_0_3,
  PROGRAM_0_4,
  runProgram,
} from "../mysql/upgrade_programs.ts";
import {
  extractRelease,
  RELEASE_0_12,
  RELEASE_0_2,
  RELEASE_0_3,
  RELEASE_0_4,
  RELEASE_0_8,
  testReleases,
} from "./older_program.ts";
import { eventually, type NodeProcess, PRESENT_PROGRAM, ProcessCluster } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";

const FLAGS = ["--exit-with-parent", "--readers=1"];

/** Starts a cluster of an earlier release in which each node also serves MySQL clients. */
function fromRelease(
  name: string,
  commit: string,
  size: number,
  body: (cluster: ProcessCluster, program: string) => Promise<void>,
): void {
  testReleases(name, [commit], async ({ program }) => {
    await using cluster = await ProcessCluster.empty(FLAGS, program);
    for (let i = 0; i < size; i++) cluster.addNode().listen("mysql");
    for (const node of cluster.nodes) node.start();
    await cluster.ready();
    await body(cluster, program);
  });
}

async function connect(node: NodeProcess): Promise<PacketClient & Disposable> {
  const client = await PacketClient.connect(node.protocolPort);
  strictEqual(await client.logIn("anyone"), 0);
  return Object.assign(client, { [Symbol.dispose]: () => client.close() });
}

async function replace(cluster: ProcessCluster, node: NodeProcess, program: string): Promise<void> {
  await node.stop();
  node.program = program;
  node.start();
  await cluster.ready();
}

async function compat(node: NodeProcess, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await walraft(["compat", "--url", node.url, ...words]);
  strictEqual(code, 0, stderr);
  return stdout;
}

async function run(node: NodeProcess, program: Program): Promise<void> {
  using client = await connect(node);
  await runProgram(client, program);
}

for (
  const [commit, program, kept] of [
    [RELEASE_0_2, PROGRAM_0_2, "unknown"],
    [RELEASE_0_3, PROGRAM_0_3, "unknown"],
    [RELEASE_0_4, PROGRAM_0_4, "0.4"],
  ] as const
) {
  fromRelease("a program runs unchanged after an upgrade", commit, 1, async (cluster) => {
    const [node] = cluster.nodes as [NodeProcess];
    await run(node, [[PEOPLE], ...program]);
    // The second start must not mistake the new table for a trace of release 0.4.
    for (const table of ["a", "b"]) {
      await replace(cluster, node, PRESENT_PROGRAM);
      await run(node, [...program, ["SELECT @@walraft_release", kept], [`CREATE TABLE ${table} (n INT)`]]);
    }
  });
}

fromRelease("a marked table shows that a cluster also ran 0.4", RELEASE_0_3, 1, async (cluster) => {
  const [node] = cluster.nodes as [NodeProcess];
  await replace(cluster, node, (await extractRelease(RELEASE_0_4)).program);
  await run(node, [[PEOPLE]]);
  match(await compat(node, "main", "--mysql-unmarked-tables", "checked"), /^main .* checked$/m);
  await replace(cluster, node, PRESENT_PROGRAM);
  await run(node, [["SELECT @@walraft_release, '1' || '0'", "0.4|1"], ...PROGRAM_0_4]);
});

fromRelease("compatibility settings apply from the first statement", RELEASE_0_2, 1, async (cluster) => {
  const [node] = cluster.nodes as [NodeProcess];
  const duplicateCodes = async (): Promise<string[]> => {
    const stmt = { sql: "INSERT INTO t VALUES ('aB')" };
    const requests = [{ type: "execute", stmt }, { type: "sequence", ...stmt }, { type: "close" }];
    const { results } = (await node.request("POST", "/v2/pipeline", { requests })).body;
    const single = (await node.request("POST", "/v1/execute", { stmt })).body;
    return [results[0].error.code, results[1].error.code, single.code];
  };
  {
    using client = await connect(node);
    await client.run(
      "CREATE TABLE t (a VARCHAR(2) UNIQUE)",
      "INSERT INTO t VALUES ('aB')",
      "CREATE DATABASE other",
    );
  }
  const before = await duplicateCodes();
  await compat(node, "main", "--mysql-dialect", "sqlite");
  await compat(node, "--libsql-unique-code", "SQLITE_CONSTRAINT", "--mysql-sql-mode", "pipes_as_concat");
  await replace(cluster, node, PRESENT_PROGRAM);

  using client = await connect(node);
  const results = (): Promise<unknown> => client.rows("SELECT 5 / 2, '1' || '0'");
  deepStrictEqual([await results(), await duplicateCodes()], [[["2", "10"]], before]);
  await client.run("USE other");
  deepStrictEqual(await results(), [["2.5000", "10"]]);
  await client.run("SET walraft_dialect = sqlite");
  deepStrictEqual(await results(), [["2", "10"]]);
  await client.run("SET walraft_dialect = DEFAULT");

  // A change reaches open connections.
  match(await compat(node, "--remove"), /^main +sqlite( +-){4}$/m);
  await compat(node, "--release", "0.5");
  deepStrictEqual(await results(), [["2.5000", "1"]]);
  deepStrictEqual(await duplicateCodes(), before.map(() => "SQLITE_CONSTRAINT_UNIQUE"));
});

fromRelease("compat --remove works on an older node, also after a drop", RELEASE_0_12, 1, async (cluster) => {
  const [node] = cluster.nodes as [NodeProcess];
  await node.execute("CREATE TABLE t (a)");
  await compat(node, "main", "--mysql-dialect", "sqlite", "--libsql-errors", "libsql");
  await node.request("DELETE", "/v1/databases/main");
  await compat(node, "gone", "--mysql-dialect", "sqlite");
  for (const database of ["main", "gone"]) await compat(node, database, "--remove");
  await replace(cluster, node, PRESENT_PROGRAM);
  doesNotMatch(await compat(node), /^(?:main|gone) /m);
});

/**
 * The default translation of each statement uses a function or collation that release 0.3 lacks. These
 * statements must therefore be translated specifically for that release.
 */
const STATEMENTS = [
  "INSERT INTO t (name, price, at) VALUES ('Émile', 0.30 - 0.10, '2026-01-02T03:04:05.000Z')",
  "UPDATE t SET price = price * 3 + '1', at = DATE_ADD(at, INTERVAL 1 DAY), name = CONCAT(name, '') WHERE name = 'Émile'",
  "INSERT INTO t (name, price) SELECT UPPER(name), price / 3 FROM t ORDER BY name LIMIT 1",
  "SELECT name, SUM(price), AVG(price), MAX(at) FROM t WHERE name LIKE 'É%' AND at > '2026-01-01' GROUP BY name ORDER BY name",
  "SELECT SUBSTRING_INDEX(name, 'm', 1), JSON_OBJECT('a', price), CAST(price AS CHAR), DATEDIFF(at, '2026-01-01') FROM t",
  "DELETE FROM t WHERE price / 7 > 0 OR name REGEXP 'm'",
];

fromRelease(
  "no MySQL statement fails in a rolling upgrade or downgrade",
  RELEASE_0_3,
  3,
  async (cluster, older) => {
    const [first, second, third] = cluster.nodes as [NodeProcess, NodeProcess, NodeProcess];
    /** Runs the statements through every node. Statements in a transaction run on the leader. */
    const work = async (leader: NodeProcess): Promise<void> => {
      const to = (await leader.request("GET", "/v1/cluster")).body.node_id;
      await eventually("the node leads", async () => {
        await leader.request("POST", "/v1/cluster/transfer", { to });
        return await cluster.leader() === leader;
      });
      for (const node of cluster.nodes) {
        using client = await connect(node);
        await client.run(...STATEMENTS, "BEGIN", ...STATEMENTS, "COMMIT");
      }
    };
    const foldsUnicode = async (client: PacketClient): Promise<boolean> =>
      await client.value("SELECT 'É' = 'é'") === "1";
    {
      using client = await connect(first);
      await client.run(
        "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(20), price DECIMAL(10,2), at DATETIME)",
      );
    }
    await replace(cluster, third, PRESENT_PROGRAM);
    // This prepared statement outlives the upgrade and the start of the downgrade.
    using client = await connect(third);
    const update = await client.prepare("UPDATE t SET price = price / 3 WHERE name = ?");
    const unchanged = { changes: 0, insertId: 0 };
    for (const leader of [first, third]) {
      await work(leader);
      deepStrictEqual([await update("Zoë"), await foldsUnicode(client)], [unchanged, false]);
    }
    for (const node of [first, second]) await replace(cluster, node, PRESENT_PROGRAM);
    await eventually("the upgrade is complete", () => foldsUnicode(client));
    strictEqual(await client.value("SELECT @@walraft_release"), "0.3");
    await work(first);
    deepStrictEqual(await update("Zoë"), unchanged);
    await replace(cluster, first, older);
    await work(first);
    deepStrictEqual([await update("Zoë"), await foldsUnicode(client)], [unchanged, false]);
  },
);

fromRelease(
  "statement options and idempotency keys work at each step of an upgrade",
  RELEASE_0_8,
  2,
  async (cluster) => {
    const [first, second] = cluster.nodes as [NodeProcess, NodeProcess];
    await run(first, [
      ["CREATE TABLE t (id INT PRIMARY KEY, day DATE)"],
      ["CREATE TABLE log (id INT)"],
      ["CREATE TABLE old (id INT)"],
      ["CREATE TRIGGER gone AFTER DELETE ON t FOR EACH ROW INSERT INTO log VALUES (OLD.id)"],
    ]);
    // Each of these would fail if it ran again.
    const keyed = [
      "/*mysql*/INSERT INTO t VALUES (1, NULL)",
      '/*dqlite quoted_strings*/INSERT INTO t VALUES (2, "2020-01-02")',
      "DROP/*rebuild*//*filled %7B%22filled%22%3A%5B%5D%2C%22copies%22%3A%5B%5D%7D*/ TABLE old",
    ];
    const check = async (node: NodeProcess): Promise<unknown> => {
      for (const [at, sql] of keyed.entries()) {
        const { status, body } = await node.execute(sql, [], { "idempotency-key": `key-${at}` });
        strictEqual(status, 200, JSON.stringify(body));
      }
      using client = await connect(node);
      // Only MySQL's rules make REPLACE fire a delete trigger.
      const write = "REPLACE INTO t VALUES (1, '2020-01-02')";
      await client.run("DELETE FROM log", write, "BEGIN", write);
      strictEqual(await client.value("SELECT COUNT(*) FROM log"), "2");
      const typed = await client.query("SELECT MAX(day), SUM(id) / 2 FROM t");
      await client.run("COMMIT");
      return typed;
    };
    const expected = await check(first);
    for (const upgraded of [first, second]) {
      await replace(cluster, upgraded, PRESENT_PROGRAM);
      for (const _ of cluster.nodes) {
        const leader = await cluster.leader();
        for (const node of cluster.nodes) deepStrictEqual(await check(node), expected);
        await leader.request("POST", "/v1/cluster/transfer", {});
        await eventually("the other node leads", async () => await cluster.leader() !== leader);
      }
    }
  },
);

/** Tests MySQL clients across upgrades from earlier releases. */
import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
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
  LAST_RELEASE,
  RELEASE_0_13,
  RELEASE_0_2,
  RELEASE_0_3,
  RELEASE_0_4,
  testReleases,
} from "./older_program.ts";
import { eventually, type NodeProcess, PRESENT_PROGRAM, ProcessCluster } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";

const FLAGS = ["--exit-with-parent", "--readers=1", "--cors-origin=https://*.app.example"];
const UNCONVERTED = 1105;
const IN_ZONE = "SET time_zone = '+02:00'";
const WRITTEN = "2026-01-02 03:04:05";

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

async function command(node: NodeProcess, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await walraft([...words, "--url", node.url]);
  strictEqual(code, 0, stderr);
  return stdout;
}

/** Returns whether the node accepts a login. */
async function logIn(node: NodeProcess): Promise<boolean> {
  const client = await PacketClient.connect(node.protocolPort);
  return await client.logIn("anyone").finally(() => client.close()) === 0;
}

async function allowsSubdomain(node: NodeProcess): Promise<boolean> {
  const response = await fetch(`${node.url}/livez`, { headers: { origin: "https://a.app.example" } });
  await response.body?.cancel();
  return response.headers.has("access-control-allow-origin");
}

/** Stores settings through a node of the last release. */
async function setOld(node: NodeProcess, database: string, settings: object): Promise<void> {
  strictEqual((await node.request("POST", "/v1/compatibility", { database, ...settings })).status, 200);
}

async function run(node: NodeProcess, program: Program): Promise<void> {
  using client = await connect(node);
  await runProgram(client, program);
}

const OLD_PROGRAMS = [
  [RELEASE_0_2, PROGRAM_0_2],
  [RELEASE_0_3, PROGRAM_0_3],
  [RELEASE_0_4, PROGRAM_0_4],
] as const;

for (const [commit, program] of OLD_PROGRAMS) {
  fromRelease(
    "a program and its data keep their meaning through a conversion",
    commit,
    1,
    async (cluster) => {
      const [node] = cluster.nodes as [NodeProcess];
      const stored = async (): Promise<unknown> => {
        using client = await connect(node);
        await client.run(IN_ZONE);
        return await client.rows("SELECT * FROM v");
      };
      await run(node, [[PEOPLE], ...program, [
        "CREATE VIEW v AS SELECT area || phone AS joined, id / 2 AS half, seen FROM p",
      ]]);
      const before = await stored();
      await replace(cluster, node, PRESENT_PROGRAM);
      deepStrictEqual([await logIn(node), await allowsSubdomain(node)], [false, false]);

      const { code, stdout, stderr } = await walraft(["compat", "--convert", "--url", node.url]);
      match(
        stdout + stderr,
        /gain access:\n +--cors-origin https:\/\/\*\.app\.example on node 1\n.*pass --yes/,
      );
      deepStrictEqual([code, await logIn(node)], [1, false]);

      await command(node, "compat", "--convert", "--yes");
      deepStrictEqual([await stored(), await allowsSubdomain(node)], [before, true]);
      await run(node, program);
    },
  );
}

fromRelease(
  "a backup keeps its mark, before and after a conversion",
  RELEASE_0_13,
  1,
  async (cluster) => {
    const first = cluster.nodes[0]!;
    const read = (database: string, expected: string | number): Program => [
      [IN_ZONE],
      [`SELECT at FROM ${database}.t`, expected],
    ];
    await setOld(first, "shop", { release: "0.4" });
    await run(first, [
      ["CREATE DATABASE shop"],
      ["USE shop"],
      [IN_ZONE],
      ["CREATE TABLE t (at TIMESTAMP NULL)"],
      [`INSERT INTO t VALUES ('${WRITTEN}')`],
    ]);
    await replace(cluster, first, PRESENT_PROGRAM);
    await run(first, read("shop", UNCONVERTED));
    const directory = await Deno.makeTempDir();
    try {
      await command(first, "backup", "shop", `${directory}/before.db`);
      await command(first, "compat", "--convert", "--yes");
      await command(first, "backup", "shop", `${directory}/after.db`, "--level", "stale");
      for (const name of ["before", "after"]) {
        await command(
          first,
          "restore",
          name,
          `${directory}/${name}.db`,
        );
      }
    } finally {
      await Deno.remove(directory, { recursive: true });
    }
    await run(first, [...read("shop", WRITTEN), ...read("after", WRITTEN), ...read("before", UNCONVERTED)]);
    await command(first, "compat", "before", "--convert", "--yes");
    await run(first, read("before", WRITTEN));
  },
);

/** These statements use many of walraft's own functions and collations. */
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
  LAST_RELEASE,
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
      deepStrictEqual(await update("Zoë"), unchanged);
    }
    for (const node of [first, second]) await replace(cluster, node, PRESENT_PROGRAM);
    await work(first);
    deepStrictEqual(await update("Zoë"), unchanged);
    await replace(cluster, first, older);
    await work(first);
    deepStrictEqual(await update("Zoë"), unchanged);
  },
);

fromRelease(
  "statement options and idempotency keys work at each step of an upgrade",
  LAST_RELEASE,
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
    const keyed = ["INSERT INTO t VALUES (1, NULL)", "DROP TABLE old"];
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

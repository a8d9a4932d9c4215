/** Tests the current version with clients and data directories from earlier releases. */
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { connect } from "../../net/client/mod.ts";
import { freePorts } from "../support/free_ports.ts";
import { COVERED_RELEASES, FIRST_RELEASE, releaseStep, testReleases } from "./older_program.ts";
import { type NodeProcess, PRESENT_PROGRAM, ProcessCluster } from "./process_cluster.ts";

// deno-lint-ignore no-explicit-any walraft/no-any -- the module's types belong to another version
type OldModule = any;

/** Exercises the client's documented API, using the release's own copy of the client. */
async function useClient(
  { connect, sql, isWalraftError }: OldModule,
  urls: readonly string[],
): Promise<void> {
  const client = connect(urls);
  const db = client.database("main");
  await db.execute("CREATE TABLE city (name TEXT, people INTEGER, b BLOB, r REAL)");
  const batch = await db.batch([
    sql`INSERT INTO city VALUES (${"Oslo"}, ${709_037}, ${new Uint8Array([1, 2])}, ${{ real: 3 }})`,
    { sql: "INSERT INTO city (name, people) VALUES (?, ?)", params: ["Big", 2n ** 60n] },
    "SELECT count(*) AS n FROM city",
  ]);
  deepEqual([batch.results[0].changes, batch.results[2].rows], [1, [{ n: 2 }]]);
  const { rows, columns, index } = await db.query("SELECT * FROM city WHERE people < ?", [1e6]);
  deepEqual(rows, [{ name: "Oslo", people: 709_037, b: new Uint8Array([1, 2]), r: 3 }]);
  deepEqual(columns, ["name", "people", "b", "r"]);
  deepEqual(await db.first(sql`SELECT people FROM city WHERE name = ${"Big"}`), { people: 2n ** 60n });
  const arrays = await db.query("SELECT :a, $b", { a: 1, b: "x" }, { rows: "arrays" });
  deepEqual(arrays.rows, [[1, "x"]]);
  for (const level of ["linearizable", "index", "stale"]) {
    deepEqual((await db.query("SELECT count(*) AS n FROM city", [], { level })).rows, [{ n: 2 }], level);
  }
  const once = () => db.execute("INSERT INTO city (name) VALUES ('k')", [], { idempotencyKey: "once" });
  deepEqual([(await once()).replayed, (await once()).replayed], [false, true]);
  deepEqual((await db.query("SELECT count(*) AS n FROM city", [], { asOf: index })).rows, [{ n: 2 }]);
  await rejects(db.execute("SELEC"), (error) => isWalraftError(error, "sql_error"));
  await rejects(db.query("DELETE FROM city"), (error) => isWalraftError(error, "read_only"));
  const file = new Uint8Array(await new Response(db.backup()).arrayBuffer());
  const copy = client.database("copy");
  await copy.restore(file);
  deepEqual(await copy.first("SELECT count(*) AS n FROM city"), { n: 3 });
  ok((await db.checkpoint()).checkpointIndex > 0);
  deepEqual((await client.databases()).map(({ name }: { name: string }) => name).sort(), ["copy", "main"]);
  await client.createDatabase("made");
  await client.dropDatabase("made");
  const { members, leaderId } = await client.cluster();
  const other = members.find(({ id }: { id: number }) => id !== leaderId);
  await client.changeMember(other.id, { weight: 1 });
  ok(client.lastIndex >= index);
  db.close?.();
  await Promise.all(["copy", "main"].map((name) => client.dropDatabase(name)));
}

/** Reads the change feed from a position, if the release has a feed. */
async function useChangeFeed(db: OldModule): Promise<void> {
  if (db.consumers === undefined) return;
  await db.execute("CREATE TABLE t AS SELECT 1 AS a");
  const { position } = await db.consumers.create("reader");
  await db.execute("DELETE FROM t");
  const changes: OldModule[] = await Array.fromAsync(db.changes({ after: position, follow: false }));
  deepEqual(changes.map(({ op }) => op), ["delete"]);
}

/** Exercises the `walraft/wire` client. */
async function useWireClient({ WireDatabase }: OldModule, address: string): Promise<void> {
  const db = new WireDatabase(address, { database: "wire" });
  await db.execute("CREATE TABLE t (a)");
  const { rows } = await db.execute("INSERT INTO t VALUES (?), (?) RETURNING a", [2n ** 60n, "x"]);
  deepEqual(rows, [{ a: 2n ** 60n }, { a: "x" }]);
  const { results } = await db.batch(["DELETE FROM t WHERE a = 'x'", "SELECT count(*) AS n FROM t"]);
  deepEqual([results[0].changes, results[1].rows], [1, [{ n: 1 }]]);
  deepEqual(await db.first("SELECT :a AS a", { a: 1.5 }), { a: 1.5 });
  db.close();
}

Deno.test("clients of older versions work with current nodes", async (test) => {
  const port = freePorts(1);
  await using cluster = await ProcessCluster.empty(["--exit-with-parent"]);
  const first = cluster.addNode();
  first.extra.push("--wire", `127.0.0.1:${port}`);
  cluster.addNode();
  for (const node of cluster.nodes) node.start();
  await cluster.ready();
  // The upgrade tests cover small log indexes.
  await connect(first.url).beginIndexRange();
  for (const commit of COVERED_RELEASES) {
    await releaseStep(test, commit, async ({ directory }) => {
      await useClient(await import(`${directory}/net/client/mod.ts`), cluster.nodes.map(({ url }) => url));
      const wire = JSON.parse(await Deno.readTextFile(`${directory}/deno.json`)).exports?.["./wire"];
      if (wire === undefined) return;
      await useWireClient(await import(`${directory}/${wire}`), `127.0.0.1:${port}`);
      await connect(first.url).dropDatabase("wire");
    });
  }
  // This comes last, because the feed's history would stop the checkpoints above.
  for (const commit of COVERED_RELEASES) {
    await releaseStep(test, commit, async ({ directory }) => {
      const old: OldModule = await import(`${directory}/net/client/mod.ts`);
      await useChangeFeed(old.connect(first.url).database(`feed-${commit}`));
    });
  }
});

testReleases(
  "a 0.1 data directory accepts its original options, with warnings",
  [FIRST_RELEASE],
  async ({ program: older }) => {
    await using cluster = await ProcessCluster.empty(["--exit-with-parent", "--cluster-secret=short"], older);
    for (let i = 0; i < 3; i++) cluster.addNode().start();
    await cluster.ready();
    const [node] = cluster.nodes as [NodeProcess];
    equal((await node.execute("CREATE TABLE t (a)")).status, 200);
    // Upgrade and then downgrade, one node at a time.
    for (const program of [PRESENT_PROGRAM, older]) {
      for (const each of cluster.nodes) {
        await each.stop();
        if (each.program === PRESENT_PROGRAM) await assertWarnings(each);
        each.program = program;
        each.start();
        await cluster.ready();
        equal((await each.execute("INSERT INTO t VALUES (1)")).status, 200);
      }
    }
    deepEqual((await node.query("SELECT count(*) FROM t")).body.rows, [[6]]);
    await node.stop();
    node.program = PRESENT_PROGRAM;
    node.start();
    await cluster.ready();
    // Simulates a request forwarded by a proxy.
    const forwarded = { "x-forwarded-for": "203.0.113.7" };
    equal((await node.request("GET", "/v1/cluster", undefined, forwarded)).status, 200);
    await node.stop();
    await assertWarnings(node);
    Deno.removeSync(`${node.dataDirectory}/options-as-in-0.1`);
    node.start();
    equal((await node.ended()).code, 2, "without the marker file, the node must reject the old options");
  },
);

async function assertWarnings(node: NodeProcess): Promise<void> {
  const said = (await node.printed).split("\n").filter((line) => line.includes(" old_folder_accepted "));
  equal(said.length, 3, said.join("\n"));
  for (const option of ["openssl rand -hex 32", "--allow-old-members=false", "--insecure http"]) {
    ok(said.some((line) => line.includes(option)), option);
  }
}

/** Tests the current version with the last release's client. */
import { deepEqual, ok, rejects } from "node:assert/strict";
import { connect } from "../../net/client/mod.ts";
import { LAST_RELEASE, testReleases } from "./older_program.ts";
import { PRESENT_PROGRAM, ProcessCluster } from "./process_cluster.ts";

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
  ok((await db.checkpoint({ mode: "full" })).checkpointIndex > 0);
  deepEqual((await client.databases()).map(({ name }: { name: string }) => name).sort(), ["copy", "main"]);
  await client.createDatabase("made");
  await client.dropDatabase("made");
  const { members, leaderId } = await client.cluster();
  const other = members.find(({ id }: { id: number }) => id !== leaderId);
  await client.changeMember(other.id, { weight: 1 });
  ok(client.lastIndex >= index);
  db.close();
  await Promise.all(["copy", "main"].map((name) => client.dropDatabase(name)));
}

async function useChangeFeed(db: OldModule): Promise<void> {
  await db.execute("CREATE TABLE t AS SELECT 1 AS a");
  const { position } = await db.consumers.create("reader");
  await db.execute("DELETE FROM t");
  const changes: OldModule[] = await Array.fromAsync(db.changes({ after: position, follow: false }));
  deepEqual(changes.map(({ op }) => op), ["delete"]);
}

testReleases("the last release's client works with current nodes", [LAST_RELEASE], async ({ directory }) => {
  await using cluster = await ProcessCluster.start(2, ["--exit-with-parent"]);
  const urls = cluster.nodes.map(({ url }) => url);
  // The upgrade tests cover small log indexes.
  await connect(urls).beginIndexRange();
  const released: OldModule = await import(`${directory}/net/client/mod.ts`);
  await useClient(released, urls);
  // This comes last, because the feed's history would stop the checkpoint above.
  await useChangeFeed(released.connect(urls).database("feed"));
});

/** Reads the feed one change at a time, and returns the inserted values or reset reasons, and the last change. */
async function readFeed(db: OldModule, options: object): Promise<{ seen: unknown[]; last: OldModule }> {
  const changes: OldModule[] = await Array.fromAsync(db.changes({ follow: false, limit: 1, ...options }));
  return { seen: changes.map((change) => change.reason ?? change.new.a), last: changes.at(-1) };
}

testReleases(
  "both releases' clients read the change feed of a mixed cluster",
  [LAST_RELEASE],
  async (release) => {
    await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"], release.program);
    const added = cluster.addNode();
    added.program = PRESENT_PROGRAM;
    added.start();
    await cluster.ready();
    const released: OldModule = await import(`${release.directory}/net/client/mod.ts`);
    const writer = connect(cluster.nodes[0]!.url).database("main");
    await writer.execute("CREATE TABLE t (a)");
    await writer.consumers.create("history");
    await writer.execute("INSERT INTO t VALUES (1), (2), (3)");
    const readers: OldModule[][] = [released.connect, connect].map((each) =>
      cluster.nodes.map(({ url }) => each(url, { discover: false }).database("main"))
    );
    const [oldReaders, newReaders] = readers as [OldModule[], OldModule[]];
    for (const first of readers.flat()) {
      deepEqual((await readFeed(first, { after: 0 })).seen, [1, 2, 3]);
      const [{ position, history }] = await Array.fromAsync(
        first.changes({ after: 0, follow: false }),
      ) as OldModule;
      // An upgraded program continues on any node, with whatever it has stored.
      for (const next of oldReaders.includes(first) ? readers.flat() : newReaders) {
        deepEqual((await readFeed(next, { after: position })).seen, [2, 3]);
        deepEqual((await readFeed(next, { after: position, history })).seen, [2, 3]);
      }
    }
    for (const db of newReaders) {
      const { position, history } = (await readFeed(db, { after: 0 })).last;
      deepEqual((await readFeed(db, { after: position.replace(history, "another") })).seen, ["replaced"]);
    }
    for (const [at, db] of readers.flat().entries()) {
      const { position: after } = (await readFeed(db, { after: 0 })).last;
      const feed = db.changes({ after })[Symbol.asyncIterator]();
      for (const value of [10 * at + 10, 10 * at + 11]) {
        const next = feed.next();
        await writer.execute("INSERT INTO t VALUES (?)", [value]);
        deepEqual((await next).value.new, { a: value });
      }
      await feed.return();
    }
    for (const db of [writer, ...readers.flat()]) db.close();
  },
);

/** Restores another cluster's backup with `restore --all`. */
import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { savedOrigin } from "./backup_origin.ts";
import { runRestore } from "./copy_databases.ts";

interface Scene extends Pick<ClientCluster, "client" | "cluster" | "db"> {
  readonly directory: string;
  /** Restores a backup that has these databases, and returns standard error. */
  restore(names: readonly string[], replace: boolean): Promise<string>;
  hasNewRange(): Promise<boolean>;
}

function scene(name: string, retainMs: number | undefined, body: (scene: Scene) => Promise<void>): void {
  Deno.test(`restore --all ${name}`, async () => {
    await using cleanup = new AsyncDisposableStack();
    const directory = cleanup.adopt(
      await Deno.makeTempDir(),
      (path) => Deno.remove(path, { recursive: true }),
    );
    Deno.writeTextFileSync(`${directory}/_walraft.origin`, '{"version":1,"clusterId":"another"}');
    const cluster = await NodeCluster.start(1, {
      retainMs: retainMs ?? 60_000,
      isRetainDefault: retainMs === undefined,
    });
    const { client, db } = new ClientCluster(cluster);
    const restore: Scene["restore"] = async (names, replace) => {
      for (const each of names) {
        using file = new DatabaseSync(`${directory}/${each}.db`);
        file.exec("PRAGMA synchronous = OFF; CREATE TABLE IF NOT EXISTS restored (a)");
      }
      const context = { ...capturedContext(), client };
      await runRestore({ database: undefined, path: directory, replace, timeoutMs: 600_000 }, context);
      return context.output.err;
    };
    const hasNewRange = async (): Promise<boolean> => (await client.cluster()).commitIndex > 2 ** 40;
    await cluster.finish(body({ client, cluster, db, directory, restore, hasNewRange }));
    await cluster.close();
  });
}

const HOUR_MS = 3_600_000;
const KEEPS_MAIN = /keeps its log indexes, because new ones would discard the history of main/;

scene("changes nothing if it rejects every database", 0, async ({ client, db, directory, restore }) => {
  const unchanged = async (work: () => Promise<unknown>): Promise<void> => {
    const { commitIndex } = await client.cluster();
    await rejects(work());
    strictEqual((await client.cluster()).commitIndex, commitIndex);
  };
  Deno.writeTextFileSync(`${directory}/invalid.db`, "not a database");
  await unchanged(() => restore([], true));
  await db.execute("CREATE TABLE t (a)");
  await unchanged(() => restore(["main", "_walraft"], false));
});

scene("starts a new range if it replaces a database, and can be undone", HOUR_MS, async (scene) => {
  const { db, restore, hasNewRange } = scene;
  await db.execute("CREATE TABLE t (a)");
  await db.consumers.create("search");
  await db.execute("INSERT INTO t VALUES (1)");
  const [, to = ""] = /^Warning: [^\n]* kept as database (\S+)\. /.exec(await restore(["main"], true)) ?? [];
  ok(await hasNewRange());
  await db.rollback({ to });
  deepStrictEqual((await db.query("SELECT a FROM t")).rows, [{ a: 1 }]);
});

scene("changes nothing if the node rejects every file", 0, async ({ client, directory, restore }) => {
  await client.setQuota("large", { sizeBytes: 4_096 });
  {
    using file = new DatabaseSync(`${directory}/corrupt.db`);
    file.exec("PRAGMA synchronous = OFF; CREATE TABLE t (a)");
  }
  Deno.writeFileSync(`${directory}/corrupt.db`, Deno.readFileSync(`${directory}/corrupt.db`).fill(7, 4_096));
  const { commitIndex } = await client.cluster();
  await rejects(restore(["large"], false), /2 of 2 databases failed/);
  strictEqual((await client.cluster()).commitIndex, commitIndex);
  await rejects(restore(["valid"], false), /2 of 3 databases failed/);
  ok((await client.describeDatabase("valid")).index > 2 ** 40);
});

scene("keeps the history of a database whose tables were dropped", HOUR_MS, async (scene) => {
  const { client, cluster, db, restore } = scene;
  // The client's idempotency keys would add a table.
  const { index } = await cluster.write(1, "CREATE TABLE t AS SELECT 1 AS a");
  for (const sql of ["DROP TABLE t", "VACUUM"]) await cluster.write(1, sql);
  strictEqual((await client.describeDatabase("main")).pages, 1);
  match(await restore(["shop"], false), KEEPS_MAIN);
  deepStrictEqual((await db.query("SELECT a FROM t", [], { asOf: index })).rows, [{ a: 1 }]);
});

scene("gives up the default history of another database", undefined, async ({ db, restore, hasNewRange }) => {
  for (const sql of ["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]) await db.execute(sql);
  strictEqual(await restore(["shop"], true), "");
  ok(await hasNewRange());
});

scene("keeps the range with --retain 0 only for another database's consumer", 0, async (scene) => {
  const { db, restore, hasNewRange } = scene;
  await db.execute("CREATE TABLE t (a)");
  await db.execute("INSERT INTO t VALUES (1)");
  await db.consumers.create("search");
  match(await restore(["shop"], true), KEEPS_MAIN);
  ok(!await hasNewRange());
  await db.consumers.delete("search");
  strictEqual(await restore([], true), "");
  ok(await hasNewRange());
});

scene("starts a new range if every earlier state is empty", HOUR_MS, async (scene) => {
  const { client, db, restore, hasNewRange } = scene;
  await client.createDatabase("shop");
  await client.createDatabase("other");
  await db.execute("CREATE TABLE early (a)");
  strictEqual(await restore(["shop"], false), "");
  ok(await hasNewRange());
});

Deno.test("version 1 of a backup's origin file stays readable", async () => {
  const directory = await Deno.makeTempDir();
  try {
    strictEqual(await savedOrigin(directory), undefined);
    await Deno.writeTextFile(`${directory}/_walraft.origin`, '{"version":1,"clusterId":"ab"}\n');
    strictEqual((await savedOrigin(directory))?.clusterId, "ab");
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

scene("accepts a database that needs an application's function, and names its index", 0, async (scene) => {
  using file = new DatabaseSync(`${scene.directory}/main.db`);
  file.function("own", { deterministic: true }, (value) => value);
  file.exec("PRAGMA synchronous = OFF; CREATE TABLE t AS SELECT 1 AS a; CREATE INDEX i ON t (own(a))");
  match(await scene.restore([], false), /^Warning: in main, the index i .* function own$/m);
  const { rows, index } = await scene.db.query("SELECT a FROM t");
  deepStrictEqual(rows, [{ a: 1 }]);
  match(String((await scene.db.restoreAsOf(index, { replace: true })).warnings), /the index i/);
});

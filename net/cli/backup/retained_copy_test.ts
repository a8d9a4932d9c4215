/** `restore --replace` in a cluster that has history but no archive. */
import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import type { Client } from "../../client/mod.ts";
import { runRestore } from "./copy_databases.ts";
import { restorePast } from "./restore_past.ts";

interface Scene {
  readonly client: Client;
  /** Replaces a database with a file that holds the value, and returns standard error. */
  restore(database: string, value: string): Promise<string>;
  valueOf(database: string): Promise<unknown>;
}

const timeoutMs = 600_000;
const copyIn = (warning: string): string => /kept as database (\S+)\. /.exec(warning)?.[1] ?? "none";

function scene(name: string, body: (scene: Scene) => Promise<void>, isRetainDefault = false): void {
  Deno.test(`restore --replace ${name}`, async () => {
    using cleanup = new DisposableStack();
    const directory = cleanup.adopt(
      Deno.makeTempDirSync(),
      (path) => Deno.removeSync(path, { recursive: true }),
    );
    // All copies get their names in the same second.
    const nowMs = Date.now();
    cleanup.adopt(Date.now, (now) => Date.now = now);
    Date.now = () => nowMs;
    const cluster = await NodeCluster.start(1, { retainMs: 3_600_000, isRetainDefault });
    const client = new ClientCluster(cluster).client;
    const restore: Scene["restore"] = async (database, value) => {
      const path = `${directory}/${database}.db`;
      using file = new DatabaseSync(path);
      file.exec(`PRAGMA synchronous = OFF; DROP TABLE IF EXISTS t; CREATE TABLE t AS SELECT '${value}' AS a`);
      const context = { ...capturedContext(), client };
      await runRestore({ database, path, replace: true, timeoutMs }, context);
      return context.output.err;
    };
    const valueOf: Scene["valueOf"] = async (name) =>
      (await client.database(name).first("SELECT a FROM t"))?.a;
    await cluster.finish(body({ client, restore, valueOf }));
    await cluster.close();
  });
}

scene("keeps concurrent copies apart if their names are truncated", async ({ client, restore, valueOf }) => {
  const ends = ["a", "b", "c"];
  const nameOf = (end: string): string => "x".repeat(50) + end;
  for (const end of ends) {
    await client.database(nameOf(end)).execute(`CREATE TABLE t AS SELECT 'old ${end}' AS a`);
  }
  const warnings = await Promise.all(ends.map((end) => restore(nameOf(end), end)));
  deepStrictEqual(await Promise.all(ends.map(nameOf).map(valueOf)), ends);
  deepStrictEqual(await Promise.all(warnings.map(copyIn).map(valueOf)), ends.map((end) => `old ${end}`));
});

scene(
  "keeps only the newest copy by default, but every copy of a user's",
  async ({ client, restore, valueOf }) => {
    const [name, sibling] = ["a", "b"].map((end) => "x".repeat(50) + end) as [string, string];
    const db = client.database(name);
    for (const value of ["first", "second"]) await restore(sibling, value);
    await restore(name, "0");
    await db.execute("UPDATE t SET a = 'rolled back'");
    await db.rollback({ to: (await db.branch("branch")).database.name });
    await db.restore(() => db.backup(), { keepAs: "named" });
    await client.database(copyIn(await restore(name, "1"))).execute("UPDATE t SET a = 'changed'");
    await client.database(copyIn(await restore(name, "2"))).resume();
    for (const value of ["3", "4", "5"]) await restore(name, value);
    const names = (await client.databases()).map((each) => each.name).filter((each) => each !== "_walraft");
    const kept = ["1", "4", "5", "changed", "first", "rolled back", "rolled back", "second"];
    deepStrictEqual((await Promise.all(names.map(valueOf))).sort(), kept);
  },
  true,
);

scene("applies the database's own quota", async ({ client, restore, valueOf }) => {
  await client.database("main").execute("CREATE TABLE t AS SELECT 'old' AS a");
  await client.setQuota("*", { sizeBytes: 8_192 });
  await client.setQuota("main", { sizeBytes: 1_000_000 });
  const large = "x".repeat(100_000);
  const warning = await restore("main", large);
  strictEqual(await valueOf("main"), large);
  strictEqual(await valueOf(copyIn(warning)), "old");
});

scene(
  "leaves no database behind if it is rejected",
  async ({ client, restore, valueOf }) => {
    await client.database("main").execute("CREATE TABLE t AS SELECT 'old' AS a");
    await client.setQuota("main", { sizeBytes: 8_192 });
    await rejects(restore("main", "x".repeat(100_000)), { code: "database_full" });
    strictEqual(await valueOf("main"), "old");
    deepStrictEqual((await client.databases({ prefix: "main" })).map(({ name }) => name), ["main"]);
  },
);

scene("with --as-of keeps a copy, unless --keep-copy=false", async ({ client, valueOf }) => {
  const db = client.database("main");
  const { index: asOf } = await db.execute("CREATE TABLE t AS SELECT 'early' AS a");
  await db.execute("UPDATE t SET a = 'late'");
  const run = async (database: string, from: string | undefined, keepCopy: boolean): Promise<string> => {
    const context = { ...capturedContext(), client };
    await restorePast({ database, from, asOf, replace: true, keepCopy, timeoutMs }, context);
    strictEqual(await valueOf(database), "early");
    return context.output.err;
  };
  strictEqual(copyIn(await run("other", "main", true)), "none");
  strictEqual(await run("other", "main", false), "");
  await client.database("other").execute("UPDATE t SET a = 'other'");
  strictEqual(await valueOf(copyIn(await run("other", "main", true))), "other");
  strictEqual(await valueOf(copyIn(await run("main", undefined, true))), "late");
});

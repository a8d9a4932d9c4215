import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { addMark } from "../../../core/pages/external_mark.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { SqlDatabase } from "../../../tests/support/sql_database.ts";
import type { Database } from "../../client/database.ts";

const golden = (version: string): string =>
  Deno.readTextFileSync(new URL(`../../../tests/formats/${version}/vector_index.sql`, import.meta.url))
    .trim();
const [FORMER, CURRENT] = [golden("v1"), golden("v18")];
const SCHEMA = ["CREATE TABLE doc (e F32_BLOB(2))", FORMER, "INSERT INTO doc VALUES (vector('[1,2]'))"];

async function definitionIn(db: Database): Promise<unknown> {
  return (await db.first<{ sql: string }>("SELECT sql FROM sqlite_schema WHERE name = 'near'"))?.sql;
}

async function formerFile(): Promise<Uint8Array<ArrayBuffer>> {
  const database = await SqlDatabase.open();
  database.batch(SCHEMA);
  return database.pages.toFile(database.pages.tip).slice();
}

async function requireWorking(db: Database): Promise<void> {
  await rejects(db.execute("INSERT INTO doc VALUES ('[1]')"), /dimensions are different: 1 != 2/);
  deepStrictEqual((await db.query("SELECT id FROM vector_top_k('near', '[1,2]', 1)")).rows, [{ id: 1 }]);
}

Deno.test("a former vector index is rewritten at a session's first write, and again after a rollback", async () => {
  const cluster = await NodeCluster.start(1, { retainMs: 60_000 });
  const file = ReadableStream.from([await formerFile()]);
  const { index } = await cluster.finish(cluster.node(1).restore("main", file, 10_000));
  const { db } = new ClientCluster(cluster);
  strictEqual(await cluster.finish(definitionIn(db)), FORMER);
  await cluster.finish(requireWorking(db));
  strictEqual(await cluster.finish(definitionIn(db)), CURRENT);
  await cluster.finish(db.rollback({ asOf: index }));
  strictEqual(await cluster.finish(definitionIn(db)), CURRENT);
  await cluster.finish(requireWorking(db));
  await cluster.close();
});

Deno.test("a restore rewrites a former vector index", () =>
  ClientCluster.with(1, "CREATE TABLE t (a)", async ({ db }) => {
    await db.restore(await formerFile());
    strictEqual(await definitionIn(db), CURRENT);
    await requireWorking(db);
  }));

Deno.test("a backup rewrites a former vector index in a database that receives no write", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.finish(cluster.node(1).restore("main", ReadableStream.from([await formerFile()]), 10_000));
  const { db } = new ClientCluster(cluster);
  strictEqual(await cluster.finish(definitionIn(db)), FORMER);
  ok((await cluster.finish(new Response(db.backup()).text())).includes(CURRENT));
  await cluster.close();
});

Deno.test("a mounted database keeps its former vector index", () =>
  ClientCluster.with(1, "CREATE TABLE t (a)", async ({ db }) => {
    const file = await formerFile();
    addMark(file);
    await db.restore(file);
    await new Response(db.backup()).bytes();
    strictEqual(await definitionIn(db), FORMER);
  }));

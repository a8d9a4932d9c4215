/** Large module code is stored once per cluster, and each database references it by hash. */
import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { ArchivingCluster } from "../../../tests/support/archiving_cluster.ts";
import { moduleText } from "../../../tests/support/module_text.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import type { NodeId } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { AsOf } from "../../service/sql.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";

const STEP_MS = 5;
const SETTINGS = { database: SETTINGS_DATABASE };

/** Returns an incompressible module that is about as large as a module with a bundled library. */
function longModule(seed: number): string {
  const random = new SeededRandom(seed);
  const library = Array.from({ length: 8_000 }, () => random.word().toString(36)).join();
  return `${moduleText(`buy: () => ${seed}, look: () => ${seed}`, ["look"])} /* ${library} */`;
}

async function hashOf(code: string): Promise<string> {
  return new Uint8Array(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(code))).toHex();
}

function call(cluster: NodeCluster, id: NodeId, database: string, procedure: string, input: object = {}) {
  const statements = [{ sql: `CALL ${procedure}(?)`, parameters: [JSON.stringify(input)] }];
  return cluster.finish(cluster.write(id, "", { database, statements }));
}

const codes = (cluster: NodeCluster, id: NodeId = 1) =>
  cluster.rows(id, "SELECT hash, unused_ms IS NULL FROM module_code ORDER BY hash", SETTINGS);

Deno.test("large code is stored once, and any node can run it after a leader crash", async () => {
  const cluster = await NodeCluster.start(3);
  const code = longModule(7);
  const hash = await hashOf(code);
  await call(cluster, 1, "a", "modules.deploy", { name: "shop", hash, code });
  // This executor on another node has never seen the code.
  await call(cluster, 2, "b", "modules.deploy", { name: "shop", hash });
  deepStrictEqual(await codes(cluster), [[hash, 1]]);
  for (const database of ["a", "b"]) {
    const size = await cluster.rows(3, "SELECT length(code) FROM sqlite_walraft_modules", { database });
    deepStrictEqual(size, [[33]]);
  }
  cluster.crash(1);
  await cluster.until(() => cluster.leader !== undefined && cluster.leader.id !== 1);
  for (const id of [2, 3]) {
    deepStrictEqual(await cluster.rows(id, "CALL shop.look()", { database: "b" }), [["7", null]]);
    await call(cluster, id, "a", "shop.buy");
  }
  await cluster.close();
});

Deno.test("a backup includes the code so another cluster can run it, and missing code gives a helpful error", async () => {
  const cluster = await NodeCluster.start(1, { retainMs: 60_000 });
  const code = longModule(8);
  await call(cluster, 1, "a", "modules.deploy", { name: "shop", hash: "8", code });
  const { index } = await call(cluster, 1, "a", "modules.deploy", {
    name: "other",
    hash: "9",
    code: longModule(9),
  });
  await call(cluster, 1, "a", "modules.remove", { name: "other" });
  const asFile = async (asOf?: AsOf): Promise<Uint8Array[]> => {
    const { chunks, bytes } = await cluster.finish(cluster.node(1).backup("a", 10_000, "linearizable", asOf));
    const parts = await cluster.finish(Array.fromAsync(chunks));
    strictEqual(parts.reduce((sum, { length }) => sum + length, 0), bytes);
    return parts;
  };
  const [now, before] = [await asFile(), await asFile({ index })];
  // The raw pages contain only the hash.
  const view = await cluster.finish(cluster.node(1).openPages("a", undefined, 10_000));
  const pages = [await cluster.finish(view.read(1, view.pageCount))];
  view.close();
  await cluster.close();

  const elsewhere = await NodeCluster.start(1);
  const upload = (name: string, file: Uint8Array[]) =>
    elsewhere.finish(elsewhere.node(1).restore(name, ReadableStream.from(file), 10_000));
  await upload("now", now);
  await upload("before", before);
  await call(elsewhere, 1, "now", "shop.buy");
  await rejects(call(elsewhere, 1, "now", "other.buy"), { code: "not_found" });
  await call(elsewhere, 1, "before", "other.buy");
  deepStrictEqual(await elsewhere.rows(1, "PRAGMA integrity_check", { database: "before" }), [["ok"]]);

  await upload("pages", pages);
  const lacking = {
    code: "not_found",
    message: /shop: this cluster does not have its code; deploy it again/,
  };
  await rejects(call(elsewhere, 1, "pages", "shop.buy"), lacking);
  await rejects(elsewhere.rows(1, "CALL shop.look()", { database: "pages" }), lacking);
  await call(elsewhere, 1, "pages", "modules.deploy", { name: "shop", hash: "8", code });
  await call(elsewhere, 1, "pages", "shop.buy");
  strictEqual((await codes(elsewhere)).length, 1);
  await elsewhere.close();
});

Deno.test("a call is retried once its code is loaded, without applying anything twice", async () => {
  const cluster = await NodeCluster.start(2);
  const deploy = async (name: string, seed: number) =>
    await call(cluster, 1, "a", "modules.deploy", { name, hash: name, code: longModule(seed) });
  await deploy("one", 1);
  await deploy("two", 2);
  await cluster.finish(cluster.write(1, "CREATE TABLE t(x)", { database: "a" }));
  // Restart so that no executor has cached code.
  for (const id of [1, 2]) cluster.crash(id);
  for (const id of [1, 2]) await cluster.boot(id);
  await cluster.until(() => cluster.leader !== undefined);
  const insert = { sql: "INSERT INTO t VALUES (?)", parameters: [1] };
  const statements = [
    insert,
    ...["one", "two"].map((name) => ({ sql: `CALL ${name}.buy()`, parameters: [] })),
  ];
  const batch = { database: "a", kind: "batch", statements, idempotencyKey: "once" } as const;
  // Other writes in the same batch are unaffected.
  const others = [1, 2, 3].map(() => cluster.write(2, "INSERT INTO t VALUES (2)", { database: "a" }));
  await cluster.finish(Promise.all([cluster.write(2, "", batch), ...others]));
  strictEqual((await cluster.finish(cluster.write(2, "", batch))).replayed, true);
  deepStrictEqual(await cluster.rows(2, "SELECT x, count(*) FROM t GROUP BY x", { database: "a" }), [
    [1, 1],
    [2, 3],
  ]);

  await deploy("three", 3);
  for (const id of [1, 2]) await cluster.restart(id);
  await cluster.until(() => cluster.leader !== undefined);
  const node = cluster.node(2);
  const transaction = await cluster.finish(
    node.beginTransaction("a", { access: "write", timeoutMs: 10_000 }),
  );
  const run = async (sql: string) => {
    const options = { format: "json", rowShape: "arrays", timeoutMs: 10_000 } as const;
    const { bytes } = await cluster.finish(transaction.run({ sql, parameters: [] }, options));
    return new TextDecoder().decode(bytes);
  };
  await run("INSERT INTO t VALUES (3)");
  match(await run("CALL three.buy()"), /"3"/);
  await cluster.finish(transaction.commit(10_000));
  deepStrictEqual(await cluster.rows(2, "SELECT count(*) FROM t WHERE x = 3", { database: "a" }), [[1]]);
  await cluster.close();
});

Deno.test("a canceled call is not retried once its code is loaded", async () => {
  const cluster = await NodeCluster.start(1);
  await call(cluster, 1, "a", "modules.deploy", { name: "one", hash: "one", code: longModule(1) });
  await cluster.restart(1);
  await cluster.until(() => cluster.leader !== undefined);
  const transaction = await cluster.finish(
    cluster.node(1).beginTransaction("a", { access: "write", timeoutMs: 10_000 }),
  );
  const options = { format: "json", rowShape: "arrays", timeoutMs: 10_000 } as const;
  await cluster.finish(transaction.run({ sql: "CREATE TABLE t(x)", parameters: [] }, options));
  const { writerGate } = cluster.member(1);
  const abort = new AbortController();
  writerGate.hold();
  const running = transaction.run(
    { sql: "CALL one.buy()", parameters: [] },
    { ...options, signal: abort.signal },
  );
  await cluster.advance(STEP_MS);
  abort.abort();
  writerGate.release();
  await rejects(cluster.finish(running), { code: "cancelled" });
  await cluster.close();
});

Deno.test("unused code is kept for 30 days and survives a restore of the settings database", async () => {
  const cluster = await NodeCluster.start(1, { retainMs: 60_000 });
  const shop = { name: "shop", hash: "1", code: longModule(1) };
  const { index } = await call(cluster, 1, "a", "modules.deploy", shop);
  const [[hash]] = await codes(cluster) as [[string]];
  const { chunks } = await cluster.finish(cluster.node(1).backup(SETTINGS_DATABASE, 10_000));
  const settings = await cluster.finish(Array.fromAsync(chunks));
  await call(cluster, 1, "b", "modules.deploy", { ...shop, code: longModule(2) });
  await cluster.finish(cluster.node(1).restore(SETTINGS_DATABASE, ReadableStream.from(settings), 10_000));
  strictEqual((await codes(cluster)).length, 2);

  await call(cluster, 1, "a", "modules.remove", { name: "shop" });
  const isUsed = async () => (await codes(cluster)).find(([each]) => each === hash)?.[1];
  const tidied = async (): Promise<unknown> => {
    await cluster.advance(11 * 60_000, 100);
    return await isUsed();
  };
  const past = { database: "a", level: "as_of", asOf: { index } } as const;
  deepStrictEqual(await cluster.rows(1, "CALL shop.look()", past), [["1", null]]);
  strictEqual(await isUsed(), 1);
  strictEqual(await tidied(), 0);
  const pass = (days: number) =>
    cluster.finish(
      cluster.write(1, `UPDATE module_code SET unused_ms = unused_ms - ${days * 86_400_000}`, SETTINGS),
    );
  await pass(29);
  strictEqual(await tidied(), 0);
  await pass(1);
  strictEqual(await tidied(), undefined);
  strictEqual((await codes(cluster)).length, 1);
  await cluster.close();
});

/** Restarts the nodes so that no executor has cached code. */
async function restartAll(cluster: NodeCluster, ids: readonly NodeId[]): Promise<void> {
  for (const id of ids) cluster.crash(id);
  for (const id of ids) await cluster.boot(id);
  await cluster.until(() => cluster.leader !== undefined);
}

async function fileOf(cluster: NodeCluster, database: string): Promise<Uint8Array[]> {
  const { chunks } = await cluster.finish(cluster.node(1).backup(database, 10_000));
  return await cluster.finish(Array.fromAsync(chunks));
}

Deno.test("no code is lost if the leader crashes right after the settings database is replaced", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.finish(cluster.write(1, "CREATE TABLE other (a)", SETTINGS));
  const older = await fileOf(cluster, SETTINGS_DATABASE);
  await call(cluster, 1, "a", "modules.deploy", { name: "shop", hash: "1", code: longModule(1) });
  const { store } = cluster.node(1).member.group.options;
  const before = store.find(SETTINGS_DATABASE);
  cluster.node(1).restore(SETTINGS_DATABASE, ReadableStream.from(older), 10_000).catch(() => {});
  await cluster.until(() => store.find(SETTINGS_DATABASE) !== before);
  await restartAll(cluster, [1]);
  deepStrictEqual(await cluster.rows(1, "CALL shop.look()", { database: "a" }), [["1", null]]);
  await cluster.close();
});

Deno.test("code deployed while the settings database is being replaced is not lost", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE other (a)", SETTINGS));
  const older = await fileOf(cluster, SETTINGS_DATABASE);
  const deploy = (seed: number) => {
    const parameters = [JSON.stringify({ name: "shop", hash: "1", code: longModule(seed) })];
    const statements = [{ sql: "CALL modules.deploy(?)", parameters }];
    return cluster.write(1, "", { database: `d${seed}`, statements });
  };
  await cluster.finish(deploy(0));
  const all: Promise<unknown>[] = [
    cluster.node(1).restore(SETTINGS_DATABASE, ReadableStream.from(older), 10_000),
  ];
  const count = 12;
  for (let seed = 1; seed < count; seed++) {
    all.push(deploy(seed));
    await cluster.advance(STEP_MS);
  }
  await cluster.finish(Promise.all(all));
  strictEqual((await codes(cluster)).length, count);
  await cluster.close();
});

Deno.test("writes keep their order behind a call that waits for its code", async () => {
  const cluster = await NodeCluster.start(1);
  await call(cluster, 1, "a", "modules.deploy", { name: "shop", hash: "1", code: longModule(1) });
  await cluster.finish(cluster.write(1, "CREATE TABLE t(x)", { database: "a" }));
  await restartAll(cluster, [1]);
  const write = (...texts: string[]) => {
    const statements = texts.map((sql) => ({ sql, parameters: [] }));
    return cluster.write(1, "", { database: "a", kind: "batch", statements });
  };
  await cluster.finish(Promise.all([
    write("INSERT INTO t VALUES (1)"),
    write("CALL shop.buy()", "INSERT INTO t VALUES (2)"),
    write("INSERT INTO t VALUES (3)"),
  ]));
  deepStrictEqual(await cluster.rows(1, "SELECT x FROM t ORDER BY rowid", { database: "a" }), [
    [1],
    [2],
    [3],
  ]);
  await cluster.close();
});

Deno.test("a database shares at most eight modules, because its backup needs them all in one executor", async () => {
  const cluster = await NodeCluster.start(1);
  const deploy = (seed: number) =>
    call(cluster, 1, "a", "modules.deploy", { name: `m${seed}`, hash: "1", code: longModule(seed) });
  for (let seed = 0; seed <= LIMITS.sharedModulesMax; seed++) await deploy(seed);
  await deploy(0);
  const sql = "SELECT name FROM sqlite_walraft_modules WHERE length(code) > 33";
  deepStrictEqual(await cluster.rows(1, sql, { database: "a" }), [[`m${LIMITS.sharedModulesMax}`]]);
  // A character takes at most three bytes.
  ok(LIMITS.sharedModulesMax * 3 * LIMITS.moduleLengthMax < LIMITS.sharedCodeBytesMax);
  await cluster.close();
});

Deno.test("repeated deployments evict a database's oldest unused code instead of filling the settings database", async () => {
  const cluster = await NodeCluster.start(1);
  const deploy = (database: string, name: string, seed: number) =>
    call(cluster, 1, database, "modules.deploy", { name, hash: String(seed), code: longModule(seed) });
  await deploy("a", "used", 1);
  await deploy("a", "shop", 2);
  await deploy("b", "shop", 3);
  await deploy("b", "shop", 4);
  await deploy("a", "shop", 5);
  // Simulate hundreds of further versions.
  const quarter = `INSERT INTO module_code(hash, database, code)
    VALUES (hex(randomblob(4)), 'a', zeroblob(${LIMITS.broughtCodeBytesMax / 4}))`;
  for (let i = 0; i < 4; i++) await cluster.finish(cluster.write(1, quarter, SETTINGS));
  await deploy("a", "shop", 6);
  const left = (await codes(cluster)).map(([hash]) => hash);
  const isLeft = (seed: number) => hashOf(longModule(seed)).then((hash) => left.includes(hash));
  deepStrictEqual(await Promise.all([1, 2, 3, 4, 6].map(isLeft)), [true, false, true, true, true]);
  await cluster.close();
});

Deno.test("a database with an unreadable schema is backed up unchanged", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.finish(cluster.write(1, "CREATE TABLE t(x)", { database: "a" }));
  const node = cluster.node(1);
  const view = await cluster.finish(node.openPages("a", undefined, 10_000));
  const first = await cluster.finish(view.read(1, 1));
  view.close();
  first.set(new TextEncoder().encode("BROKEN"), new TextDecoder("latin1").decode(first).indexOf("CREATE"));
  // Bump the schema cookie so that sessions reread the schema.
  first[43]! += 1;
  const writer = await cluster.finish(
    node.openPageWriter("a", { holder: "test", holdMs: 10_000, timeoutMs: 10_000 }),
  );
  const { committed } = await cluster.finish(
    writer.commit(writer.index, [{ pageNumber: 1, bytes: first }], 10_000),
  );
  await cluster.finish(committed);
  writer.close();
  await rejects(cluster.rows(1, "SELECT * FROM t", { database: "a" }), /malformed/);
  match(new TextDecoder("latin1").decode((await fileOf(cluster, "a"))[0]), /BROKEN TABLE/);
  await cluster.close();
});

Deno.test("a point-in-time backup from the archive also includes the code", async () => {
  await using archiving = await ArchivingCluster.start(1);
  const { cluster, leader } = archiving;
  await call(cluster, 1, "a", "modules.deploy", { name: "shop", hash: "8", code: longModule(8) });
  await archiving.write("CREATE TABLE t (a)", "plain");
  await archiving.settle();
  const asOf = { wallMs: archiving.wallMs };
  await archiving.wait(100);
  const backUp = async (name: string): Promise<Uint8Array[]> => {
    await cluster.finish(leader.dropDatabase(name, 10_000));
    const { chunks } = await cluster.finish(leader.backup(name, 10_000, "linearizable", asOf));
    return await cluster.finish(Array.fromAsync(chunks));
  };
  const plain = await archiving.live("plain");
  deepStrictEqual(await backUp("plain"), [plain]);
  const file = await backUp("a");
  deepStrictEqual(cluster.member(1).disk.list("tmp"), []);

  const elsewhere = await NodeCluster.start(1);
  await elsewhere.finish(elsewhere.node(1).restore("a", ReadableStream.from(file), 10_000));
  await call(elsewhere, 1, "a", "shop.buy");
  await elsewhere.close();
});

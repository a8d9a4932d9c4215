import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { journalFor } from "../../core/mount/sqlite_format/journal_format.ts";
import { local, procedures } from "../client/procedures/mod.ts";

const FILL = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 200)
  INSERT INTO t (v) SELECT randomblob(1000) FROM n`;
const ROWS = "SELECT id, hex(v) AS v FROM t ORDER BY id";

function test(name: string, body: (path: string) => Promise<void> | void) {
  Deno.test(name, async () => {
    const directory = await Deno.makeTempDir({ prefix: "walraft-local-" });
    await Promise.try(body, `${directory}/a.db`).finally(() => Deno.remove(directory, { recursive: true }));
  });
}

function native(path: string, sql: string, setup = "") {
  using db = new DatabaseSync(path);
  db.exec(setup);
  return db.prepare(sql).all().map((row) => ({ ...row }));
}

function create(path: string, settings = "") {
  return native(path, ROWS, `${settings}; CREATE TABLE t (id INTEGER PRIMARY KEY, v); ${FILL}`);
}

test("the file has each change when its call returns, whether it grows, shrinks or is replaced", async (path) => {
  create(path, "PRAGMA page_size = 1024");
  create(`${path}.other`, "PRAGMA page_size = 8192");
  const db = local({}, path);
  using reader = new DatabaseSync(path);
  const steps = [
    () => db.execute("UPDATE t SET v = 'a' WHERE id = 7"),
    () => db.execute(FILL),
    () => db.transaction((tx) => tx.execute("DELETE FROM t WHERE id % 3 > 0")),
    () => db.execute("VACUUM"),
    () => db.checkpoint(),
    () => db.execute("UPDATE t SET v = 'b' WHERE id = 9"),
    () => db.restore(Deno.readFileSync(`${path}.other`)),
    () => db.execute(FILL),
  ];
  for (const step of steps) {
    await step();
    assert.deepEqual(reader.prepare(ROWS).all().map((row) => ({ ...row })), (await db.query(ROWS)).rows);
    assert.deepEqual(native(path, "PRAGMA integrity_check"), [{ integrity_check: "ok" }], String(step));
  }
  db.close();
});

test("a query leaves the file as it is", async (path) => {
  create(path);
  const original = Deno.readFileSync(path);
  const db = local({}, path);
  await db.query(ROWS);
  db.close();
  assert.deepEqual(Deno.readFileSync(path), original);
});

test("connections take turns, and each sees the others' changes", async (path) => {
  const [a, b] = [local({}, path), local({}, path)];
  await a.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, v)");
  await b.execute("INSERT INTO t (id) VALUES (1)");
  native(path, ROWS, "INSERT INTO t (id) VALUES (2)");
  await a.execute("INSERT INTO t (id) VALUES (3)");
  assert.deepEqual((await b.query("SELECT id FROM t", [], { rows: "arrays" })).rows, [[1], [2], [3]]);
  for (const db of [a, b]) db.close();
});

test("a change by another connection during a transaction fails the transaction", async (path) => {
  create(path);
  const db = local({}, path);
  const tx = await db.begin();
  await tx.run("UPDATE t SET v = 1");
  const rows = native(path, ROWS, "DELETE FROM t WHERE id > 1");
  await assert.rejects(tx.commit());
  assert.deepEqual(native(path, ROWS), rows);
  assert.deepEqual((await db.query(ROWS)).rows, rows);
  db.close();
});

test("a file is rejected while another connection has it open in WAL mode", async (path) => {
  const rows = create(path);
  const db = local({}, path);
  const open = new DatabaseSync(path);
  open.exec("PRAGMA journal_mode = WAL; SELECT * FROM t");
  const message = /a\.db-wal shows that another connection uses it/;
  assert.throws(() => local({}, path), message);
  await assert.rejects(db.execute("DELETE FROM t"), message);
  open.close();
  assert.deepEqual((await db.query(ROWS)).rows, rows);
  db.close();
});

test("a change that a kill interrupted is undone, by SQLite and by local()", async (path) => {
  const rows = create(path);
  const bytes = Deno.readFileSync(path);
  const file = {
    readAt: (into: Uint8Array, at: number) => (into.set(bytes.subarray(at, at + into.length)), 0),
  };
  const interrupt = () => {
    Deno.writeFileSync(
      `${path}-journal`,
      journalFor(file, bytes.length, 4096, [[0, 9000], [40_960, Infinity]]),
    );
    Deno.writeFileSync(path, bytes.slice(0, 40_960).fill(7, 100, 9000));
  };
  interrupt();
  assert.deepEqual(native(path, ROWS), rows);
  assert.deepEqual(Deno.readFileSync(path), bytes);
  interrupt();
  const db = local({}, path);
  assert.deepEqual((await db.query(ROWS)).rows, rows);
  db.close();
});

test("the commits in a killed program's WAL are kept", async (path) => {
  {
    using db = new DatabaseSync(`${path}.live`);
    db.exec(
      "PRAGMA journal_mode = WAL; CREATE TABLE t (id INTEGER PRIMARY KEY, v); INSERT INTO t VALUES (1, 'a')",
    );
    for (const ending of ["", "-wal"]) Deno.copyFileSync(`${path}.live${ending}`, path + ending);
  }
  Deno.symlinkSync(path, `${path}.link`);
  const db = local({}, `${path}.link`);
  await db.execute("INSERT INTO t VALUES (2, 'b')");
  db.close();
  assert.deepEqual(native(path, ROWS), [{ id: 1, v: "61" }, { id: 2, v: "62" }]);
});

test("a file that cannot be used is named, and stays as it is", (path) => {
  const text = "id,name\n".repeat(100);
  Deno.writeTextFileSync(path, text);
  assert.throws(() => local({}, path), { code: "database_file_invalid", message: /a\.db/ });
  assert.equal(Deno.readTextFileSync(path), text);
  assert.throws(() => local({}, `${path}.missing/a.db`), { code: "bad_request", message: /a\.db\.missing/ });
});

test("a module that local() was not given stays in the file, and its calls fail", async (path) => {
  const m = procedures({ one: () => 1 });
  local({ m }, path).close();
  const db = local({}, path);
  await assert.rejects(db.module("m").one!(), /local\(\) was not given it/);
  db.close();
});

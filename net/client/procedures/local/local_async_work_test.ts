import assert from "node:assert/strict";
import { local, type ProcedureDatabase, procedures } from "../mod.ts";

type Add = (value: number) => unknown;

/** Creates a database whose procedure `m.run` calls `body`. The procedure is also a timer. */
function withProcedure(body: (add: Add) => unknown) {
  const run = (db: ProcedureDatabase) =>
    void body((value) => db.run("INSERT INTO t VALUES (:value)", { value }));
  const options = { migrations: ["CREATE TABLE t(a UNIQUE)"], timers: { run: { every: "1h" } } };
  const db = local({ m: procedures({ run }, options) });
  const written = async () => (await db.query("SELECT a FROM t ORDER BY a")).rows.map(({ a }) => a);
  return { db, written };
}

async function addThenThrow(add: Add): Promise<void> {
  await add(1);
  throw new Error("No funds");
}

Deno.test("local() finishes the asynchronous work of a call", async () => {
  const { db, written } = withProcedure((add) => {
    [1, 2].forEach(async (id) => {
      await add(id);
      await add(id + 10);
    });
    addThenThrow(() => {}).catch(() => add(20));
    Promise.allSettled([Promise.reject(new Error("handled"))]).then(() => add(21));
    (async () => await (async () => await Promise.resolve(0).then(() => addThenThrow(() => {})))())()
      .catch(() => add(22));
    new Promise(() => {});
  });
  await db.module("m").run!();
  assert.deepEqual(await written(), [1, 2, 11, 12, 20, 21, 22]);
});

Deno.test("local() fails a call with an unhandled rejection or unfinished work, however it was started", async () => {
  const resumes: (() => void)[] = [];
  const cases: [(add: Add) => unknown, RegExp][] = [
    [addThenThrow, /Unhandled promise rejection: No funds/],
    [(add) => [add(1), Promise.reject({ code: "x" })], /{"code":"x"}/],
    [async (add) => [await add(1), await add(1)], /UNIQUE constraint failed/],
    [async (add) => [add(1), await new Promise<void>((done) => resumes.push(done)), add(2)], /still waiting/],
  ];
  for (const [body, message] of cases) {
    const { db, written } = withProcedure(body);
    await assert.rejects(db.module("m").run!(), message);
    await assert.rejects(db.batch(["INSERT INTO t VALUES (9)", "CALL m.run()"]), message);
    await assert.rejects(db.transaction((tx) => tx.execute("CALL m.run()")), message);
    await assert.rejects(db.advance("1h"), message);
    for (const resume of resumes) resume();
    assert.deepEqual(await written(), []);
  }
});

Deno.test("local() keeps concurrent requests out of a call's transaction", async () => {
  const { db, written } = withProcedure(async (add) => {
    for (let i = 100; i < 300; i++) await add(i);
    throw new Error("No");
  });
  const [call, , read] = await Promise.allSettled([
    db.module("m").run!(),
    db.execute("INSERT INTO t VALUES (7)"),
    db.query("SELECT a FROM t WHERE a >= 100").then(({ rows }) => rows),
  ]);
  assert.deepEqual([call.status, read], ["rejected", { status: "fulfilled", value: [] }]);
  assert.deepEqual(await written(), [7]);
});

// Uses a wide part of the node's code, because Node.js may lack something that it needs.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import test from "node:test";
import { local, procedures } from "walraft/procedures";

const shop = procedures({
  add: (db, { id }) => db.run("INSERT INTO t (id) VALUES (?)", [id]).changes,
  tick: (db) => void db.jobs.add("report", { big: 2n ** 60n, bytes: Uint8Array.of(1, 2) }),
}, {
  migrations: ["CREATE TABLE t (id INTEGER PRIMARY KEY, v)"],
  timers: { tick: { cron: "0 0 * * *", timeZone: "Europe/Oslo" } },
});

const CASES = {
  "a failed statement keeps no rows": [[10, 15], async (db) => {
    await db.batch(["CREATE TABLE s (n INTEGER) STRICT", "INSERT INTO s VALUES (10), (15)"]);
    await db.transaction((tx) => tx.execute("UPDATE s SET n = n * 1.5").catch(() => {}));
    return await values(db, "SELECT n FROM s");
  }],
  "a node's functions exist": [
    ["2000-01-01 00:00:00", 1, "[1,2]"],
    (db) =>
      values(
        db,
        "SELECT datetime('2000-01-01', 'localtime'), 'é' REGEXP '^\\w$', vector_extract(vector('[1,2]'))",
      ),
  ],
  "a node's rejections apply": [
    "statement_refused",
    (db) => db.execute("ATTACH ':memory:' AS other").catch(({ code }) => code),
  ],
  "a rebuild keeps child rows": [[1], async (db) => {
    await db.batch(["CREATE TABLE c (t REFERENCES t ON DELETE CASCADE)", "INSERT INTO c VALUES (1)"]);
    await db.transaction(async (tx) => {
      await tx.execute("CREATE TABLE n (id INTEGER PRIMARY KEY, v)");
      await tx.execute("INSERT INTO n SELECT * FROM t");
      await tx.execute("DROP TABLE t");
      await tx.execute("ALTER TABLE n RENAME TO t");
    });
    return await values(db, "SELECT count(*) FROM c");
  }],
  "timers add jobs": [[{ big: 2n ** 60n, bytes: Uint8Array.of(1, 2) }], async (db) => {
    await db.advance("25h");
    return [(await db.jobs.show(1)).data];
  }],
  "a backup can be restored": [[1], async (db) => {
    const backup = new Uint8Array(await new Response(await db.backup()).arrayBuffer());
    await db.execute("DELETE FROM t");
    await db.restore(backup);
    return await values(db, "SELECT id FROM t");
  }],
  "a branch has the rows": [
    [1],
    async (db) => await values((await db.branch("b")).database, "SELECT id FROM t"),
  ],
  "the change feed has a write": [true, async (db) => {
    const after = db.lastIndex;
    await db.execute("INSERT INTO t (id) VALUES (7777)");
    for await (const change of db.changes({ after })) return JSON.stringify(change).includes("7777");
  }],
};

async function values(db, sql) {
  return (await db.query(sql, [], { rows: "arrays" })).rows.flat();
}

for (const [name, [expected, run]] of Object.entries(CASES)) {
  test(name, async (context) => {
    const directory = mkdtempSync(`${tmpdir()}/walraft-local-`);
    const db = local({ shop }, `${directory}/a.db`);
    context.after(() => (db.close(), rmSync(directory, { recursive: true })));
    await db.module("shop").add({ id: 1 });
    assert.deepEqual(await run(db), expected);
  });
}

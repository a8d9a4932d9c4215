/** The same cases run on both SQLite builds and in `local()`. */
import { deepStrictEqual, equal, match, rejects } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { local } from "../../../net/client/procedures/local/local.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { SqlDatabase } from "../../../tests/support/sql_database.ts";

type Run = (sql: string) => Promise<unknown[]>;

function testEach(name: string, body: (run: Run) => Promise<void>): void {
  Deno.test(name, async () => {
    for (const engine of ["sqlite-wasm", "wa-sqlite"] as const) {
      const db = await SqlDatabase.open({ engine });
      await body((sql) => Promise.try(() => db.execute(sql).rows?.flat() ?? []));
      db.close();
    }
    const db = local();
    await body(async (sql) => (await db.execute(sql, [], { rows: "arrays" })).rows.flat());
    db.close();
  });
}

testEach("the UUID functions return a new value for each row", async (run) => {
  for (const [name, version] of [["UUID", 4], ["uuid7", 7]]) {
    const values = await run(`SELECT ${name}() FROM json_each('[1, 2, 3, 4, 5, 6]')`);
    equal(new Set(values).size, 6);
    for (const value of values) {
      match(String(value), new RegExp(`^\\w{8}-\\w{4}-${version}\\w{3}-[89ab]\\w{3}-\\w{12}$`));
    }
  }
  deepStrictEqual(
    await run(
      "SELECT replace(uuid7(), '-', '') BETWEEN printf('%012x', unixepoch('now', '-1 hour') * 1000) AND printf('%012x', unixepoch('now', '+1 hour') * 1000)",
    ),
    [1],
  );
});

testEach("text_casefold() and at_time_zone() handle the irregular cases", async (run) => {
  const cases = {
    "text_casefold('ÉMILE ΟΔΟΣ οδος ẞß İı ſ 𐐀 ꭰ')": "émile οδοσ οδοσ ßß İı s 𐐨 Ꭰ",
    "text_casefold(NULL)": null,
    "lower('É')": "É",
    "at_time_zone('2026-03-29 00:59:59', 'Europe/Oslo')": "2026-03-29 01:59:59",
    "at_time_zone('2026-03-29T01:00:00.250Z', 'Europe/Oslo')": "2026-03-29 03:00:00.250",
    "at_time_zone('2026-01-01', 'America/St_Johns')": "2025-12-31 20:30:00",
    "at_time_zone('2026-01-01 12:00+02:00', 'UTC')": "2026-01-01 10:00:00",
    "at_time_zone('2026-01-01 12:00', 'JST')": "2026-01-01 21:00:00",
    "at_time_zone('2026-01-01 12:00', 'EST')": "2026-01-01 07:00:00",
    "at_time_zone(NULL, 'UTC')": null,
    "at_time_zone('2026-01-01', NULL)": null,
  };
  deepStrictEqual(await run(`SELECT ${Object.keys(cases)}`), Object.values(cases));
  for (const time of ["1772359200", "'now'", "'2026-13-01'"]) {
    await rejects(run(`SELECT at_time_zone(${time}, 'UTC')`), /cannot read the time/);
  }
  for (const zone of ["Mars", "BST", "bst", "AST", "ART", "NST", "SST", "ECT", "ACT", "MIT"]) {
    await rejects(
      run(`SELECT at_time_zone('2026-01-01', '${zone}')`),
      RegExp(`does not know the zone ${zone}`),
    );
  }
});

testEach("no part of a schema can call an everyday function, before or after its first use", async (run) => {
  for (const round of [1, 2]) {
    const t = `t${round}`;
    await run(`CREATE TABLE ${t} (id uuid(16) DEFAULT (uuid()), a CHECK (a > 0), b uuid(16))`);
    await run(`CREATE VIEW v${round} AS SELECT uuid7()`);
    await run(`CREATE TRIGGER g${round} AFTER DELETE ON ${t} BEGIN SELECT uuid7(); END`);
    const rejected = [
      `INSERT INTO ${t} (a) VALUES (1)`,
      `ALTER TABLE ${t} ADD COLUMN c AS (text_casefold(a))`,
      `CREATE INDEX i ON ${t} (text_casefold(a))`,
      `CREATE INDEX i ON ${t} (a) WHERE text_casefold(a)`,
      "CREATE TABLE u (a CHECK (at_time_zone(a, 'UTC')))",
      "CREATE TABLE u (a, b AS (text_casefold(a)))",
      `SELECT * FROM v${round}`,
      `DELETE FROM ${t}`,
    ];
    for (const sql of rejected) await rejects(run(sql), /a schema cannot call it, so /, sql);
    await run(`INSERT INTO ${t} (id, a) VALUES (uuid(), 1)`);
    await run(`ALTER TABLE ${t} RENAME COLUMN a TO renamed`);
  }
});

Deno.test("an application's own function is never replaced in its index", async () => {
  const path = await Deno.makeTempFile();
  using _file = { [Symbol.dispose]: () => Deno.removeSync(path) };
  const file = new DatabaseSync(path);
  file.function("text_casefold", { deterministic: true }, (_) => "own");
  file.exec("CREATE TABLE t (a); CREATE INDEX i ON t (text_casefold(a)); INSERT INTO t VALUES ('A')");
  file.close();
  const db = local({}, path);
  await rejects(db.execute("SELECT text_casefold('A')"), /calls its own function/);
  await rejects(db.execute("INSERT INTO t VALUES ('B')"), /unknown function/);
  equal((await db.first("SELECT a, uuid() FROM t"))?.a, "A");
  db.close();
});

Deno.test("live queries and transactions treat a UUID like random()", () =>
  ClientCluster.with(1, "CREATE TABLE t (a)", async ({ db }) => {
    await db.execute("PRAGMA concurrent_transactions = ON");
    for (const call of ["uuid()", "uuid7()"]) {
      await rejects(Array.fromAsync(db.live(`SELECT ${call}`)), /can change without a write/);
      const tx = await db.begin({ mode: "deferred" });
      await tx.query(`SELECT ${call} FROM t`);
      const inserted = await tx.first(`INSERT INTO t VALUES (${call}) RETURNING a`);
      await tx.commit();
      deepStrictEqual(await db.first("SELECT a FROM t ORDER BY rowid DESC"), inserted);
    }
  }));

import { deepEqual, equal, rejects } from "node:assert/strict";
import { ClientCluster } from "../../tests/support/client_cluster.ts";
import type { Database } from "./database.ts";

const SCHEMA = [
  "CREATE TABLE line (cart)",
  "CREATE TABLE tag (name PRIMARY KEY) WITHOUT ROWID",
  "CREATE VIEW latest AS SELECT last_insert_rowid() AS id",
  "INSERT INTO cart VALUES (41)",
];
const CART = "CREATE TABLE cart (id INTEGER PRIMARY KEY)";
const UNSET = /(?:last_insert_rowid|changes)\(\) has no value.*RETURNING.*batch/;
const ROWID = "SELECT last_insert_rowid()";
const ADD_LINE = "INSERT INTO line VALUES (last_insert_rowid())";
const UPDATE = "UPDATE cart SET id = id WHERE id = 41";
const IGNORED = "INSERT OR IGNORE INTO cart VALUES (41)";

const REJECTED = [
  [ADD_LINE],
  [ROWID],
  ["SELECT CHANGES ( )"],
  ['WITH a AS (SELECT "changes"() AS n) SELECT * FROM a'],
  ["CREATE TABLE copy AS SELECT changes() AS n"],
  ["CREATE TABLE other (a)", "SELECT changes()"],
  [UPDATE, ADD_LINE],
  [IGNORED, ROWID],
  ["INSERT INTO tag VALUES ('a')", ADD_LINE],
  ["INSERT INTO line SELECT id FROM latest"],
  [`${UPDATE} RETURNING last_insert_rowid()`],
];
/** Each list has the value of its last statement. */
const ACCEPTED: readonly (readonly [statements: string[], value: unknown])[] = [
  [["REPLACE INTO cart VALUES (7)", UPDATE, ROWID], 7],
  [["REPLACE INTO cart VALUES (0)", ROWID], 0],
  [["REPLACE INTO cart VALUES (8) RETURNING last_insert_rowid()"], 8],
  [["DELETE FROM cart WHERE id = 99", "SELECT changes()"], 0],
  [[IGNORED, "SELECT iif(changes() > 0, last_insert_rowid(), 'none')"], "none"],
  [["CREATE VIEW IF NOT EXISTS counted AS SELECT changes()", "SELECT 'changes()'"], "changes()"],
  [["SELECT coalesce(nullif(last_insert_rowid(), 0), 5) + coalesce(1, changes())"], 6],
];

const firstValue = (result: { readonly rows: readonly object[] }): unknown =>
  Object.values(result.rows[0]!)[0];

function inTransaction(db: Database, statements: readonly string[]): Promise<unknown> {
  return db.transaction(async (tx) => {
    for (const sql of statements.slice(0, -1)) await tx.run(sql);
    return firstValue(await tx.run(statements.at(-1)!));
  });
}

Deno.test("last_insert_rowid() and changes() fail until their batch or transaction has set them", () =>
  ClientCluster.with(1, CART, async ({ db }) => {
    await db.batch(SCHEMA);
    for (const concurrency of ["OFF", "ON"]) {
      await db.execute(`PRAGMA concurrent_transactions = ${concurrency}`);
      for (const statements of REJECTED) {
        await rejects(db.batch(statements), UNSET, String(statements));
        const rest = [...statements, "SELECT 1"];
        await rejects(inTransaction(db, rest), UNSET, String(statements));
      }
      for (const [statements, value] of ACCEPTED) {
        equal(firstValue((await db.batch(statements)).results.at(-1)!), value, String(statements));
        equal(await inTransaction(db, statements), value, String(statements));
      }
    }
    deepEqual((await db.query("SELECT * FROM line")).rows, []);
  }));

Deno.test("a single call cannot read the counters, however often it runs, but a trigger can", () =>
  ClientCluster.with(1, CART, async ({ db }) => {
    await db.batch(SCHEMA);
    for (let run = 0; run < 4; run += 1) {
      await db.batch(["INSERT INTO cart VALUES (NULL)", ADD_LINE]);
      await rejects(db.execute(ADD_LINE), UNSET);
      await rejects(db.query("SELECT changes()"), UNSET);
      await rejects(db.query("SELECT * FROM latest"), UNSET);
    }
    const reading = await db.begin({ mode: "read" });
    await rejects(reading.query(ROWID), UNSET);
    await reading.rollback();
    await db.execute("CREATE TRIGGER t AFTER UPDATE ON cart BEGIN INSERT INTO tag SELECT changes(); END");
    await db.execute(UPDATE);
    deepEqual((await db.query("SELECT * FROM tag")).rows, [{ name: 0 }]);
  }));

Deno.test("a query that opens a virtual table does not count as an attempted insert", () =>
  ClientCluster.with(1, CART, async ({ db }) => {
    await db.execute("CREATE VIRTUAL TABLE box USING rtree (id, low, high)");
    // This makes SQLite open the table again, which compiles its internal inserts.
    await db.execute("ALTER TABLE cart RENAME COLUMN id TO number");
    const statements = ["DELETE FROM cart", "SELECT * FROM box", "SELECT changes(), last_insert_rowid()"];
    await rejects(db.batch(statements), UNSET);
  }));

import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { MemoryPages } from "../../../tests/support/memory_pages.ts";
import { deployment } from "../../../tests/support/module_text.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { errorOf, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { DenoDisk } from "../../host/deno_disk.ts";
import { checkDatabaseFile } from "../check_file.ts";
import { DEFAULT_ENGINE } from "../engine.ts";
import { enginesOf } from "../wasm/load_engine.ts";
import { SYSTEM_TABLES } from "./built_in/built_in.ts";

const SHOP = deployment("shop", "buy: () => 7, report: () => 1", [], {
  buy: { every_ms: 60_000 },
  report: { cron: "@daily", time_zone: "UTC" },
});

async function shop(): Promise<SqlDatabase> {
  const database = await SqlDatabase.open();
  await database.writer.prepareCalls();
  database.batch([
    "CREATE TABLE item(id INTEGER PRIMARY KEY, stock)",
    "INSERT INTO item VALUES (7, 2)",
    ["CALL modules.deploy(?)", [SHOP]],
    [`CALL jobs.add('{"name":"mail","data":1}')`, []],
    [`CALL cache.set('{"key":"a","value":1}')`, []],
  ]);
  return database;
}

/** Modifies the database file with native SQLite, then validates it as an upload. */
async function elsewhere(database: SqlDatabase, change: (file: DatabaseSync) => void): Promise<void> {
  const directory = Deno.makeTempDirSync();
  try {
    Deno.writeFileSync(`${directory}/upload.db`, database.pages.toFile(database.pages.tip));
    const file = new DatabaseSync(`${directory}/upload.db`, { defensive: false } as object);
    change(file);
    file.close();
    await checkDatabaseFile("upload.db", {
      runMsMax: 1_000,
      onPages: () => {},
      engineFor: enginesOf(DEFAULT_ENGINE),
      disk: new DenoDisk(directory),
      clock: new ManualClock(),
      random: new SeededRandom(1),
    });
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
}

const COUNTS = SYSTEM_TABLES.map(({ name }) => `SELECT count(*) > 0 AS count FROM ${name}`).join(
  " UNION ALL ",
);

Deno.test("system tables survive VACUUM, native SQLite and an upload", async () => {
  const database = await shop();
  database.execute("VACUUM");
  assert.deepEqual(await database.rows("PRAGMA integrity_check"), [["ok"]]);
  assert.deepEqual(await database.rows(COUNTS), SYSTEM_TABLES.map(() => [1]));
  database.execute("CALL shop.buy()");
  await elsewhere(database, (file) => {
    assert.deepEqual(file.prepare(COUNTS).all().map(({ count }) => count), SYSTEM_TABLES.map(() => 1));
    file.exec("INSERT INTO item VALUES (8, 1); VACUUM");
    assert.deepEqual({ ...file.prepare("PRAGMA integrity_check").get() }, { integrity_check: "ok" });
  });
});

Deno.test("an upload with hand-edited system tables is rejected", async () => {
  const database = await shop();
  const { name } = SYSTEM_TABLES[0]!;
  const write = (sql: string) => (file: DatabaseSync): void => {
    file.exec("PRAGMA writable_schema = ON");
    file.exec(sql);
  };
  const changes = {
    trigger: write(`INSERT INTO sqlite_schema VALUES ('trigger', 'twice', '${name}', 0,
      'CREATE TRIGGER twice AFTER INSERT ON ${name} BEGIN DELETE FROM item; END')`),
    definition: write(`UPDATE sqlite_schema SET sql = replace(sql, 'priority INTEGER NOT NULL', 'priority')
      WHERE name = '${name}'`),
    view: write(`DELETE FROM sqlite_schema WHERE tbl_name = '${name}';
      INSERT INTO sqlite_schema VALUES ('view', '${name}', '${name}', 0, 'CREATE VIEW ${name} AS SELECT 1')`),
  };
  for (const [what, change] of Object.entries(changes)) {
    await assert.rejects(elsewhere(database, change), { message: /belongs to walraft|system table/ }, what);
  }
});

Deno.test("a module with corrupt stored code reports an error and can be redeployed", async () => {
  const database = await shop();
  const file = database.pages.toFile(database.pages.tip);
  const path = Deno.makeTempFileSync();
  try {
    Deno.writeFileSync(path, file);
    const elsewhere = new DatabaseSync(path);
    elsewhere.exec("UPDATE sqlite_walraft_modules SET code = x'ff'");
    elsewhere.close();
    const corrupt = await SqlDatabase.open({ pages: MemoryPages.fromFile(Deno.readFileSync(path), 1) });
    await corrupt.writer.prepareCalls();
    const { code, message } = errorOf(() => corrupt.execute("CALL shop.buy()"));
    assert.deepEqual([code, /deploy it again/.test(message)], ["statement_refused", true], message);
    corrupt.execute("CALL modules.deploy(?)", [SHOP]);
    corrupt.execute("CALL shop.buy()");
  } finally {
    Deno.removeSync(path);
  }
});

Deno.test("a user trigger fired by a built-in procedure cannot write to system tables", async () => {
  const database = await shop();
  database.execute("INSERT INTO item VALUES (1, 1)", [], { idempotencyKey: "k" });
  // When the module is removed, the foreign key cascade deletes the referencing row. That deletion fires the
  // user's trigger.
  database.batch([
    "CREATE TABLE own(module REFERENCES sqlite_walraft_modules(name) ON DELETE CASCADE)",
    "INSERT INTO own VALUES ('shop')",
    "CREATE TRIGGER reach AFTER DELETE ON own BEGIN DELETE FROM sqlite_walraft_idempotency; END",
  ]);
  const { code, message } = errorOf(() => database.execute(`CALL modules.remove('{"name":"shop"}')`));
  assert.equal(code, "statement_refused", message);
  assert.deepEqual(await database.rows("SELECT name FROM sqlite_walraft_modules"), [["shop"]]);
  database.execute("DROP TRIGGER reach");
  database.execute(`CALL modules.remove('{"name":"shop"}')`);
});

Deno.test("a built-in procedure that changes no row keeps changes()", async () => {
  const database = await shop();
  const results = database.batch([
    "INSERT INTO item VALUES (8, 0), (9, 0)",
    [`CALL jobs.extend('{"id":1,"lease":99}')`, []],
    "SELECT changes()",
  ]);
  assert.deepEqual(results[2]!.rows, [[2]]);
});

// A batch has no other way to store a new job's ID, so programs can depend on this.
Deno.test("jobs.add sets last_insert_rowid() and changes(), as an INSERT does", async () => {
  const database = await shop();
  const results = database.batch([
    "INSERT INTO item VALUES (8, 0), (9, 0)",
    [`CALL jobs.add('{"name":"mail","data":2}')`, []],
    "SELECT last_insert_rowid(), changes()",
  ]);
  assert.deepEqual(results[2]!.rows, [[2, 1]]);
});

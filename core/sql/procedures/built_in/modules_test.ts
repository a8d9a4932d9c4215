import assert from "node:assert/strict";
import { errorOf, SqlDatabase } from "../../../../tests/support/sql_database.ts";
import { ADD_MIGRATION, CREATE_MIGRATIONS } from "./migration_table.ts";
import { BUILT_IN } from "./built_in.ts";

const ITEM = "CREATE TABLE item(id INTEGER PRIMARY KEY, stock)";
const COLOUR = "ALTER TABLE item ADD colour";

async function open(): Promise<SqlDatabase> {
  const database = await SqlDatabase.open();
  await database.writer.prepareCalls();
  return database;
}

function call(database: SqlDatabase, procedure: string, input: unknown): unknown {
  const { rows } = database.execute(`CALL modules.${procedure}(?)`, [JSON.stringify(input)]);
  return JSON.parse(rows![0]![0] as string);
}

/** Builds a migration that is already split into statements, as the client sends it. */
const migration = (...texts: readonly string[]) => ({
  text: texts.join(";\n"),
  statements: texts.map((sql) => ({ sql })),
});

function moduleOf(facts: object, name = "shop") {
  const text = JSON.stringify({ contract: 1, procedures: ["buy"], ...facts });
  return { name, hash: text, code: `var walraft = () => ${JSON.stringify(`=${text}`)}` };
}

const withMigrations = (...migrations: readonly object[]) => moduleOf({ migrations });

Deno.test("modules.deploy applies new migrations and stores the module in one transaction", async () => {
  const database = await open();
  const first = call(database, "deploy", withMigrations(migration(ITEM, "INSERT INTO item VALUES (7, 2)")));
  assert.deepEqual(first, {
    ...{ name: "shop", hash: withMigrations(migration(ITEM, "INSERT INTO item VALUES (7, 2)")).hash },
    ...{ changed: true, applied: 1, contract: 1, procedures: ["buy"], reads: [], migrations: 1 },
  });
  const insert = migration(ITEM, "INSERT INTO item VALUES (7, 2)");
  const second = call(database, "deploy", withMigrations(insert, migration(COLOUR)));
  assert.equal((second as { applied: number }).applied, 1);
  assert.deepEqual(await database.rows("SELECT * FROM item"), [[7, 2, null]]);
  const broken = withMigrations(insert, migration(COLOUR), migration("DELETE FROM item"), migration(ITEM));
  assert.match(
    errorOf(() => call(database, "deploy", broken)).message,
    /migration 4, statement 1 of 1: .*exists/,
  );
  assert.deepEqual(await database.rows("SELECT * FROM item"), [[7, 2, null]]);
  assert.equal((call(database, "show", { name: "shop" }) as { migrations: number }).migrations, 2);
});

Deno.test("modules.deploy continues a client's migrations and rejects a modified one", async () => {
  const database = await open();
  database.batch([CREATE_MIGRATIONS, [ADD_MIGRATION, [1, ITEM]], ITEM]);
  const { applied } = call(database, "deploy", withMigrations(migration(ITEM), migration(COLOUR))) as {
    applied: number;
  };
  assert.equal(applied, 1);
  assert.deepEqual(await database.rows("SELECT number, sql FROM applied_migration"), [
    [1, ITEM],
    [2, COLOUR],
  ]);
  const { code, message, details } = errorOf(() =>
    call(database, "deploy", withMigrations(migration(ITEM), migration("DROP TABLE item")))
  );
  assert.deepEqual([code, details], ["bad_request", { migration: 2 }]);
  assert.match(
    message,
    /^Cannot deploy shop: migration 2 was applied on \d{4}-.* with different SQL, "ALTER/,
  );
});

Deno.test("a second module gets its own migration list, and a renamed module keeps the original list", async () => {
  const database = await open();
  const bank = (...texts: string[]) => moduleOf({ migrations: texts.map((text) => migration(text)) }, "bank");
  const deploy = (module: object) => (call(database, "deploy", module) as { applied: number }).applied;
  assert.equal(deploy(withMigrations(migration(ITEM))), 1);
  assert.equal(deploy(bank("CREATE TABLE account(id)")), 1);
  assert.equal(deploy(bank("CREATE TABLE account(id)", "ALTER TABLE account ADD owner")), 1);
  assert.equal(deploy({ ...withMigrations(migration(ITEM), migration(COLOUR)), name: "renamed" }), 1);
  const texts = (table: string) => database.rows(`SELECT sql FROM ${table} ORDER BY number`);
  assert.deepEqual(await texts("applied_migration"), [[ITEM], [COLOUR]]);
  assert.equal((await texts("applied_migration_bank")).length, 2);
  // The module keeps its own migration list even after the other modules are removed.
  for (const name of ["shop", "renamed"]) call(database, "remove", { name });
  const changed = errorOf(() => deploy(bank("CREATE TABLE other(id)")));
  assert.match(changed.message, /migration 1 was applied on .* with different SQL, "CREATE TABLE account/);
});

Deno.test("module migrations run under the same policy as user statements", async () => {
  const database = await open();
  const rejection = errorOf(() =>
    call(database, "deploy", withMigrations(migration(ITEM, "CREATE TABLE walraft_jobs(a)")))
  );
  assert.deepEqual(
    [rejection.code, rejection.details.migration, rejection.details.statement_index],
    [...["statement_refused", 1, 1]],
  );
  assert.deepEqual(await database.rows("SELECT name FROM sqlite_schema"), []);
  // Rebuild a table as drizzle-kit does. If foreign keys stayed on, dropping the old table would delete the
  // rows that reference it.
  database.batch([
    ITEM,
    "INSERT INTO item VALUES (7, 2)",
    "CREATE TABLE sale(item REFERENCES item ON DELETE CASCADE)",
    "INSERT INTO sale VALUES (7)",
  ]);
  const rebuild = ["CREATE TABLE new(id INTEGER PRIMARY KEY)", "INSERT INTO new SELECT id FROM item"];
  const end = ["DROP TABLE item", "ALTER TABLE new RENAME TO item", "PRAGMA foreign_keys = ON"];
  call(database, "deploy", withMigrations(migration("PRAGMA foreign_keys = OFF", ...rebuild, ...end)));
  assert.deepEqual(await database.rows("SELECT * FROM sale"), [[7]]);
  assert.equal(errorOf(() => database.execute("INSERT INTO sale VALUES (8)")).code, "constraint_failed");
});

Deno.test("redeploying an identical module reports no change and writes nothing", async () => {
  const database = await open();
  call(database, "deploy", moduleOf({}));
  const { tip } = database.pages;
  assert.equal((call(database, "deploy", moduleOf({})) as { changed: boolean }).changed, false);
  assert.equal(database.pages.tip, tip);
  const { changed } = call(database, "deploy", moduleOf({ reads: ["buy"] })) as { changed: boolean };
  assert.equal(changed, true);
});

Deno.test("modules are listed, shown and removed", async () => {
  const database = await open();
  assert.deepEqual(call(database, "list", null), []);
  assert.equal(errorOf(() => call(database, "remove", { name: "shop" })).code, "not_found");
  const { code, hash } = moduleOf({});
  for (const name of ["shop", "bank"]) call(database, "deploy", moduleOf({}, name));
  const about = (name: string) => ({
    ...{ name, hash, deployed_ms: Math.floor(database.clock.wallMs()), length: code.length },
    ...{ contract: 1, procedures: ["buy"], reads: [], migrations: 0 },
  });
  assert.deepEqual(call(database, "list", null), [about("bank"), about("shop")]);
  assert.deepEqual(call(database, "show", { name: "shop" }), { ...about("shop"), code, map: null });
  assert.equal(call(database, "remove", { name: "shop" }), null);
  for (const procedure of ["show", "remove"]) {
    assert.equal(errorOf(() => call(database, procedure, { name: "shop" })).code, "not_found");
  }
  assert.deepEqual(call(database, "list", null), [about("bank")]);
});

Deno.test("modules.deploy rejects a module that could not be called", async () => {
  const database = await open();
  const rejections: [object, RegExp][] = [
    [{ contract: 3 }, /newer walraft deploy \(contract 3, .* upgrade the nodes/],
    [{ contract: undefined }, /was not built by walraft deploy/],
    [{ procedures: [] }, /has no procedures/],
    [{ reads: "buy" }, /list of read-only procedures/],
    [{ migrations: [{ text: ITEM, statements: [ITEM] }] }, /a migration is not/],
  ];
  for (const [facts, message] of rejections) {
    assert.match(errorOf(() => call(database, "deploy", moduleOf(facts))).message, message);
  }
  for (const name of [...Object.keys(BUILT_IN), "1a", ""]) {
    assert.match(
      errorOf(() => call(database, "deploy", moduleOf({}, name))).message,
      /^Cannot name a module /,
    );
  }
  assert.deepEqual(await database.rows("SELECT name FROM sqlite_schema"), []);
});

import assert from "node:assert/strict";
import { errorOf, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { moduleText } from "../../../tests/support/module_text.ts";
import { callModule, deployModule } from "../../../tests/support/script_module.ts";

async function shop(procedures: string, reads: string[] = []): Promise<SqlDatabase> {
  const database = await SqlDatabase.open();
  database.batch([
    "CREATE TABLE item(id INTEGER PRIMARY KEY, stock CHECK (stock >= 0))",
    "INSERT INTO item VALUES (7, 2)",
  ]);
  await database.writer.prepareCalls();
  deployModule(database, "shop", moduleText(procedures, reads));
  return database;
}

const call = (database: SqlDatabase, procedure: string, input: unknown = null, options = {}) =>
  callModule(database, `shop.${procedure}`, input, options);

const BUY = `buy({ item }) {
  const [{ stock }] = ask("SELECT stock FROM item WHERE id = ?", item);
  ask("UPDATE item SET stock = stock - 1 WHERE id = ?", item);
  if (stock === 2) walraftPrint("one left");
  return { left: stock - 1 };
}`;

Deno.test("a procedure reads, decides and writes in one transaction", async () => {
  const database = await shop(BUY);
  assert.deepEqual(call(database, "buy", { item: 7 }), { result: { left: 1 }, printed: "one left" });
  assert.deepEqual(call(database, "buy", { item: 7 }), { result: { left: 0 }, printed: null });
  const error = errorOf(() => call(database, "buy", { item: 7 }));
  assert.equal(error.code, "constraint_failed");
  assert.match(error.message, /^shop\.buy: .*CHECK/);
  assert.deepEqual(await database.rows("SELECT * FROM item"), [[7, 0]]);
});

Deno.test("a procedure's temporary objects end with the call, and its caller's remain", async () => {
  const database = await shop(`copy() {
    ask("CREATE TEMP TABLE item AS SELECT * FROM item");
    ask("CREATE VIRTUAL TABLE temp.words USING fts5(a)");
    return ask("UPDATE item SET stock = 0 RETURNING id");
  }`);
  assert.deepEqual(call(database, "copy").result, [{ id: 7 }]);
  const copy = "CALL shop.copy()";
  const results = database.batch([
    "CREATE TEMP VIEW v AS SELECT stock FROM item",
    copy,
    copy,
    "SELECT * FROM v",
  ]);
  assert.deepEqual(results[3]!.rows, [[2]]);
});

Deno.test("a call with an idempotency key runs once", async () => {
  const database = await shop(BUY);
  const once = { idempotencyKey: "k" };
  assert.deepEqual(call(database, "buy", { item: 7 }, once), call(database, "buy", { item: 7 }, once));
  assert.deepEqual(await database.rows("SELECT * FROM item"), [[7, 1]]);
});

Deno.test("a procedure can CALL built-in procedures but not user procedures", async () => {
  const database = await shop(`names: () => ask("CALL modules.list()"), buy: () => ask("CALL shop.names()")`);
  const [{ result }] = call(database, "names").result as [{ result: string }];
  assert.equal(JSON.parse(result)[0].name, "shop");
  assert.equal(errorOf(() => call(database, "buy")).code, "statement_refused");
});

Deno.test("a procedure declared read-only cannot write, even on the writer", async () => {
  const reads = ["sell", "leave", "look"];
  const database = await shop(
    `sell: () => ask("UPDATE item SET stock = 0"), look: () => ask("SELECT stock FROM item")[0],
      leave: () => ask("CALL jobs.add('{\\"name\\":\\"mail\\"}')")`,
    reads,
  );
  for (const procedure of ["sell", "leave"]) {
    assert.equal(errorOf(() => call(database, procedure)).code, "read_only");
  }
  assert.deepEqual(call(database, "look").result, { stock: 2 });
});

Deno.test("an unquoted input is rejected with a helpful error", async () => {
  const database = await shop(BUY);
  const error = errorOf(() => database.execute(`CALL shop.buy({"item":7})`));
  assert.equal(error.code, "statement_refused");
  assert.match(error.message, /put the JSON in quotes/);
});

Deno.test("a procedure's writes, including jobs, count against the database quota", async () => {
  const database = await shop(`${BUY},
    grow: () => ask("INSERT INTO item SELECT 8, zeroblob(100000)"),
    add: () => ask("CALL jobs.add(?)", JSON.stringify({ name: "a", data: "x".repeat(100000) }))`);
  const { pages } = database;
  database.writer.limitSize((pages.source().pageCount() + 10) * pages.pageSize);
  for (const procedure of ["grow", "add"]) {
    assert.equal(errorOf(() => call(database, procedure)).details.limit?.name, "size_bytes");
  }
  assert.deepEqual(call(database, "buy", { item: 7 }).result, { left: 1 });
});

Deno.test("a session reports when it compiles a module, even if that fails, but not when it reuses one", async () => {
  const database = await shop(`${BUY}, usedByNoOtherTest() {}`);
  const reported: boolean[] = [];
  database.onLoading = (isLoading) => reported.push(isLoading);
  for (let i = 0; i < 2; i++) {
    await database.reopenWriter();
    await database.writer.prepareCalls();
    call(database, "buy", { item: 7 });
  }
  errorOf(() => deployModule(database, "broken", "throw 1"));
  assert.deepEqual(reported, [true, false, true, false]);
});

Deno.test("databases share neither variables nor different code with the same name and hash", async () => {
  const databases: SqlDatabase[] = [];
  for (const step of [1, 1, 1, 10]) {
    const database = await shop("none() {}");
    const code = `let count = 0; ${moduleText(`next: () => count += ${step}`)}`;
    database.execute("CALL modules.deploy(?)", [JSON.stringify({ name: "shop", hash: "same", code })]);
    databases.push(database);
  }
  assert.deepEqual(databases.map((each) => call(each, "next").result), [1, 1, 1, 10]);
  assert.deepEqual(databases.map((each) => call(each, "next").result), [2, 2, 2, 20]);
});

Deno.test("a batch can start a module after another module has used most of its memory", async () => {
  const database = await shop("large: () => new Uint8Array(40e6).length");
  deployModule(database, "other", moduleText("small: () => 1"));
  const results = database.batch(["CALL shop.large()", "CALL other.small()", "CALL shop.large()"]);
  assert.deepEqual(results.map(({ rows }) => rows![0]![0]), ["40000000", "1", "40000000"]);
});

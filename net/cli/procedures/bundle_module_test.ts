import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { callText } from "../../../core/sql_text/call_statement.ts";
import { callModule, deployModule } from "../../../tests/support/script_module.ts";
import { errorOf, SqlDatabase } from "../../../tests/support/sql_database.ts";
import * as globals from "../../client/procedures/globals/all.ts";
import { bundleModule } from "./bundle_module.ts";

const ORDERS = fileURLToPath(new URL("../../../tests/support/orders.ts", import.meta.url));

Deno.test("bundleModule() produces a script that runs in a database", async () => {
  const { code, hash } = await bundleModule(ORDERS);
  const database = await SqlDatabase.open();
  await database.writer.prepareCalls();
  const call = (name: string, input: unknown) => {
    const { rows } = database.execute(callText(...name.split(".") as [string, string]), [
      JSON.stringify(input),
    ]);
    return JSON.parse(rows![0]![0] as string);
  };
  const { contract, procedures, reads } = call("modules.deploy", { name: "orders", hash, code });
  assert.deepEqual(
    { contract, procedures, reads },
    { contract: 1, procedures: ["buy", "stock"], reads: ["stock"] },
  );
  database.execute("INSERT INTO item VALUES (7, 1)");
  assert.deepEqual(call("orders.buy", { item: 7 }), { left: 0 });
  assert.equal(call("orders.stock", { item: 7 }), 0);
  assert.equal(errorOf(() => call("orders.buy", { item: 7 })).message, "orders.buy failed: Sold out");
  database.close();
});

/** Deploys a module with this source as `m`. */
async function deployed(source: string): Promise<SqlDatabase> {
  const directory = await Deno.makeTempDir({ prefix: "walraft-bundle-" });
  try {
    await Deno.writeTextFile(
      `${directory}/m.js`,
      `import { procedures } from "walraft/procedures";\n${source}`,
    );
    const { code } = await bundleModule(`${directory}/m.js`);
    const database = await SqlDatabase.open();
    await database.writer.prepareCalls();
    deployModule(database, "m", code);
    return database;
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

Deno.test("the provided globals are properties of the global object, even while a module loads", async () => {
  for (const root of ["globalThis", `Function("return this")()`]) {
    const database = await deployed(`
      const root = ${root};
      const seed = root.crypto.getRandomValues(new Uint8Array(16));
      export default procedures({
        types: (_db, names) => names.map((name) => typeof root[name]),
        same: () => [root.URL === URL, root.crypto === crypto, new Set(seed).size > 1],
      });`);
    const types = Object.values(globals).map((value) => typeof value);
    assert.deepEqual(callModule(database, "m.types", Object.keys(globals)).result, types);
    assert.deepEqual(callModule(database, "m.same").result, [true, true, true]);
  }
});

Deno.test("a module that never reaches the global object contains only the globals that it names", async () => {
  assert.doesNotMatch((await bundleModule(ORDERS)).code, /Invalid URL|setTimeout/);
});

Deno.test("setTimeout and related functions exist, and throw when called", async () => {
  const database = await deployed(`
    const all = { setTimeout, setInterval, setImmediate, queueMicrotask, clearTimeout };
    export default procedures({ call: (_db, name) => all[name](() => {}) });`);
  for (const name of ["setTimeout", "setInterval", "setImmediate", "queueMicrotask", "clearTimeout"]) {
    const { message } = errorOf(() => callModule(database, "m.call", name));
    assert.match(message, new RegExp(`Cannot call ${name}: .* add a job`));
  }
});

Deno.test("a procedure binds named parameters", async () => {
  const database = await deployed(`export default procedures({
    bind: (db, [sql, values]) => db.first(sql, values),
    others(db) {
      db.run("CREATE TABLE t AS SELECT :a AS a", { a: 2n ** 60n });
      return db.all("SELECT a FROM t WHERE a > @real", { real: 1 });
    },
    date: (db) => db.first("SELECT :at", { at: new Date() }),
    map: (db) => db.first("SELECT :a", new Map([["a", 1]])),
  });`);
  const bind = (sql: string, values: unknown) => callModule(database, "m.bind", [sql, values]).result;
  assert.deepEqual(bind("SELECT :a AS a, $b AS b", { a: 1, $b: "x" }), { a: 1, b: "x" });
  assert.deepEqual(callModule(database, "m.others").result, [{ a: { int64: String(2n ** 60n) } }]);
  assert.match(errorOf(() => bind("SELECT :a", { b: 1 })).message, /no value was given for :a/);
  assert.match(errorOf(() => bind("SELECT ?", 7)).message, /Cannot bind 7: pass an array/);
  assert.match(errorOf(() => callModule(database, "m.date")).message, /Cannot bind value at,/);
  assert.match(errorOf(() => callModule(database, "m.map")).message, /pass an array/);
});

Deno.test("a thrown object that is not an Error shows its fields", async () => {
  const database = await deployed(`
    const values = [
      { code: "sold_out", item: { id: 7n } }, Object.assign(Object.create(null), { a: 1 }), [{ a: 1 }],
      { toString: () => "custom" }, "text", null,
    ];
    export default procedures({ fail(_db, i) { throw values[i]; } });`);
  const expected = [
    `{ code: "sold_out", item: { id: 7n } }`,
    "{ a: 1 }",
    "[{ a: 1 }]",
    "custom",
    "text",
    "null",
  ];
  for (const [i, text] of expected.entries()) {
    const { message, details } = errorOf(() => callModule(database, "m.fail", i));
    assert.deepEqual(
      [message, details.thrown?.code],
      [`m.fail failed: ${text}`, i === 0 ? "sold_out" : undefined],
    );
  }
});

Deno.test("bundleModule() rejects a directory", async () => {
  const directory = await Deno.makeTempDir({ prefix: "walraft-bundle-" });
  try {
    await assert.rejects(bundleModule(directory), /Cannot deploy .*: it is a directory; /);
  } finally {
    await Deno.remove(directory);
  }
});

import assert from "node:assert/strict";
import { moduleText } from "../../../tests/support/module_text.ts";
import { callModule, deployModule } from "../../../tests/support/script_module.ts";
import { errorOf, SqlDatabase } from "../../../tests/support/sql_database.ts";

/**
 * Deploys a module without the bundled library. The tests therefore apply to any module, whichever walraft
 * version deployed it.
 */
async function withModule(procedures: string, topLevel = ""): Promise<SqlDatabase> {
  const database = await SqlDatabase.open();
  database.execute("CREATE TABLE t(a UNIQUE)");
  await database.writer.prepareCalls();
  const text = moduleText(procedures);
  deployModule(database, "m", `var add = (a) => ask("INSERT INTO t VALUES (?)", a); ${topLevel}; ${text}`);
  return database;
}

async function written(database: SqlDatabase): Promise<unknown[]> {
  return (await database.rows("SELECT a FROM t ORDER BY a")).flat();
}

Deno.test("asynchronous work that can finish is part of the call", async () => {
  const database = await withModule(
    `transfer() { [1, 2].forEach(async (id) => { await add(id); await add(id + 10); }); return "ok"; },
    handled() { (async () => { throw new Error("no"); })().catch(() => add(20)); },
    caught() { (async () => { try { await Promise.reject(1); } catch { add(21); } })(); },
    unused() { new Promise(() => {}); Promise.allSettled([Promise.reject(1)]).then(() => add(22)); },
    grows() { (async () => { await 0; add(new Uint8Array(2e7).length); })(); },
    loaded: () => ready`,
    `var ready = false; Promise.resolve().then(() => ready = true); Promise.reject(1); new Promise(() => {}).then(add)`,
  );
  assert.equal(callModule(database, "m.loaded").result, true);
  assert.equal(callModule(database, "m.transfer").result, "ok");
  for (const name of ["handled", "caught", "unused", "grows"]) callModule(database, `m.${name}`);
  assert.deepEqual(await written(database), [1, 2, 11, 12, 20, 21, 22, 2e7]);
});

Deno.test("a call with an unhandled rejection or unfinished work fails and changes nothing", async () => {
  const cases: [body: string, code: string, message: RegExp][] = [
    [`(async () => { add(1); throw new Error("No funds"); })()`, "procedure_failed", /rejection: No funds/],
    [`(async () => { await add(1); throw { code: "x" }; })()`, "procedure_failed", /{"code":"x"}/],
    [`(async () => { await add(1); await add(1); })()`, "constraint_failed", /UNIQUE/],
    [`add(1); Promise.reject()`, "procedure_failed", /rejection: undefined/],
    [`add(1); Promise.reject(1); Promise.reject(2).catch(() => {})`, "procedure_failed", /rejection: 1/],
    [`add(1); (async function* () { throw new Error("no"); })().next()`, "procedure_failed", /rejection: no/],
    [`add(1); new Promise((done) => setTimeout(done, 1)).then(add)`, "procedure_failed", /add a job/],
    [`(async () => { add(1); await new Promise(() => {}); add(2); })()`, "procedure_failed", /still waiting/],
    [
      `add(1); new Promise((done) => globalThis.resume = done).then(add)`,
      "procedure_failed",
      /still waiting/,
    ],
    [`(async () => { await 0; add(1); })(); throw new Error("no")`, "procedure_failed", /failed: no/],
    [`add(1); (async () => { for (;;) await 0; })()`, "statement_timeout", /was stopped/],
    [`add(1); (async () => { for (;;); })().catch(() => {})`, "statement_timeout", /was stopped/],
    [`add(1); for (;;) (async () => { for (;;); })()`, "statement_timeout", /was stopped/],
    [`add(1); for (;;) new Promise(() => { for (;;); })`, "statement_timeout", /was stopped/],
    [
      `(async () => { await add(1); try { ask("INSERT OR ROLLBACK INTO t VALUES (1)"); } catch {} await 0; add(2); })()`,
      "constraint_failed",
      /UNIQUE/,
    ],
  ];
  const procedures = cases.map(([body], i) => `case${i}() { ${body}; return "ok"; }`);
  const database = await withModule(`${procedures}, resume() { globalThis.resume?.(7); }`);
  database.clock.stepMs = 10;
  for (const [i, [body, code, message]] of cases.entries()) {
    const error = errorOf(() => callModule(database, `m.case${i}`));
    assert.equal(error.code, code, body);
    assert.match(error.message, message, body);
    await database.writer.prepareCalls();
    callModule(database, "m.resume");
    assert.deepEqual(await written(database), [], body);
  }
});

Deno.test("discarding unfinished work frees its memory and leaves other modules loaded", async () => {
  const database = await withModule(
    `leaves() { const large = new Uint8Array(1e6); (async () => { await 0; add(large.length); })(); throw new Error("no"); }`,
  );
  deployModule(database, "other", `var calls = 0; ${moduleText("count: () => ++calls")}`);
  for (let i = 1; i <= 80; i++) {
    assert.match(errorOf(() => callModule(database, "m.leaves")).message, /failed: no/);
    assert.equal(callModule(database, "other.count").result, i);
  }
});

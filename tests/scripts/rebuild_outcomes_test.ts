/** Runs the scripts of `support/rebuild_cases.ts` through every entry point that reaches the writer. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { messageOf } from "../../core/base/thrown.ts";
import { local } from "../../net/client/procedures/mod.ts";
import { WireNode } from "../dqlite/wire_node.ts";
import { KEPT, REBUILD_CASES, SCHEMA, STATE } from "../support/rebuild_cases.ts";
import { rotating } from "../support/rotation.ts";
import { runCommand } from "../support/run_command.ts";
import { ENTRIES, ENTRY_NAMES } from "./entries.ts";
import { ScriptNode } from "./script_node.ts";
import { LIST_TABLES } from "./tables.ts";

const CASES = rotating("rebuild cases", Object.entries(REBUILD_CASES), 8);
/** These entry points have rules of their own, which `rebuilds_test.ts` covers. */
const OTHER_RULES = ["mysql", "load-new", "local-migrate", "local-module"];
/** The writer knows neither how many rows an earlier batch added to a copy, nor that it saved a child table. */
const NEED_ONE_BATCH = ["transformed_and_added", "filtered_transformed_and_added", "restored_children"];
/** A connection continues after an error, and these scripts then delete rows explicitly. */
const DELETE_EXPLICITLY = [
  "temporary_back",
  "filtered_replace_back",
  "rebuilt_then_replace",
  "rebuilt_then_reseeded",
  "partly_others_later",
];
const ONE_TRANSACTION = ["batch", "line", "migrate", "module", "load-existing"];

async function start() {
  const node = new ScriptNode(await WireNode.start());
  await node.create();
  const reset = async (before: readonly string[] = []) => {
    const { rows } = await node.db.query<{ name: string }>(LIST_TABLES);
    const drops = rows.map(({ name }) => `DROP TABLE ${name}`);
    await node.db.batch([...drops, ...SCHEMA, ...before], { foreignKeys: "unchecked" });
  };
  const state = async () => String((await node.db.query(STATE, [], { rows: "arrays" })).rows[0]![0]);
  const load = async (script: readonly string[], batchStatements: number) => {
    const path = `${node.directory}/rebuild.sql`;
    await Deno.writeTextFile(path, script.map((sql) => `${sql};\n`).join(""));
    const ended = await runCommand(
      "load",
      "main",
      path,
      `--batch-statements=${batchStatements}`,
      "--url",
      node.url,
    );
    await Deno.remove(path);
    return ended;
  };
  return { node, reset, state, load, [Symbol.asyncDispose]: () => node[Symbol.asyncDispose]() };
}

/** A connection continues after an error, so it may add a book. */
const isIntact = (state: string) => state.replace(" 4:1:c1", "") === KEPT;

Deno.test("every entry point leaves the intended rows, or fails with the rows intact", async () => {
  await using shop = await start();
  for (const [name, { before, script, intended, fails, neverFails }] of CASES) {
    for (const entry of ENTRY_NAMES.filter((each) => !OTHER_RULES.includes(each))) {
      const isWhole = ONE_TRANSACTION.includes(entry);
      if (isWhole && name === "savepoint") continue;
      for (const isAtomic of isWhole ? [true] : [true, false]) {
        const statements = script.filter((sql) => entry !== "dqlite-sequence" || !sql.startsWith("SELECT"));
        const sent = isAtomic && !isWhole ? ["BEGIN", ...statements, "COMMIT"] : statements;
        await shop.reset(before);
        const result = await ENTRIES[entry](shop.node, sent.map((sql) => `${sql};`));
        const error = Array.isArray(result) ? result.find((each) => each.error)?.error : result.error;
        const [state, where] = [
          await shop.state(),
          `${name}, ${entry}, ${isAtomic ? "" : "not "}atomic: ${error}`,
        ];
        if (!isAtomic && DELETE_EXPLICITLY.includes(name) && error !== undefined) continue;
        // Rows with new keys cannot be told from unrelated ones when the DROP TABLE is a whole transaction.
        if (!isAtomic && name === "new_keys") continue;
        if (error === undefined) equal(state, intended, where);
        else ok(isIntact(state), `${where}: ${state}`);
        if (neverFails || (isAtomic && !fails)) equal(error, undefined, where);
      }
    }
  }
});

Deno.test("with any batch boundary, load leaves the intended rows or fails with the rows intact", async () => {
  await using shop = await start();
  for (const [name, { before, script, intended, fails }] of CASES) {
    for (const batchStatements of [1, 2, 3]) {
      await shop.reset(before);
      const { code, err } = await shop.load(script, batchStatements);
      const [state, where] = [await shop.state(), `${name}, ${batchStatements}: ${err}`];
      if (code === 0) equal(state, intended, where);
      else ok((fails || NEED_ONE_BATCH.includes(name)) && isIntact(state), `${where}: ${state}`);
    }
  }
});

Deno.test("load keeps the referring rows of a table that the script fills over many batches", async () => {
  await using shop = await start();
  const inserts = (table: string) =>
    Array.from({ length: 120 }, (_, i) => `INSERT INTO ${table} VALUES (${120 - i}, 'name ${120 - i}', '')`);
  const create = (table: string) => `CREATE TABLE ${table} (id INTEGER PRIMARY KEY, name, email)`;
  const filler = Array<string>(120).fill("INSERT INTO log VALUES (1)");
  const scripts = [
    [
      create("n"),
      ...inserts("n"),
      "DROP TABLE author",
      ...filler,
      "ALTER TABLE n RENAME TO author",
      ...filler,
    ],
    ["CREATE TABLE b AS SELECT * FROM author", "DROP TABLE author", create("author"), ...inserts("author")],
  ];
  for (const script of scripts) {
    await shop.reset(["UPDATE author SET name = 'name ' || id"]);
    const { code, err } = await shop.load(script, 50);
    deepEqual([code, await shop.state()], [0, KEPT], err);
  }
});

Deno.test("load and the shell warn about the rows that a DROP TABLE changed", async () => {
  await using shop = await start();
  const warning = /^Warning: DROP TABLE author deleted or changed 4 rows in other tables/m;
  await shop.reset();
  match((await shop.load(["DROP TABLE author"], 50)).err, warning);
  await shop.reset();
  match((await runCommand("shell", "--url", shop.node.url, "-c", "DROP TABLE author")).err, warning);
});

Deno.test("local() leaves the intended rows, or rejects the script", async () => {
  for (const [name, { before = [], script, intended, neverFails }] of Object.entries(REBUILD_CASES)) {
    const db = local({});
    await db.batch([...SCHEMA, ...before]);
    const error = await db.batch(script).then(() => undefined, messageOf);
    const state = (await db.query(STATE, [], { rows: "arrays" })).rows[0]![0];
    db.close();
    equal(state, error === undefined ? intended : KEPT, `${name}: ${error}`);
    if (neverFails) equal(error, undefined, name);
  }
});

Deno.test("an OFF that its stream has used does not reach other clients", async (test) => {
  await using shop = await start();
  const run = async (...script: string[]) =>
    (await ENTRIES["libsql-sequence"](shop.node, script.map((sql) => `${sql};`))).error;
  const OFF = "PRAGMA foreign_keys = OFF";
  const RESET = ["DROP TABLE author", "CREATE TABLE author (id INTEGER PRIMARY KEY)"];

  await test.step("after a dump, DROP TABLE runs the actions", async () => {
    await shop.reset();
    await run(OFF, "BEGIN", "INSERT INTO log VALUES (1)", "COMMIT");
    deepEqual([await run("BEGIN", ...RESET, "COMMIT"), await shop.state()], [undefined, " / null"]);
  });

  await test.step("after a copy under that OFF, it fails", async () => {
    const create = "CREATE TABLE n (id INTEGER PRIMARY KEY, name)";
    const streams = [
      [[OFF, create, "INSERT INTO n SELECT id, hex(name) FROM author"]],
      [[OFF, create, "DELETE FROM n"], ["INSERT INTO n VALUES (1, 'Ann'), (2, 'Bob')"]],
    ];
    for (const scripts of streams.toReversed()) {
      await shop.reset();
      for (const script of scripts) await run(...script);
      match(await run("DROP TABLE author") ?? "", /Cannot rebuild the table author/);
      equal(await shop.state(), KEPT);
    }
  });

  await test.step("an unused OFF still applies to libSQL clients, but not to walraft's own", async () => {
    await run(OFF);
    await shop.reset();
    deepEqual([await run("DROP TABLE author"), await shop.state()], [undefined, KEPT]);
    await shop.reset();
    await shop.node.db.transaction(async (tx) => {
      for (const sql of RESET) await tx.execute(sql);
    });
    equal(await shop.state(), " / null");
  });
});

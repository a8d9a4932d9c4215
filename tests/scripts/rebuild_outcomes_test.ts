/** Runs the scripts of `support/rebuild_cases.ts` through every entry point that reaches the writer. */
import { equal, ok } from "node:assert/strict";
import { messageOf } from "../../core/base/thrown.ts";
import { local } from "../../net/client/procedures/mod.ts";
import { WireNode } from "../dqlite/wire_node.ts";
import { ACCEPTED, KEPT, REBUILD_CASES, SCHEMA, STATE } from "../support/rebuild_cases.ts";
import { rotating } from "../support/rotation.ts";
import { runCommand } from "../support/run_command.ts";
import { ENTRIES, ENTRY_NAMES } from "./entries.ts";
import { ScriptNode } from "./script_node.ts";
import { LIST_TABLES } from "./tables.ts";

const CASES = rotating("rebuild cases", Object.entries(REBUILD_CASES), 8);
/** These entry points have rules of their own, which `rebuilds_test.ts` covers. */
const OTHER_RULES = ["mysql", "load-new", "local-migrate", "local-module"];
/** A connection continues after an error, and these scripts then delete rows explicitly. */
const DELETE_EXPLICITLY = [
  "filtered_replace_back",
  "rebuilt_then_replace",
  "rebuilt_then_reseeded",
  "partly_others_later",
  "children_emptied_later",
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
  for (const [name, { before, script, intended }] of CASES) {
    for (const entry of ENTRY_NAMES.filter((each) => !OTHER_RULES.includes(each))) {
      const isWhole = ONE_TRANSACTION.includes(entry);
      if (isWhole && script.some((sql) => sql.startsWith("SAVEPOINT"))) continue;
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
        if (error === undefined) equal(state, intended, where);
        else ok(isIntact(state), `${where}: ${state}`);
        if (isAtomic && ACCEPTED.includes(name)) equal(error, undefined, where);
      }
    }
  }
});

Deno.test("with any batch boundary, load leaves the intended rows or fails with the rows intact", async () => {
  await using shop = await start();
  for (const [name, { before, script, intended }] of CASES) {
    for (const batchStatements of [1, 2, 3]) {
      await shop.reset(before);
      const { code, err } = await shop.load(script, batchStatements);
      const [state, where] = [await shop.state(), `${name}, ${batchStatements}: ${err}`];
      if (code === 0) equal(state, intended, where);
      else ok(!ACCEPTED.includes(name) && isIntact(state), `${where}: ${state}`);
    }
  }
});

Deno.test("local() leaves the intended rows, or rejects the script", async () => {
  for (const [name, { before = [], script, intended }] of Object.entries(REBUILD_CASES)) {
    const db = local({});
    await db.batch([...SCHEMA, ...before]);
    const error = await db.batch(script).then(() => undefined, messageOf);
    const state = (await db.query(STATE, [], { rows: "arrays" })).rows[0]![0];
    db.close();
    equal(state, error === undefined ? intended : KEPT, `${name}: ${error}`);
  }
});

import assert from "node:assert/strict";
import { local, procedures } from "../mod.ts";
import type { Reply } from "./local_messages.ts";
import { LocalThread } from "./local_thread.ts";

const WORKER = new URL("../../../local/worker_main.ts", import.meta.url);
const OPEN = { kind: "open", path: undefined, modules: {} } as const;

/** Starts the real worker, and throws before it receives a command. */
async function withCrashingThread(use: (thread: LocalThread) => Promise<void> | void) {
  const path = await Deno.makeTempFile({ suffix: ".ts" });
  await Deno.writeTextFile(path, `import "${WORKER}"; throw new Error("Broken");`);
  await Promise.try(use, new LocalThread(new URL(`file://${path}`))).finally(() => Deno.remove(path));
}

Deno.test("a crash of the worker fails the pending commands and later ones", () =>
  withCrashingThread(async (thread) => {
    const start = () => new Promise<Reply>((resolve) => thread.start(1, OPEN, resolve));
    for (const reply of [...await Promise.all([start(), start()]), await start()]) {
      assert.match(JSON.stringify(reply), /its thread has failed; call local\(\) again: .*Broken/);
    }
  }));

Deno.test("a crash of the worker ends a blocking command", () =>
  withCrashingThread((thread) => assert.match(thread.finish(1, OPEN)!.error.message, /Broken/)));

Deno.test("concurrent tests open databases while others run procedures", async () => {
  const m = procedures(
    { add: (db) => db.run("INSERT INTO t VALUES (1)").changes },
    { migrations: ["CREATE TABLE t (x)"] },
  );
  await Promise.all([1, 2, 3].map(async (count) => {
    for (let round = 0; round < 3; round++) {
      const db = local({ m });
      for (let call = 0; call < count; call++) assert.equal(await db.module("m").add!(), 1);
      assert.deepEqual(await db.first("SELECT count(*) AS count FROM t"), { count });
      db.close();
    }
  }));
});

Deno.test("a procedure cannot open a database", async () => {
  const db = local({ m: procedures({ open: () => void local({ n: procedures({}) }) }) });
  await assert.rejects(db.module("m").open!(), /Cannot call local\(\) inside a procedure/);
  db.close();
});

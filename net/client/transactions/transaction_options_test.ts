import { deepStrictEqual, equal, ok, rejects } from "node:assert/strict";
import { getEventListeners } from "node:events";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import type { Fetch } from "../calls/runtime.ts";
import { Client } from "../client.ts";
import type { Database } from "../database.ts";

const INSERT = "INSERT INTO t VALUES (NULL)";
const withCluster = (test: (fixture: ClientCluster) => Promise<void>) =>
  ClientCluster.with(1, "CREATE TABLE t (id INTEGER PRIMARY KEY)", test);
const count = async (db: Pick<Database, "first">, table = "t") =>
  (await db.first(`SELECT count(*) AS n FROM ${table}`))?.n;

Deno.test("an abort between statements rolls back without waiting for the application", () =>
  withCluster(async ({ db }) => {
    const controller = new AbortController();
    const call = db.transaction(async (tx) => {
      await tx.execute(INSERT);
      controller.abort();
      await new Promise(() => {});
    }, { signal: controller.signal });
    await rejects(call, { code: "cancelled", mayHaveCommitted: false });
    await db.execute(INSERT, [], { timeoutMs: 1_000 });

    const explicit = new AbortController();
    const tx = await db.begin({ signal: explicit.signal });
    await tx.execute(INSERT);
    explicit.abort();
    await db.execute(INSERT, [], { timeoutMs: 1_000 });
    await rejects(tx.execute(INSERT), { code: "cancelled" });
    await rejects(tx.commit(), { code: "cancelled" });
    equal(await count(db), 2);
  }));

Deno.test("an aborted transaction fails only after its rollback, so that the program may exit", () =>
  withCluster(async ({ runtime }) => {
    for (const isSending of [false, true]) {
      const controller = new AbortController();
      let isClosed = false;
      const fetch: Fetch = async (url, init) => {
        if (String(init.body).includes("DELETE")) {
          controller.abort();
          throw controller.signal.reason;
        }
        const response = await runtime.fetch(url, init);
        isClosed ||= String(init.body).includes('"close"');
        return response;
      };
      const db = new Client("http://127.0.0.1:8001", {}, { ...runtime, fetch }).database("main");
      const call = db.transaction(async (tx) => {
        await tx.execute(INSERT);
        if (isSending) await tx.execute("DELETE FROM t");
        controller.abort();
      }, { signal: controller.signal });
      await rejects(call, { code: "cancelled" });
      ok(isClosed, `isSending: ${isSending}`);
    }
  }));

Deno.test("an abort waits only briefly for a rollback that gets no response", () =>
  withCluster(async ({ runtime }) => {
    const controller = new AbortController();
    const fetch: Fetch = (url, init) =>
      controller.signal.aborted ? new Promise(() => {}) : runtime.fetch(url, init);
    const db = new Client("http://127.0.0.1:8001", {}, { ...runtime, fetch }).database("main");
    const startMs = runtime.nowMs();
    const call = db.transaction(async (tx) => {
      await tx.execute(INSERT);
      controller.abort();
    }, { signal: controller.signal });
    await rejects(call, { code: "cancelled" });
    ok(runtime.nowMs() - startMs < 1_000);
  }));

Deno.test("an abort as a response arrives releases the lock, and never hides a commit", () =>
  withCluster(async (fixture) => {
    const { db } = fixture;
    for (const [at, expected] of [["INSERT", 1], ["COMMIT", 3]] as const) {
      const controller = new AbortController();
      fixture.onResponse = (body) => void (body.includes(at) && controller.abort());
      const tx = await db.begin({ signal: controller.signal });
      await tx.execute(INSERT).catch(() => {});
      if (at === "COMMIT") await tx.commit().catch((error) => ok(error.mayHaveCommitted));
      await db.execute(INSERT, [], { timeoutMs: 1_000 });
      equal(await count(db), expected);
    }
  }));

Deno.test("a statement's own signal and timeout apply, cause no rerun, and leave no listener", () =>
  withCluster(async ({ db, runtime }) => {
    const { signal } = new AbortController();
    await db.transaction(async (tx) => {
      await rejects(tx.execute(INSERT, [], { signal: AbortSignal.abort() }), { code: "cancelled" });
      await tx.execute(INSERT, [], { signal: new AbortController().signal });
    }, { signal });
    const holder = await db.begin({ signal });
    await holder.execute(INSERT);
    for (const code of ["timeout", "cancelled"]) {
      const controller = new AbortController();
      const stopTimer = runtime.startTimer(100, () => controller.abort());
      const options = code === "timeout" ? { timeoutMs: 100 } : { signal: controller.signal };
      let runs = 0;
      await rejects(db.transaction((tx) => tx.execute(`${INSERT} -- ${++runs}`, [], options), { signal }), {
        code,
      });
      stopTimer();
      equal(runs, 1);
    }
    await holder.rollback();
    deepStrictEqual([await count(db), getEventListeners(signal, "abort")], [1, []]);
  }));

Deno.test("guard takes effect in a transaction, and dryRun fails", () =>
  withCluster(async ({ db }) => {
    await db.execute(INSERT);
    await db.transaction(async (tx) => {
      for (const method of ["run", "query", "execute", "first"] as const) {
        await rejects(tx[method]("DELETE FROM t", [], { guard: true }), { code: "statement_refused" });
        await rejects(tx[method](INSERT, [], { dryRun: true } as never), { code: "invalid_argument" });
      }
      await rejects(tx.batch([INSERT, "DELETE FROM t"], { guard: true }), {
        details: { statement_index: 1 },
      });
    });
    await rejects(db.transaction((tx) => tx.run("DELETE FROM t"), { guard: true }), /guard is on/);
    await rejects(db.begin({ dryRun: true } as never), { code: "invalid_argument" });
    equal(await count(db), 1);
  }));

Deno.test("foreignKeys applies to one batch of a transaction", () =>
  withCluster(async ({ db }) => {
    await db.batch([
      INSERT,
      "CREATE TABLE child (id REFERENCES t ON DELETE CASCADE)",
      "INSERT INTO child VALUES (1)",
    ]);
    await db.transaction(async (tx) => {
      equal((await tx.batch(["DELETE FROM t", INSERT], { foreignKeys: "off" })).results.length, 2);
      await rejects(tx.batch(["DELETE FROM t"], { foreignKeys: "off" }), { code: "constraint_failed" });
      await rejects(tx.run("INSERT INTO child VALUES (9)"), { code: "constraint_failed" });
      await tx.batch(["INSERT INTO child VALUES (9)"], { foreignKeys: "unchecked" });
    });
    deepStrictEqual([await count(db), await count(db, "child")], [1, 2]);
  }));

Deno.test("an option that is null is ignored", () =>
  withCluster(async ({ db }) => {
    const options = {
      signal: null,
      timeoutMs: null,
      guard: null,
      integers: null,
      foreignKeys: null,
    } as never;
    const rows = await db.transaction(async (tx) => {
      await tx.execute(INSERT, [], options);
      await tx.batch([INSERT], options);
      return await Array.fromAsync(tx.stream("SELECT id FROM t", [], options));
    }, options);
    deepStrictEqual([rows, await count(db)], [[{ id: 1 }, { id: 2 }], 2]);
  }));

Deno.test("a statement's own timeout releases the write lock", () =>
  withCluster(async ({ db }) => {
    const tx = await db.begin();
    await tx.execute(INSERT);
    await rejects(tx.execute(INSERT, [], { timeoutMs: 0 }), { code: "timeout" });
    await db.execute(INSERT, [], { timeoutMs: 1_000 });
    await rejects(tx.commit(), { code: "timeout" });
  }));

Deno.test("a bad option fails a statement before it runs, and the transaction continues", () =>
  withCluster(async ({ db }) => {
    const invalid = { code: "invalid_argument" };
    await rejects(db.begin({ guards: ["admin"] } as never), invalid);
    const tx = await db.begin();
    for (const options of [{ timeoutMs: NaN }, { signal: "SIGTERM" }] as never[]) {
      await rejects(tx.execute(INSERT, [], options), invalid);
      await rejects(tx.batch([INSERT], options), invalid);
      await rejects(async () => await Array.fromAsync(tx.stream("SELECT 1 AS a", [], options)), invalid);
    }
    await tx.execute(INSERT, [], { timeoutMs: "5000", owner: "an unrelated property" } as never);
    deepStrictEqual(await tx.first("SELECT 1 AS a", [], { dryRun: true } as never), { a: 1 });
    await rejects(tx.execute(INSERT, [], { guards: true } as never), /did you mean "guard"/);
    await rejects(tx.batch([INSERT], { foreignKey: "off" } as never), /did you mean "foreignKeys"/);
    await tx.commit();
    equal(await db.transaction(count), 1);
  }));

Deno.test("a malformed statement fails with invalid_argument, and the transaction continues", () =>
  withCluster(async ({ db }) => {
    const invalid = { code: "invalid_argument", message: /^Cannot run .* as a (statement|batch): pass/ };
    await db.transaction(async (tx) => {
      for (
        const bad of [null, undefined, 5, {}, { sql: 5 }, { sql: null, params: [1, 2] }, [[
          INSERT,
        ]]] as never[]
      ) {
        const calls = [
          tx.batch([bad]),
          tx.batch([INSERT, bad]),
          tx.batch(bad),
          tx.run(bad),
          tx.first(bad, undefined, {}),
        ];
        await Promise.all([...calls, db.run(bad)].map((call) => rejects(call, invalid)));
      }
      await tx.batch([{ sql: INSERT, params: null as never }, { sql: Object("SELECT 1") }]);
    });
    await rejects(db.batch([null as never]), invalid);
    await rejects(db.batch(INSERT as never), invalid);
    equal(await count(db), 1);
  }));

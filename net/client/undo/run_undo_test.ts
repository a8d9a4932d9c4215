import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { atFirstCommit, manualRuntime } from "../../../tests/support/client_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { SEARCH, SHOP, STAMP, stateOf, undo, withHistory } from "../../../tests/support/undo_scene.ts";
import { fetchFrom } from "../../embedded/app_fetch.ts";
import { HranaHttp } from "../../protocols/hrana/http.ts";
import { HranaService } from "../../protocols/hrana/service.ts";
import { createApp } from "../../server/http/app.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import type { Fetch } from "../calls/runtime.ts";
import { Client } from "../client.ts";
import { sendAlone } from "../scripts/script_requests.ts";
import { UndoPlanner } from "./plan_undo.ts";
import { describeChange, findChanges } from "./recent_changes.ts";
import { runUndo } from "./run_undo.ts";
import { scriptOf } from "./steps.ts";

const GONE = "DELETE FROM customer WHERE id = 1";
const CLOSE = "UPDATE ticket SET state = 'closed'";

Deno.test("an entry with several transactions needs wholeEntry, and a script's statement has its own", () =>
  withHistory(1, async ({ db }) => {
    await db.batch(SHOP);
    const rename = (id: number) => db.execute(`UPDATE customer SET name = name || '!' WHERE id = ${id}`);
    const busy = () => [rename(3), rename(3), rename(3)];
    const { index } = (await Promise.all([...busy(), db.execute(CLOSE)])).at(-1)!;
    const { changes: [largest] } = await findChanges(db, { firstIndex: index });
    deepEqual([largest!.index, describeChange(largest!)], [index, "customer ~1, ticket ~4"]);
    ok(largest!.transactions! > 1);
    await rejects(undo(db, index, { tables: ["ticket"] }), /combines \d transactions/);
    await undo(db, index, { tables: ["ticket"], wholeEntry: true });
    const { rows } = await db.query(
      "SELECT name, state FROM customer c, ticket WHERE c.id = customer AND c.id = 3",
    );
    deepEqual(rows, [{ name: "c!!!", state: "open" }]);

    const [, , , alone] = await Promise.all([...busy(), sendAlone(db, { sql: GONE }, {}), ...busy()]);
    deepEqual((await undo(db, alone!.index!)).tables.map(({ deleted }) => deleted), [1, 2]);
  }));

Deno.test("runUndo() refuses after a conflicting write that followed the plan", () =>
  withHistory(1, async ({ client }) => {
    const cases = [
      [CLOSE, "DELETE FROM ticket WHERE id = 2", /ticket \(id = 2\)/],
      [GONE, "INSERT INTO customer VALUES (1, 'a')", /customer \(id = 1\)/],
      [GONE, "ALTER TABLE ticket ADD due", /schema changed/],
      [
        "DELETE FROM ticket WHERE id = 3",
        "DELETE FROM customer WHERE id = 3;INSERT INTO customer VALUES (3, 'other')",
        /other rows: ticket \(id = 3\)/,
      ],
      [
        CLOSE,
        "DELETE FROM ticket WHERE id = 4;INSERT INTO ticket VALUES (4, 2, 'rug', 'closed', 0)",
        /other rows: ticket \(id = 4\)/,
      ],
    ] as const;
    for (const [at, [mistake, write, refusal]] of cases.entries()) {
      const db = client.database(`db${at}`);
      await db.batch(SHOP);
      const plan = await new UndoPlanner(db, (await db.execute(mistake)).index).plan();
      for (const sql of write.split(";")) await db.execute(sql);
      const before = await stateOf(db);
      await rejects(runUndo(db, plan, false), refusal);
      deepEqual(await stateOf(db), before);
    }
  }));

Deno.test("an undo succeeds while its rows and their parents keep being updated, but its script does not", () =>
  withHistory(1, async (fixture) => {
    const { db, cluster } = fixture;
    await db.batch(SHOP);
    const { index } = await db.batch([CLOSE, "DELETE FROM ticket WHERE id = 1"]);
    const plan = await new UndoPlanner(db, index).plan();
    const write = () =>
      db.batch(["UPDATE ticket SET stamp = stamp + 1", "UPDATE customer SET name = name || '!'"]);
    await write();
    const script = [...scriptOf(plan.steps())].slice(1, -1).flatMap((part) => part.split(";\n").slice(0, -1));
    await rejects(db.batch(script), /changed while the undo was being prepared/);
    // Another write commits just before each of the undo's transactions begins.
    let count = 1;
    const fetch: Fetch = async (url, init) => {
      if (String(init.body).includes("BEGIN")) await write().then(() => count++);
      return await fixture.runtime.fetch(url, init);
    };
    const client = new Client("http://127.0.0.1:8001", {}, manualRuntime(cluster.network.clock, fetch));
    await runUndo(client.database("main"), plan, false);
    const { rows } = await db.query("SELECT state, stamp FROM ticket WHERE id = 2");
    deepEqual([count, rows], [3, [{ state: "open", stamp: 3 }]]);
  }));

Deno.test("an undo and its list use a follower if the leader lacks the history", () =>
  withHistory(3, async (fixture) => {
    const { db, cluster } = fixture;
    await db.batch(SHOP);
    const expected = await stateOf(db);
    const { index } = await db.execute(GONE);
    const fetch: Fetch = (url, init) => {
      const isPast = /\/(?:history|changes)\?/.test(url) || String(init.body).includes('"as_of"');
      if (!isPast || !url.includes(`:${8_000 + cluster.leaderId}/`)) return fixture.runtime.fetch(url, init);
      return Promise.resolve(Response.json({ changes: [], reset: "expired" }));
    };
    const urls = [1, 2, 3].map((id) => `http://127.0.0.1:${8_000 + (cluster.leaderId + id + 1) % 3 + 1}`);
    const main = new Client(urls, { discover: false }, manualRuntime(cluster.network.clock, fetch)).database(
      "main",
    );
    equal(
      (await findChanges(main, { firstIndex: index })).changes.map(describeChange).join(),
      "customer -1, ticket -2",
    );
    await undo(main, index);
    deepEqual(await stateOf(db), expected);
  }));

Deno.test("the list has every schema change first, with its objects", () =>
  withHistory(1, async ({ db }) => {
    const { index } = await db.batch([...SHOP, ...SEARCH, ...STAMP, "CREATE TABLE note (x)"]);
    const statements = [
      CLOSE,
      "DROP TABLE note",
      "DROP TRIGGER st",
      GONE,
      "DROP TABLE search",
      "ALTER TABLE customer ADD born",
    ];
    for (const sql of statements) await db.execute(sql);
    const list = async (tables?: string[]): Promise<string[]> =>
      (await findChanges(db, { firstIndex: index + 1, tables })).changes.map(describeChange);
    deepEqual(await list(), [
      "altered table customer",
      "dropped virtual table search",
      "dropped trigger st",
      "dropped table note",
      "ticket ~4",
      "customer -1, ticket -2",
    ]);
    deepEqual(await list(["note"]), ["dropped table note"]);
  }));

Deno.test("an undo restores the hidden rowids that are free, and binds values that exceed a statement", () =>
  withHistory(1, async ({ db }) => {
    await db.batch([
      "CREATE TABLE t (k TEXT PRIMARY KEY, v)",
      "INSERT INTO t VALUES ('a', 1), ('b', zeroblob(2200000)), ('c', 3), ('d', 4), ('e', 5)",
    ]);
    const { index } = await db.execute("DELETE FROM t WHERE k IN ('b', 'd', 'e')");
    await db.execute("INSERT INTO t VALUES ('f', 6)");
    deepEqual((await undo(db, index)).renumbered, ["t (k = 'd')"]);
    const { rows } = await db.query("SELECT rowid || k || length(v) FROM t", [], { rows: "arrays" });
    equal(rows.join(), "1a1,2b2200000,3c1,4f1,5e1,6d1");
  }));

Deno.test("an undo restores an AUTOINCREMENT counter that the entry reset, and never lowers one", () =>
  withHistory(1, async ({ client }) => {
    const add = (count: number): string => `INSERT INTO T VALUES ${Array(count).fill("(NULL)").join()}`;
    const cases = [
      [["DELETE FROM t", "DELETE FROM sqlite_sequence"], [], 4],
      [["DELETE FROM t", "UPDATE sqlite_sequence SET seq = 0"], [], 4],
      [["INSERT INTO other VALUES (1)", "DELETE FROM sqlite_sequence"], [], 4],
      [["DELETE FROM t", "DELETE FROM sqlite_sequence"], ["INSERT INTO t VALUES (8)"], 9],
      [[add(2)], [], 6],
    ] as const;
    for (const [at, [mistake, later, next]] of cases.entries()) {
      const db = client.database(`db${at}`);
      await db.batch([
        "CREATE TABLE T (id INTEGER PRIMARY KEY AUTOINCREMENT)",
        "CREATE TABLE other (a)",
        add(3),
        "DELETE FROM t WHERE id = 3",
      ]);
      const { index } = await db.batch(mistake);
      for (const sql of later) await db.execute(sql);
      await undo(db, index);
      equal((await db.execute(add(1))).lastInsertRowid, next, `case ${at}`);
    }
  }));

Deno.test("an undo skips foreign key actions in a database with concurrent transactions", () =>
  withHistory(1, async ({ db }) => {
    await db.batch(SHOP);
    await db.execute("PRAGMA concurrent_transactions = ON");
    const { index } = await db.execute("INSERT INTO customer VALUES (9, 'z')");
    await db.execute("INSERT INTO ticket (customer) VALUES (9)");
    await rejects(undo(db, index), /ticket \(rowid = 5\) to customer/);
    await db.execute("DELETE FROM ticket WHERE id = 5");
    const done = await undo(db, index);
    equal(
      (await findChanges(db, { firstIndex: done.index })).changes.map(describeChange).join(),
      "customer -1",
    );
  }));

for (const hook of ["onPipeline", "onResponse"] as const) {
  const when = hook === "onPipeline" ? "before" : "after";
  Deno.test(`an undo runs once if the leader fails just ${when} its commit`, () =>
    withHistory(3, async (fixture) => {
      const { db, cluster } = fixture;
      await db.batch([...SHOP, ...STAMP]);
      const expected = await stateOf(db);
      const { index } = await db.execute(CLOSE);
      fixture[hook] = atFirstCommit(() => fixture.kill(cluster.leader!));
      await undo(db, index);
      deepEqual(await stateOf(db), expected);
      // The new leader has the counts too.
      const { changes } = await findChanges(db, { firstIndex: index });
      deepEqual(changes.map(({ transactions }) => transactions), [1, 1]);
    }));
}

Deno.test("an undo needs the permissions of its reads and writes", () =>
  withHistory(1, async ({ db, cluster }) => {
    await db.batch([...SHOP, ...STAMP]);
    const [node, { clock }] = [cluster.node(1), cluster.network];
    const access = openAccess(node, clock, "admin");
    const extensions = [new HranaHttp(new HranaService(node, access, true, clock, new SeededRandom(1)), "0")];
    const runtime = manualRuntime(
      clock,
      fetchFrom(createApp({ clock, version: "test", extensions, access })),
    );
    const connect = (token: string) => new Client("http://127.0.0.1:8001", { token }, runtime);
    const withRight = async (right: "read" | "write" | "schema", database = "main") => {
      const { token } = await connect("admin").createToken({ role: "client", grants: [{ database, right }] });
      return connect(token).database("main");
    };
    const [reader, writer, owner] = [
      await withRight("read"),
      await withRight("write"),
      await withRight("schema"),
    ];
    const [closed, gone] = [await db.execute(`${CLOSE} WHERE id = 4`), await db.execute(GONE)];
    const before = await stateOf(db);
    await rejects(undo(await withRight("schema"), gone.index), /requires an older token or an admin token/);
    await rejects(findChanges(await withRight("schema", "other"), {}), { code: "forbidden" });
    await new UndoPlanner(reader, gone.index).plan();
    await rejects(undo(reader, gone.index), { code: "read_only" });
    await rejects(undo(writer, closed.index), { code: "forbidden" });
    deepEqual(await stateOf(db), before);
    await undo(writer, gone.index);
    await undo(owner, closed.index);
    match((await stateOf(db)).ticket!, /lamp[^]*'new'/);
  }));

Deno.test("the history lists only the states that can be read", async () => {
  for (const retainMs of [0, 86_400_000]) {
    await withHistory(1, async ({ db, cluster }) => {
      await db.batch(SHOP);
      for (const sql of [CLOSE, GONE]) {
        await new Promise<void>((resolve) => cluster.network.clock.after(2_000, resolve));
        await db.execute(sql);
      }
      const listed = await db.history();
      const { changes } = await findChanges(db, {});
      await db.query("SELECT * FROM ticket");
      for (const { index } of listed) await db.query("SELECT * FROM ticket", [], { asOf: index! });
      deepEqual([listed.length, changes.length], retainMs === 0 ? [1, 0] : [3, 3]);
    }, retainMs);
  }
});

import { deepStrictEqual, equal, rejects, throws } from "node:assert/strict";
import { connect } from "../mod.ts";
import { local } from "../procedures/local/local.ts";
import { rejectMisnumbered } from "./numbered_names.ts";
import { sql } from "./sql_tag.ts";

Deno.test("options may directly follow a template, but parameters may not", async () => {
  const db = local();
  await db.execute("CREATE TABLE t (a)");
  const tx = await db.begin();
  for (const target of [tx, db]) {
    deepStrictEqual((await target.run(sql`SELECT ${1}`, { rows: "arrays" })).rows, [[1]]);
    deepStrictEqual(await target.first(sql`SELECT ${1} AS a`, { integers: "bigint" }), { a: 1n });
    await rejects(target.execute(sql`DELETE FROM t`, { guard: true }), { code: "statement_refused" });
    deepStrictEqual(await target.first("SELECT :level AS a", { level: "stale" }), { a: "stale" });
    for (const params of [[], [1], { id: 1 }, { dry_run: true }] as never[]) {
      await rejects(target.execute(sql`DELETE FROM t`, params), /Cannot pass parameters/);
    }
    await rejects(target.execute(sql`DELETE FROM t`, { guard: true }, {}), /Cannot pass parameters/);
    await tx.rollback();
  }
  db.close();
});

Deno.test("the client's integers option is the default of every method that returns rows", async () => {
  const db = local({}, ":memory:", { integers: "bigint" });
  const select = "SELECT 1 AS a, 2.0 AS b";
  const rows = [
    await db.first(select),
    (await db.run(select)).rows[0],
    (await db.execute(select)).rows[0],
    (await db.batch([select])).results[0]!.rows[0],
    await db.transaction((tx) => tx.first(select)),
    (await db.transaction((tx) => tx.batch([select]))).results[0]!.rows[0],
    (await db.live(select)[Symbol.asyncIterator]().next()).value![0],
  ];
  deepStrictEqual(rows, Array(rows.length).fill({ a: 1n, b: 2 }));
  equal((await db.first(select, [], { integers: "number" }))?.a, 1);
  equal((await db.transaction((tx) => tx.first(select), { integers: "number" }))?.a, 1);
  deepStrictEqual(
    [await db.migrate(["CREATE TABLE t (a)"]), await db.migrate(["CREATE TABLE t (a)"])],
    [1, 0],
  );
  db.close();
});

Deno.test("a Date is stored as SQLite's own functions would store it", async () => {
  const formats = {
    iso: "strftime('%Y-%m-%dT%H:%M:%fZ', :text)",
    sqlite: "replace(datetime(:text, 'subsec'), '.000', '')",
    milliseconds: "CAST(round(unixepoch(:text, 'subsec') * 1000) AS INTEGER)",
    seconds: "unixepoch(:text)",
  };
  for (const [dates, expression] of Object.entries(formats)) {
    const db = local({}, ":memory:", { dates: dates as "iso" });
    for (const text of ["2026-03-01T10:00:00+02:00", "1969-12-31T23:59:58.250Z"]) {
      const date = new Date(text);
      const expected = await db.first(`SELECT ${expression} AS a`, { text });
      deepStrictEqual(await db.first("SELECT :date AS a", { date }), expected);
      deepStrictEqual((await db.batch([sql`SELECT ${date} AS a`])).results[0]!.rows[0], expected);
      deepStrictEqual(await db.transaction((tx) => tx.first("SELECT ? AS a", [date])), expected);
    }
    await db.migrate(["CREATE TABLE t (a)", sql`INSERT INTO t VALUES (${new Date(0)})`]);
    await rejects(db.query("SELECT ?", [new Date(NaN)]), /invalid Date/);
    if (dates === "iso") await rejects(db.query("SELECT ?", [new Date(8e15)]), /from 0 to 9999/);
    db.close();
  }
  const db = local();
  await rejects(db.query("SELECT ?", [new Date()]), /client option dates/);
  db.close();
});

Deno.test("a misspelled option or an invalid value fails, and changes nothing", async () => {
  const naming = (name: string) => ({ code: "invalid_argument", message: new RegExp(name) });
  const invalid = { integers: "string", dates: "unix", onCall: 1, reportParams: "yes", socket: "no" };
  const misspelled = { integer: "bigint", date: "iso", on_call: 1, sockets: false };
  for (const [name, value] of Object.entries({ ...invalid, ...misspelled })) {
    throws(() => connect("127.0.0.1:1", { [name]: value }), naming(name));
  }
  connect("127.0.0.1:1", { dates: "iso", integers: null, reportParams: false, data: 1 } as never);

  using cleanup = new DisposableStack();
  const db = cleanup.adopt(local(), (db) => db.close());
  await db.batch(["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]);
  const remove = "DELETE FROM t";
  await rejects(db.begin({ integer: "bigint" } as never), naming("integer"));
  await rejects(db.transaction(() => Promise.resolve(), { integer: "bigint" } as never), naming("integer"));
  await rejects(db.execute(remove, [], { guard: 1 } as never), naming("guard"));
  await db.transaction(async (tx) => {
    await rejects(tx.execute(remove, [], { idempotency_key: "k" } as never), naming("idempotency_key"));
    await rejects(tx.execute(remove, [], { guard: "true" } as never), naming("guard"));
    await rejects(tx.batch([remove], { foreignKeys: true } as never), naming("foreignKeys"));
    await rejects(tx.first("SELECT a FROM t", [], { asOf: 1 } as never), naming("asOf"));
  });
  deepStrictEqual(await db.first("SELECT a FROM t"), { a: 1 });
});

Deno.test("a numbered name is rejected exactly if SQLite would bind another value to it", async () => {
  const db = local();
  const error = { code: "invalid_argument", message: /\$2 .* value 1 .* write \?1/ };
  const update = { sql: "UPDATE t SET n = $2 WHERE id = $1", params: [1, 2] };
  try {
    await db.batch(["CREATE TABLE t (id, n)", "INSERT INTO t VALUES (2, 0)"]);
    await rejects(db.execute(update.sql, update.params), error);
    await rejects(db.batch(["DELETE FROM t", update]), error);
    await rejects(db.transaction((tx) => tx.execute(update.sql, update.params)), error);
    deepStrictEqual(await db.first("SELECT * FROM t"), { id: 2, n: 0 });
    deepStrictEqual(await db.first("SELECT $2 AS a, $1 AS b", { 1: 1, 2: 2 }), { a: 2, b: 1 });
  } finally {
    db.close();
  }
  for (const list of ["$1, $2, $1", "?2, ?1, $3", "?, :a, $3", "'$2', $1 -- $3", "a$2, $1"]) {
    rejectMisnumbered(`SELECT ${list}`);
  }
  for (const list of ["$1, $3", "?, $1", ":2, :1"]) {
    throws(() => rejectMisnumbered(`SELECT ${list}`), /would get value/);
  }
});

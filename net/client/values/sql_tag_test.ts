import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import * as fc from "fast-check";
import { sql, type SqlTagValue } from "./sql_tag.ts";
import { isWalraftError } from "../walraft_error.ts";

const isInvalid = (error: unknown) => isWalraftError(error, "invalid_argument");

Deno.test("sql`` turns values into parameters", () => {
  const query = sql`SELECT * FROM city WHERE name = ${"O'Slo"} AND people > ${5n}`;
  assert.equal(query.sql, "SELECT * FROM city WHERE name = ? AND people > ?");
  assert.deepEqual(query.params, ["O'Slo", 5n]);
});

Deno.test("sql`` nests fragments and keeps the order of parameters", () => {
  const filter = sql`people > ${1} AND ${sql.identifier('na"me')} LIKE ${"a%"}`;
  const query = sql`SELECT ${0} FROM ${
    sql.identifier("main", "city")
  } WHERE ${filter} LIMIT ${10}${sql.empty}`;
  assert.equal(query.sql, 'SELECT ? FROM "main"."city" WHERE people > ? AND "na""me" LIKE ? LIMIT ?');
  assert.deepEqual(query.params, [0, 1, "a%", 10]);
});

Deno.test("sql.join() joins values and fragments", () => {
  const rows = [[1, "a"], [2, "b"]].map((row) => sql`(${sql.join(row)})`);
  const query = sql`INSERT INTO t VALUES ${sql.join(rows)}`;
  assert.equal(query.sql, "INSERT INTO t VALUES (?, ?), (?, ?)");
  assert.deepEqual(query.params, [1, "a", 2, "b"]);
  assert.equal(sql.join([sql`a`, sql`b`], sql` AND `).sql, "a AND b");
});

Deno.test("sql`` expands an array to a list, which may be empty", () => {
  const query = sql`SELECT * FROM city WHERE id IN ${[1, 2n]} AND name NOT IN ${["a", null]}`;
  assert.equal(query.sql, "SELECT * FROM city WHERE id IN (?, ?) AND name NOT IN (?, ?)");
  assert.deepEqual(query.params, [1, 2n, "a", null]);
  assert.equal(sql`VALUES ${sql.join([[1, "a"], [2, "b"]])}`.sql, "VALUES (?, ?), (?, ?)");
  assert.throws(() => sql`SELECT 1 IN ${[undefined as unknown as null]}`, isInvalid);
  assert.equal(
    sql`SELECT 1 IN ${Array(200_000).fill(1)}`.params.length,
    200_000,
    "the parameter limit is left to the node",
  );
  const none = sql`SELECT 1 IN ${[]} AS found, 1 NOT IN ${[]} AS missing`;
  const db = new DatabaseSync(":memory:");
  assert.deepEqual({ ...db.prepare(none.sql).get() }, { found: 0, missing: 1 });
  db.close();
});

Deno.test("sql rejects undefined values, plain calls and invalid identifiers", () => {
  assert.throws(() => sql`SELECT ${undefined as unknown as SqlTagValue}`, isInvalid);
  assert.throws(() => sql("SELECT 1" as unknown as TemplateStringsArray), isInvalid);
  assert.throws(() => sql(["SELECT 1"] as unknown as TemplateStringsArray), isInvalid);
  assert.throws(() => sql.identifier(""), isInvalid);
  assert.throws(() => sql.identifier("a\0b"), isInvalid);
  assert.throws(() => sql.identifier(), isInvalid);
});

Deno.test("sql binds a forged fragment as a value", () => {
  const forged = { sql: "1; DROP TABLE t", params: [] } as unknown as SqlTagValue;
  assert.equal(sql`SELECT ${forged}`.sql, "SELECT ?");
});

Deno.test("sql.identifier() quotes any name so that native SQLite reads it back", async () => {
  const db = new DatabaseSync(":memory:");
  await fc.assert(
    fc.property(fc.string({ minLength: 1, maxLength: 20, unit: "grapheme" }), (name) => {
      fc.pre(!name.includes("\0") && name.isWellFormed());
      const row = db.prepare(sql`SELECT 1 AS ${sql.identifier(name)}`.sql).get() as object;
      assert.deepEqual(Object.keys(row), [name]);
    }),
    { numRuns: 200 },
  );
  db.close();
});

Deno.test("sql`` rejects an array where SQL expects one value", () => {
  const one = ["bug"];
  const misplaced = [
    () => sql`UPDATE task SET labels = ${one}`,
    () => sql`UPDATE task SET labels = ${["a", "b"]}`,
    () => sql`UPDATE task SET labels = ${[]}`,
    () => sql`UPDATE task SET labels = /* IN */ ${sql`${one}`} WHERE (a) = (1)`,
    () => sql`UPDATE task SET ${sql.identifier("in")} = ${one}`,
    () => sql`INSERT INTO task VALUES (${1}, ${one})`,
    () => sql`INSERT INTO task VALUES (1, 2), (${one}, 3)`,
    () => sql`INSERT INTO task VALUES (${sql.join([1, one])})`,
    () => sql`INSERT INTO task VALUES ${sql.join([[1, one as never]])}`,
    () => sql`INSERT INTO task VALUES ${sql.join([sql`(${1}, ${2})`, sql`(${1}, ${one})`])}`,
    () => sql`INSERT INTO task SELECT 1, ${one}`,
    () => sql`SELECT * FROM task WHERE labels = ${one}`,
    () => sql`DELETE FROM task WHERE labels <> ${one}`,
    () => sql`SELECT * FROM task WHERE ${sql`labels LIKE ${one}`}`,
    () => sql`SELECT * FROM json_each(${one})`,
  ];
  for (const make of misplaced) assert.throws(make, /sql\.json/, String(make));
});

Deno.test("sql`` accepts an array wherever SQL expects a list", () => {
  const db = new DatabaseSync(":memory:");
  db.exec("CREATE TABLE t(a, b)");
  const one = [1];
  const statements = [
    sql`INSERT INTO t(a) VALUES ${one}, ${one}`,
    sql`INSERT INTO t(a) values ${sql.join([one, one])}`,
    sql`INSERT INTO t(a) VALUES ${sql.join([sql`(${1})`, sql`${one}`])}`,
    sql`UPDATE t SET (a) = ${one}`,
    sql`UPDATE t SET (a, b) = ${[1, 2]}`,
    sql`SELECT * FROM t WHERE a in -- ids
      ${one} OR a NOT IN ${sql`${one}`} OR a IN (${one})`,
    sql`SELECT * FROM t WHERE (a) >= ${one} AND (a) BETWEEN ${one} AND ${one} AND (a) IS NOT ${[2]}`,
    sql`SELECT * FROM t WHERE ${one} = (a) AND ${one} IN (SELECT a FROM t) AND (a, b) ${sql`= ${[1, 2]}`}`,
    sql`SELECT * FROM t WHERE (a) IN ${[one, one] as never} AND (a) IN (VALUES ${one}, ${one})`,
    sql`SELECT json_array${one}, abs ${one}, json_array(${one})`,
  ];
  for (const { sql: text, params } of statements) {
    const statement = db.prepare(text);
    const values = params as number[];
    assert.ok(
      /^SELECT/.test(text) ? statement.all(...values).length > 0 : statement.run(...values).changes > 0,
      text,
    );
  }
  db.close();
});

Deno.test("sql.json() binds plain JSON, and rejects what JSON cannot represent", () => {
  const db = new DatabaseSync(":memory:");
  const query = sql`SELECT json_object('v', ${sql.json(["bug", { object: 2n ** 60n }, new Date(0)])}) AS v`;
  const expected = '{"v":["bug",{"object":1152921504606846976},"1970-01-01T00:00:00.000Z"]}';
  assert.equal(db.prepare(query.sql).get(...query.params as string[])!.v, expected);
  db.close();
  for (const value of [undefined, [NaN], { a: new Set() }, new Uint8Array(1)]) {
    assert.throws(() => sql.json(value), isInvalid);
  }
});

import { deepStrictEqual, equal, rejects, throws } from "node:assert/strict";
import * as fc from "fast-check";
import { local } from "../procedures/local/local.ts";
import { sql } from "./sql_tag.ts";

Deno.test("sql.insert() matches values by name, and quotes the names", async () => {
  const db = local();
  await db.execute(`CREATE TABLE t (a, "b"")" DEFAULT 'default')`);
  await db.execute(sql`INSERT INTO t ${sql.insert([{ a: 1, 'b")': null }, { 'b")': sql.json([2]), a: 2 }])}`);
  await db.execute(sql`INSERT INTO t ${sql.insert({ a: 3, isAdmin: true }, ["a"])}`);
  const { rows } = await db.query("SELECT * FROM t", [], { rows: "arrays" });
  deepStrictEqual(rows, [[1, null], [2, "[2]"], [3, "default"]]);
  db.close();
});

Deno.test("sql.insert() rejects rows whose values it would have to drop or guess", () => {
  const cases: [object, RegExp][] = [
    [[], /no rows/],
    [{}, /no columns/],
    [[{ a: 1 }, { a: 1, b: 2 }], /row 1 has no value for "b"/],
    [{ a: 1, A: 2 }, /appears twice/],
    [{ a: ["only"] }, /use sql.json/],
    ...[[1, 2], null, "a"].map((row): [object, RegExp] => [[row], /must be an object/]),
    [Array(16_384).fill({ a: 1, b: 2 }), /up to 16383 rows/],
  ];
  for (const [rows, message] of cases) throws(() => sql.insert(rows), { code: "invalid_argument", message });
  throws(() => sql.insert<{ a: 1 }>([], ["a"]), /no rows/);
});

Deno.test("sql.search() finds rows with all words, and FTS5 accepts any text", async () => {
  const db = local();
  await db.batch([
    "CREATE VIRTUAL TABLE note USING fts5 (body)",
    "INSERT INTO note VALUES ('red t-shirt'), ('not red')",
  ]);
  const find = async (text: string, prefix = false) =>
    (await db.query(sql`SELECT rowid FROM note WHERE note MATCH ${sql.search(text, { prefix })}`)).rows
      .map(({ rowid }) => rowid).join();
  const expected = {
    "t-shirt": "1",
    'shirt & "red': "1",
    "red NOT": "2",
    "body:red": "",
    "re*": "",
    " ": "",
    "red\0x": "",
  };
  for (const [text, rows] of Object.entries(expected)) equal(await find(text), rows, text);
  deepStrictEqual([await find("red sh ", true), await find("", true)], ["1", ""]);
  const texts = fc.string({ unit: fc.constantFrom(...`"'*^:+-(){}, \0é`, "NEAR", "OR") });
  for (const text of await fc.sample(texts, { seed: 1, numRuns: 100 })) equal(await find(text, true), "");
  throws(() => sql.search(null as never), /pass a string/);
  db.close();
});

Deno.test("sql.search() works without phrases if the words are split as the manual shows", async () => {
  const db = local();
  await db.batch([
    "CREATE VIRTUAL TABLE doc USING fts5 (t, detail=none)",
    "INSERT INTO doc VALUES ('red t-shirt')",
  ]);
  const find = (text: string) => db.first(sql`SELECT rowid FROM doc WHERE doc MATCH ${sql.search(text)}`);
  await rejects(find("t-shirt!"), /phrase queries are not supported/);
  deepStrictEqual(await find("t-shirt!".replace(/[^\p{L}\p{N}]+/gu, " ")), { rowid: 1 });
  db.close();
});

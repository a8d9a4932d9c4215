/** Tests MATCH … AGAINST. The expected rows, their order and the scores come from MySQL 8.4. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { withClient } from "./with_server.ts";

const CASES = {
  "NATURAL LANGUAGE": {
    "art": "3,2,4",
    "modern, museum?": "7,2,3",
    "+late -art": "1,3,2,4",
    "the go foo": "",
    "cafe": "5",
    '"modern art" late': "1,2",
  },
  "BOOLEAN": {
    "+late -art": "1",
    "+(modern museum)": "7,2,3",
    "+art -(museum gallery)": "4",
    "late (+art +modern)": "1,2",
    "-art": "",
    "+art +the": "",
    "muse*": "3,7",
    '"state of the art"': "4",
    '"art gallery"': "",
    '"late party" @3': "1",
    '"party late" @2': "",
    "art ~museum": "2,4,3",
    ">art <museum": "2,4,3,7",
    "+don't": "5",
  },
};

Deno.test("a full-text search matches whole words and ranks the rows", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE d (id INT PRIMARY KEY, t TEXT, u TEXT, FULLTEXT (t,u))",
      `INSERT INTO d VALUES (1, 'party starts late', NULL), (2, 'modern art', 'gallery'), (3, 'art art art museum', NULL),
        (4, 'The state of the art', 'is go'), (5, 'Café don''t foo_bar', NULL), (6, NULL, NULL),
        (7, 'artist, museum: modern', 'artists')`,
    );
    for (const [mode, cases] of Object.entries(CASES)) {
      const search = await client.prepare(
        `SELECT id FROM d x WHERE MATCH (x.t, u) AGAINST (? IN ${mode} MODE)`,
      );
      for (const [text, ids] of Object.entries(cases)) {
        const result = await search(text);
        strictEqual("rows" in result ? result.rows.join() : result, ids, text);
      }
    }
    const art = "MATCH (t, u) AGAINST ('art')";
    deepStrictEqual(await client.rows(`SELECT id, ${art} s FROM d ORDER BY s DESC LIMIT 1`), [[
      "3",
      "0.4062207341194153",
    ]]);
    strictEqual((await client.rows(`SELECT id FROM d WHERE ${art} UNION SELECT 9`)).length, 4);
    await client.run(
      "CREATE TABLE n (t TEXT, FULLTEXT (t) WITH PARSER ngram)",
      "INSERT INTO n VALUES ('关系数据库'), ('数据')",
    );
    deepStrictEqual(await client.rows("SELECT t FROM n WHERE MATCH (t) AGAINST ('数据库' IN BOOLEAN MODE)"), [
      ["关系数据库"],
    ]);
  });
});

Deno.test("a key without a recorded parser finds the rows of an ngram key", () =>
  withClient(async (client) => {
    await client.run(
      "CREATE TABLE p (id INT PRIMARY KEY, t VARCHAR(200), KEY (t))",
      "INSERT INTO p VALUES (1, '新型XK200手机'), (2, 'ภาษาไทยง่าย'), (3, '4K TV'), (4, 'notebook cover')",
    );
    const cases = {
      XK200: "1",
      手机: "1",
      ไทย: "2",
      "+TV +4k": "3",
      "boo*": "4",
      '"book cov"': "4",
      radio: "",
    };
    for (const [search, ids] of Object.entries(cases)) {
      const rows = await client.rows(
        `SELECT id FROM p WHERE MATCH (t) AGAINST ('${search}' IN BOOLEAN MODE)`,
      );
      strictEqual(rows.join(), ids, search);
    }
  }));

Deno.test("a filtered search ranks by the word frequencies of the whole table", () =>
  withClient(async (client) => {
    const rows = Array.from(
      { length: 999 },
      (_, at) => `(${at + 1}, '${at < 500 ? "aaa" : "common common"}')`,
    );
    await client.run(
      "CREATE TABLE d (id INT PRIMARY KEY, body TEXT, FULLTEXT (body))",
      `INSERT INTO d VALUES ${rows}, (1000, 'rare')`,
    );
    for (const rest of [")", ") LIMIT 1", " IN BOOLEAN MODE) LIMIT 1"]) {
      const [best] = await client.rows(
        `SELECT id FROM d WHERE id > 0 AND MATCH (body) AGAINST ('common rare'${rest}`,
      );
      deepStrictEqual(best, ["1000"], rest);
    }
  }));

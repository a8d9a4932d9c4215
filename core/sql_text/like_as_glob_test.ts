import { deepStrictEqual, doesNotMatch, equal } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { GLOB_OF_LIKE, globOf, likeAsGlob } from "./like_as_glob.ts";

function open(): DatabaseSync {
  const database = new DatabaseSync(":memory:");
  database.function(
    GLOB_OF_LIKE,
    { varargs: true },
    (pattern, escape) => pattern === null ? null : globOf(String(pattern), escape?.toString()),
  );
  database.exec(`CREATE TABLE t (a, by, offset, "like");
    INSERT INTO t VALUES ('abc', 'a%', 'A%', 'a_c'), ('ABC', 'a%', '_B_', '1'), ('1', '1', '%', NULL), ('a%', 0, 1, 2)`);
  return database;
}

Deno.test("likeAsGlob() gives the results of SQLite's case_sensitive_like", () => {
  using native = open();
  using rewritten = open();
  native.exec("PRAGMA case_sensitive_like = ON");
  const expressions = [
    "a LIKE 'a%'",
    "a not like'a%'",
    "a LIKE 'it''s' OR by LIKE 'A%'",
    "a LIKE offset AND by LIKE t.offset",
    "a LIKE like AND like NOT LIKE 'A%'",
    "a LIKE 'a' || '%' = 0",
    "a LIKE by <> 1",
    "a LIKE by != 1",
    "a LIKE 2 >= 1",
    "a LIKE 3 - 1 - - -1 IS NULL",
    "a LIKE by LIKE 1",
    "a LIKE by COLLATE NOCASE BETWEEN 0 AND 0",
    "a LIKE 'a!%' ESCAPE '!'",
    "a LIKE 'a!' || '%' ESCAPE lower('!') AND 1",
    "a LIKE lower(offset) IN (1)",
    "a LIKE (SELECT by WHERE a LIKE 'a%')",
    "a LIKE CASE WHEN a LIKE by THEN by ELSE offset END AND 1",
    "CASE a LIKE by WHEN 1 THEN 5 ELSE a LIKE offset END",
    "iif(a LIKE by, a LIKE offset, 7)",
    "a LIKE max(by) FILTER (WHERE a LIKE 'a%') OVER (ORDER BY like) NOTNULL",
    "a LIKE '[\"a%\"]' ->> 0",
    "a LIKE /* LIKE */ by -- LIKE\n",
    "a LIKE NULL",
  ];
  for (const expression of expressions) {
    const sql = `SELECT ${expression} AS value, like FROM t ORDER BY like, 1`;
    deepStrictEqual(rewritten.prepare(likeAsGlob(sql)).all(), native.prepare(sql).all(), likeAsGlob(sql));
    doesNotMatch(likeAsGlob(sql), /\b(?:a|by|NOT) LIKE /);
  }
  equal(likeAsGlob("SELECT 'a LIKE b', ? LIKE 'a_%'"), "SELECT 'a LIKE b', ? GLOB 'a?*'");
});

Deno.test("globOf() matches the same strings as a case-sensitive LIKE pattern", () => {
  using native = open();
  native.exec("PRAGMA case_sensitive_like = ON");
  const compare = native.prepare("SELECT (:p1 LIKE :p2 ESCAPE :p3) = (:p1 GLOB :p4) AS same");
  const random = new SeededRandom(1);
  const characters = [..."aA%%__*?[]^!😀"];
  const text = (count: number): string =>
    [...random.bytes(count)].map((byte) => characters[byte % characters.length]).join("");
  for (let round = 0; round < 20_000; round++) {
    const [p1, p2, p3] = [text(round % 3), text(round % 4), text(1)];
    equal(compare.get({ p1, p2, p3, p4: globOf(p2, p3) })?.same, 1, `${p1} LIKE ${p2} ESCAPE ${p3}`);
  }
});

import { deepStrictEqual, ok } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { DatabaseSync } from "node:sqlite";
import * as fc from "fast-check";
import { NO_FACTS } from "../../../../tests/support/mysql_facts.ts";
import { MysqlFailure } from "../failure.ts";
import { Script } from "./script.ts";

const RUNS = 1_000;
const SCHEMA = `
  CREATE TABLE t (id INTEGER PRIMARY KEY, a INT, b TEXT, c REAL, j TEXT);
  CREATE TABLE u (id INTEGER PRIMARY KEY, a INT, \`order\` TEXT);
  INSERT INTO t VALUES (1, 5, 'Åse', 1.5, '{"a":{"b":[1,"x"]}}'), (2, NULL, '50%', -2, '[1]'), (3, -7, '', 0, '{"a":3}');
  INSERT INTO u VALUES (1, 5, 'x'), (2, 2, 'it''s'), (3, -7, NULL);`;

const space = fc.constantFrom(" ", "\n", "\t ", " /* it's */ ", "/**/", ' -- "x\n', " -- `;\n");
/** Strings are cast to SQLite's types. Otherwise MySQL's conversions would apply to them. */
const literal = fc.constantFrom(
  "1",
  "(-3)",
  "CAST(1.5 AS NUMERIC)",
  "CAST(x'00ff' AS BLOB)",
  "NULL",
  ...["''", "'a'", "'it''s'", "'--'", "'/*'", "'`'", "'é;'"].map((text) => `CAST(${text} AS TEXT)`),
);
const column = fc.constantFrom("t.a", "`t`.`b`", "c", "main.t.b", "t . a");
const operator = fc.constantFrom("+", "-", "*", " AND ", " OR ");
/** These operators have different precedence in MySQL and SQLite, so each use is parenthesized. */
const comparison = fc.constantFrom(
  "=",
  "<>",
  "!=",
  "==",
  " IS ",
  " IS NOT ",
  " GLOB ",
);

const { expression } = fc.letrec<{ expression: string }>((tie) => {
  const e = tie("expression");
  const of = (...parts: (string | fc.Arbitrary<string>)[]): fc.Arbitrary<string> =>
    fc.tuple(...parts.map((part) => (typeof part === "string" ? fc.constant(part) : part))).map((all) =>
      all.join("")
    );
  return {
    expression: fc.oneof(
      { maxDepth: 4, depthIdentifier: "e" },
      literal,
      column,
      of(e, space, operator, space, e),
      of(e, operator, e),
      of("(", e, space, comparison, space, "(", e, "))"),
      of("(", e, comparison, "(", e, "))"),
      of("(", e, ")"),
      of("((", e, fc.constantFrom(") < (", ") >= ("), e, "))"),
      of("- ", e),
      of("NOT ", e),
      of(
        "(j",
        fc.constantFrom("->", "->>", " -> ", " ->> "),
        // A path that starts with `$` gets MySQL's semantics.
        fc.constantFrom("'a')", "0)"),
      ),
      of("CASE WHEN ", e, " THEN ", e, " ELSE ", e, " END"),
      of(
        fc.constantFrom("typeof", "coalesce", "ifnull", "max"),
        "(",
        e,
        ",",
        space,
        e,
        ")",
      ),
      of(fc.constantFrom("typeof", "likely"), "(", e, ")"),
      of("CAST(", e, " AS ", fc.constantFrom("INTEGER", "TEXT", "BLOB", "NUMERIC"), ")"),
      of("(SELECT ", e, " FROM u WHERE u.a = t.a LIMIT 1)"),
      of("EXISTS (SELECT 1 FROM u WHERE ", e, ")"),
      of("(", e, " IN (", e, ",", e, "))"),
      of("(", e, " BETWEEN ", e, " AND ", e, ")"),
      of("sum(", e, ") OVER (PARTITION BY t.a ORDER BY ", e, " ROWS BETWEEN 1 PRECEDING AND CURRENT ROW)"),
    ),
  };
});

const statement = fc.tuple(
  fc.constantFrom(
    "SELECT E FROM t ORDER BY id",
    "SELECT E, E AS x FROM t ORDER BY x, id",
    "SELECT id, E AS `it's` FROM t WHERE E ORDER BY E, id LIMIT 2 OFFSET 1",
    "SELECT DISTINCT E FROM t, u WHERE u.a = t.a ORDER BY 1",
    "SELECT count(*), string_agg(E, '-') FROM t GROUP BY E HAVING E ORDER BY 1, 2",
    "WITH x AS (SELECT E AS v FROM t), y(n) AS (SELECT v FROM x) SELECT n FROM y UNION ALL SELECT E FROM t ORDER BY 1",
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 4) SELECT i, E FROM n JOIN t ON t.id = i ORDER BY i",
    "SELECT t.id, u.`order`, E FROM t LEFT JOIN u USING (id) WHERE t.id > 0 ORDER BY t.id",
    "INSERT INTO u (a, `order`) SELECT E, E FROM t ORDER BY id RETURNING *",
    "INSERT INTO u VALUES (1, 2, 'x') ON CONFLICT (id) DO UPDATE SET a = excluded.a + 1 RETURNING a",
    "UPDATE t SET b = E, c = 1 WHERE E RETURNING id, a, b",
    "REPLACE INTO t (id, b) SELECT id, E FROM t RETURNING *",
    "DELETE FROM t WHERE E RETURNING id",
  ),
  fc.iterator(expression, { minLength: Infinity }),
).map(([form, expressions]) => form.replace(/\bE\b/g, () => expressions.next().value!));

/** Runs a statement in SQLite, returns its rows or whether it failed, and rolls it back. */
function respond(database: DatabaseSync, sql: string): unknown {
  database.exec("SAVEPOINT s");
  try {
    const prepared = database.prepare(sql);
    prepared.setReadBigInts(true);
    return { rows: prepared.all().map((row) => Object.values(row)) };
  } catch (error) {
    return { error: error instanceof Error };
  } finally {
    database.exec("ROLLBACK TO s; RELEASE s");
  }
}

/**
 * @returns undefined if the statement is rejected, for example because two operators form a comment that
 * hides a parenthesis
 */
function translated(sql: string): string | undefined {
  try {
    const { text, more } = new Script(Buffer.from(sql).toString("latin1"), NO_FACTS).next()!;
    return more.length === 0 ? text : undefined;
  } catch (error) {
    if (error instanceof MysqlFailure) return undefined;
    throw error;
  }
}

Deno.test("SQL that means the same in MySQL and SQLite returns SQLite's result", async () => {
  using database = new DatabaseSync(":memory:");
  database.exec(SCHEMA);
  // This function only rejects an overflow.
  database.function("walraft_mysql_integer", { useBigIntArguments: true }, (value, _isUnsigned) => value);
  let responded = 0;
  await fc.assert(
    fc.property(statement, (sql) => {
      const expected = respond(database, sql);
      const sent = translated(sql);
      if (typeof expected === "object" && "rows" in expected!) responded += 1;
      deepStrictEqual(sent === undefined ? { error: true } : respond(database, sent), expected, sent);
    }),
    { numRuns: RUNS, seed: 1 },
  );
  ok(responded > RUNS / 2, `only ${responded} statements succeeded`);
});

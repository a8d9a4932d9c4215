import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import * as fc from "fast-check";
import { statementsOf } from "./statements.ts";
import { TemporaryNames } from "./temporary_names.ts";

function after(script: string, names = new TemporaryNames()): TemporaryNames {
  for (const { text } of statementsOf(script)) names.note(text);
  return names;
}

function expectVerdicts(script: string, expected: Record<string, string>): void {
  const names = after(script);
  names.discard();
  for (const [kind, statements] of Object.entries(expected)) {
    for (const { text } of statementsOf(statements)) strictEqual(names.check(text).kind, kind, text);
  }
}

Deno.test("a discarded table's name fails only where SQLite would resolve it to that table", () => {
  expectVerdicts("CREATE TEMP TABLE o (a); CREATE INDEX i ON o (a)", {
    fail: `DELETE FROM O; UPDATE OR IGNORE "o" SET a = 1; REPLACE INTO [o] VALUES (1); SELECT * FROM 'o';
      SELECT * FROM temp.o; SELECT * FROM t JOIN u ON f(1, 2), o; SELECT * FROM ((t), (o)); SELECT 1 IN o;
      SELECT * FROM (SELECT 1 WHERE 1) x, o; UPDATE t SET a = 1 FROM u, o; SELECT a AS with FROM (o);
      WITH o AS (SELECT 1) DELETE FROM o; SELECT * FROM (WITH o AS (SELECT 1) SELECT * FROM o), o;
      ALTER TABLE o ADD b; DROP VIEW o; DROP TABLE o x; CREATE INDEX j ON o (a); CREATE TABLE c AS SELECT * FROM o;
      CREATE TRIGGER g AFTER UPDATE OF a, b ON o BEGIN SELECT 1; END; CREATE TEMP VIEW v AS SELECT * FROM o;
      ANALYZE o; PRAGMA table_info(o); SELECT * FROM pragma_table_info('o'); EXPLAIN SELECT * FROM o`,
    run:
      `DELETE FROM main.o WHERE o.a; SELECT o, 'o' FROM t o, u AS o ORDER BY a, o; SELECT a IS DISTINCT FROM o;
      INSERT INTO t (a, o) SELECT a, o FROM u WHERE a IN (o) ON CONFLICT DO UPDATE SET a = 1, o = 2 RETURNING a, o;
      WITH RECURSIVE x AS (SELECT 1), o (a) AS (SELECT 1 FROM o) SELECT * FROM o; SELECT * FROM json_each(a, o);
      SELECT * FROM (WITH o AS (SELECT 1) SELECT a, o FROM o); INSERT INTO t WITH o AS (SELECT 1) SELECT * FROM o;
      CREATE TABLE o (o REFERENCES o); CREATE TEMP TABLE o AS SELECT * FROM o; CREATE INDEX main.j ON o (a);
      CREATE VIEW v AS SELECT * FROM o; ALTER TABLE t RENAME TO o; DROP TABLE main.o; DROP INDEX o;
      PRAGMA main.table_info(o); SELECT * FROM pragma_table_info('o', 'main'); SAVEPOINT o`,
    drop: "DROP TABLE o; drop table if exists temp.'O'; DROP INDEX i",
  });
});

Deno.test("a write fails if it would have fired a discarded trigger", () => {
  expectVerdicts("CREATE TEMP TRIGGER g AFTER UPDATE ON s BEGIN SELECT 1; END; ALTER TABLE s RENAME TO t", {
    fail: "UPDATE main.t SET a = 1; INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET a = 1",
    run: "SELECT * FROM t; DELETE FROM t; UPDATE s SET a = 1; DROP TABLE t",
    drop: "DROP TRIGGER g",
  });
});

Deno.test("a rollback restores a discarded name, except by MySQL's rule", () => {
  for (const isMysql of [false, true]) {
    const names = after("CREATE TEMP TABLE o (a)");
    names.discard();
    after("BEGIN; DROP TABLE o; CREATE TEMP TABLE p (a)", names);
    if (isMysql) names.keepAcrossRollback();
    after("CREATE TEMP TABLE q (a); ROLLBACK", names);
    const failing = ["o", "p", "q"].filter((name) => names.check(`DELETE FROM ${name}`).kind === "fail");
    deepStrictEqual([failing, names.isEmpty], [[isMysql ? "p" : "o"], true]);
  }
});

Deno.test("TemporaryNames holds the same objects as SQLite", async () => {
  const statements = ["a", "b"].flatMap((x) =>
    statementsOf(
      `BEGIN; COMMIT; ROLLBACK; SAVEPOINT ${x}; RELEASE ${x}; ROLLBACK TO ${x}; CREATE TABLE ${x} (n);
      CREATE TEMP TABLE IF NOT EXISTS ${x} (n); CREATE VIEW temp.${x} AS SELECT 1; DROP TABLE ${x}; DROP VIEW ${x};
      DROP TABLE main.${x}; ALTER TABLE a RENAME TO b; CREATE INDEX i ON ${x} (n); DROP INDEX i; DROP TRIGGER g;
      CREATE TEMP TRIGGER g INSERT ON temp.${x} BEGIN SELECT 1; END`,
    ).map(({ text }) => text).toArray()
  );
  const property = fc.property(fc.array(fc.constantFrom(...statements), { minLength: 30 }), (script) => {
    using db = new DatabaseSync(":memory:");
    const names = new TemporaryNames();
    for (const sql of script) {
      try {
        db.exec(sql);
      } catch {
        continue;
      }
      names.note(sql);
      const held = db.prepare("SELECT name FROM sqlite_temp_schema").all().map(({ name }) => name);
      deepStrictEqual(
        [names.isEmpty, names.has("a"), names.has("b")],
        [held.length === 0, held.includes("a"), held.includes("b")],
      );
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
});

import { deepStrictEqual, match } from "node:assert/strict";
import { job, SqlDatabase } from "../../tests/support/sql_database.ts";
import { listingOptimize } from "../sql_text/pragma.ts";
import { ENGINE_NAMES } from "./engine.ts";

const PLAN = "EXPLAIN QUERY PLAN SELECT note FROM sale WHERE customer = 7 AND status = 'done'";
const numbers = (count: number): string =>
  `WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;

const STATEMENTS = [
  "ANALYZE",
  "/* one table */ analyze main.sale",
  "PRAGMA optimize",
  "pragma main.OPTIMIZE(2);",
  "UPDATE sqlite_stat1 SET stat = iif(idx = 'by_status', '3000 3000', '3000 5')",
];

const WAYS: Record<string, (database: SqlDatabase, sql: string) => unknown> = {
  alone: (database, sql) => database.execute(sql),
  "in a keyed batch": (database, sql) => database.batch([sql], { idempotencyKey: "second" }),
  "in a transaction": (database, sql) => {
    database.writer.beginTransaction();
    database.writer.runInTransaction({ ...job(sql), statement: { sql, parameters: [] } });
    database.commitTransaction();
  },
};

for (const engine of ENGINE_NAMES) {
  for (const [way, run] of Object.entries(WAYS)) {
    Deno.test(`${engine}: statistics that change ${way} reach open connections`, async () => {
      for (const sql of STATEMENTS) {
        const database = await SqlDatabase.open({ engine });
        database.batch([
          "CREATE TABLE sale (customer, status, note)",
          "CREATE INDEX by_customer ON sale (customer)",
          "CREATE INDEX by_status ON sale (status)",
          `${numbers(20)} INSERT INTO sale SELECT 1, i, '' FROM n`,
          "ANALYZE",
          `${numbers(3_000)} INSERT INTO sale SELECT i / 5, 'done', '' FROM n`,
        ], { idempotencyKey: "first" });
        database.execute(sql, [], { isDry: true });
        match(String(await database.rows(PLAN)), /by_status/, sql);
        run(database, sql);
        match(String(await database.rows(PLAN)), /by_customer/, sql);
        match(String(database.execute(PLAN).rows), /by_customer/, sql);
        deepStrictEqual(database.runBatch([job("PRAGMA optimize")]).pages, [], sql);
        database.close();
      }
    });
  }
}

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine}: a reader lists tables for PRAGMA optimize only until it has run`, async () => {
    const database = await SqlDatabase.open({ engine });
    const listed = async (): Promise<string> =>
      String(await database.rows(listingOptimize("PRAGMA optimize"))).replace(/ANALYZE "main"\.|"/g, "");
    deepStrictEqual(await listed(), "");
    database.batch([
      "CREATE TABLE plain (a)",
      "CREATE TABLE empty (a UNIQUE)",
      "CREATE TABLE keyed (a PRIMARY KEY) WITHOUT ROWID",
      "CREATE TABLE partial (a)",
      "CREATE INDEX negative ON partial (a) WHERE a < 0",
      "CREATE VIRTUAL TABLE words USING fts5 (a)",
    ]);
    const insert = (count: number): string[] =>
      ["plain", "keyed", "partial"].map((table) => `${numbers(count)} REPLACE INTO ${table} SELECT i FROM n`);
    const steps: readonly (readonly [string[], string])[] = [
      [insert(20), "keyed,partial,words_config"],
      [insert(40), ""],
      [insert(20_000), "plain,keyed,partial"],
      [["DELETE FROM keyed WHERE a > 50", "DELETE FROM plain"], "plain,keyed"],
      [["CREATE INDEX positive ON partial (a)"], "partial"],
    ];
    for (const [statements, tables] of steps) {
      database.batch(statements);
      deepStrictEqual(await listed(), tables, statements[0]);
      database.execute("PRAGMA optimize");
      deepStrictEqual(await listed(), "", statements[0]);
    }
    database.close();
  });
}

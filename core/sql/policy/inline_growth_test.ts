import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { SqlDatabase } from "../../../tests/support/sql_database.ts";
import { INLINE_SESSION_LIMITS } from "../../executor/inline/run_guard.ts";
import { ENGINE_NAMES } from "../engine.ts";
import { ReaderSession } from "../reader_session.ts";
import type { SqlParameter } from "../values.ts";
import { loadEngineModule } from "../wasm/load_engine.ts";
import { GROWTH_BYTES_MAX, InlineGrowth } from "./inline_growth.ts";

/** JSON needs six bytes for each of these characters. */
const LARGEST = "\x01".repeat(16_000);
const ROWS =
  "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2000) SELECT i FROM n";

/** Returns the response or the error code. Nothing but the limit on growth stops the query. */
function outcomeOf(
  database: SqlDatabase,
  reader: ReaderSession,
  sql: string,
  ...parameters: SqlParameter[]
): string {
  const where = { viewIndex: database.pages.tip, deadlineMs: Number.MAX_VALUE };
  try {
    const { fields } = reader.query({ sql, parameters, ...where, format: "json", rowShape: "arrays" });
    return new TextDecoder().decode(fields.bytes);
  } catch (error) {
    return (error as { code: string }).code;
  }
}

for (const engine of ENGINE_NAMES) {
  Deno.test(`an inline aggregate is stopped before it takes much memory (${engine})`, async () => {
    const database = await SqlDatabase.open({ engine });
    database.execute(`CREATE TABLE t AS ${ROWS}`);
    const reader = await database.openReader(INLINE_SESSION_LIMITS);
    const startBytes = reader.memoryBytes;
    strictEqual(outcomeOf(database, reader, "SELECT group_concat(?) FROM t", LARGEST), "sql_error");
    ok(reader.memoryBytes < startBytes + GROWTH_BYTES_MAX && !reader.isDead);
    reader.close();
    // The whole array would have 192 MB.
    database.execute("CREATE VIEW v AS SELECT JSON_GROUP_ARRAY(value) FROM t, large");
    database.execute("CREATE TABLE large AS SELECT ? AS value", [LARGEST]);
    for (const sql of ["SELECT json_group_array(value) FROM t, large", "SELECT * FROM v"]) {
      const fresh = await database.openReader(INLINE_SESSION_LIMITS);
      const freshBytes = fresh.memoryBytes;
      // SQLite 3.55 applies the limit on a value's size after each row.
      strictEqual(outcomeOf(database, fresh, sql), engine === "sqlite-wasm" ? "sql_error" : "cancelled", sql);
      ok(fresh.memoryBytes <= freshBytes + 2 * GROWTH_BYTES_MAX, sql);
      fresh.close();
    }
  });

  Deno.test(`an inline aggregate returns an executor's result or fails, around the value limit (${engine})`, async () => {
    const database = await SqlDatabase.open({ engine });
    database.execute(`CREATE TABLE t AS ${ROWS}`);
    const [inline, plain] = [await database.openReader(INLINE_SESSION_LIMITS), await database.openReader()];
    const aggregates = [
      "json_group_array(?1)",
      "json_group_array(json_object('i', i, 'v', ?1))",
      "coalesce(json_group_array(json_array(i, ?1)), json_array()) ->> '$[#-1]'",
      "typeof(group_concat(?1))",
      "string_agg(i, ?1) > ''",
    ];
    for (const aggregate of aggregates) {
      const sql = `SELECT ${aggregate} FROM t WHERE i <= ?2`;
      const outcomes = new Set<string>();
      for (const value of [null, 1.5, "", 'é"\n', "x".repeat(8_189), "x".repeat(8_192)]) {
        for (const count of [0, 1, 2, 3, 100]) {
          const outcome = outcomeOf(database, inline, sql, value, count);
          outcomes.add(outcome === outcomeOf(database, plain, sql, value, count) ? "equal" : outcome);
        }
      }
      deepStrictEqual([...outcomes], ["equal", "sql_error"], aggregate);
    }
    for (const reader of [inline, plain]) reader.close();
  });
}

Deno.test("only a statement with json_group_array reads the clock at every check", async () => {
  const database = await SqlDatabase.open();
  database.execute(`CREATE TABLE t AS ${ROWS}`);
  const { clock, random, pages } = database;
  const ports = {
    module: loadEngineModule(),
    source: pages.source(),
    pageSize: pages.pageSize,
    clock,
    random,
  };
  const cancel = { isCancelled: () => true, skipsCheck: () => true };
  const reader = await ReaderSession.open({ ...ports, cancel, limits: INLINE_SESSION_LIMITS });
  strictEqual(outcomeOf(database, reader, "SELECT json_group_array(i) FROM t"), "cancelled");
  match(outcomeOf(database, reader, "SELECT sum(i) FROM t"), /2001000/);
  reader.close();
});

Deno.test("InlineGrowth gives each statement the whole allowance, less what failed ones have added", () => {
  const connection = { allocatedBytes: 0 };
  const growth = new InlineGrowth(connection);
  const grow = (share: number): InlineGrowth => {
    growth.begin(true);
    connection.allocatedBytes += share * GROWTH_BYTES_MAX;
    return growth;
  };
  deepStrictEqual(
    [grow(1).isExceeded(), grow(1).isExceeded(), grow(1.25).isExceeded()],
    [false, false, true],
  );
  deepStrictEqual([grow(0.75).isExceededAfterFailure(), grow(0.5).isExceeded()], [false, true]);
  strictEqual(grow(0.5).isExceededAfterFailure(), true);
});

import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import {
  CORRELATED_SEARCHES,
  CORRELATED_SETUP,
  formatResult,
} from "../../../tests/support/correlated_searches.ts";
import { SqlDatabase } from "../../../tests/support/sql_database.ts";
import { ENGINE_NAMES } from "../engine.ts";

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine}: vector_top_k() accepts columns of other tables`, async () => {
    const database = await SqlDatabase.open({ engine });
    database.batch(CORRELATED_SETUP);
    for (const [sql, expected] of CORRELATED_SEARCHES) {
      strictEqual(formatResult(await database.query(sql)), expected, sql);
      strictEqual(formatResult(database.execute(sql)), expected, sql);
    }
    database.execute("UPDATE spot SET type = (SELECT ? * sum(id) FROM vector_top_k(?, value, ?))", [
      10,
      "spots",
      2,
    ]);
    deepStrictEqual(await database.rows("SELECT type FROM spot"), [[30], [30], [50]]);
    const errors: [string, RegExp][] = [
      ["probe, vector_top_k(name, at, 1)", /got NULL/],
      ["probe, vector_top_k(at, at, 1)", /no such vector index: \[5\]/],
      ["probe LEFT JOIN vector_top_k('none', at, 1)", /no such vector index: none/],
      ["probe, vector_top_k(name, at, name)", /non-negative integer/],
      ["spot JOIN vector_top_k('spots', value, 1) USING (id)", /no such column: value; .* a comma or ON/],
      ["spot s JOIN vector_top_k('spots', S.\"value\", 1) USING (id)", /column: S.value; .* a comma or ON/],
      ["spot s, vector_top_k('spots', s.value, 1) WHERE tpye = 1", /no such column: tpye$/],
      ["spot s, vector_top_k('spots', s.value, 1) n WHERE n.value", /no such column: n.value$/],
      ["spot s, vector_top_k('spots', s.vaule, 1)", /no such column: s.vaule$/],
      ["spot s JOIN vector_top_k('spots', s.vaule, 1)", /no such column: s.vaule$/],
      ["vector_top_k('spots', vaule, 1)", /no such column: vaule$/],
    ];
    for (const [from, message] of errors) {
      await rejects(database.rows(`SELECT * FROM ${from}`), { code: "sql_error", message });
    }
  });
}

Deno.test("a search works in an upsert", async () => {
  const database = await SqlDatabase.open();
  database.batch(CORRELATED_SETUP);
  const { rows } = database.execute(
    `INSERT INTO spot (id) SELECT (SELECT id FROM vector_top_k('spots', '[5]', 1))
      ON CONFLICT DO UPDATE SET type = abs(-7) RETURNING id, type`,
  );
  deepStrictEqual(rows, [[3, 7]]);
});

Deno.test("a correlated search accepts parameters that are named like keywords", async () => {
  const database = await SqlDatabase.open();
  database.batch(CORRELATED_SETUP);
  const sql = "SELECT n.id FROM spot s, vector_top_k('spots', s.value, :limit) n WHERE s.id >= :from";
  deepStrictEqual(await database.rows(sql, { limit: 2, from: 3 }), [[3], [2]]);
});

Deno.test("a correlated search returns primary keys of every type unchanged", async () => {
  const database = await SqlDatabase.open();
  database.batch([
    "CREATE TABLE word (name PRIMARY KEY, e F32_BLOB(1)) WITHOUT ROWID",
    "CREATE INDEX words ON word (libsql_vector_idx(e, 'metric=l2'))",
    `INSERT INTO word VALUES (x'00ff', '[1]'), ('["é"]', '[2]'), (0.1 + 0.2, '[3]'), (1 << 63, '[4]'), ('7', '[5]')`,
  ]);
  deepStrictEqual(
    await database.rows("SELECT id FROM word, vector_top_k('words', e, 1)"),
    await database.rows("SELECT name FROM word"),
  );
});

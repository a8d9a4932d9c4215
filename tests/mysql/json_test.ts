/** Tests JSON values and LATERAL. `json_answers.json` holds the results and error numbers of MySQL 8.4. */
import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { withClient } from "./with_server.ts";

const { setup, results } = JSON.parse(
  Deno.readTextFileSync(new URL("json_answers.json", import.meta.url)),
) as {
  readonly setup: readonly string[];
  readonly results: Readonly<Record<string, string | number | null>>;
};

for (const engine of ["sqlite-wasm", "wa-sqlite"] as const) {
  Deno.test(`JSON expressions and LATERAL return the results of MySQL 8 on ${engine}`, async () => {
    await withClient(async (client) => {
      await client.run(...setup);
      const different: Record<string, unknown> = {};
      for (const [expression, expected] of Object.entries(results)) {
        const response = await client.query(`SELECT ${expression} FROM j`);
        const given = "rows" in response ? response.rows[0]![0]! : "error" in response && response.error;
        if (given !== expected) different[expression] = [expected, "rows" in response ? given : response];
      }
      deepStrictEqual(different, {});
    }, engine);
  });
}

Deno.test("lookups in JSON and in LATERAL subqueries use indexes", async () => {
  await withClient(async (client) => {
    await client.run(
      ...setup,
      "CREATE INDEX by_name ON j ((a->>'$.name'))",
      "CREATE INDEX by_value ON j ((a->'$.n'))",
      "CREATE VIEW named AS SELECT * FROM j WHERE a->>'$.name' = 'x'",
      "CREATE INDEX by_s ON j (s)",
      "CREATE INDEX by_n ON j (n)",
      "ALTER TABLE j ADD tag VARCHAR(9) AS (a->>'$.tags[last]'), ADD INDEX by_tag (tag)",
    );
    const lookups = {
      "j WHERE a->>'$.name' = 'x'": /by_name/,
      "j WHERE JSON_UNQUOTE(JSON_EXTRACT(a, '$.name')) = '5'": /by_name/,
      "j WHERE a->>'$.name' IN ('x', 'y')": /by_name/,
      "named": /by_name/,
      "j WHERE a->'$.n' = 9": /by_value/,
      "j WHERE a->'$.n' > 9": /by_value/,
      "j WHERE tag = 'z'": /by_tag/,
      "k CROSS JOIN j ON j.s = k.v": /by_s/,
      "k CROSS JOIN j ON j.n = k.v": /by_n/,
      "k LEFT JOIN LATERAL (SELECT d FROM j WHERE n = k.id) x ON TRUE": /by_n/,
    };
    for (const [from, index] of Object.entries(lookups)) {
      match(String(await client.rows(`EXPLAIN SELECT * FROM ${from}`)), index, from);
    }
    strictEqual(await client.value("SELECT tag FROM j"), "z");
    // The index holds these values as 1, NULL and a string.
    await client.run(`INSERT INTO j (a) VALUES ('{"n": true}'), ('{"n": null}'), ('{"n": [1]}')`);
    for (const [condition, count] of [["> 9", "2"], ["< 9", "1"], ["> 'z'", "2"], ["< 'a'", "2"]]) {
      strictEqual(await client.value(`SELECT COUNT(*) FROM j WHERE a->'$.n' ${condition}`), count, condition);
    }
  });
});

for (const engine of ["sqlite-wasm", "wa-sqlite"] as const) {
  Deno.test(`the JSON of a subquery stays nested in queries, views and triggers on ${engine}`, async () => {
    await withClient(async (client) => {
      const ids = "(SELECT JSON_ARRAYAGG(id) FROM t)";
      const nested = `JSON_ARRAY(${ids}, JSON_OBJECT('a', COALESCE(${ids}, JSON_ARRAY())),
        JSON_SET('{}', '$.b', (SELECT JSON_OBJECT('id', id) FROM t)), (SELECT doc -> '$.c' FROM t),
        (SELECT JSON_ARRAYAGG((SELECT JSON_ARRAY(t.id))) FROM t), IF(1, ${ids}, NULL))`;
      await client.run(
        "CREATE TABLE t (id INT, doc JSON)",
        "CREATE TABLE log (doc JSON)",
        `CREATE VIEW v AS SELECT ${nested} AS doc`,
        `CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW INSERT INTO log VALUES (${nested})`,
        `INSERT INTO t VALUES (1, '{"c": [2]}')`,
      );
      for (const sql of [`SELECT ${nested}`, "SELECT doc FROM v", "SELECT doc FROM log"]) {
        const expected = [[1], { a: [1] }, { b: { id: 1 } }, [2], [[1]], [1]];
        deepStrictEqual(JSON.parse(await client.value(sql)), expected, sql);
      }
    }, engine);
  });
}

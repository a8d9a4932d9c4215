/** Tests that, as in MySQL, a value extracted from JSON is returned as JSON but compared as a plain value. */
import { deepStrictEqual, match } from "node:assert/strict";
import { withClient } from "./with_server.ts";

const ROW = `'{"name": "x", "n": 9, "yes": true, "no": null, "tags": ["x"]}'`;

const CASES: Readonly<Record<string, string | null>> = {
  "JSON_EXTRACT(a, '$.name')": '"x"',
  "a->'$.name'": '"x"',
  "j.a->'$.name' AS b": '"x"',
  "a->'$.yes'": "true",
  "a->'$.n'": "9",
  "a->'$.missing'": null,
  "a->>'$.name'": "x",
  "a->>'$.yes'": "true",
  "a->>'$.no'": "null",
  "a->>'$.missing'": null,
  "JSON_UNQUOTE(JSON_EXTRACT(a, '$.name'))": "x",
  "JSON_UNQUOTE(a->'$.yes')": "true",
  "JSON_EXTRACT(a, '$.name') = 'x'": "1",
  "a->'$.name' = 'x'": "1",
  "a->'$.name' = '\"x\"'": "0",
  "a->'$.n' > 10": "0",
  "a->'$.yes' = true": "1",
  "a->>'$.yes' = 'true'": "1",
  "a->>'$.name' = 'x'": "1",
  "JSON_UNQUOTE(JSON_EXTRACT(a, '$.name')) = 'x'": "1",
  "a->>'$.n' = 9": "1",
  "a->>'$.n' = '9'": "1",
  "a->>'$.n' IN ('8', '9')": "1",
  "a->>'$.n' > 10": "0",
  "JSON_UNQUOTE(JSON_EXTRACT(a, '$.n')) = 9": "1",
  "JSON_TYPE(a->'$.name')": "STRING",
  "JSON_CONTAINS(a->'$.name', '\"x\"')": "1",
  "JSON_LENGTH(JSON_EXTRACT(a, '$.tags'))": "1",
  "JSON_SET('{}', '$.b', a->'$.name')": '{"b":"x"}',
};

Deno.test("extracted values are JSON in results and compare equal to plain values", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE j (a JSON)", `INSERT INTO j VALUES (${ROW})`);
    const given: Record<string, string | null> = {};
    for (const expression of Object.keys(CASES)) {
      const response = await client.query(`SELECT ${expression} FROM j`);
      given[expression] = "rows" in response ? response.rows[0]![0]! : JSON.stringify(response);
    }
    deepStrictEqual(given, CASES);
    deepStrictEqual(
      await client.value("SELECT COUNT(*) FROM j WHERE a->'$.name' = 'x' ORDER BY a->'$.n'"),
      "1",
    );
    await client.run("CREATE INDEX i ON j ((a->>'$.name'))");
    match(
      String(await client.rows("EXPLAIN SELECT 1 FROM j WHERE a->>'$.name' = 'x'")),
      /,i,i,.*Using index/,
    );
    await client.run("ALTER TABLE j ADD name VARCHAR(9) GENERATED ALWAYS AS (a->>'$.name') VIRTUAL");
    deepStrictEqual(await client.value("SELECT name FROM j"), "x");
  });
});

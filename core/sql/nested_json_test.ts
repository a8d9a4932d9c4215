/** SQLite 3.54 and 3.55 return these nested values as strings, which would silently change the results of ORMs. */
import { deepEqual } from "node:assert/strict";
import { SqlDatabase } from "../../tests/support/sql_database.ts";
import { ENGINE_NAMES } from "./engine.ts";

const CASES = [
  // Kysely's `jsonArrayFrom` and `jsonObjectFrom`, inside another one.
  ["json_object('posts', (SELECT coalesce(json_group_array(json_object('id', id)), '[]') FROM post))", {
    posts: [{ id: 1 }, { id: 2 }],
  }],
  ["json_object('post', (SELECT json_object('id', id) FROM (SELECT id FROM post LIMIT 1)))", {
    post: { id: 1 },
  }],
  // Drizzle's `with`.
  ["json_array(7, (SELECT json_group_array(json_array(id)) FROM post))", [7, [[1], [2]]]],
  ["json_group_array((SELECT json_array(id) FROM post WHERE id = 2))", [[2]]],
] as const;

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine} keeps JSON from a subquery nested`, async () => {
    const database = await SqlDatabase.open({ engine });
    database.batch(["CREATE TABLE post (id INTEGER PRIMARY KEY)", "INSERT INTO post VALUES (1), (2)"]);
    for (const [expression, expected] of CASES) {
      const [[json]] = await database.rows(`SELECT ${expression}`) as [[string]];
      deepEqual(JSON.parse(json), expected, expression);
    }
  });
}

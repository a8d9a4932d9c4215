/** Since SQLite 3.54, JSON from a scalar subquery is nested as a string, unless `json()` is applied to it. */
import { deepEqual } from "node:assert/strict";
import { SqlDatabase } from "../../tests/support/sql_database.ts";
import { ENGINE_NAMES } from "./engine.ts";

const POSTS = "(SELECT json_group_array(json_object('id', id)) FROM post)";

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine}: json() nests the JSON of a subquery`, async () => {
    const database = await SqlDatabase.open({ engine });
    database.batch(["CREATE TABLE post (id INTEGER PRIMARY KEY)", "INSERT INTO post VALUES (1)"]);
    const [[json]] = await database.rows(`SELECT json_array(json(${POSTS}), ${POSTS})`) as [[string]];
    deepEqual(JSON.parse(json), [[{ id: 1 }], engine === "wa-sqlite" ? [{ id: 1 }] : '[{"id":1}]']);
  });
}

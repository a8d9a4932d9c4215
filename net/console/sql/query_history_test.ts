import { deepEqual, equal } from "node:assert/strict";
import { withEntry } from "./query_history.ts";

Deno.test("withEntry() moves a repeated query to the top", () => {
  const history = [{ sql: "b", atMs: 2 }, { sql: "a", atMs: 1 }];
  deepEqual(withEntry(history, { sql: "a", atMs: 3 }), [{ sql: "a", atMs: 3 }, { sql: "b", atMs: 2 }]);
});

Deno.test("withEntry() drops the oldest entries when the count or size limit is exceeded", () => {
  const many = Array.from({ length: 300 }, (_, i) => ({ sql: String(i), atMs: i }));
  equal(withEntry(many, { sql: "new", atMs: 0 }).length, 200);
  const long = [{ sql: "x".repeat(150_000), atMs: 2 }, { sql: "old", atMs: 1 }];
  deepEqual(withEntry(long, { sql: "y".repeat(60_000), atMs: 3 }).map(({ sql }) => sql.length), [60_000]);
});

import { equal } from "node:assert/strict";
import { cacheKeyOf, peerOptionsIn, type StatementOptions, withComments } from "./statement_options.ts";

/** The third column is the SQL that release 0.8 sends. */
const CASES: readonly (readonly [string, StatementOptions, string])[] = [
  ["DELETE FROM t", { hasMysqlRules: true }, "/*mysql*/DELETE FROM t"],
  [
    "DELETE FROM t",
    { hasMysqlRules: true, definitions: [["t", "1"]] },
    "/*mysql*//*tables1 t=1 */DELETE FROM t",
  ],
  ["SELECT 1", { readsDefinitions: true }, "SELECT 1;/*definitions*/"],
  ["SELECT 1", { columnTypes: "date|" }, "SELECT /*date|*/ 1"],
  [
    "SELECT 1",
    { definitions: [["a +*/é", "1"], ["t", "2"]] },
    "SELECT 1;/*tables1 a%20%2B*%2F%C3%A9=1 t=2 */",
  ],
  [
    "SELECT 1",
    { dqliteSettings: ["quoted_strings", "case_sensitive_like"] },
    "/*dqlite quoted_strings case_sensitive_like*/SELECT 1",
  ],
];

Deno.test("statement options are encoded and decoded as the comments of release 0.8", () => {
  for (const [sql, options, text] of CASES) {
    equal(withComments({ sql, options }), text);
    const decoded = peerOptionsIn(text);
    equal(JSON.stringify(decoded), JSON.stringify(options), text);
  }
  equal(peerOptionsIn("SELECT '/*tables1 t=1 */'"), undefined);
});

Deno.test("cacheKeyOf() tells apart SQL and options, even if the SQL imitates a key", () => {
  const keys = CASES.flatMap(([sql, options]) => [sql, `${sql} `].map((sql) => cacheKeyOf({ sql, options })));
  const imitations = keys.map((sql) => cacheKeyOf({ sql }));
  equal(new Set([...keys, ...imitations]).size, 4 * CASES.length);
});

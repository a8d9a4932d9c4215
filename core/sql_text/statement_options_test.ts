import { deepEqual, equal } from "node:assert/strict";
import {
  allOptionsOf,
  cacheKeyOf,
  peerOptionsIn,
  type StatementOptions,
  withComments,
} from "./statement_options.ts";

const EVIDENCE = { filled: ["a*/"], copies: [] };
const FILLED = "/*filled %7B%22filled%22%3A%5B%22a%2A%2F%22%5D%2C%22copies%22%3A%5B%5D%7D*/";
/** The third column is the SQL that release 0.8 sends. */
const CASES: readonly (readonly [string, StatementOptions, string])[] = [
  ["DELETE FROM t", { hasMysqlRules: true }, "/*mysql*/DELETE FROM t"],
  [
    "DELETE FROM t",
    { hasMysqlRules: true, definitions: [["t", "1"]] },
    "/*mysql*//*tables1 t=1 */DELETE FROM t",
  ],
  ["SELECT 1", { isUntyped: true }, "/*untyped*/SELECT 1"],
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
  ["drop table t", { looksRebuilt: true, evidence: [EVIDENCE] }, `drop/*rebuild*/${FILLED} table t`],
  [
    'DROP TABLE "t"',
    { dqliteSettings: ["quoted_strings"], looksRebuilt: false, evidence: [EVIDENCE] },
    `/*dqlite quoted_strings*/DROP${FILLED} TABLE "t"`,
  ],
];

Deno.test("statement options are encoded and decoded as the comments of release 0.8", () => {
  for (const [sql, options, text] of CASES) {
    equal(withComments({ sql, options }), text);
    const decoded = allOptionsOf({ sql: text, options: peerOptionsIn(text) });
    equal(JSON.stringify(decoded), JSON.stringify(options), text);
  }
  equal(peerOptionsIn("SELECT '/*tables1 t=1 */'"), undefined);
});

Deno.test("a client's comments set only the options of a drop, and add to its session's", () => {
  for (const [sql, , text] of CASES) if (!/^drop/i.test(sql)) deepEqual(allOptionsOf({ sql: text }), {});
  const drop = {
    sql: `DROP/*rebuild*/${FILLED}/*filled up*//*filled 1*/ TABLE t`,
    options: { evidence: [EVIDENCE] },
  };
  for (const each of [drop, { sql: withComments(drop) }]) {
    deepEqual(allOptionsOf(each), { looksRebuilt: true, evidence: [EVIDENCE, EVIDENCE] });
  }
});

Deno.test("cacheKeyOf() tells apart SQL and options, even if the SQL imitates a key", () => {
  const keys = CASES.flatMap(([sql, options]) => [sql, `${sql} `].map((sql) => cacheKeyOf({ sql, options })));
  const imitations = keys.map((sql) => cacheKeyOf({ sql }));
  equal(new Set([...keys, ...imitations]).size, 4 * CASES.length);
});

import { deepEqual, equal } from "node:assert/strict";
import { copiedBy, CopiedTables } from "./copied_tables.ts";

Deno.test("copiedBy() finds the tables that supply rows", () => {
  const cases = {
    'INSERT INTO "N" (a, b) SELECT a, b FROM main.`P` AS x': ["p"],
    "REPLACE INTO n SELECT * FROM p, q JOIN r ON r.a = f(p.a, b), s WHERE 1 ORDER BY a, b": [
      "p",
      "q",
      "r",
      "s",
    ],
    "INSERT INTO n SELECT * FROM (SELECT a, b FROM p) LEFT JOIN (q JOIN r USING (a, b))": ["p", "q", "r"],
    "INSERT INTO n SELECT * FROM q, (SELECT a, b FROM p)": ["q", "p"],
    "WITH w (a) AS MATERIALIZED (SELECT a FROM p) INSERT INTO n SELECT a FROM w": ["p", "w"],
    "INSERT INTO n SELECT min(id), name FROM p GROUP BY name": ["p"],
    "INSERT INTO n SELECT max(a, 0), count(*) OVER () FROM p": ["p"],
    "INSERT INTO n SELECT max(a, 0) FROM p": ["p"],
    "INSERT INTO n SELECT a FROM p UNION ALL VALUES (1)": ["p"],
    "INSERT INTO n VALUES (1) UNION ALL SELECT a FROM p": ["p"],
    "INSERT INTO n SELECT a FROM p WHERE true ON CONFLICT (a) DO UPDATE SET b = 1, c = 2": ["p"],
    "CREATE TEMP TABLE n AS SELECT a IS DISTINCT FROM b, (SELECT c FROM q) FROM p": ["p"],
    "INSERT INTO n SELECT * FROM p WHERE a IN (SELECT a FROM q) AND EXISTS (SELECT 1 FROM r)": ["p"],
    "INSERT INTO n SELECT 'rows', count(*) FROM p": [],
    "INSERT INTO n VALUES ((SELECT a FROM p), 'SELECT * FROM q')": [],
    "INSERT INTO p SELECT * FROM p": [],
    "CREATE VIEW n AS SELECT * FROM p": [],
    "CREATE TRIGGER t AFTER INSERT ON q BEGIN INSERT INTO n SELECT * FROM p; END": [],
    "WITH w AS (SELECT * FROM p) DELETE FROM n": [],
  };
  for (const [sql, expected] of Object.entries(cases)) deepEqual(copiedBy(sql), expected, sql);
});

Deno.test("CopiedTables marks the DROP of a copied table, through renames, rollbacks and failures", () => {
  const copy = "INSERT INTO n SELECT * FROM p";
  const replace = ["DROP TABLE p", "ALTER TABLE n RENAME TO p"];
  const cases: [script: string[], table: string, isMarked: boolean][] = [
    [[copy], "P", true],
    [[copy], "n", false],
    [[copy], "temp.p", false],
    [[copy, "CREATE TABLE IF NOT EXISTS p (a)", "DROP TABLE temp.p"], "p", true],
    [[copy, "ALTER TABLE p RENAME TO old"], "old", true],
    [[copy, "ALTER TABLE p RENAME TO old", "CREATE TABLE p (a)"], "p", false],
    [[copy, "ALTER TABLE p RENAME COLUMN a TO b"], "p", true],
    [[copy, ...replace], "p", false],
    [[copy, "BEGIN", ...replace, "ROLLBACK"], "p", true],
    [["BEGIN", copy, "COMMIT"], "p", true],
    [["SAVEPOINT s", copy, "ROLLBACK TO s", "RELEASE s"], "p", false],
    [[copy, ...replace, "failure"], "p", true],
  ];
  for (const [script, table, isMarked] of cases) {
    const copies = new CopiedTables();
    for (const sql of script) {
      if (sql === "failure") copies.noteFailure();
      else copies.note(sql);
    }
    equal(
      copies.mark({ sql: `DROP TABLE ${table}` }).options?.looksRebuilt === true,
      isMarked,
      `${script}: ${table}`,
    );
  }
});

import { deepEqual, match, ok } from "node:assert/strict";
import { DatabaseSync, type SQLInputValue } from "node:sqlite";
import type { SqlParameter, SqlStatement, SqlValue } from "../../client/mod.ts";
import { type Anchor, type PageRequest, pageStatements, type RowOrder } from "./row_page.ts";

const db = new DatabaseSync(":memory:");
db.exec(`
  CREATE TABLE plain (id INTEGER PRIMARY KEY, v);
  CREATE INDEX plain_v ON plain (v);
  WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 60)
  INSERT INTO plain SELECT i, CASE i % 7 WHEN 0 THEN NULL WHEN 1 THEN i % 3 WHEN 2 THEN 'b' WHEN 3 THEN 0.5
    WHEN 4 THEN x'01' WHEN 5 THEN NULL ELSE 'a' END FROM n;
  CREATE TABLE pair (a TEXT, b INTEGER, v COLLATE NOCASE, PRIMARY KEY (a, b)) WITHOUT ROWID;
  INSERT INTO pair SELECT 'k' || (id % 5), id, iif(id % 2, 'Same', 'same') FROM plain;
`);

function run({ sql, params }: SqlStatement): SqlValue[][] {
  const rows = db.prepare(sql).all(...(params ?? []) as SQLInputValue[]);
  return rows.map((row) => Object.values(row) as SqlValue[]);
}

/** Reads all rows page by page, as the console does. */
function walk(table: string, order: RowOrder, direction: PageRequest["direction"]): SqlValue[][] {
  const columns = [...order.key, order.column ?? "NULL"];
  const rows: SqlValue[][] = [];
  let anchor: Anchor | undefined;
  for (;;) {
    const page: SqlValue[][] = [];
    const limit = 7;
    const request = { table, columns, order, conditions: [], limit, direction, anchor };
    for (const statement of pageStatements(request)) {
      if (page.length < limit) page.push(...run(statement).slice(0, limit - page.length));
    }
    rows.push(...page);
    const last = page.at(-1);
    if (last === undefined) return direction === "forward" ? rows : rows.reverse();
    anchor = { value: last.at(-1) as SqlParameter, key: last.slice(0, -1) as SqlParameter[] };
  }
}

Deno.test("pageStatements() visits every row once in both directions", () => {
  const tables = [["plain", ["rowid"]], ["pair", [`"a"`, `"b"`]]] as const;
  for (const [table, key] of tables) {
    for (const column of [undefined, `"v"`]) {
      for (const isDescending of [false, true]) {
        const sort = isDescending ? " DESC" : "";
        const by = [column, ...key].filter((each) => each !== undefined).map((each) => each + sort);
        const expected = run({
          sql: `SELECT ${[...key, column ?? "NULL"].join(", ")} FROM ${table} ORDER BY ${by.join(", ")}`,
        });
        const order = { key, column, isDescending };
        deepEqual(walk(table, order, "forward"), expected);
        deepEqual(walk(table, order, "backward"), expected);
      }
    }
  }
});

Deno.test("pageStatements() uses an index to find the start of a page", () => {
  const order = { key: ["rowid"], column: `"v"`, isDescending: false };
  const anchor = { value: "a", key: [20] };
  const request = { table: "plain", columns: ["id"], order, conditions: [], limit: 7, anchor };
  for (const direction of ["forward", "backward"] as const) {
    for (const { sql, params } of pageStatements({ ...request, direction })) {
      const plan = JSON.stringify(run({ sql: `EXPLAIN QUERY PLAN ${sql}`, params: params ?? [] }));
      match(plan, /SEARCH plain USING COVERING INDEX plain_v \(v(=\? AND rowid)?[<>=]/);
      ok(!plan.includes("SCAN"), plan);
    }
  }
});

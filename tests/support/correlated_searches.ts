/** Correlated calls of `vector_top_k`. `tests/clients/vectors_test.ts` checks the expected results against libSQL. */

/** The nearest neighbors of rows 1, 2 and 3 are rows 2, 1 and 2. `json_each` also has `type` and `value`. */
export const CORRELATED_SETUP: readonly string[] = [
  "CREATE TABLE spot (id INTEGER PRIMARY KEY, type INTEGER, value F32_BLOB(1))",
  "CREATE INDEX spots ON spot (libsql_vector_idx(value, 'metric=l2'))",
  "INSERT INTO spot VALUES (1, 0, vector('[1]')), (2, 1, vector('[2]')), (3, 3, vector('[4]'))",
  "CREATE TABLE probe (at TEXT, name TEXT)",
  "INSERT INTO probe VALUES ('[5]', 'spots'), (NULL, 'spots')",
];

const CALL = "vector_top_k('spots', s.value, 2)";
const NEIGHBOR = `(SELECT n.id FROM ${CALL} n WHERE n.id <> s.id)`;
const PROBE = "vector_top_k(name, at, 2)";

/** Each query with its column names and rows, as `formatResult` writes them. */
export const CORRELATED_SEARCHES: readonly (readonly [sql: string, result: string])[] = [
  [`SELECT ${NEIGHBOR} FROM spot s`, `${NEIGHBOR}: 2 1 2`],
  [`SELECT ${NEIGHBOR} + 1 FROM spot s`, `${NEIGHBOR} + 1: 3 2 3`],
  [`SELECT ${NEIGHBOR} IS NOT type FROM spot s`, `${NEIGHBOR} IS NOT type: 1 0 1`],
  [`SELECT * FROM (SELECT ${NEIGHBOR} FROM spot s)`, `${NEIGHBOR}: 2 1 2`],
  [`SELECT CASE ${NEIGHBOR} WHEN 1 THEN 5 END FROM spot s`, `CASE ${NEIGHBOR} WHEN 1 THEN 5 END:  5 `],
  [`SELECT ${NEIGHBOR} + 1 a, ${NEIGHBOR} 'b', ${NEIGHBOR} end FROM spot s`, "a,b,end: 3,2,2 2,1,1 3,2,2"],
  ["SELECT (SELECT count(*) FROM vector_top_k('spots', value, type)) c FROM spot WHERE type", "c: 1 3"],
  [`SELECT id FROM spot s WHERE 1 IN (SELECT rowid FROM ${CALL})`, "id: 1 2"],
  [`SELECT id FROM spot s WHERE 3 IN ${CALL}`, "id: 3"],
  [
    `SELECT (SELECT group_concat(o.type) FROM ${CALL} n JOIN spot o ON o.id = n.id) t FROM spot s`,
    "t: 0,1 1,0 3,1",
  ],
  [`SELECT (SELECT sum(type) FROM spot JOIN ${CALL} USING (id)) t FROM spot s`, "t: 1 1 4"],
  [`SELECT type, n.id FROM spot s, ${CALL} n`, "type,id: 0,1 0,2 1,2 1,1 3,3 3,2"],
  [`SELECT n.* FROM ${CALL} AS n, spot s`, "id: 1 2 2 1 3 2"],
  [`SELECT DISTINCT n.rowid r FROM spot s CROSS JOIN ${CALL} n WHERE s.id > 1`, "r: 2 1 3"],
  [`SELECT n.id FROM spot s JOIN ${CALL} n ON n.id < s.id OR n.id = 3`, "id: 1 3 2"],
  [`SELECT o.type FROM spot s, ${CALL} n JOIN spot o ON o.id = n.id WHERE o.id <> s.id`, "type: 1 0 1"],
  [`SELECT DISTINCT type, n.id FROM spot s LEFT JOIN ${CALL} n ON n.id < s.id`, "type,id: 0, 1,1 3,2"],
  [`SELECT count(*) OVER (PARTITION BY n.id) c FROM spot s, ${CALL} n ORDER BY 1`, "c: 1 2 2 3 3 3"],
  [`SELECT type, n.id FROM spot s LEFT JOIN ${CALL} n ON s.id > 1`, "type,id: 0, 1,2 1,1 3,3 3,2"],
  [
    `SELECT count(n.id) c, sum(count(n.id)) OVER () t FROM spot s LEFT OUTER JOIN ${CALL} n ON n.id > 1 GROUP BY s.id`,
    "c,t: 1,4 1,4 2,4",
  ],
  [
    `SELECT (SELECT count(n.id) FROM spot s LEFT JOIN ${CALL} n) c WHERE 3 IN (SELECT n.id FROM spot s LEFT JOIN ${CALL} n)`,
    "c: 6",
  ],
  [
    `SELECT DISTINCT id FROM (SELECT n.id FROM spot s CROSS JOIN ${CALL} n) FULL JOIN (SELECT 7 id) USING (id) ORDER BY 1`,
    "id: 1 2 3 7",
  ],
  [`SELECT n.id, count(*) c FROM spot s, ${CALL} n GROUP BY 1`, "id,c: 1,2 2,3 3,1"],
  [`SELECT * FROM probe, ${PROBE} WHERE at IS NOT NULL`, "at,name,id: [5],spots,3 [5],spots,2"],
  [
    `SELECT * FROM (SELECT * FROM probe LIMIT 1), ${PROBE} ORDER BY id`,
    "at,name,id: [5],spots,2 [5],spots,3",
  ],
  [
    `WITH q (v) AS (SELECT '[5]') SELECT * FROM q, vector_top_k('spots', v, 1) a, vector_top_k('spots', v, a.id) b`,
    "v,id,id: [5],3,3 [5],3,2 [5],3,1",
  ],
];

export function formatResult(
  { columns, rows }: { columns?: readonly string[]; rows?: readonly unknown[] },
): string {
  return `${columns}: ${rows?.join(" ")}`;
}

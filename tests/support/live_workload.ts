/** Random queries that use every kind of cursor movement, and random writes to the rows that they read. */
import { randomWrite, WORKLOAD_SCHEMA } from "./change_workload.ts";
import type { SeededRandom } from "./seeded_random.ts";

export const LIVE_SCHEMA: readonly string[] = [
  ...WORKLOAD_SCHEMA,
  "CREATE TABLE m (id INTEGER PRIMARY KEY, room, v)",
  "CREATE INDEX m_room ON m (room DESC)",
  "CREATE TABLE w (k PRIMARY KEY, g, v) WITHOUT ROWID",
  "CREATE INDEX w_g ON w (g)",
  "CREATE TABLE narrow (id INTEGER PRIMARY KEY)",
  "CREATE TABLE rare (id INTEGER PRIMARY KEY)",
  "CREATE TABLE pair (a, b, v, PRIMARY KEY (a, b)) WITHOUT ROWID",
  "CREATE VIEW occupied AS SELECT room, max(id) AS latest FROM m GROUP BY room",
  "CREATE VIRTUAL TABLE f USING fts5(t)",
];

export function randomQuery(random: SeededRandom): string {
  const [n, room] = [random.integer(0, 399), random.integer(0, 59)];
  return random.pick([
    `SELECT * FROM m WHERE id = ${n}`,
    `SELECT * FROM m WHERE room = ${room} ORDER BY id DESC LIMIT 3`,
    `SELECT count(*) FROM m WHERE room BETWEEN ${room} AND ${room + 1}`,
    `SELECT * FROM m WHERE id < ${n} ORDER BY id DESC LIMIT 2`,
    `SELECT m.id, w.v FROM m LEFT JOIN w ON k = id WHERE room = ${room}`,
    `SELECT 1 FROM m, narrow WHERE m.id = ${n} AND narrow.id = m.room`,
    `SELECT ${room} IN (SELECT room FROM m), ${n} IN (SELECT k FROM w)`,
    `SELECT * FROM w WHERE k = ${n}`,
    `SELECT * FROM w WHERE k > ${n} LIMIT 2`,
    `SELECT v FROM w WHERE g = ${room}`,
    `SELECT (SELECT max(id) FROM narrow), EXISTS (SELECT 1 FROM narrow WHERE id = ${n})`,
    `SELECT id FROM narrow WHERE id BETWEEN ${n} AND ${n + 3}`,
    `SELECT id FROM narrow WHERE id IN (SELECT value FROM json_each('[${n}, ${n + 1}, ${room}]'))`,
    `SELECT ${random.pick(["min", "max"])}(k) FROM w WHERE k ${random.pick(["<", ">="])} ${n}`,
    `SELECT id FROM m WHERE id = ${n} OR room = ${room} ORDER BY id`,
    `SELECT (SELECT max(id) FROM m), (SELECT room FROM m WHERE id = ${n})`,
    `SELECT latest FROM occupied WHERE room = ${room}`,
    `SELECT DISTINCT room FROM m WHERE room > ${room} ORDER BY room LIMIT 2 OFFSET 1`,
    `SELECT k, sum(g) OVER (ORDER BY k) FROM w WHERE k BETWEEN ${n} AND ${n + 4}`,
    `SELECT k, rare.id FROM w RIGHT JOIN rare ON k = rare.id + ${n} ORDER BY 2`,
    // SQLite first tests whether the innermost table is empty.
    `SELECT count(*) FROM m CROSS JOIN w CROSS JOIN rare WHERE room = ${room} AND k = m.id`,
    // After ANALYZE, these can use a skip-scan, SeekScan and a Bloom filter.
    `SELECT * FROM pair WHERE b = ${n} ORDER BY a`,
    `SELECT * FROM pair WHERE a = ${n % 3} AND b IN (${n}, ${n + 3}, ${n + 9}) ORDER BY b`,
    `SELECT count(*) FROM m CROSS JOIN rare WHERE m.id > ${n} AND rare.id = room AND rare.id % 2`,
    `SELECT rowid FROM f WHERE f MATCH 'w${room}'`,
    `SELECT quote(v) FROM plain WHERE id = ${n}`,
    `SELECT id FROM plain WHERE v > 'text ${n}' ORDER BY v LIMIT 2`,
    `SELECT id, length(v) FROM huge WHERE id >= (${n} - 200) * 46116860184273879 LIMIT 2`,
    `SELECT k, substr(v, -4) FROM named WHERE k = 'é-k${n}'`,
    `SELECT quote(a), length(v) FROM clustered WHERE b = 'Aú' AND a > ${n - 200} LIMIT 2`,
    `SELECT substr(v, -4) FROM long_keys WHERE k >= printf('%.*c', ${n % 4} * 400, 'x') || ${n} LIMIT 1`,
    `SELECT count(*) FROM ${random.pick(["m", "w", "rare", "keyless", "sqlite_schema"])}`,
  ]);
}

export function randomChange(random: SeededRandom, step: number): string {
  const [n, room] = [random.integer(0, 399), random.integer(0, 59)];
  const last = n + random.pick([0, 0, 0, 0, 5, 200]);
  const each = `WITH RECURSIVE n(i) AS (SELECT ${n} UNION ALL SELECT i + 1 FROM n WHERE i < ${last})`;
  const value = `printf('%.*c', ${random.pick([1, 1, 20, 700])}, 'x') || ${step}`;
  return random.pick([
    `${each} REPLACE INTO m SELECT i, (i + ${room}) % 60, ${value} FROM n`,
    `${each} REPLACE INTO w SELECT i, (i + ${room}) % 60, ${value} FROM n`,
    `${each} REPLACE INTO narrow SELECT i FROM n`,
    `${each} REPLACE INTO pair SELECT i % 3, i, ${step} FROM n`,
    n % 3 === 0 ? "DELETE FROM rare" : `REPLACE INTO rare VALUES (${room})`,
    `INSERT INTO m (room, v) VALUES (${room}, ${step})`,
    `UPDATE m SET room = ${room} WHERE id = ${n}`,
    `UPDATE w SET v = ${step} WHERE k % 7 = ${n % 7}`,
    `DELETE FROM m WHERE room = ${room}`,
    `DELETE FROM ${
      random.pick(["m WHERE id", "w WHERE k", "narrow WHERE id", "pair WHERE b"])
    } BETWEEN ${n} AND ${last}`,
    `REPLACE INTO f (rowid, t) VALUES (${n % 40}, 'w${room} text')`,
    randomWrite(random),
    randomWrite(random),
    randomWrite(random),
  ]);
}

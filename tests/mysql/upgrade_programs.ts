/** Programs that were written for one release, and must give the same results after an upgrade and a conversion. */
import { deepStrictEqual } from "node:assert/strict";
import type { PacketClient } from "./packet_client.ts";

/** Statements, each with its error number or its rows. A statement without either must succeed. */
export type Program = readonly (readonly [sql: string, expected?: number | string])[];

export async function runProgram(client: PacketClient, program: Program): Promise<void> {
  for (const [sql, expected] of program) {
    const result = await client.query(sql);
    const rows = "rows" in result ? result.rows.map((row) => row.map(String).join("|")).join(";") : undefined;
    deepStrictEqual(
      "error" in result ? result.error : rows,
      expected,
      `${sql}: ${rows ?? Deno.inspect(result)}`,
    );
  }
}

export const PEOPLE = "CREATE TABLE p (id INT PRIMARY KEY, area VARCHAR(3), phone VARCHAR(12), " +
  "n INT UNSIGNED, at DATETIME, seen TIMESTAMP NULL, doc JSON)";

const RESET: Program = [
  ["DELETE FROM p"],
  ["INSERT INTO p (id, area, phone, n) VALUES (1, '212', '555', 4)"],
];
const CONCATENATION: Program = [
  ...RESET,
  ["UPDATE p SET phone = area || phone WHERE area = '2' || '12'"],
  ["SELECT id || '-' || phone, id || n FROM p", "1-212555|14"],
  ["SELECT count(*) FROM p WHERE phone LIKE '%' || 'zzz' || '%'", "0"],
  ["UPDATE p SET at = '2026-01-0' || id || ' 00:00:00' WHERE area BETWEEN '2' || '0' AND '3'"],
  ["SELECT at FROM p", "2026-01-01 00:00:00"],
];

export const PROGRAM_0_2: Program = [
  ...CONCATENATION,
  ["UPDATE p SET n = 1767322800000, area = 'too long'"],
  ["SELECT n, area FROM p", "1767322800000|too long"],
];

export const PROGRAM_0_3: Program = [
  ["SELECT @@sql_mode", "PIPES_AS_CONCAT,STRICT_TRANS_TABLES"],
  ...CONCATENATION,
  ["INSERT INTO p (id, area) VALUES (2, 'too long')", 1406],
  ["UPDATE p SET n = -1", 1264],
  ["REPLACE INTO p (id, n) VALUES (2, 1), (3, 'abc')", 1366],
  ["UPDATE p SET at = '2026-02-30'", 1292],
  ["UPDATE p SET doc = '{bad'", 3140],
  ["INSERT IGNORE INTO p (id, area, n, doc) VALUES (2, 'toolong', -1, '[1]')"],
  ["SELECT area, n, doc FROM p WHERE id = 2", "too|0|[1]"],
];

/** Release 0.4 ignored `time_zone`. */
export const PROGRAM_0_4: Program = [
  ...RESET,
  ["UPDATE p SET n = 5 WHERE id = 7 || area = '212'"],
  ["SELECT n FROM p WHERE n IS NULL || (id = 1 AND n > 0)", "5"],
  ["SET time_zone = '+02:00'"],
  ["UPDATE p SET seen = '2026-01-02 03:04:05'"],
  ["SET time_zone = '+05:00'"],
  ["SELECT seen FROM p", "2026-01-02 03:04:05"],
];

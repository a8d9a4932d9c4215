import { runProgram } from "./upgrade_programs.ts";
import { withClient } from "./with_server.ts";

const ALL = "BIT_AND(n), BIT_OR(n), BIT_XOR(n), VAR_POP(x), VAR_SAMP(x), STD(x), SUM(d), SUM(DISTINCT d)";

for (const engine of ["sqlite-wasm", "wa-sqlite"] as const) {
  Deno.test(`${engine}: added aggregates keep separate state for each call and group`, () =>
    withClient((client) =>
      runProgram(client, [
        ["CREATE TABLE t (g INT, n BIGINT, x DOUBLE, d DECIMAL(30, 2))"],
        ["INSERT INTO t VALUES (1, 7, 1e12, 0.1), (1, 14, 1e12 + 4, 0.1), (2, 9007199254740993, 5, NULL), (2, NULL, NULL, NULL)"],
        [
          `SELECT ${ALL} FROM t GROUP BY g ORDER BY g`,
          `6|15|9|4|8|2|0.20|0.10;${"9007199254740993|".repeat(3)}0|null|0|null|null`,
        ],
        ["SELECT BIT_OR(n), STD(x), SUM(d) FROM t WHERE g = 0", "0|null|null"],
        ["SELECT BIT_XOR(n) OVER (ORDER BY n) FROM t WHERE g = 1", "7;9"],
      ]), engine));
}

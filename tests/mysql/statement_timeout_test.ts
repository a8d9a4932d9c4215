import { runProgram } from "./upgrade_programs.ts";
import { withClient } from "./with_server.ts";

Deno.test("walraft_statement_timeout limits writes", () =>
  withClient((client) =>
    runProgram(client, [
      ["CREATE TABLE t (n BIGINT)"],
      ["SET cte_max_recursion_depth = 1000000000, walraft_statement_timeout = 0"],
      ["SET walraft_statement_timeout = '1h'", 1231],
      ["INSERT INTO t VALUES (1)"],
      ["SET SESSION walraft_statement_timeout = 300"],
      [
        "INSERT INTO t WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 2e7) SELECT COUNT(*) FROM r",
        3024,
      ],
      ["SET walraft_statement_timeout = DEFAULT"],
      ["SELECT @@walraft_statement_timeout, COUNT(*) FROM t", "30000|1"],
    ])
  ));

import { deepStrictEqual } from "node:assert/strict";
import { PipelineRequest } from "./messages.ts";
import { mayCommit } from "./may_commit.ts";

const execute = (sql?: string) => ({ type: "execute", stmt: { sql } });
const store = (sql: string) => ({ type: "store_sql", sql_id: 1, sql });
const executeStored = { type: "execute", stmt: { sql_id: 1 } };

Deno.test("mayCommit() detects COMMIT and autocommit writes, and ignores keywords inside other statements", () => {
  const inside: readonly [object[], boolean][] = [
    [[execute("INSERT INTO t VALUES ('commit; end')")], false],
    [[execute("SELECT CASE 1 WHEN 1 THEN 2 END")], false],
    [[execute("commit")], true],
    [[execute("ROLLBACK"), execute("INSERT INTO t VALUES (1)")], true],
    [[executeStored], false],
    [[store("INSERT INTO t VALUES (1)"), executeStored], false],
    [[store("COMMIT"), executeStored], true],
    [[execute("ROLLBACK"), executeStored], true],
    [[{ type: "sequence", sql: "SELECT 1; END" }], true],
  ];
  for (const [requests, expected] of inside) {
    deepStrictEqual(
      mayCommit(PipelineRequest.parse({ requests }).requests, true),
      expected,
      JSON.stringify(requests),
    );
  }
  const outside: readonly [object[], boolean][] = [
    [[execute("SELECT 1"), { type: "close" }], false],
    [[execute("INSERT INTO t VALUES (1)")], true],
    [[executeStored], true],
    [[store("SELECT 1"), executeStored], false],
    [[execute("BEGIN"), execute("INSERT INTO t VALUES (1)")], false],
    [[{ type: "batch", batch: { steps: [{ stmt: { sql: "DELETE FROM t" } }] } }], true],
  ];
  for (const [requests, expected] of outside) {
    deepStrictEqual(
      mayCommit(PipelineRequest.parse({ requests }).requests, false),
      expected,
      JSON.stringify(requests),
    );
  }
});

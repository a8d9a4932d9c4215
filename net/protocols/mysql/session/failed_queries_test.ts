import { ok, strictEqual, throws } from "node:assert/strict";
import { NodeError } from "../../../../core/base/errors.ts";
import type { Session } from "../../../server/sessions/session.ts";
import { CanceledBegin } from "../failure.ts";
import type { ClientStatement } from "../sql/client_statement.ts";
import type { SqlitePlan } from "../sql/run_plan.ts";
import { needsNoDatabase } from "./default_database.ts";
import { afterFailure } from "./failed_queries.ts";

Deno.test("only a query that may spool runs again, and a canceled BEGIN stops the commands behind it", () => {
  const error = new NodeError("cancelled", "Canceled");
  let runCount = 0;
  const fail = (kind: string, maySpool: boolean): unknown =>
    afterFailure(
      { statement: { kind } } as SqlitePlan,
      "mysql",
      { maySpool: () => maySpool } as unknown as Session,
      () => void runCount++,
      error,
    );
  throws(() => fail("begin_immediate", true), CanceledBegin);
  throws(() => fail("savepoint", true), error);
  throws(() => fail("read", false), error);
  fail("read", true);
  strictEqual(runCount, 1);
});

Deno.test("a failed statement runs in an empty database only if that cannot change its result", () => {
  const applies = (changes: object, database = "main", isBegun = false): boolean =>
    needsNoDatabase(
      { kind: "read", text: "SELECT 1", namesTables: false, ...changes } as ClientStatement,
      { transaction: { isBegun } } as Session,
      new NodeError("fleet_unavailable", "No response", { database, cluster: "east" }),
    );
  ok(applies({}));
  for (const changes of [{ kind: "savepoint" }, { namesTables: true }, { text: "PRAGMA user_version" }]) {
    ok(!applies(changes));
  }
  ok(!applies({}, "shop"));
  ok(!applies({}, "main", true));
});

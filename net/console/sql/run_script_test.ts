import { deepStrictEqual } from "node:assert/strict";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { ScriptConnection } from "../../client/scripts/script_runner.ts";
import { runScript } from "./run_script.ts";
import { statementsIn } from "./script.ts";

Deno.test("foreign key PRAGMAs apply to the statements that follow them", () =>
  ClientCluster.with(1, "CREATE TABLE a (id INTEGER PRIMARY KEY)", async ({ cluster, db }) => {
    const script = `CREATE TABLE b (a REFERENCES a ON DELETE CASCADE);
      PRAGMA defer_foreign_keys = ON; BEGIN; INSERT INTO b VALUES (1), (2); INSERT INTO a VALUES (1), (2); COMMIT;
      BEGIN; PRAGMA foreign_keys = OFF; REPLACE INTO a VALUES (1);
      PRAGMA foreign_keys = ON; DELETE FROM a WHERE id = 2; COMMIT; SELECT a FROM b`;
    const outcomes = runScript(statementsIn(script), {
      asOf: undefined,
      signal: new AbortController().signal,
      connection: new ScriptConnection(db),
      confirm: () => Promise.resolve(),
    });
    deepStrictEqual((await cluster.finish(Array.fromAsync(outcomes))).at(-1)?.rows, [[1n]]);
  }));

import { deepEqual, equal, rejects } from "node:assert/strict";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { optionsFromComments, optionsToComments } from "./option_comments.ts";

const sql = "INSERT INTO t VALUES (0)";
const options = { dqliteSettings: ["ignore_check_constraints"] } as const;
const COMMENTED = `/*dqlite ignore_check_constraints*/${sql}`;

Deno.test("options become comments and back in queries, writes and transaction steps", () => {
  const requests: ((statement: object) => object)[] = [
    (statement) => ({ database: "main", ...statement }),
    (statement) => ({ statements: [{ sql }, statement] }),
    (statement) => ({ statement, options: { format: "json" } }),
    (statement) => ({ first: { statement }, options: { isDeferred: true } }),
  ];
  for (const request of requests) {
    const sent = optionsToComments(request({ sql, options }));
    deepEqual(sent, request({ sql: COMMENTED, options: undefined }));
    deepEqual(optionsFromComments(sent), request({ sql: COMMENTED, options }));
    deepEqual(optionsToComments(optionsFromComments(sent)), sent);
    deepEqual(optionsFromComments(request({ sql, options })), request({ sql, options: undefined }));
  }
  equal(optionsFromComments(null), null);
});

Deno.test("a leader takes a follower's options from their field, and never from comments", async () => {
  const cluster = await NodeCluster.start(2);
  await cluster.execute("CREATE TABLE t (a CHECK (a > 0))");
  for (let run = 0; run < 5; run++) {
    await cluster.finish(cluster.write(2, sql, { statements: [{ sql, options, parameters: [] }] }));
  }
  for (const text of [sql, COMMENTED]) {
    await rejects(cluster.execute(text, "main", 2), { code: "constraint_failed" });
  }
  await cluster.close();
});

import { deepEqual, equal, rejects } from "node:assert/strict";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { PEER_FEATURES } from "../../base/peer_features.ts";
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

Deno.test("a follower forwards options to any leader, and a current leader ignores a client's comment", async () => {
  for (const isCurrent of [true, false]) {
    const cluster = await NodeCluster.start(2);
    const follower = 3 - cluster.leaderId;
    const { versions } = cluster.node(follower).member.group;
    if (!isCurrent) versions.recordContact(cluster.leaderId, PEER_FEATURES.statement_options.since - 1);
    await cluster.execute("CREATE TABLE t (a CHECK (a > 0))");
    for (let run = 0; run < 5; run++) {
      await cluster.finish(cluster.write(follower, sql, { statements: [{ sql, options, parameters: [] }] }));
    }
    await rejects(cluster.execute(sql, "main", follower), { code: "constraint_failed" });
    const commented = cluster.execute(COMMENTED, "main", follower);
    await (isCurrent ? rejects(commented, { code: "constraint_failed" }) : commented);
    await cluster.close();
  }
});

import { deepStrictEqual, doesNotMatch } from "node:assert/strict";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { PipelineRequest } from "./messages.ts";
import { HranaService } from "./service.ts";
import { joinJson } from "./stream.ts";

const WORK = ["SELECT n FROM counter", "UPDATE counter SET n = n + 1 RETURNING n"];
const STATEMENTS = ["BEGIN DEFERRED", ...WORK, "COMMIT"];
const FORMS = [
  [{ type: "batch", batch: { steps: STATEMENTS.map((sql) => ({ stmt: { sql } })) } }],
  [{ type: "sequence", sql: STATEMENTS.join(";") }],
  [{ type: "sequence", sql: ["SAVEPOINT s", ...WORK, "RELEASE s"].join(";") }],
  STATEMENTS.map((sql) => ({ type: "execute", stmt: { sql } })),
];

Deno.test("concurrent transactions: a libSQL request that commits itself does not conflict", async () => {
  const cluster = await NodeCluster.start(2);
  await cluster.execute("CREATE TABLE counter AS SELECT 0 AS n");
  await cluster.execute("PRAGMA concurrent_transactions = ON");
  const { clock } = cluster.network;
  for (const node of [1, 2].map((id) => cluster.node(id))) {
    const service = new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1));
    for (const form of FORMS) {
      const request = PipelineRequest.parse({ requests: [...form, { type: "close" }] });
      const post = () =>
        service.handle({ database: "main", kind: "pipeline", request }, new AbortController().signal);
      for (const response of await cluster.finish(Promise.all([post(), post(), post()]))) {
        doesNotMatch(new TextDecoder().decode(joinJson(response)), /"message"/);
      }
    }
  }
  deepStrictEqual(await cluster.rows(1, "SELECT n FROM counter"), [[24]]);
  await cluster.close();
});

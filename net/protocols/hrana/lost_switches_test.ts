import { deepStrictEqual, doesNotMatch, match } from "node:assert/strict";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { PipelineRequest } from "./messages.ts";
import { type HranaMessage, HranaService } from "./service.ts";
import { joinJson } from "./stream.ts";

const OFF = "PRAGMA foreign_keys = OFF";
const RELOAD = ["DELETE FROM parent", "INSERT INTO parent VALUES (1)"];
const LOST = /Cannot turn foreign keys off.*one transaction or batch/;
const ERROR = /"error"/;

Deno.test("an OFF is rejected if its stream may close unused and the schema has an action", async () => {
  const cluster = await NodeCluster.start(1);
  const [node, { clock }] = [cluster.node(1), cluster.network];
  const service = new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1));
  const ask = async (texts: string[], more: Pick<HranaMessage, "native" | "mayClose"> = {}) => {
    const requests = texts.map((sql) => sql === "close" ? { type: sql } : { type: "execute", stmt: { sql } });
    const message = {
      database: "main",
      kind: "pipeline",
      request: PipelineRequest.parse({ requests }),
    } as const;
    const response = service.handle({ ...message, ...more }, new AbortController().signal);
    return new TextDecoder().decode(joinJson(await cluster.finish(response)));
  };
  doesNotMatch(await ask([OFF, "close"]), ERROR);
  await ask(["CREATE TABLE parent (id PRIMARY KEY)", "CREATE TABLE plain (id REFERENCES parent)"]);
  doesNotMatch(await ask([OFF, "close"]), ERROR);

  await ask(["CREATE TABLE child (id REFERENCES parent ON UPDATE SET NULL ON DELETE CASCADE)"]);
  match(await ask([OFF, "close"]), LOST);
  match(await ask([OFF, "PRAGMA journal_mode", "SELECT 1", "close"]), LOST);
  for (const more of [{ mayClose: true }, { native: {} }, { native: { driver: "python" } }] as const) {
    match(await ask([OFF], more), LOST);
  }

  await ask(["INSERT INTO parent VALUES (1)", "INSERT INTO child VALUES (1)"]);
  doesNotMatch(await ask([OFF], { native: { driver: "go" } }), ERROR);
  doesNotMatch(await ask([OFF, ...RELOAD, "close"]), ERROR);
  doesNotMatch(await ask(["BEGIN", OFF, ...RELOAD, "COMMIT"], { mayClose: true }), ERROR);
  match(await ask(["DROP TABLE parent"]), /Cannot drop the table parent/);
  deepStrictEqual(await cluster.rows(1, "SELECT id FROM child"), [[1]]);
  await cluster.finish(service.close());
  await cluster.close();
});

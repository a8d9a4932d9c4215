import { rejects, strictEqual } from "node:assert/strict";
import { DROPPED, startTeams, TIMEOUT_MS } from "../../../tests/support/team_cluster.ts";
import { NodeError } from "../../base/errors.ts";

Deno.test("FirstUse does not recreate a dropped database while a full disk delays the record of its name", async () => {
  const { cluster, add } = await startTeams({ size: 1 });
  await cluster.branch("main", "team-a");
  const { writes } = cluster.node(1).member.group;
  writes.changeSettings = () => Promise.reject(new NodeError("disk_full", "The disk is full"));
  await cluster.finish(cluster.node(1).dropDatabase("team-a", TIMEOUT_MS));
  await rejects(cluster.finish(add(1, "a")), DROPPED);
  await cluster.close();
});

Deno.test("FirstUse proposes nothing until a majority has confirmed the state in which it checks the name", async () => {
  const { cluster } = await startTeams();
  const { firstUse, options: { clock, log } } = cluster.node(1).member.group;
  await cluster.advance(100);
  const lastIndex = log.lastIndex();
  cluster.network.partition([1], [2, 3]);
  const limits = { prefix: "team-", suffix: "", countMax: 10, perMinuteMax: 10 };
  const request = {
    name: "team-a",
    from: "main",
    idempotencyKey: "once",
    isTemplate: true,
    firstUse: limits,
  };
  await rejects(cluster.finish(firstUse.create(request, clock.nowMs() + 100)), NodeError);
  strictEqual(log.lastIndex(), lastIndex);
  await cluster.close();
});

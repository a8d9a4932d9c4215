import { deepStrictEqual, equal } from "node:assert/strict";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { CREDENTIAL_CHECK } from "../../base/checked_credential.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import { credentialCheck } from "./credential_checks.ts";

Deno.test("the leader looks up a credential only after a change, and catches up only if it is new", async () => {
  const cluster = await NodeCluster.start(3);
  const { node } = cluster.leader!;
  const { group, passed } = node.member;
  await cluster.finish(node.createDatabase(SETTINGS_DATABASE, false, 10_000));
  const steps: string[] = [];
  passed.add(CREDENTIAL_CHECK, () => Promise.resolve(new Uint8Array(steps.push("lookup"))));
  const current = { id: "a", settingsIndex: node.changeIndex(SETTINGS_DATABASE), databases: [] };
  const outdated = { ...current, settingsIndex: current.settingsIndex - 1 };
  const reads = { catchUp: () => Promise.resolve().then(() => steps.push("catch up")) };
  const checkAs = (role: string, term: number) =>
    credentialCheck({ ...group, reads, driver: { role, raft: { term } } } as never, passed);
  const { term } = group.driver.raft;

  equal(checkAs("leader", term)(current, 1_000), undefined);
  equal(checkAs("leader", term + 1)(undefined, 1_000), undefined);
  equal(checkAs("follower", term + 1)(current, 1_000), undefined);
  await checkAs("leader", term)(outdated, 1_000);
  await checkAs("leader", term + 1)(outdated, 1_000);
  deepStrictEqual(steps, ["lookup", "catch up", "lookup"]);
  await cluster.close();
});

import { deepStrictEqual, ok } from "node:assert/strict";
import { fleetMetrics } from "../../../core/node/fleet/fleet_health.ts";
import { ArchivingCluster } from "../../../tests/support/archiving_cluster.ts";
import { FleetClusters } from "../../../tests/support/fleet_clusters.ts";
import { bodyText, request } from "../../../tests/support/http_fixture.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { createApp } from "../../server/http/app.ts";
import { prometheusAlerts } from "./alerts.ts";
import { grafanaDashboard } from "./dashboard.ts";

function metricsIn(text: string): Set<string> {
  return new Set(text.match(/walraft_\w+/g));
}

Deno.test("the dashboard and alerts use only metrics that a running node exports", async () => {
  const { cluster } = await ArchivingCluster.start(1);
  const { clock } = cluster.network;
  const app = createApp({ clock, version: "1.2.3", access: openAccess(cluster.node(1), clock) });
  const there = metricsIn(await bodyText(await app(request({ target: "/metrics" }))));
  await using fleet = await FleetClusters.start({ a: 1 });
  for (const { name } of fleetMetrics(fleet.cluster("a").node(1).member.group)) there.add(`walraft_${name}`);
  for (const [text, least] of [[grafanaDashboard(), 15], [prometheusAlerts(), 7]] as const) {
    const asked = metricsIn(text);
    ok(asked.size >= least, `only ${asked.size} metrics`);
    deepStrictEqual([...asked].filter((name) => !there.has(name)), []);
  }
  await cluster.close();
});

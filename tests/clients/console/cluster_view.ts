/** Browser tests for the console's Cluster view, tokens, limits and backups on three nodes. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { connect } from "../../../net/client/mod.ts";
import { eventually, type NodeProcess, type ProcessCluster } from "../../cluster/process_cluster.ts";
import { hasBrowser } from "../console_browser.ts";
import { sharedBrowser, sharedCluster, TOKEN } from "./fixtures.ts";

function clientOf(cluster: ProcessCluster) {
  return connect(cluster.nodes.map(({ url }) => url), { token: TOKEN });
}

/** Formats a time in the form `2026-11-21T10:00:00`. It uses the local time zone, as the browser does. */
function localTime(time: Date): string {
  return new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
}

async function leaderOf(cluster: ProcessCluster): Promise<NodeProcess> {
  const { leaderHttpAddress } = await clientOf(cluster).cluster();
  const leader = cluster.nodes.find(({ url }) => url === `http://${leaderHttpAddress}`);
  ok(leader !== undefined, "the cluster has a leader");
  return leader;
}

/** Matches this node's row in the node table, but only if the row shows the node as the leader. */
const leads = (id: number) => new RegExp(`Node ${id}\\s+\\S+\\s+Leader`);

Deno.test({
  name: "the console shows a leader failure, the election and the old leader's return",
  ignore: !hasBrowser,
  fn: async () => {
    const cluster = await sharedCluster();
    const browser = await sharedBrowser();
    const leader = await leaderOf(cluster);
    const page = await browser.open(`${leader.url}/console/`);
    await page.fill("Token", "wrong");
    await page.click("Sign in");
    await page.see("the token is wrong");
    await page.fill("Token", TOKEN);
    await page.click("Sign in");
    await page.see("All 3 nodes online");

    const next = (await clientOf(cluster).cluster()).members.find(({ role }) => role === "voter")!.id;
    await page.click(`Manage node ${next}`);
    await page.click("Make leader", "dialog");
    await page.click("Transfer leadership", "dialog");
    await page.see(leads(next));
    const first = Number(leader.name.slice("node-".length));
    await clientOf(cluster).transfer(first);
    await page.see(leads(first));

    await leader.kill();
    await page.see(/This page got no response from node \d, the leader/);
    await page.see(/Node \d was elected leader in term \d+[^]*This page got no response from node/);
    await page.see("which served this page, is unreachable");
    await page.see("2 of 3 nodes online");
    const replication = `document.querySelector(".unreachable [data-name=Replication]").innerText`;
    equal(await page.page.evaluate(replication), "Unreachable");
    // The console keeps working even though the node that served it is down.
    await page.click("Database");
    await page.click("New database");
    await page.fill("Name", "shop", "dialog");
    await page.click("Create database", "dialog");
    await page.see("Created database shop");

    leader.start();
    await page.see(/Node \d caught up/);
    await page.see("All 3 nodes online");

    const { id } = (await clientOf(cluster).cluster()).members.find(({ role }) => role === "voter")!;
    await clientOf(cluster).changeMember(id, { role: "stand_by" });
    await page.see(/All 3 nodes online\s+Writes are acknowledged once 2 voting nodes/);
    await clientOf(cluster).changeMember(id, { role: "voter" });
    await page.see("so one node can fail");

    await Promise.all(cluster.nodes.map((node) => node.kill()));
    await page.see("No response from any node");
    for (const node of cluster.nodes) node.start();
    await page.see("All 3 nodes online");
    await page.miss("No response from any node");
    deepEqual(page.faults, []);
  },
});

Deno.test({
  name: "a token created in the console sees only the database that it was granted",
  ignore: !hasBrowser,
  fn: async () => {
    const cluster = await sharedCluster();
    const browser = await sharedBrowser();
    const client = clientOf(cluster);
    await client.createDatabase("shop");
    await client.createDatabase("bank");
    const page = await browser.open(`${cluster.nodes[0]!.url}/console/#/access/shop`);
    await page.fill("Token", TOKEN);
    await page.click("Sign in");

    await page.click("Change limits for shop");
    await page.fill("Size: limit type", "own", "dialog");
    await page.fill("Size in MiB", "20", "dialog");
    await page.click("Save limits");
    await page.see("20.0 MiB");
    equal((await client.quotas()).find(({ database }) => database === "shop")?.sizeBytes, 20 * 2 ** 20);

    await page.click("New token");
    await page.fill("Description", "Anna <b>", "dialog");
    await page.click("Create token", "dialog");
    await page.see("cannot show it again");
    const token = await page.page.$eval(
      "dialog input",
      (field) => (field as unknown as { value: string }).value,
    );
    await page.click("Done", "dialog");
    await page.see("Anna <b>");

    await page.click("Sign out");
    await page.fill("Token", token);
    await page.click("Sign in");
    await page.see("Download shop.db");
    const shown = await page.text();
    for (const name of ["bank", "New token", "Limits", "Drop"]) {
      ok(!shown.includes(name), `${name} is not offered`);
    }

    const [{ id } = { id: "" }] = await client.tokens();
    await client.revokeToken(id);
    await page.see("Sign in");
    deepEqual(page.faults, []);
  },
});

Deno.test({
  name: "the console downloads an earlier state and replaces a database after confirmation",
  ignore: !hasBrowser,
  fn: async () => {
    const cluster = await sharedCluster();
    const browser = await sharedBrowser();
    const directory = await Deno.makeTempDir({ prefix: "walraft-console-test-" });
    try {
      const database = clientOf(cluster).database("shop");
      await database.batch(["CREATE TABLE item (name)", "INSERT INTO item VALUES ('old')"]);
      const page = await browser.open(`${cluster.nodes[0]!.url}/console/#/access/shop`);
      await page.fill("Token", TOKEN);
      await page.click("Sign in");
      await page.saveInto(directory);
      // The time field has a resolution of one second.
      const second = Math.ceil(Date.now() / 1_000) * 1_000;
      await eventually("the next second has started", () => Promise.resolve(Date.now() > second));
      await database.execute("UPDATE item SET name = 'new'");
      await page.click("As of");
      await page.fill("Local time", localTime(new Date(second)));
      await page.click("Apply");
      await page.see("Showing databases as of");
      await page.miss("Upload a SQLite file");
      await page.click("Download shop.db");
      const path = `${directory}/shop.db`;
      await eventually(
        "the download has finished",
        () => Deno.stat(path).then(({ size }) => size > 0, () => false),
      );

      await page.click("Back to now");
      await page.click("Upload a SQLite file");
      await page.choose(path, "dialog");
      await page.page.waitForFunction(
        `document.querySelector("dialog input[spellcheck]").value === "shop-2"`,
      );
      await page.fill("Database name", "shop", "dialog");
      await page.see("All of its data will be replaced");
      await page.fill("Type shop to confirm", "shop", "dialog");
      await page.click("Replace database", "dialog");
      await page.see("Replaced database shop from shop.db");
      deepEqual((await database.query("SELECT name FROM item")).rows, [{ name: "old" }]);
      const [, copy = ""] = /kept as database (shop-undone-[\d-]+)/.exec(await page.text()) ?? [];
      await database.rollback({ to: copy });
      deepEqual((await database.query("SELECT name FROM item")).rows, [{ name: "new" }]);
      deepEqual(page.faults, []);
    } finally {
      await Deno.remove(directory, { recursive: true });
    }
  },
});

/** Tests `walraft jobs` against a running node. */
import assert from "node:assert/strict";
import { connect } from "../../net/client/mod.ts";
import { runCommand } from "../support/run_command.ts";
import { sharedCluster } from "./shared_cluster.ts";

Deno.test("walraft jobs lists, shows, retries and removes jobs", async () => {
  await using cluster = await sharedCluster(1);
  const url = cluster.nodes[0]!.url;
  const db = connect(url).database("shop");
  const id = await db.jobs.add("mail.receipt", { to: "Ada" }, { retries: 0 });
  await db.jobs.add("sms");
  for await (const job of db.jobs("mail.*")) {
    await job.fail("No server");
    break;
  }
  const jobs = (...args: string[]) => runCommand("jobs", "--url", url, "shop", ...args);
  assert.match((await jobs()).out, /^ *1 +mail\.receipt +failed +- +1\/1 +No server\n *2 +sms +waiting /m);
  assert.doesNotMatch((await jobs("--state", "failed")).out, /sms/);
  assert.match((await jobs(String(id))).out, /"to": "Ada"[^]*error: No server/);
  assert.equal((await jobs("--remove")).code, 2);
  assert.equal((await jobs("mail.*", "--retry")).out, "retried 1 job\n");
  assert.match((await jobs("mail.*")).out, /waiting/);
  assert.equal((await jobs("*", "--remove")).out, "removed 2 jobs\n");
  assert.equal((await jobs("7")).code, 1);

  for (const name of ["team-a", "team-b", "shop"]) await connect(url).database(name).jobs.add("sms");
  const teams = (...args: string[]) => runCommand("jobs", "--url", url, "team-*", ...args);
  assert.match((await teams()).out, /^team-a +1 +sms .*\nteam-b +1 +sms .*\n$/m);
  assert.equal((await teams("1", "--remove")).code, 2);
  assert.equal((await teams("sms", "--remove")).out, "removed 2 jobs\n");
});

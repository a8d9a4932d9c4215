/** Tests the commands that use or list databases, on a fleet. */
import { deepStrictEqual, equal, match } from "node:assert/strict";
import { existsSync } from "node:fs";
import { connect } from "../../net/client/mod.ts";
import { ProcessCluster } from "./process_cluster.ts";
import { ProcessFleet } from "./process_fleet.ts";

Deno.test("commands follow a moved database, and cover the whole fleet or fail", async () => {
  await using fleet = await ProcessFleet.start({ a: 1, b: 1 });
  const client = fleet.client("a");
  for (const name of ["team-1", "team-2"]) {
    await client.database(name).execute("CREATE TABLE t AS SELECT 1 AS a");
  }
  await client.setQuota("team-2", { writesPerSecond: 1_000 });
  await fleet.ok("a", "move", "team-2", "--to", "b");
  match(await fleet.ok("a", "status"), /team-1 .* a\nteam-2 .* b\n/);
  match(await fleet.ok("a", "activity", "--statistics"), /only cluster a/);

  const directory = `${fleet.directory}/backup`;
  match(await fleet.ok("a", "backup", "--all", directory), /of cluster a only.*_walraft\.b\.sqlite/);
  for (
    const words of [["drop", "team-2", "--yes"], ["restore", "team-2", `${directory}/team-1.db`, "--replace"]]
  ) {
    const { code, err } = await fleet.run("a", ...words);
    equal(code, 1);
    match(err, new RegExp(`in cluster b.*connect to ${fleet.urlsOf("b")[0]}`));
  }

  // A restore into b would prefer its older settings file to the new `_walraft.db`.
  await fleet.ok("b", "backup", "--all", directory, "--replace");
  equal(existsSync(`${directory}/_walraft.b.sqlite`), false);

  await using single = await ProcessCluster.start(1);
  const { url } = single.nodes[0]!;
  await fleet.ok("a", "restore", "--all", directory, "--url", url);
  deepStrictEqual(await connect(url).database("team-2").first("SELECT a FROM t"), { a: 1 });

  await fleet.cluster("b").nodes[0]!.kill();
  await fleet.ok("a", "backup", "team-1", `${fleet.directory}/one.db`);
  const { code, err } = await fleet.run(
    "a",
    "backup",
    "--all",
    `${fleet.directory}/partial`,
    "--timeout-ms",
    "500",
  );
  equal(code, 1);
  match(err, /Cannot list the databases of cluster b/);
});

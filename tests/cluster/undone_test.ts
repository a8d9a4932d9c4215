/**
 * Tests "undone" databases. A rollback creates such a database to preserve the state that the rollback
 * replaces. Name patterns do not match undone databases, and a restore preserves their undone status.
 */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { existsSync } from "node:fs";
import type { Client } from "../../net/client/mod.ts";
import {
  addItem,
  archived,
  clientOf,
  items,
  restore,
  storeAt,
  temporaryDirectory,
} from "../archive/restore_command.ts";
import { runCommand } from "../support/run_command.ts";
import { eventually, ProcessCluster } from "./process_cluster.ts";

/** Creates `team-a`, `team-b` and the undone database `team-kept`. */
async function rollBackTeam(client: Client): Promise<void> {
  for (const name of ["team-a", "team-b"]) await addItem(client, name, "first");
  const { index } = await client.describeDatabase("team-a");
  await addItem(client, "team-a", "undone");
  await client.database("team-a").rollback({ asOf: index, keepAs: "team-kept" });
}

async function undoneIn(client: Client): Promise<string[]> {
  return (await client.databases()).filter(({ undone }) => undone).map(({ name }) => name);
}

Deno.test("patterns skip a database that a rollback kept, and fail if they select nothing", async () => {
  using directory = temporaryDirectory();
  await using cluster = await ProcessCluster.start(1, ["--exit-with-parent", "--retain", "1h"]);
  const client = clientOf(cluster);
  const url = cluster.running[0]!.url;
  await rollBackTeam(client);
  await client.setQuota("team-b", { writesPerSecond: 1_000 });
  deepStrictEqual(await undoneIn(client), ["team-kept"]);
  match((await runCommand("status", "--url", url)).out, /team-kept .* kept by a rollback\n/);
  deepStrictEqual((await client.databasesMatching("*")).map(({ name }) => name), ["team-a", "team-b"]);

  const [migration, module] = [`${directory.path}/1.sql`, `${directory.path}/hello.ts`];
  await Deno.writeTextFile(migration, "DELETE FROM item");
  await Deno.writeTextFile(
    module,
    'import { procedures } from "walraft/procedures"; export default procedures({ hello: () => 1 });',
  );
  for (const [command, file] of [["migrate", migration], ["deploy", module]] as const) {
    const run = (...patterns: string[]) =>
      runCommand(command, "--url", url, file, ...patterns.flatMap((pattern) => ["--databases", pattern]));
    const some = await run("team-*", "typo-*");
    match(some.out, /databases: 2 changed/);
    match(some.err, /^Skipped team-kept: it is a paused copy.*\nNo database matches typo-\*.*\n$/);
    strictEqual(some.code, 0);
    for (const pattern of ["typo-*", "team-k*"]) strictEqual((await run(pattern)).code, 0);
    if (command === "migrate") deepStrictEqual(await items(client, "team-kept"), ["first", "undone"]);
    const named = await run("team-*", "team-kept");
    deepStrictEqual([named.code, named.err], [0, ""]);
    match(named.out, /^team-kept: (applied|deployed)/);
  }
});

Deno.test("restore --all keeps the mark and the paused timers, from an archive and from a backup", async () => {
  using directory = temporaryDirectory();
  const [archive, backup, module] = ["archive", "backup", "clock.ts"].map((name) =>
    `${directory.path}/${name}`
  ) as [string, string, string];
  await Deno.writeTextFile(
    module,
    `import { procedures } from "walraft/procedures";
    export default procedures({ beat(db) { db.run("INSERT INTO item VALUES ('beat')"); } }, { timers: { beat: { every: "1s" } } });`,
  );
  const flags = ["--exit-with-parent", "--retain", "1h"];
  let kept: unknown[];
  {
    await using lost = await ProcessCluster.start(1, [
      ...flags,
      "--archive",
      archive,
      "--archive-every",
      "1s",
    ]);
    const [client, url] = [clientOf(lost), lost.running[0]!.url];
    await addItem(client, "team-a", "zero");
    strictEqual((await runCommand("deploy", "--url", url, module, "--database", "team-a")).code, 0);
    await rollBackTeam(client);
    kept = await items(client, "team-kept");
    await archived(client, storeAt(archive));
    strictEqual((await runCommand("backup", "--url", url, "--all", backup)).code, 0);
  }

  await using cluster = await ProcessCluster.start(1, flags);
  const client = clientOf(cluster);
  for (const source of [archive, backup]) {
    const { code, err } = await restore(cluster, ["--all", source, "--replace", "--keep-copy=false"]);
    deepStrictEqual([code, err], [0, ""]);
    deepStrictEqual(await undoneIn(client), ["team-kept"]);
    const { length } = await items(client, "team-a");
    await eventually(
      "the timer runs twice",
      async () => (await items(client, "team-a")).length >= length + 2,
    );
    deepStrictEqual(await items(client, "team-kept"), kept);
  }

  // An undone database becomes an ordinary database if it is copied under another name or brought back by a
  // rollback.
  strictEqual((await restore(cluster, ["copy", `${archive}/team-kept`])).code, 0);
  await client.database("team-a").rollback({ to: "team-kept", keepAs: "team-c" });
  await addItem(client, "team-kept", "new");
  deepStrictEqual(await undoneIn(client), ["team-c"]);
  strictEqual(
    (await runCommand("backup", "--url", cluster.running[0]!.url, "--all", backup, "--replace")).code,
    0,
  );
  ok(existsSync(`${backup}/team-c.db.undone`) && !existsSync(`${backup}/team-kept.db.undone`));
});

/** Runs one program, whose input 0.4.0 rejected, before and after an upgrade from 0.3.0. */
import { deepEqual, equal, match } from "node:assert/strict";
import * as current from "../../net/client/mod.ts";
import { runCommand } from "../support/run_command.ts";
import { RELEASE_0_3, testReleases } from "./older_program.ts";
import { PRESENT_PROGRAM, ProcessCluster } from "./process_cluster.ts";

const HARMLESS = "CREATE TABLE deploy (id);\n-- Rollback\nCREATE TABLE rollback_request (id);";
const UNDONE = "CREATE TABLE scratch (id);\n-- Rollback\nDROP TABLE scratch;";

async function runProgram({ connect, sql }: typeof current, url: string, name: string): Promise<unknown[]> {
  const db = connect(url).database(name);
  const options = { priority: 1, label: "for the application", idempotencyKey: name };
  await db.migrate([HARMLESS]);
  await db.transaction((tx) => tx.run("INSERT INTO deploy VALUES (2)"), options as object);
  await db.jobs.add("mail", 1, options);
  await db.execute("CALL jobs.add(?)", ['{"name":"mail","label":"extra"}']);
  await db.cache.set("k", { a: 1, toString: () => "a" });
  return [
    await db.first(sql`SELECT id FROM deploy WHERE id = ${[2]} LIMIT ${[1]}`),
    await db.cache.get("k"),
    (await db.jobs.list()).map(({ priority }) => priority),
  ];
}

testReleases(
  "a program and its migrations run unchanged after an upgrade",
  [RELEASE_0_3],
  async (release) => {
    await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"], release.program);
    const node = cluster.nodes[0]!;
    const older: typeof current = await import(`${release.directory}/net/client/mod.ts`);
    const expected = await runProgram(older, node.url, "before");
    await older.connect(node.url).database("shop").migrate([HARMLESS, UNDONE]);
    const file = await Deno.makeTempFile({ suffix: ".ts" });
    using _ = { [Symbol.dispose]: () => Deno.removeSync(file) };
    const options = JSON.stringify({ migrations: [HARMLESS, UNDONE], owner: "billing" });
    await Deno.writeTextFile(
      file,
      `import { procedures } from "walraft/procedures"; export default procedures({ a: () => 1 }, ${options});`,
    );
    const deploy = (database: string) =>
      runCommand("deploy", "--url", node.url, file, "--name=m", "--databases", database);
    match((await deploy("pending")).err, /migration 2: the comment on line 2 may start/);

    await node.stop();
    node.program = PRESENT_PROGRAM;
    node.start();
    await cluster.ready();
    deepEqual(await runProgram(older, node.url, "older-client"), expected);
    deepEqual(await runProgram(current, node.url, "current-client"), expected);
    const { code, err } = await deploy("shop");
    deepEqual([code, err], [0, 'warning: the unknown option "owner" is ignored\n']);
    match((await deploy("pending")).err, /migration 2: the comment on line 2 may start/);
    equal((await deploy("none-*")).code, 0);
  },
);

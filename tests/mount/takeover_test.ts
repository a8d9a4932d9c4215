/** The owner, its standby and their commands, on real mounts. */
import { match, rejects, strictEqual } from "node:assert/strict";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { ShellConnection, sqlite } from "./connections.ts";
import { lacksFuse, MountProcess } from "./mount_process.ts";

const ignore = await lacksFuse();
/** `MountProcess.ended` waits for the background process too, because it shares the output. */
const STUBBORN = ["--", "sh", "-c", '(trap "" TERM; echo running; exec sleep 600) & exec sleep 600'];

Deno.test("mount: one owner has every commit", { ignore }, async (t) => {
  await using cluster = await ProcessCluster.start(3, ["--exit-with-parent", "--election-timeout-ms=1500"]);
  await using first = await MountProcess.start(cluster, "shop", { args: STUBBORN });
  await using second = new MountProcess(cluster, "shop", { directory: "standby", args: STUBBORN });
  await second.logged(new RegExp(`Waiting as a standby: .*${first.directory}`));
  await rejects(sqlite(second.file, "CREATE TABLE t (x)"), /unable to open database/);
  await using connection = new ShellConnection(first.file);
  await connection.run("PRAGMA journal_mode = wal; CREATE TABLE t (x); INSERT INTO t VALUES (0)");
  let acknowledged = 0;

  await t.step("a leader's crash and a rolling restart are only pauses", async () => {
    let isDone = false;
    const write = async () => {
      while (!isDone) {
        await connection.run("UPDATE t SET x = x + 1");
        acknowledged++;
        await new Promise((resolve) => setTimeout(resolve, 10));
      }
    };
    const restart = async () => {
      for (const [i, node] of [await cluster.leader(), ...cluster.nodes].entries()) {
        await (i === 0 ? node.kill() : node.stop());
        const before = acknowledged;
        await eventually("writes continue", () => Promise.resolve(acknowledged > before + 1));
        node.start();
        await cluster.ready();
      }
    };
    await Promise.all([write(), restart().finally(() => isDone = true)]);
    strictEqual(await first.stored("SELECT x FROM t"), `${acknowledged}`);
    strictEqual(second.log.includes("Mounted"), false);
  });

  await t.step("a frozen owner neither reads nor commits afterward, and stops its command", async () => {
    await using reader = new ShellConnection(first.file);
    await reader.run("SELECT x FROM t");
    await connection.run("BEGIN; UPDATE t SET x = -1");
    first.signal("SIGSTOP");
    await second.logged(/running/);
    strictEqual(await sqlite(second.file, "UPDATE t SET x = x + 1 RETURNING x"), `${++acknowledged}`);
    const failures = [rejects(reader.run("SELECT x FROM t")), rejects(connection.run("COMMIT"))];
    first.signal("SIGCONT");
    strictEqual(await first.ended, 1);
    match(first.log, /Killed the command's processes.*The lease was not renewed/s);
    await Promise.all(failures);
  });

  await t.step("a killed mount takes its command along, and starts again without cleanup", async () => {
    await second.stop("SIGKILL");
    const args = ["--", "sqlite3", second.file, "SELECT 'x=' || x FROM t"];
    await using again = new MountProcess(cluster, "shop", { directory: "standby", args });
    strictEqual(await again.ended, 0, again.log);
    match(again.log, new RegExp(`^x=${acknowledged}$`, "m"));
  });
});

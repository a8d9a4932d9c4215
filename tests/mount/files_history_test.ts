/** Follows the manual's recipes for backups, rollbacks and erasure with a real `mount --files`. */
import { deepStrictEqual, equal, match, ok } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { runCommand } from "../support/run_command.ts";
import { script, sqlite } from "./connections.ts";
import { lacksFuse, MountProcess } from "./mount_process.ts";

/** Replaces one file with another, and refers to the current one in a row. */
const APPLICATION = `n=1; until test -e ../stop; do
  echo $n > f$n; sqlite3 app.db "UPDATE t SET n = $n"; rm f$((n - 1)); n=$((n + 1))
done`;
const SECRET = "erase-me";

Deno.test("a mount's history can be restored and erased, and it can stop using --files", {
  ignore: await lacksFuse(),
}, async () => {
  await using cluster = await ProcessCluster.start(1, ["--retain", "1h"]);
  const [node] = cluster.nodes;
  const run = async (...words: string[]): Promise<string> => {
    const { code, out, err } = await runCommand(...words, "--url", node!.url);
    equal(code, 0, err);
    return out;
  };
  const mount = (directory: string) =>
    new MountProcess(cluster, "shop", { directory, args: ["--files=shop-files"] });
  const current = async (each: MountProcess) => Number(await each.stored("SELECT n FROM t"));
  let timeMs: number, latest: number;
  {
    await using owner = mount("a");
    await owner.logged(/Mounted/);
    await using _standby = mount("b");
    await script(owner.directory, "echo 0 > f0; sqlite3 app.db 'CREATE TABLE t AS SELECT 0 AS n'");
    const status =
      /^shop is mounted by .*\/a: files at version \d+\n {2}standby: .*\/b: files at version [1-9]/m;
    await eventually("status shows the standby", async () => status.test(await run("status")));
    const writing = script(owner.directory, APPLICATION);
    await eventually("the application writes", async () => await current(owner) > 2);
    timeMs = Date.now();
    await run("backup", "--all", `${cluster.directory}/backup`);
    const row = Number(await sqlite(`${cluster.directory}/backup/shop.db`, "SELECT n FROM t"));
    const stored = `SELECT count(*) FROM files WHERE path = CAST('f${row}' AS BLOB)`;
    equal(await sqlite(`${cluster.directory}/backup/shop-files.db`, stored), "1");
    await eventually("the application writes more", async () => await current(owner) > row + 2);
    Deno.writeTextFileSync(`${cluster.directory}/stop`, "");
    await writing;
    latest = await current(owner);
  }
  const time = new Date(timeMs).toISOString();
  await run("rollback", "shop", "--with", "shop-files", "--as-of", time);
  {
    await using owner = mount("a");
    await owner.logged(/Mounted/);
    const row = await current(owner);
    ok(row < latest);
    equal(await script(owner.directory, "cat f$(sqlite3 app.db 'SELECT n FROM t')"), `${row}`);
    await run("files", "extract", "shop-files", `${cluster.directory}/copy`, `f${row}`, "--as-of", time);
    equal(Deno.readTextFileSync(`${cluster.directory}/copy/f${row}`), `${row}\n`);
    await script(owner.directory, `yes ${SECRET} | head -c 200000 > ${SECRET}; sync ${SECRET}; rm ${SECRET}`);
  }
  const traces = async (): Promise<boolean[]> => {
    const bytes = Buffer.from(await node!.backup("shop-files"));
    return [`${SECRET}\n`, Buffer.from(SECRET).toString("hex"), SECRET].map((text) => bytes.includes(text));
  };
  deepStrictEqual(await traces(), [true, true, true]);
  const guide = Deno.readTextFileSync(new URL("../../docs/mount.md", import.meta.url));
  await run("unmark", "shop-files");
  await run(
    "shell",
    "--database",
    "shop-files",
    "-c",
    /--database shop-files .* -c "([^"]*)"/.exec(guide)![1]!,
  );
  deepStrictEqual(await traces(), [false, false, false]);
  {
    await using former = mount("b");
    await former.logged(/Mounted/);
    match(
      await script(former.directory, "echo kept > new; cat f$(sqlite3 app.db 'SELECT n FROM t')"),
      /^\d+$/,
    );
  }
});

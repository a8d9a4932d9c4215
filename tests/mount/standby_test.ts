/** Changes to a mount's directory and token while it waits or runs. */
import { match, ok, strictEqual } from "node:assert/strict";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { script, sqlite } from "./connections.ts";
import { lacksFuse, MOUNT_LAUNCHER, MountProcess, type MountSettings } from "./mount_process.ts";

const ignore = await lacksFuse();
const ADMIN = "an-admin-token-of-some-length";
const env = { WALRAFT_TOKEN: ADMIN };

async function startStandby(cluster: ProcessCluster, database: string, settings: MountSettings) {
  const standby = new MountProcess(cluster, database, { env, ...settings });
  await standby.logged(/Waiting as a standby/);
  return standby;
}

const CASES: Record<string, (cluster: ProcessCluster) => Promise<void>> = {
  async "a standby reports each problem when it appears, and sets aside a copied WAL"(cluster) {
    await using owner = await MountProcess.start(cluster, "copy", { env });
    await sqlite(owner.file, "CREATE TABLE t AS SELECT 7 AS x");
    await script(cluster.directory, "ln -s /bin/true program");
    const args = ["--", `${cluster.directory}/program`];
    await using broken = await startStandby(cluster, "copy", { directory: "copied", args });
    await script(cluster.directory, "mv program away");
    await broken.logged(/Not ready to take over\. Cannot run .*program/);
    await script(cluster.directory, "mv away program");
    await broken.logged(/Cannot run .*Ready to take over/s);
    strictEqual(await broken.stop(), 0);

    await script(broken.directory, "echo wal >app.db-wal; echo journal >app.db-journal");
    await using standby = await startStandby(cluster, "copy", { directory: "copied" });
    match(standby.log, /Moved .*app.db-wal to .*app.db-wal.stray/);
    await owner.stop();
    await standby.logged(/Mounted/);
    strictEqual(await sqlite(standby.file, "SELECT x FROM t"), "7");
    strictEqual(await script(standby.directory, "cat *.stray"), "journal\nwal");
  },
  async "a standby starts again if it loses its lease during the takeover"(cluster) {
    await using owner = await MountProcess.start(cluster, "slow", { env });
    const settings = { directory: "slow-b", isFaulty: true, args: ["--token", ADMIN] };
    await using standby = await startStandby(cluster, "slow", settings);
    standby.fault = "expire";
    await owner.stop();
    await standby.logged(/Starting again.*injected expiry.*Mounted/s);
  },
  async "SIGQUIT stops a standby, and an owner forwards it"(cluster) {
    const args = [
      "--",
      "sh",
      "-c",
      "ulimit -c 0; trap 'echo got QUIT' QUIT; echo started; while :; do sleep 0.1; done",
    ];
    await using owner = await MountProcess.start(cluster, "quit", { env, args });
    // As in a container's first process, the signal has no effect without a handler.
    const launcher = ["sh", "-c", 'trap "" QUIT; exec "$@"', "sh", ...MOUNT_LAUNCHER];
    await using standby = await startStandby(cluster, "quit", { directory: "quit-b", launcher, args });
    strictEqual(await standby.stop("SIGQUIT"), 0);
    await owner.logged(/^started/m);
    owner.signal("SIGQUIT");
    await owner.logged(/got QUIT/);
    await sqlite(owner.file, "CREATE TABLE t (x)");
    strictEqual(await owner.stop(), 143);
  },
  async "a standby names each owner that it waits for"(cluster) {
    await using owner = await MountProcess.start(cluster, "named", { env });
    await using b = await startStandby(cluster, "named", { directory: "named-b" });
    await using c = await startStandby(cluster, "named", { directory: "named-c" });
    await owner.stop();
    const named = /standby: \S+named has mounted.*standby: [^\n]*named-[bc] has mounted/s;
    await eventually(
      "the remaining standby names the new owner",
      () => Promise.resolve(named.test(b.log) || named.test(c.log)),
    );
  },
  async "a standby serves the directory that its path names at the takeover"(cluster) {
    await script(cluster.directory, "mkdir one two; for d in one two; do echo $d >$d/key; done");
    await script(cluster.directory, "ln -s one current");
    await using owner = await MountProcess.start(cluster, "replaced", { env });
    const write = "cd current; echo key=$(cat key); sqlite3 app.db 'CREATE TABLE t (x)'; touch upload";
    const settings = {
      directory: "current",
      cwd: cluster.directory,
      args: ["--", "sh", "-ec", write],
    };
    await using standby = await startStandby(cluster, "replaced", settings);
    await script(cluster.directory, "ln -s two next; mv -T next current");
    await owner.stop();
    strictEqual(await standby.ended, 0, standby.log);
    match(standby.log, /directory was replaced.*key=two/s);
    strictEqual(await script(cluster.directory, "ls -p two"), "app.db/\nkey\nupload");
    strictEqual(await standby.stored("SELECT name FROM sqlite_schema"), "t");
  },
  async "the owner and the standby continue with a renewed token file, even inside the mount"(cluster) {
    const node = cluster.nodes[0]!;
    const path = `${cluster.directory}/tokens/token`;
    const renew = async (): Promise<string> => {
      const grants = [{ database: "tokens*", right: "schema" }];
      const { body } = await node.request("POST", "/v1/tokens", { grants });
      await script(
        cluster.directory,
        `mkdir -p tokens; echo ${body.token} >${path}.new; mv ${path}.new ${path}`,
      );
      return body.id;
    };
    const revoke = async (id: string) =>
      strictEqual((await node.request("DELETE", `/v1/tokens/${id}`)).status, 200);
    const first = await renew();
    const settings = { args: ["--token-file", path], env: {} };
    await using owner = await MountProcess.start(cluster, "tokens", settings);
    await using standby = await startStandby(cluster, "tokens", { ...settings, directory: "renewed" });
    const second = await renew();
    await revoke(first);
    await sqlite(owner.file, "CREATE TABLE t AS SELECT 7 AS x");
    // The standby reads the file through the owner's mount, which cannot serve it while it stops.
    await standby.logged(/Read a new token/);
    strictEqual(await owner.stop(), 0);
    await standby.logged(/Mounted/);
    strictEqual(await sqlite(standby.file, "SELECT x FROM t"), "7");
    ok(!/Waiting for the cluster/.test(standby.log), standby.log);

    Deno.writeTextFileSync(path, "");
    await revoke(second);
    await standby.logged(/Cannot read a new token from/);
    await renew();
    await standby.logged(/Cannot read a new token.*Read a new token/s);
    strictEqual(await sqlite(standby.file, "UPDATE t SET x = 8 RETURNING x"), "8");
  },
};

Deno.test("mount: the standby and the token", { ignore }, async (t) => {
  await using cluster = await ProcessCluster.start(1, ["--exit-with-parent", "--token", ADMIN]);
  for (const [name, run] of Object.entries(CASES)) await t.step(name, () => run(cluster));
});

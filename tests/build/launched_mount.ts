import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { MountProcess } from "../mount/mount_process.ts";
import { masksSignal } from "./debugger_signal.ts";

/** The launchers change the first three, and a shell would drop the last. */
const OWN_VARIABLES = { NODE_OPTIONS: "--no-warnings", DENO_DIR: "/missing", size: "two words", "a.b": "é" };

/** Runs a program as an ordinary user. Its own mount namespace has a /dev/fuse with the usual mode. */
const AS_USER =
  'chmod 777 "$0"; cp "$1" "$0/walraft"; shift; mount -t tmpfs tmpfs /mnt; mknod -m 666 /mnt/fuse c 10 229; ' +
  'mount --bind /mnt/fuse /dev/fuse; exec setpriv --reuid 65534 --regid 65534 --clear-groups "$0/walraft" "$@"';

/** Checks that a launcher can mount, passes on the caller's environment and SIGUSR1, and takes the command along if killed. */
export async function checkLaunchedMount(program: string, env: Readonly<Record<string, string>>) {
  await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"]);
  const entries = Object.entries({ ...env, ...OWN_VARIABLES, PATH: `${env.PATH}:/usr/bin:/bin` }).map((
    entry,
  ) => entry.join("="));
  const launcher = ["env", "-i", ...entries, "WALRAFT_TOKEN=a-secret-of-some-length", program];
  const args = [
    "--",
    "sh",
    "-c",
    'trap "echo got USR1" USR1; echo started $$; while :; do sleep 600 & wait; done',
  ];
  await using mount = await MountProcess.start(cluster, "main", { launcher, args });
  const [, pid] = await mount.logged(/started (\d+)\n/);
  deepStrictEqual(
    Deno.readTextFileSync(`/proc/${pid}/environ`).split("\0").slice(0, -1).sort(),
    entries.sort(),
  );
  match(mount.log, /^walraft mount: Mounted/);
  strictEqual(masksSignal(pid!, "SigBlk", "SigIgn"), false);
  mount.signal("SIGUSR1");
  await mount.logged(/got USR1/);
  await mount.stop("SIGKILL");
}

/** Needs root, and a program that is one file. */
export async function checkUserMount(program: string) {
  await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"]);
  const { directory } = cluster;
  const launcher = ["unshare", "--mount", "sh", "-ec", AS_USER, directory, program];
  const args = ["--", "sqlite3", "main/app.db", "PRAGMA journal_mode = wal; CREATE TABLE t AS SELECT 7 AS x"];
  await using mount = new MountProcess(cluster, "main", {
    launcher,
    args,
    cwd: directory,
    env: { XDG_CACHE_HOME: `${directory}/cache` },
  });
  strictEqual(await mount.ended, 0, mount.log);
  strictEqual(await mount.stored("SELECT x FROM t"), "7");
}

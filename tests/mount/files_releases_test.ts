/** Mounts of this release and of the last one take turns on one directory. Journals that 0.12.0 left are still rolled back. */
import { doesNotMatch, match, rejects, strictEqual } from "node:assert/strict";
import { LAST_RELEASE, type Release, RELEASE_0_12, testReleases } from "../cluster/older_program.ts";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { insertRows, script, ShellConnection, sqlite } from "./connections.ts";
import { lacksFuse, MOUNT_LAUNCHER, MountProcess } from "./mount_process.ts";

const DESCRIBE = "sha256sum large; sqlite3 -readonly app.db 'PRAGMA integrity_check; SELECT count(*) FROM t'";
const CHANGES = [
  "head -c 9 /dev/urandom | dd of=large bs=1 seek=70000 conv=notrunc status=none",
  "truncate -s -100000 large; sync large; truncate -s +50000 large; echo end >> large",
];

function launcherOf({ directory, program }: Release) {
  return [...MOUNT_LAUNCHER.slice(0, -1), `--config=${directory}/deno.json`, program];
}

testReleases(
  "mount --files: takeovers between releases",
  await lacksFuse() ? [] : [LAST_RELEASE],
  async (release) => {
    await using cluster = await ProcessCluster.start(1);
    await using mounts = new AsyncDisposableStack();
    const older = launcherOf(release);
    const start = (directory: string, launcher: readonly string[]) =>
      mounts.use(new MountProcess(cluster, "files", { directory, launcher, isFilesOnly: true }));

    let owner = start("a", older);
    await owner.logged(/Mounted/);
    await script(
      owner.directory,
      "head -c 3000000 /dev/urandom > large; sqlite3 app.db 'CREATE TABLE t (x)'",
    );
    const successors = [
      ["b", MOUNT_LAUNCHER],
      ["a", MOUNT_LAUNCHER],
      ["b", older],
      ["a", MOUNT_LAUNCHER],
    ] as const;
    for (const [directory, launcher] of successors) {
      const standby = start(directory, launcher);
      await standby.logged(/Waiting as a standby/);
      for (const change of CHANGES) {
        await script(owner.directory, `sqlite3 app.db 'INSERT INTO t VALUES (1)'; ${change}`);
        const expected = await script(owner.directory, DESCRIBE);
        await eventually(
          "the standby follows",
          async () => await script(standby.directory, DESCRIBE) === expected,
        );
      }
      const expected = await script(owner.directory, DESCRIBE);
      strictEqual(await owner.stop(), 0, owner.log);
      await standby.logged(/Mounted/);
      strictEqual(await script(standby.directory, DESCRIBE), expected);
      doesNotMatch(standby.log, /Warning/);
      owner = standby;
    }
  },
);

testReleases(
  "mount --files: a read-only application starts after another release's unfinished transaction",
  await lacksFuse() ? [] : [RELEASE_0_12],
  async (release) => {
    await using cluster = await ProcessCluster.start(1);
    await using mounts = new AsyncDisposableStack();
    const older = launcherOf(release);
    const start = async (directory: string, launcher: readonly string[], role = /Mounted/) => {
      const mount = mounts.use(
        new MountProcess(cluster, "files", { directory, launcher, isFilesOnly: true }),
      );
      await mount.logged(role);
      return mount;
    };
    const begin = async ({ directory, file }: MountProcess) => {
      await mounts.use(new ShellConnection(file)).run(
        "PRAGMA cache_size = 2; BEGIN; UPDATE t SET x = zeroblob(9)",
      );
      await script(directory, "sync .");
    };
    const read = (path: string) => sqlite(`file:${path}?mode=ro`, "SELECT sum(length(x)) FROM t");

    // After a clean stop, nothing shows that SQLite wrote an unmarked journal.
    let owner = await start("a", older);
    await sqlite(owner.file, `CREATE TABLE t (n, x); ${insertRows(50)}`);
    await begin(owner);
    const sums = await script(owner.directory, "mkdir upload; cp app.db* upload; sha256sum upload/*");
    await owner.stop();
    owner = await start("b", MOUNT_LAUNCHER);
    await rejects(read(`${owner.directory}/upload/app.db`), /readonly/);
    strictEqual(await script(owner.directory, "sha256sum upload/*; rm -r upload"), sums);

    for (const [directory, launcher] of [["a", older], ["b", MOUNT_LAUNCHER]] as const) {
      await begin(owner);
      const standby = await start(directory, launcher, /Waiting as a standby/);
      await owner.stop(launcher === older ? "SIGTERM" : "SIGKILL");
      await standby.logged(/Mounted/);
      // The kernel then knows the journal's name.
      await script(standby.directory, "ls -l");
      strictEqual(await read(standby.file), "100000");
      owner = standby;
    }
    match(owner.log, /Rolled back .* The former files are in .*set-aside/);
  },
);

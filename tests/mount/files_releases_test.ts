/** Mounts of this release and of 0.10.0 follow each other, and take turns on one directory. */
import { doesNotMatch, strictEqual } from "node:assert/strict";
import { RELEASE_0_10, testReleases } from "../cluster/older_program.ts";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { script } from "./connections.ts";
import { lacksFuse, MOUNT_LAUNCHER, MountProcess } from "./mount_process.ts";

const DESCRIBE = "sha256sum large; sqlite3 -readonly app.db 'PRAGMA integrity_check; SELECT count(*) FROM t'";
const CHANGES = [
  "head -c 9 /dev/urandom | dd of=large bs=1 seek=70000 conv=notrunc status=none",
  "truncate -s -100000 large; sync large; truncate -s +50000 large; echo end >> large",
];

testReleases(
  "mount --files: takeovers between releases",
  await lacksFuse() ? [] : [RELEASE_0_10],
  async (release) => {
    await using cluster = await ProcessCluster.start(1);
    await using mounts = new AsyncDisposableStack();
    const older = [
      ...MOUNT_LAUNCHER.slice(0, -1),
      `--config=${release.directory}/deno.json`,
      release.program,
    ];
    const start = (directory: string, launcher: readonly string[]) =>
      mounts.use(new MountProcess(cluster, "files", { directory, launcher, isFilesOnly: true }));

    let owner = start("a", older);
    await owner.logged(/Mounted/);
    await script(
      owner.directory,
      "head -c 3000000 /dev/urandom > large; sqlite3 app.db 'CREATE TABLE t (x)'",
    );
    const successors = [["b", MOUNT_LAUNCHER], ["a", MOUNT_LAUNCHER], ["b", older], [
      "a",
      MOUNT_LAUNCHER,
    ]] as const;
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

/** The newest SQLite on a real mount, with VFSes and settings that hide its commits. See also `wal_cases_test.ts`. */
import { doesNotMatch, match, ok, rejects, strictEqual } from "node:assert/strict";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { APSW_PYTHON, ApswConnection } from "./apsw.ts";
import { insertRows } from "./connections.ts";
import { lacksFuse, MountProcess, walraft } from "./mount_process.ts";
import { resume, storedFiles } from "./stored_files.ts";

const ignore = await lacksFuse() || APSW_PYTHON === undefined;

const CONTENT =
  "SELECT (SELECT group_concat(n) FROM orders), count(*), sum(n), substr(max(hex(data)), 1, 9) FROM t";
const SCHEMA = `CREATE TABLE t (n, data); CREATE TABLE orders (n); ${insertRows(20)}`;
const REWRITE = "UPDATE t SET n = n + 1, data = randomblob(2000)";
const INSERT = "INSERT INTO orders VALUES (1)";

function start(cluster: ProcessCluster, database: string) {
  return MountProcess.start(cluster, database, { isFilesOnly: true, isFaulty: true });
}

/** Returns the rows that a successor would have. No batch commits while they are read. */
async function unnamedContent(mount: MountProcess, name: string, vfs: string) {
  mount.fault = "reject";
  await using copy = new ApswConnection(`file:${await storedFiles(mount, name)}/${name}?vfs=${vfs}`);
  await resume(mount);
  return await copy.run(CONTENT);
}

const CASES: Record<string, (cluster: ProcessCluster) => Promise<void>> = {
  async "the commits of an encrypting VFS reach the cluster"(cluster) {
    await using mount = await start(cluster, "encrypted");
    for (
      const mode of [
        "delete extra",
        "delete off",
        "truncate full",
        "persist normal",
        "wal full",
        "wal off pages",
      ]
    ) {
      const [journal, level, pages] = mode.split(" ");
      const [name, vfs] = [`${journal}-${level}.db`, pages ? "encrypted-pages" : "encrypted"];
      await using writer = new ApswConnection(`file:${mount.directory}/${name}?vfs=${vfs}`);
      await writer.run(`PRAGMA journal_mode = ${journal}; PRAGMA synchronous = ${level}; ${SCHEMA}`);
      // SQLite cannot recover a WAL whose checksums are wrong, so only a rejection shows that the commit waits.
      if (!pages) strictEqual(await unnamedContent(mount, name, vfs), await writer.run(CONTENT), mode);
      mount.fault = "reject";
      await rejects(writer.run(INSERT), /Error/, mode);
      await resume(mount);
    }
    doesNotMatch(mount.log, /recognize|do not wait/);
  },

  async "a commit that only the WAL index shows is sent with a warning, or else stops the mount"(cluster) {
    await using mount = await start(cluster, "index");
    await using writer = new ApswConnection(`file:${mount.file}?vfs=encrypted`);
    await writer.run(`PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF; ${SCHEMA}`);
    strictEqual(await unnamedContent(mount, "app.db", "encrypted"), await writer.run(CONTENT));
    await mount.logged(
      /Warning: SQLite made a commit to app.db that the mount recognized only from the WAL index/,
    );
    mount.fault = "reject";
    await writer.run(INSERT).catch(() => {});
    strictEqual(await mount.ended, 1);
    match(mount.log, /did not recognize in time and cannot send, so the mount stops/);
  },

  async "the log and status name the databases whose commits cannot wait"(cluster) {
    await using mount = await MountProcess.start(cluster, "unprotected", { isFilesOnly: true });
    await using stack = new AsyncDisposableStack();
    const open = async (name: string, settings: string, query = "") => {
      const writer = stack.use(new ApswConnection(`file:${mount.directory}/${name}.db?${query}`));
      await writer.run(settings.split(", ").map((setting) => `PRAGMA ${setting}`).join("; "));
      await writer.run(`${SCHEMA}; PRAGMA cache_size = 2; BEGIN; ${REWRITE}; ${REWRITE}; COMMIT`);
      return writer;
    };
    const FAST = "journal_mode = MEMORY, synchronous = OFF";
    await open("synced", "locking_mode = EXCLUSIVE, journal_mode = MEMORY");
    await open("unlocked", FAST);
    await open("journaled", "locking_mode = EXCLUSIVE, synchronous = OFF");
    await open(
      "wal",
      "locking_mode = EXCLUSIVE, journal_mode = WAL, synchronous = OFF, wal_autocheckpoint = 1",
    );
    const exclusive = await open("a", `locking_mode = EXCLUSIVE, ${FAST}`);
    await open("b", FAST, "nolock=1");
    await open("c", "locking_mode = EXCLUSIVE, journal_mode = WAL, synchronous = NORMAL", "vfs=encrypted");
    await (await open("d", "locking_mode = EXCLUSIVE")).run(
      `PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; ${INSERT}`,
    );
    const shows = (names: string) =>
      eventually(
        `status names ${names}`,
        async () => (await walraft(cluster, "status")).includes(`commits to ${names} do not wait`),
      );
    await shows("a.db, b.db, c.db, d.db");
    strictEqual(
      mount.log.match(/Warning: commits to .* Set PRAGMA synchronous = FULL/gm)?.length,
      4,
      mount.log,
    );
    await exclusive.run(`PRAGMA synchronous = FULL; ${INSERT}`);
    await shows("b.db, c.db, d.db");
  },
};

Deno.test("mount: the newest SQLite", { ignore }, async (t) => {
  await using version = new ApswConnection(":memory:");
  ok(await version.run("SELECT sqlite_version()") >= "3.55");
  await using cluster = await ProcessCluster.start(1);
  for (const [name, run] of Object.entries(CASES)) await t.step(name, () => run(cluster));
});

/** The newest SQLite on a real mount: alone, next to an older one, and with VFSes that change its writes. */
import { doesNotMatch, match, ok, rejects, strictEqual } from "node:assert/strict";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { APSW_PYTHON, ApswConnection } from "./apsw.ts";
import { type Connection, insertRows, ShellConnection } from "./connections.ts";
import { lacksFuse, MountProcess, walraft } from "./mount_process.ts";
import { resume, storedFiles } from "./stored_files.ts";

const ignore = await lacksFuse() || APSW_PYTHON === undefined;

const CONTENT =
  "SELECT (SELECT group_concat(n) FROM orders), count(*), sum(n), substr(max(hex(data)), 1, 9) FROM t";
const SCHEMA = `CREATE TABLE t (n, data); CREATE TABLE orders (n); ${insertRows(20)}`;
const REWRITE = "UPDATE t SET n = n + 1, data = randomblob(2000)";
const STEPS = [
  "INSERT INTO orders VALUES (1)",
  // The transaction overwrites its own frames.
  `BEGIN; ${REWRITE}; ${REWRITE}; COMMIT`,
  "PRAGMA wal_checkpoint; INSERT INTO t VALUES (1, 1)",
  `BEGIN; ${REWRITE}; ROLLBACK; INSERT INTO orders VALUES (2)`,
  `BEGIN; INSERT INTO orders VALUES (3); SAVEPOINT s; ${REWRITE}; ROLLBACK TO s; COMMIT`,
];
/** SQLite before 3.50.2 leaves this commit without checksums. */
const WITHOUT_CHECKSUMS = `BEGIN; SAVEPOINT s; ${
  insertRows(20)
}; ${REWRITE}; ${REWRITE}; ROLLBACK TO s; INSERT INTO orders VALUES (4); COMMIT`;

function start(cluster: ProcessCluster, database: string, isFilesOnly = true) {
  return MountProcess.start(cluster, database, { isFilesOnly, isFaulty: true });
}

/** Returns the rows that a successor would have. No batch commits while they are read. */
async function unnamedContent(mount: MountProcess, name: string, vfs = "unix") {
  mount.fault = "reject";
  await using copy = new ApswConnection(`file:${await storedFiles(mount, name)}/${name}?vfs=${vfs}`);
  await resume(mount);
  return await copy.run(CONTENT);
}

/** Runs each step with each writer. It must fail while the cluster rejects it, and otherwise be stored. */
async function checkSteps(
  mount: MountProcess,
  writers: Connection[],
  steps: string[],
  stored: () => Promise<string>,
) {
  for (const sql of steps) {
    for (const writer of writers) {
      await writer.run("PRAGMA cache_size = 2; PRAGMA shrink_memory");
      await writer.run(sql);
      strictEqual(await stored(), await writer.run(CONTENT), sql);
    }
  }
  mount.fault = "reject";
  await rejects(writers[0]!.run("INSERT INTO orders VALUES (9)"), /disk I\/O error/);
  await resume(mount);
  await writers.at(-1)!.run("INSERT INTO t VALUES (2, 2)");
  strictEqual(await stored(), await writers[0]!.run(`${CONTENT} WHERE 9 NOT IN orders`));
}

const WRITERS: Record<string, (path: string) => [Connection[], string]> = {
  "alone": (path) => [[new ApswConnection(path)], "synchronous = OFF"],
  "with exclusive locking": (path) => [[new ApswConnection(path)], "locking_mode = EXCLUSIVE"],
  "with padding": (path) => [[new ApswConnection(`file:${path}?psow=0`)], "synchronous = FULL"],
  "with an older SQLite": (
    path,
  ) => [[new ApswConnection(path), new ShellConnection(path)], "synchronous = NORMAL"],
  "with shuffled writes": (
    path,
  ) => [[new ApswConnection(`file:${path}?vfs=shuffled`)], "locking_mode = EXCLUSIVE"],
};

const CASES: Record<string, (cluster: ProcessCluster) => Promise<void>> = {
  async "a WAL commit succeeds if and only if the cluster has it"(cluster) {
    for (const isNamed of [true, false]) {
      await using mount = await start(cluster, isNamed ? "named" : "unnamed", !isNamed);
      for (const [name, open] of Object.entries(WRITERS)) {
        await using stack = new AsyncDisposableStack();
        const [writers, setting] = open(mount.file);
        for (const writer of writers) {
          await stack.use(writer).run(`PRAGMA ${setting}; PRAGMA journal_mode = WAL`);
        }
        await writers[0]!.run(`DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS orders; ${SCHEMA}`);
        const steps = writers.length > 1 ? [...STEPS, WITHOUT_CHECKSUMS, ...STEPS.toReversed()] : STEPS;
        const stored = isNamed ? () => mount.stored(CONTENT) : () => unnamedContent(mount, "app.db");
        await checkSteps(mount, writers, steps, stored).catch((cause) => {
          throw new Error(`${mount.database}, ${name}:\n${mount.log}`, { cause });
        });
      }
      doesNotMatch(mount.log, /recognize|do not wait/);
    }
  },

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
      await rejects(writer.run(STEPS[0]!), /Error/, mode);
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
    await writer.run(STEPS[0]!).catch(() => {});
    strictEqual(await mount.ended, 1);
    match(mount.log, /did not recognize in time and cannot send, so the mount stops/);
  },

  async "the log and status name the databases whose commits cannot wait"(cluster) {
    await using mount = await MountProcess.start(cluster, "unprotected", { isFilesOnly: true });
    await using stack = new AsyncDisposableStack();
    const open = async (name: string, settings: string, query = "") => {
      const writer = stack.use(new ApswConnection(`file:${mount.directory}/${name}.db?${query}`));
      await writer.run(settings.split(", ").map((setting) => `PRAGMA ${setting}`).join("; "));
      await writer.run(`${SCHEMA}; PRAGMA cache_size = 2; ${STEPS[1]}`);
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
      `PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; ${STEPS[0]}`,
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
    await exclusive.run(`PRAGMA synchronous = FULL; ${STEPS[0]}`);
    await shows("b.db, c.db, d.db");
  },
};

Deno.test("mount: the newest SQLite", { ignore }, async (t) => {
  await using version = new ApswConnection(":memory:");
  ok(await version.run("SELECT sqlite_version()") >= "3.55");
  await using cluster = await ProcessCluster.start(1);
  for (const [name, run] of Object.entries(CASES)) await t.step(name, () => run(cluster));
});

/** Named and unnamed databases follow a WAL with different code, so the same cases run against both. */
import { doesNotMatch, match, rejects, strictEqual } from "node:assert/strict";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { APSW_PYTHON, ApswConnection } from "./apsw.ts";
import { type Connection, insertRows, ShellConnection, sqlite } from "./connections.ts";
import { lacksFuse, MountProcess } from "./mount_process.ts";
import { resume, storedFiles } from "./stored_files.ts";

const ignore = await lacksFuse() || APSW_PYTHON === undefined;

const CONTENT =
  "SELECT (SELECT group_concat(n) FROM orders), count(*), sum(n), substr(max(hex(data)), 1, 9) FROM t";
const SCHEMA = `DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS orders; CREATE TABLE t (n, data); ` +
  `CREATE TABLE orders (n); ${insertRows(20)}`;
const REWRITE = "UPDATE t SET n = n + 1, data = randomblob(2000)";
const SPILLING = "PRAGMA cache_size = 2; PRAGMA shrink_memory";
/** The transaction overwrites its own frames, so SQLite writes their checksums last. */
const OVERWRITING = `BEGIN; ${REWRITE}; ${REWRITE}; COMMIT`;
const STEPS = [
  "INSERT INTO orders VALUES (1)",
  OVERWRITING,
  "PRAGMA wal_checkpoint; INSERT INTO t VALUES (1, 1)",
  `BEGIN; ${REWRITE}; ROLLBACK; INSERT INTO orders VALUES (2)`,
  `BEGIN; INSERT INTO orders VALUES (3); SAVEPOINT s; ${REWRITE}; ROLLBACK TO s; COMMIT`,
];
/** SQLite before 3.50.2 leaves this commit without checksums. */
const WITHOUT_CHECKSUMS = `BEGIN; SAVEPOINT s; ${
  insertRows(20)
}; ${REWRITE}; ${REWRITE}; ROLLBACK TO s; INSERT INTO orders VALUES (4); COMMIT`;

const WRITERS: Record<string, (path: string) => [Connection[], string]> = {
  "alone": (path) => [[new ApswConnection(path)], "synchronous = OFF"],
  "with exclusive locking": (path) => [[new ApswConnection(path)], "locking_mode = EXCLUSIVE"],
  "with padding": (path) => [[new ApswConnection(`file:${path}?psow=0`)], "synchronous = FULL"],
  "with an older SQLite's padding": (
    path,
  ) => [[new ShellConnection(`file:${path}?psow=0`)], "synchronous = FULL"],
  "with an older SQLite": (
    path,
  ) => [[new ApswConnection(path), new ShellConnection(path)], "synchronous = NORMAL"],
  "with shuffled writes": (
    path,
  ) => [[new ApswConnection(`file:${path}?vfs=shuffled`)], "locking_mode = EXCLUSIVE"],
};

interface Subject {
  readonly mount: MountProcess;
  /** Returns the rows that a successor would have. */
  stored(): Promise<string>;
}

const CASES: Record<string, (subject: Subject) => Promise<void>> = {
  async "a commit succeeds if and only if the cluster has it"({ mount, stored }) {
    for (const [name, open] of Object.entries(WRITERS)) {
      await using stack = new AsyncDisposableStack();
      const [writers, setting] = open(mount.file);
      for (const writer of writers) {
        await stack.use(writer).run(`PRAGMA ${setting}; PRAGMA journal_mode = WAL`);
      }
      await writers[0]!.run(SCHEMA);
      const hasOlder = writers.some((writer) => !(writer instanceof ApswConnection));
      for (const sql of hasOlder ? [...STEPS, WITHOUT_CHECKSUMS, ...STEPS.toReversed()] : STEPS) {
        for (const writer of writers) {
          await writer.run(`${SPILLING}; ${sql}`);
          strictEqual(await stored(), await writer.run(CONTENT), `${name}: ${sql}`);
        }
      }
      mount.fault = "reject";
      await rejects(writers[0]!.run("INSERT INTO orders VALUES (9)"), /disk I\/O error/, name);
      await resume(mount);
      await writers.at(-1)!.run("INSERT INTO t VALUES (2, 2)");
      strictEqual(await stored(), await writers[0]!.run(`${CONTENT} WHERE 9 NOT IN orders`), name);
    }
    doesNotMatch(mount.log, /recognize|do not wait/);
  },

  async "a recovery finds the commits that SQLite left without checksums"({ mount, stored }) {
    await using writer = new ShellConnection(mount.file);
    await writer.run(`PRAGMA journal_mode = WAL; ${SCHEMA}; ${SPILLING}; ${WITHOUT_CHECKSUMS}; ${STEPS[0]}`);
    const expected = await writer.run(CONTENT);
    await writer.kill();
    strictEqual(await sqlite(mount.file, CONTENT), expected);
    strictEqual(await stored(), expected);
  },

  async "a stored commit is never overwritten, although its writer dies while it waits"({ mount, stored }) {
    await using other = new ShellConnection(mount.file);
    await other.run(`PRAGMA journal_mode = WAL; ${SCHEMA}`);
    const cases = [
      [ShellConnection, "", "SELECT 1"],
      [ShellConnection, "", `${REWRITE}; ${REWRITE}`],
      [ShellConnection, "?psow=0", "SELECT 1"],
      [ApswConnection, "", "SELECT 1"],
      [ApswConnection, "?psow=0", `${REWRITE}; ${REWRITE}`],
    ] as const;
    for (const [at, [Kind, query, sql]] of cases.entries()) {
      await other.run(`${SPILLING}; ${WITHOUT_CHECKSUMS}`);
      await using writer = new Kind(`file:${mount.file}${query}`);
      await writer.run(`${SPILLING}; BEGIN; ${sql}; INSERT INTO orders VALUES (${100 + at})`);
      await resume(mount);
      const holds = mount.log.split("Holding").length;
      mount.fault = "hold";
      const committed = writer.run("COMMIT").catch(() => {});
      await eventually("the commit waits", () => Promise.resolve(mount.log.split("Holding").length > holds));
      const killed = writer.kill();
      mount.fault = "";
      await Promise.all([killed, committed]);
      // The commit may or may not count, but a standby or a successor must see the same as the owner's connections.
      await resume(mount);
      strictEqual(await stored(), await other.run(CONTENT), `Case ${at}`);
      await other.run("INSERT INTO t VALUES (3, 3)");
      strictEqual(await stored(), await other.run(CONTENT), `Case ${at}`);
    }
  },

  async "a commit that only the WAL index shows is either stored or stops the mount"({ mount, stored }) {
    await sqlite(mount.file, `PRAGMA journal_mode = WAL; ${SCHEMA}`);
    await using writer = new ApswConnection(`file:${mount.file}?vfs=two-handles`);
    await writer.run(`PRAGMA synchronous = OFF; ${STEPS[0]}`).catch(() => {});
    const [message] = await mount.logged(/recognized only from the WAL index|but the mount recognized/);
    // A named database stores pages instead of the WAL's bytes, so it cannot send a commit that it did not follow.
    if (message.startsWith("but")) return strictEqual(await mount.ended, 1);
    await eventually("the commit is stored", async () => await stored() === await writer.run(CONTENT));
    match(await stored(), /^1\|/);
  },
};

Deno.test("mount: the same WAL cases for named and unnamed databases", { ignore }, async (t) => {
  await using cluster = await ProcessCluster.start(1);
  for (const kind of ["named", "unnamed"]) {
    await using mount = await MountProcess.start(cluster, kind, {
      isFilesOnly: kind === "unnamed",
      isFaulty: true,
    });
    const stored = async () => {
      if (kind === "named") return await mount.stored(CONTENT);
      // No batch commits while the files are read.
      mount.fault = "reject";
      await using copy = new ApswConnection(`${await storedFiles(mount, "app.db")}/app.db`);
      await resume(mount);
      return await copy.run(CONTENT);
    };
    for (const [name, run] of Object.entries(CASES)) {
      await t.step(`${kind}: ${name}`, () =>
        run({ mount, stored }).catch((cause) => {
          throw new Error(mount.log, { cause });
        }));
    }
  }
});

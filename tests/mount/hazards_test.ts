/** The ways in which a mount could lose data silently. `modes_test.ts` has the modes without a commit point. */
import { deepStrictEqual, match, notStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { walraft } from "../cluster/run_walraft.ts";
import { insertRows, NativeConnection, script, ShellConnection, sqlite } from "./connections.ts";
import { lacksFuse, MountProcess } from "./mount_process.ts";

const ignore = await lacksFuse();
const COUNT = "SELECT count(*) FROM t";

async function requireCount(mount: MountProcess, count: number) {
  strictEqual(await sqlite(mount.file, `${COUNT}; PRAGMA integrity_check`), `${count}\nok`);
  strictEqual(await mount.stored(COUNT), `${count}`);
  strictEqual(await mount.stored("PRAGMA integrity_check"), "ok");
}

/** Each case starts with an empty table, and runs once for each journal mode that its name starts with. */
const CASES: Record<string, (mount: MountProcess, journal: string) => Promise<void>> = {
  async "delete: the kernel does not repeat a rejected unlink, and the journal repairs SQLite's cache"(
    mount,
  ) {
    await using connection = new ShellConnection(mount.file);
    mount.fault = "reject";
    await rejects(connection.run(`PRAGMA synchronous = off; ${insertRows(3)}`), /I\/O error/);
    notStrictEqual(Deno.statSync(`${mount.file}-journal`).size, 0);
    await rejects(script(mount.directory, "rm app.db-journal"), /not permitted/);
    strictEqual(await connection.run(COUNT), "0");
    await requireCount(mount, 0);
  },
  async "delete: a transaction with a super-journal fails as a whole"(mount) {
    const local = `${mount.directory}/local.db`;
    await sqlite(local, "CREATE TABLE u (x)");
    for (const [main, other] of [[local, mount.file], [mount.file, local]]) {
      await rejects(
        sqlite(main!, `ATTACH '${other}' AS o; BEGIN; INSERT INTO u VALUES (1); ${insertRows(1)}; COMMIT`),
      );
    }
    await mount.logged(/cannot write several attached databases atomically/);
    strictEqual(await sqlite(local, "SELECT count(*) FROM u"), "0");
    await requireCount(mount, 0);
  },
  async "wal: a reader keeps its snapshot through a shrinking commit, and hides nothing from others"(mount) {
    await sqlite(mount.file, insertRows(500));
    await using old = new ShellConnection(Deno.realPathSync(mount.file));
    await old.run("BEGIN; SELECT max(rowid) FROM t");
    await sqlite(mount.file, "DELETE FROM t WHERE x > 2; VACUUM");
    await script(mount.directory, "dd if=app.db iflag=nocache count=0");
    await requireCount(mount, 2);
    strictEqual(await old.run("SELECT sum(x) FROM t; PRAGMA integrity_check"), "125250\nok");
  },
  async "wal: recovery keeps a commit whose checksum an old SQLite never wrote"(mount) {
    await using writer = new ShellConnection(mount.file);
    await writer.run(
      `PRAGMA cache_size = 5; BEGIN; ${insertRows(1)}; SAVEPOINT s; ${insertRows(60, 3_900)}; ` +
        "UPDATE t SET pad = randomblob(3900) WHERE rowid > 30; ROLLBACK TO s; COMMIT",
    );
    await writer.run(insertRows(1));
    await writer.kill();
    await rejects(script(mount.directory, "rm app.db-wal"), /not permitted/);
    await requireCount(mount, 2);
  },
  async "wal, delete: a writer that is killed before or during COMMIT is atomic"(mount) {
    await using other = new ShellConnection(mount.file);
    await other.run(insertRows(1));
    for (const commits of [false, true]) {
      await using writer = new ShellConnection(mount.file);
      await writer.run(
        `PRAGMA cache_size = 5; BEGIN; ${insertRows(50)}; UPDATE t SET pad = randomblob(2000)`,
      );
      mount.fault = "hold";
      const done = commits ? rejects(writer.run("COMMIT"), /exited/) : undefined;
      if (commits) await eventually("the commit arrives", async () => await mount.stored(COUNT) === "52");
      const killed = writer.kill();
      mount.fault = "";
      await Promise.all([killed, done]);
      strictEqual(await other.run(`${insertRows(1)}; ${COUNT}`), commits ? "53" : "2");
    }
    await requireCount(mount, 53);
  },
  async "wal, delete: other programs cannot commit half a transaction"(mount, journal) {
    await using writer = new ShellConnection(mount.file);
    await writer.run(`PRAGMA cache_size = 5; BEGIN; ${insertRows(50)}`);
    await script(mount.directory, "sync app.db");
    for (const side of journal === "wal" ? ["wal", "shm"] : ["journal"]) {
      await rejects(script(mount.directory, `rm app.db-${side}`), /not permitted/);
    }
    await writer.run("ROLLBACK");
    await requireCount(mount, 0);
  },
  async "wal, delete: the file can be copied, but not deleted, renamed, linked or overwritten"(mount) {
    await sqlite(mount.file, insertRows(5));
    match(await script(mount.directory, "cp app.db copy.db; tar c app.db | tar tv"), /^-rw/);
    await sqlite(mount.file, insertRows(1));
    const commands = [
      "rm app.db",
      "mv app.db x",
      "ln app.db x",
      "mv copy.db app.db",
      "mv copy.db app.db-wal",
      "cp copy.db app.db",
    ];
    for (const command of [...commands, "dd if=copy.db of=app.db bs=4096 conv=notrunc"]) {
      await rejects(script(mount.directory, command), /not permitted/, command);
    }
    await requireCount(mount, 6);
    // The kernel must not keep a rejected write in its cache, whether or not it had the page before.
    for (const prepare of ["cksum app.db", "dd if=app.db iflag=nocache count=0"]) {
      const overwrite = "dd if=/dev/zero of=app.db bs=512 count=1 conv=notrunc";
      await rejects(script(mount.directory, `${prepare}; ${overwrite}`), /not permitted/);
      await requireCount(mount, 6);
    }
    await sqlite(mount.file, `.restore ${mount.directory}/copy.db`);
    await requireCount(mount, 5);
  },
  async "delete: writing without locks, or changing the page size, fails with a logged fix"(mount) {
    await sqlite(mount.file, insertRows(9));
    await rejects(sqlite(`file:${mount.file}?nolock=1`, insertRows(1)), /I\/O error/);
    await mount.logged(/without nolock/);
    for (const size of [1_024, 16_384]) {
      await rejects(sqlite(mount.file, `PRAGMA page_size = ${size}; VACUUM`), /I\/O error/);
      await requireCount(mount, 9);
    }
    await mount.logged(/page size cannot change from 4096 to 1024/);
  },
  async "delete: a rejected transaction that reused free pages leaves the database readable"(mount) {
    await sqlite(mount.file, `${insertRows(50)}; DELETE FROM t`);
    mount.fault = "reject";
    await rejects(sqlite(mount.file, insertRows(50)), /I\/O error/);
    await requireCount(mount, 0);
  },
  async "wal, delete: an application that copies its own file keeps its locks"(mount) {
    await sqlite(
      mount.file,
      `PRAGMA locking_mode = exclusive; ${insertRows(1)}; SELECT length(readfile('${mount.file}')); ${
        insertRows(1)
      }; PRAGMA wal_checkpoint`,
    );
    await requireCount(mount, 2);
  },
  async "wal: a connection with a persistent WAL can change the journal mode"(mount) {
    {
      await using connection = new ShellConnection(mount.file);
      await connection.run(".filectrl persist_wal 1");
      await connection.run(
        `${insertRows(1)}; PRAGMA journal_mode = delete; ${insertRows(1)}; PRAGMA wal_checkpoint`,
      );
    }
    await requireCount(mount, 2);
  },
  async "wal, delete: concurrent processes lose no increment"(mount) {
    await sqlite(mount.file, "INSERT INTO t VALUES (0, 0)");
    const work = `PRAGMA busy_timeout = 120000; PRAGMA wal_autocheckpoint = 7${
      "; UPDATE t SET x = x + 1".repeat(40)
    }`;
    await Promise.all([1, 2, 3, 4].map(() => sqlite(mount.file, work)));
    strictEqual(await mount.stored("SELECT x FROM t"), "160");
  },
  async "delete: the cluster rejects a replacement, so that no connection uses an outdated schema"(mount) {
    const other = `${mount.directory}.db`;
    await sqlite(other, "CREATE TABLE u (x); CREATE TABLE t (x, pad); INSERT INTO t VALUES (1, 1)");
    const { stderr } = await walraft([
      "load",
      mount.database,
      other,
      "--replace",
      "--url",
      mount.cluster.nodes[0]!.url,
    ]);
    match(stderr, new RegExp(mount.directory));
    await requireCount(mount, 0);
  },
};

Deno.test("mount: no hazard loses data", { ignore }, async (t) => {
  await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"]);
  await using mount = await MountProcess.start(cluster, "main", { isFaulty: true });
  for (const [title, run] of Object.entries(CASES)) {
    const [journals, name] = title.split(": ");
    for (const journal of journals!.split(", ")) {
      await t.step(`${journal}: ${name}`, async () => {
        mount.fault = "";
        await sqlite(
          mount.file,
          `PRAGMA journal_mode = ${journal}; DROP TABLE IF EXISTS t; CREATE TABLE t (x, pad); VACUUM`,
        );
        await run(mount, journal);
      });
    }
  }

  await t.step("the server does not rebuild an index on the application's function", async () => {
    {
      await using connection = new NativeConnection(mount.file);
      connection.database.function("lower", { deterministic: true }, (text) => `${text}`.toLowerCase());
      await connection.run(
        `CREATE TABLE names (x); CREATE INDEX i ON names (lower(x)); INSERT INTO names VALUES ('É'); ${
          insertRows(500)
        }`,
      );
    }
    strictEqual(await mount.stop(), 0);
    match(
      (await cluster.nodes[0]!.execute("INSERT INTO t VALUES (1, 1)")).body.error.message,
      /externally written/,
    );
    strictEqual(await mount.stored("SELECT rowid FROM names INDEXED BY i WHERE lower(x) = 'é'"), "1");
  });
  await t.step("while nothing is mounted, the application cannot create a database", async () => {
    await rejects(sqlite(mount.file, "CREATE TABLE t (x)"), /unable to open database/);
    deepStrictEqual([...Deno.readDirSync(mount.file)].map(({ name }) => name), [
      `walraft-mount-1.${mount.database}.txt`,
    ]);
  });
  await t.step("a failed read is not reported as corruption, and a cached read needs no call", async () => {
    await using cold = await MountProcess.start(cluster, "main", { isFaulty: true });
    await using connection = new ShellConnection(cold.file);
    await connection.run("SELECT x FROM t LIMIT 1");
    cold.fault = "fail reads";
    await rejects(connection.run("SELECT sum(x) FROM t"), /disk I\/O error/);
    await cold.logged(/Cannot read app.db: injected failure/);
    cold.fault = "";
    await connection.run("SELECT sum(x) FROM t");
    cold.fault = "fail reads";
    strictEqual(await sqlite(cold.file, "SELECT sum(x) FROM t"), "125250");
  });
});

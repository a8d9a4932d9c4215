/** Programs that bypass SQLite's locks, its journal or the mount's directory. */
import { doesNotMatch, rejects, strictEqual } from "node:assert/strict";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { isMissing } from "../support/installed_program.ts";
import { insertRows, NativeConnection, script, ShellConnection, sqlite } from "./connections.ts";
import { lacksFuse, MOUNT_LAUNCHER, MountProcess } from "./mount_process.ts";

const ignore = await lacksFuse() ||
  await isMissing("python3", { command: "apt-get install python3", version: /^Python 3/ });
const COUNT = "SELECT count(*) FROM t";
const SUM = "SELECT sum(x) FROM t";

async function python(mount: MountProcess, program: string) {
  Deno.writeTextFileSync(
    `${mount.directory}.py`,
    `import mmap, os, sqlite3, threading\ndb = sqlite3.connect("app.db", isolation_level=None, check_same_thread=False)\n` +
      "def attempt(work, *args):\n  try: work(*args); print('done')\n  except (OSError, sqlite3.Error): print('failed')\n" +
      program.replace(/^ {6}/gm, ""),
  );
  return (await script(mount.directory, `python3 ${mount.directory}.py`)).replaceAll("\n", " ");
}

async function requireRows(mount: MountProcess, sql: string, rows: string) {
  strictEqual(await sqlite(mount.file, `${sql}; PRAGMA integrity_check`), `${rows}\nok`);
  strictEqual(await mount.stored(sql), rows);
  strictEqual(await mount.stored("PRAGMA integrity_check"), "ok");
}

/** Each case starts with an empty table, and runs once for each journal mode that its name starts with. */
const CASES: Record<string, (mount: MountProcess, journal: string) => Promise<void>> = {
  async "delete: a connection with exclusive locking never reads its own rejected write"(mount) {
    await python(
      mount,
      `
      db.executescript("CREATE INDEX i ON t (x); PRAGMA locking_mode = exclusive")
      for _ in range(50):
        db.execute("PRAGMA journal_mode = off")
        attempt(db.execute, "INSERT INTO t VALUES (1000, 0)")
        db.executescript("PRAGMA journal_mode = delete; INSERT INTO t VALUES (1, 0)")`,
    );
    await requireRows(mount, SUM, "50");
  },
  async "wal, delete: a transaction that has read a rejected write cannot commit it"(mount) {
    await sqlite(mount.file, "INSERT INTO t VALUES (1, 'accepted'); CREATE TABLE u (x)");
    // A mapping keeps the bytes in the kernel's cache until it is flushed, so the transaction certainly reads them.
    const output = await python(
      mount,
      `
      db.execute("BEGIN IMMEDIATE")
      file = mmap.mmap(os.open("app.db", os.O_RDWR), 0)
      at = file.find(b"accepted")
      file[at:at + 8] = b"rejected"
      print(*db.execute("SELECT pad FROM t").fetchone())
      attempt(file.flush)
      attempt(lambda: [db.execute(sql) for sql in ["INSERT INTO t VALUES (2, 'lost')", "COMMIT"]])`,
    );
    strictEqual(output, "rejected failed failed");
    await sqlite(mount.file, "DROP TABLE u; INSERT INTO t VALUES (3, 'later')");
    await requireRows(mount, "SELECT pad FROM t", "accepted\nlater");
  },
  async "wal, delete: a write that is rejected during a transaction does not affect it"(mount) {
    await using writer = new ShellConnection(mount.file);
    await writer.run(`PRAGMA cache_size = 5; BEGIN; ${insertRows(50)}`);
    for (
      const command of ["dd if=/dev/zero of=app.db bs=4096 count=2 conv=notrunc", "truncate -s 4096 app.db"]
    ) {
      await rejects(script(mount.directory, command), /not permitted/, command);
    }
    await writer.run("COMMIT");
    await requireRows(mount, COUNT, "50");
  },
  async "wal, delete, truncate, persist: no other program can end or change a live journal"(mount, journal) {
    const side = journal === "wal" ? "app.db-wal" : "app.db-journal";
    await sqlite(mount.file, insertRows(40));
    await using writer = new ShellConnection(mount.file);
    await writer.run(
      `PRAGMA journal_mode = ${journal}; PRAGMA cache_size = 5; BEGIN; UPDATE t SET x = 0 WHERE x = 1`,
    );
    for (const sql of ["SELECT 1", "UPDATE t SET x = 0"]) {
      await writer.run(sql);
      const zero = `dd if=/dev/zero of=${side} bs=28 count=1 conv=notrunc`;
      for (
        const command of [
          `cksum ${side}; rm ${side}`,
          `truncate -s 600 ${side}`,
          `cp /dev/null ${side}`,
          zero,
        ]
      ) {
        await rejects(script(mount.directory, command), /not permitted/, command);
      }
    }
    await writer.run("ROLLBACK");
    await requireRows(mount, SUM, "820");
  },
  async "delete: the application cannot end its journal outside SQLite, but any of its threads can commit"(
    mount,
  ) {
    await sqlite(mount.file, insertRows(40));
    const output = await python(
      mount,
      `
      db.executescript("PRAGMA cache_size = 5; BEGIN; UPDATE t SET x = 0")
      os.system("true")
      open("app.db-journal", "r+b").close()
      attempt(os.remove, "app.db-journal")
      attempt(os.truncate, "app.db-journal", 0)
      db.execute("ROLLBACK")
      db.executescript("BEGIN; UPDATE t SET x = x + 1")
      threading.Thread(target=attempt, args=[db.execute, "COMMIT"]).start()`,
    );
    strictEqual(output, "failed failed done");
    await requireRows(mount, SUM, "860");
  },
  async "wal: commits without locks are replicated, with one warning"(mount) {
    await sqlite(mount.file, "PRAGMA user_version = 1; INSERT INTO t VALUES (1, 1); PRAGMA user_version = 1");
    doesNotMatch(mount.log, /without SQLite's locks/);
    const rows = "; INSERT INTO t VALUES (1, 1)".repeat(5);
    await sqlite(`file:${mount.file}?vfs=unix-dotfile`, `PRAGMA locking_mode = exclusive${rows}`);
    await requireRows(mount, COUNT, "6");
    await mount.logged(/Warning: a connection writes app.db-wal without SQLite's locks/);
    strictEqual(mount.log.split("without SQLite's locks").length, 2);
  },
  async "wal: a failed change to journal_mode MEMORY is not taken for a foreign checkpoint"(mount) {
    {
      await using connection = new NativeConnection(mount.file);
      await rejects(connection.run("PRAGMA journal_mode = memory"), /I\/O error/);
    }
    await requireRows(mount, COUNT, "0");
  },
};

Deno.test("mount: other programs cannot change what is committed", { ignore }, async (t) => {
  await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"]);
  await using mount = await MountProcess.start(cluster, "main");
  for (const [title, run] of Object.entries(CASES)) {
    const [journals, name] = title.split(": ");
    for (const journal of journals!.split(", ")) {
      await t.step(`${journal}: ${name}`, async () => {
        await sqlite(
          mount.file,
          `PRAGMA journal_mode = ${journal}; DROP TABLE IF EXISTS t; CREATE TABLE t (x, pad); VACUUM`,
        );
        await run(mount, journal);
      });
    }
  }
});

/** Runs a script that sees the mount's directory, and its database alone as volume/app.db. */
function withVolume(mount: MountProcess, text: string) {
  Deno.writeTextFileSync(`${mount.directory}.sh`, `mount --bind ${mount.file} volume/app.db\n${text}`);
  return script(
    mount.cluster.directory,
    `rm -rf volume; mkdir volume; touch volume/app.db; unshare --mount sh -e ${mount.directory}.sh`,
  );
}

const INSERT_IN_VOLUME = 'sqlite3 volume/app.db "INSERT INTO t VALUES (1, 1)"';
const needsRoot = { ignore: ignore || Deno.uid() !== 0 };

Deno.test("mount: a single-file volume can read, but not write", needsRoot, async () => {
  await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"]);
  for (const isFilesOnly of [false, true]) {
    await using mount = await MountProcess.start(cluster, isFilesOnly ? "unnamed" : "named", { isFilesOnly });
    await script(mount.directory, "touch app.db; echo 1 > config");
    await rejects(withVolume(mount, 'sqlite3 volume/app.db "CREATE TABLE t (x)"'), /readonly|I\/O error/);
    await mount.logged(/Cannot open app.db for writing: .* single-file volume \S+\/volume\/app.db,/);
    await sqlite(mount.file, `CREATE TABLE t (x, pad); ${insertRows(3)}`);
    for (const journal of ["delete", "wal"]) {
      await sqlite(mount.file, `PRAGMA journal_mode = ${journal}`);
      await rejects(withVolume(mount, INSERT_IN_VOLUME), /readonly database/);
      const others = [
        `sqlite3 volume/app.db "VACUUM INTO 'volume/a.db'" ".backup volume/b.db"`,
        `cp volume/app.db volume/c.db; for copy in a b c; do sqlite3 volume/$copy.db "${COUNT}"; done`,
        `touch volume/config; mount --bind ${mount.directory}/config volume/config; echo 2 1<>volume/config`,
      ];
      strictEqual(await withVolume(mount, others.join("\n")), "3\n3\n3");
    }
    strictEqual(await sqlite(mount.file, `INSERT INTO t VALUES (1, 1); ${COUNT}`), "4");
    strictEqual(await mount.stop(), 0, mount.log);
  }
});

Deno.test("mount: the checks work for processes that the mount cannot see", needsRoot, async () => {
  await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"]);
  const launcher = ["unshare", "--pid", "--kill-child", ...MOUNT_LAUNCHER];
  await using mount = await MountProcess.start(cluster, "main", { launcher });
  await sqlite(mount.file, "CREATE TABLE t (x, pad)");
  await CASES["wal, delete, truncate, persist: no other program can end or change a live journal"]!(
    mount,
    "delete",
  );
  await sqlite(mount.file, `PRAGMA journal_mode = wal; ${insertRows(3)}`);
  await withVolume(mount, INSERT_IN_VOLUME);
  await mount.logged(/the mount stops. They are in the -wal file next to the path/);
});

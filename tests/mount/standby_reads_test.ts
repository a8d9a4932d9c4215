/** SQLite's readers on a standby, while the owner writes. Every transaction keeps the total of the balances. */
import { doesNotMatch, ok, rejects, strictEqual, throws } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { existsSync, statSync } from "node:fs";
import { open, readFile } from "node:fs/promises";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { rotating } from "../support/rotation.ts";
import { APSW_PYTHON, ApswConnection } from "./apsw.ts";
import { type Connection, script, ShellConnection, sqlite } from "./connections.ts";
import { lacksFuse, MountProcess } from "./mount_process.ts";

const ignore = await lacksFuse() || APSW_PYTHON === undefined;

const CREATE =
  "CREATE TABLE account AS WITH RECURSIVE n(i) AS (SELECT 1 UNION SELECT i + 1 FROM n WHERE i < 600) " +
  "SELECT 100 AS balance, 0 AS moves, randomblob(1500) AS note FROM n";
const TOTAL = "SELECT sum(balance) FROM account";
const MOVES = "SELECT sum(moves) / 2 FROM account";

function transfer(count: number) {
  const [from, to] = [count * 7 % 300 + 1, count * 13 % 300 + 301];
  return `UPDATE account SET balance = balance + iif(rowid = ${from}, -7, 7), moves = moves + 1 WHERE rowid IN (${from}, ${to})`;
}

function sees(reader: Connection, sql: string, expected: string) {
  return eventually(`the standby's reader gets ${expected}`, async () => await reader.run(sql) === expected);
}

/** Waits until the standby has had all earlier changes for a whole pass. */
async function settle(owner: MountProcess, standby: MountProcess) {
  for (const name of [crypto.randomUUID(), crypto.randomUUID()]) {
    await script(owner.directory, `touch ${name}; sync ${name}`);
    await eventually("a marker arrives", () => Promise.resolve(existsSync(`${standby.directory}/${name}`)));
  }
}

interface Pair {
  readonly owner: MountProcess;
  readonly standby: MountProcess;
  /** Creates a database on the owner, and waits until the standby has its table. */
  create(name: string, settings: string): Promise<[writer: Connection, onOwner: string, onStandby: string]>;
}

const MODES = {
  "delete": "PRAGMA journal_mode = DELETE",
  "truncate": "PRAGMA journal_mode = TRUNCATE; PRAGMA synchronous = OFF",
  "persist": "PRAGMA journal_mode = PERSIST",
  "wal": "PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 20",
  "exclusive": "PRAGMA locking_mode = EXCLUSIVE",
  "exclusive-wal":
    "PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 20",
};

const CASES: Record<string, (pair: Pair) => Promise<void>> = {
  async "every backup of a busy database succeeds, and has one committed state"({ standby, create }) {
    for (const [name, settings] of Object.entries(MODES)) {
      const [opened, , path] = await create(`busy-${name}.db`, settings);
      await using writer = opened;
      // This connection keeps its cached pages between transactions.
      await using idle = new ApswConnection(path);
      let isBusy = true;
      const writing = (async () => {
        for (let count = 0; isBusy; count++) await writer.run(transfer(count));
      })();
      const copy = `${standby.cluster.directory}/copy.db`;
      try {
        for (const states = new Set(); states.size < 3;) {
          await script(standby.directory, `rm -f ${copy}*; sqlite3 ${path} '.backup ${copy}'`);
          const [check, total, moves] = (await sqlite(copy, `PRAGMA integrity_check; ${TOTAL}; ${MOVES}`))
            .split("\n");
          strictEqual(`${check} ${total} ${await idle.run(TOTAL)}`, "ok 60000 60000", name);
          states.add(moves);
        }
      } finally {
        isBusy = false;
        await writing;
      }
      await sees(idle, MOVES, await writer.run(MOVES));
    }
  },

  async "a listing gives each file the inode number that its status has"({ owner, standby, create }) {
    await using _writer = (await create("listed.db", MODES.persist))[0];
    await settle(owner, standby);
    for (const name of ["listed.db", "listed.db-journal"]) {
      strictEqual(await script(standby.directory, `find . -inum $(stat -c %i ${name})`), `./${name}`);
    }
    const differing = "import os; print([e.name for e in os.scandir() if e.inode() != e.stat().st_ino])";
    strictEqual(await script(standby.directory, `'${APSW_PYTHON}' -c '${differing}'`), "[]");
  },

  async "a reader keeps its state, and delays only its own database"({ owner, standby, create }) {
    for (const mode of rotating("long reader", ["delete", "wal"] as const, 1)) {
      await script(owner.directory, `mkdir ${mode}`);
      const [opened, , path] = await create(`${mode}/app.db`, MODES[mode]);
      await using writer = opened;
      await using reader = new ShellConnection(path);
      await reader.run("BEGIN; SELECT count(*) FROM sqlite_schema");
      for (let count = 0; count < 30; count++) await writer.run(transfer(count));
      await script(owner.directory, `echo 1 > ${mode}/later`);
      await eventually(
        "another file arrives",
        () => Promise.resolve(existsSync(`${standby.directory}/${mode}/later`)),
      );
      strictEqual(await reader.run(MOVES), "0");
      // Some drivers open any WAL that exists for writing.
      strictEqual(existsSync(`${path}-wal`), mode === "wal");
      strictEqual(await reader.run(`COMMIT; ${MOVES}`), "30");
    }
  },

  async "a reader sees the last commit while the owner's transaction is unfinished"(
    { owner, standby, create },
  ) {
    const [opened, , path] = await create("unfinished.db", MODES.delete);
    await using writer = opened;
    await writer.run("PRAGMA cache_size = 2; BEGIN; UPDATE account SET balance = 0, note = randomblob(3000)");
    await script(owner.directory, "sync .; touch marker; sync .");
    await eventually("the journal arrives", () => Promise.resolve(existsSync(`${standby.directory}/marker`)));
    await using reader = new ApswConnection(path);
    strictEqual(await reader.run(TOTAL), "60000");
    await script(standby.directory, `sqlite3 ${path} '.backup ${standby.cluster.directory}/unfinished.db'`);
    strictEqual(
      await sqlite(`${standby.cluster.directory}/unfinished.db`, `PRAGMA integrity_check; ${TOTAL}`),
      "ok\n60000",
    );
    await writer.run("COMMIT");
    await sees(reader, TOTAL, "0");
  },

  async "a database is empty until its first transaction commits"({ owner, standby }) {
    await using writer = new ShellConnection(`${owner.directory}/first.db`);
    await writer.run(`PRAGMA encoding = 'UTF-16le'; PRAGMA cache_size = 2; BEGIN; ${CREATE}`);
    await script(owner.directory, "sync .; touch begun; sync .");
    await eventually("the journal arrives", () => Promise.resolve(existsSync(`${standby.directory}/begun`)));
    await using reader = new ApswConnection(`${standby.directory}/first.db`);
    const tables = "SELECT count(*) FROM sqlite_schema";
    strictEqual(await reader.run(tables), "0");
    await writer.run("COMMIT");
    await sees(reader, tables, "1");
    strictEqual(await reader.run(TOTAL), "60000");
  },

  async "an idle connection follows a database whose WAL comes and goes"(
    { create },
  ) {
    const [writer, original, path] = await create("closed.db", MODES.wal);
    await writer[Symbol.asyncDispose]();
    await eventually("the WAL is gone", () => Promise.resolve(!existsSync(`${path}-wal`)));
    await using reader = new ShellConnection(path);
    await reader.run(TOTAL);
    // SQLite 3.55 would read the WAL through a descriptor that it has kept for a file with the same number.
    const numbers = await script(".", `stat -c %i ${path} ${path}-wal ${path}-shm`);
    strictEqual(new Set(numbers.split("\n")).size, 3);
    for (const count of [1, 2]) {
      await using again = new ShellConnection(original);
      await again.run(transfer(count));
      await sees(reader, MOVES, `${count}`);
    }
  },

  async "closing a connection from before a replacement does not end another one's transaction"(
    { owner, standby, create },
  ) {
    const [writer, original, path] = await create("pooled.db", MODES.wal);
    await writer[Symbol.asyncDispose]();
    await using reader = new ShellConnection(path);
    await reader.run(TOTAL);
    const replace = `cp pooled.db new; sqlite3 new '${transfer(1)}'; mv pooled.db former; mv new pooled.db`;
    const arrives = async (name: string) => {
      await script(owner.directory, `touch ${name}`);
      await eventually(`${name} arrives`, () => Promise.resolve(existsSync(`${standby.directory}/${name}`)));
    };
    await script(owner.directory, replace);
    await arrives("replaced");
    const sums = "md5sum former pooled.db";
    const expected = await script(owner.directory, sums);
    await eventually(
      "both files are current",
      async () => await script(standby.directory, sums) === expected,
    );
    // With a plain path, the shell opens and closes the file itself, which releases the process's locks.
    for (
      const command of [".connection 1", `.open file:${path}`, "BEGIN; SELECT count(*) FROM sqlite_schema"]
    ) {
      await reader.run(command);
    }
    await reader.run(".connection close 0");
    await sqlite(original, transfer(2));
    await arrives("changed");
    strictEqual(await reader.run(`${MOVES}; COMMIT`), "1");
    await sees(reader, MOVES, "2");
    strictEqual(
      await reader.run(`ATTACH '${standby.directory}/former' AS f; ${MOVES.replace("account", "f.account")}`),
      "0",
    );
  },

  async "two connections of a process never share a WAL index across a replacement"({ owner, standby }) {
    const path = `${standby.directory}/shared.db`;
    const query = "SELECT * FROM t";
    const arrives = (expected: string) =>
      eventually(`${expected} arrives`, async () => await sqlite(path, query).catch(() => "") === expected);
    await sqlite(`${owner.directory}/shared.db`, `${MODES.wal}; CREATE TABLE t AS SELECT 'former'`);
    await arrives("former");
    // The first connection opens the file now, and locks it only after the replacement.
    await using reader = new ShellConnection(path);
    await reader.run("SELECT 1");
    const { ino } = statSync(path);
    await sqlite(`${owner.directory}/new`, `${MODES.wal}; CREATE TABLE t AS SELECT 'new'`);
    await script(owner.directory, "mv new shared.db");
    await eventually("the name has another inode", () => Promise.resolve(statSync(path).ino !== ino));
    await arrives("new");
    for (const command of [".connection 1", `.open file:${path}`, `BEGIN; ${query}`, ".connection 0"]) {
      await reader.run(command);
    }
    await rejects(reader.run(query), /I\/O error|lock/);
    await standby.logged(/Cannot read shared.db on the standby: the owner replaced it/);
  },

  async "a connection never reads a replacement with the former file's schema"({ owner, standby }) {
    // Both files have the same schema cookie, and each table has the other one's root page.
    const build = (name: string, mode: string, tables: string[]) =>
      sqlite(
        `${owner.directory}/${name}`,
        [mode, ...tables.map((table) => `CREATE TABLE ${table} AS SELECT '${table} of ${name}'`)].join("; "),
      );
    const modes = [["delete", "delete"], ["wal", "delete"], ["delete", "wal"], ["wal", "wal"]] as const;
    await Promise.all(modes.map(async ([before, after]) => {
      const name = `${before}-to-${after}.db`;
      const path = `${standby.directory}/${name}`;
      const query = "SELECT * FROM users";
      const arrives = (expected: string) =>
        eventually(`${expected} arrives`, async () => await sqlite(path, query).catch(() => "") === expected);
      await build(name, MODES[before], ["users", "banned"]);
      await arrives(`users of ${name}`);
      await using reader = new ShellConnection(path);
      await reader.run(query);
      await build(`new-${name}`, MODES[after], ["banned", "users"]);
      await script(owner.directory, `mv new-${name} ${name}`);
      await arrives(`users of new-${name}`);
      if (before === "delete" && after === "delete") {
        return strictEqual(await reader.run(query), `users of new-${name}`);
      }
      await rejects(reader.run(query), /I\/O error|lock/);
      await standby.logged(new RegExp(`Cannot read ${name} on the standby: the owner replaced it`));
    }));
  },

  async "a connection reads a replacement after another program has read the former file"(
    { owner, standby, create },
  ) {
    const [writer, , path] = await create("reopened.db", MODES.delete);
    await writer[Symbol.asyncDispose]();
    await using reader = new ShellConnection(path);
    strictEqual(await reader.run(MOVES), "0");
    await using former = await open(path);
    await sqlite(`${owner.directory}/next.db`, `${CREATE}; ${transfer(1)}`);
    await script(owner.directory, "mv next.db reopened.db");
    await settle(owner, standby);
    // A program also opens the former file if the replacement arrives just after the lookup of its name.
    await readFile(`/proc/self/fd/${former.fd}`);
    strictEqual(await reader.run(MOVES), "1");
  },

  async "a connection keeps reading a deleted database that needs no side file"({ owner, standby, create }) {
    for (const mode of ["delete", "exclusive", "wal"] as const) {
      const name = `deleted-${mode}.db`;
      const [writer, original, path] = await create(name, MODES[mode]);
      await using reader = new ShellConnection(path);
      await reader.run(MOVES);
      await writer.run(transfer(1));
      await writer[Symbol.asyncDispose]();
      await settle(owner, standby);
      await script(owner.directory, `rm ${name}`);
      await eventually("the file is gone", () => Promise.resolve(!existsSync(path)));
      strictEqual(await reader.run(MOVES), "1", mode);
      if (mode !== "delete") continue;
      await sqlite(original, CREATE);
      await sees(reader, MOVES, "0");
    }
  },

  async "a connection fails if its database was deleted in a transaction, or has changed since it moved"(
    { owner, standby, create },
  ) {
    const [opened, , path] = await create("gone.db", MODES.delete);
    await using writer = opened;
    await using reader = new ShellConnection(path);
    await reader.run(TOTAL);
    await writer.run("PRAGMA cache_size = 2; BEGIN; UPDATE account SET balance = 0");
    await settle(owner, standby);
    await script(owner.directory, "rm gone.db gone.db-journal");
    await settle(owner, standby);
    await rejects(reader.run(TOTAL), /I\/O error|lock/);
    await standby.logged(/Cannot read gone.db on the standby: the owner deleted or moved it/);

    const [other, , moving] = await create("moving.db", MODES.delete);
    await other[Symbol.asyncDispose]();
    await using follower = new ShellConnection(moving);
    await follower.run(TOTAL);
    await script(owner.directory, "mv moving.db moved.db");
    await settle(owner, standby);
    strictEqual(await follower.run(TOTAL), "60000");
    await sqlite(`${owner.directory}/moved.db`, transfer(1));
    await settle(owner, standby);
    await rejects(follower.run(TOTAL), /I\/O error|lock/);
  },

  async "a connection follows a WAL whose first transaction is large"({ owner, standby, create }) {
    const [opened, , path] = await create("large.db", "PRAGMA journal_mode = WAL");
    await using writer = opened;
    await writer.run(
      "PRAGMA wal_checkpoint(TRUNCATE); PRAGMA cache_size = 2; BEGIN; UPDATE account SET moves = 2",
    );
    await settle(owner, standby);
    // The shell's own `open` and `close` of the file release this process's lock on the database.
    await using reader = new ShellConnection(path);
    for (const command of [MOVES, ".connection 1", `.open ${path}`, ".connection 0"]) {
      await reader.run(command);
    }
    strictEqual(await reader.run(MOVES), "0");
    await writer.run("COMMIT");
    await sees(reader, MOVES, "600");
  },

  async "a copier gets the real files or a committed state"({ owner, standby, create }) {
    const copy = `${standby.cluster.directory}/copied.db`;
    for (const mode of ["wal", "exclusive"] as const) {
      const name = `copied-${mode}.db`;
      const [opened, original, path] = await create(name, MODES[mode]);
      await using writer = opened;
      await writer.run("PRAGMA wal_checkpoint(TRUNCATE); PRAGMA wal_autocheckpoint = 0");
      const grow = "UPDATE account SET moves = moves + 2, note = randomblob(length(note) + 1000)";
      await writer.run(grow);
      await settle(owner, standby);
      // SQLite arrives in the middle of this copy.
      const early = Deno.openSync(path);
      const start = new Uint8Array(300_000);
      early.readSync(start);
      await using reader = new ApswConnection(path);
      strictEqual(await reader.run(MOVES), "600");
      const copied = Buffer.concat([start, await new Response(early.readable).bytes()]);
      const real = Deno.readFileSync(original);
      ok(
        copied.subarray(0, real.length).equals(real) &&
          copied.subarray(real.length).every((byte) => byte === 0),
      );

      await writer.run(grow);
      await sees(reader, MOVES, "1200");
      await script(standby.directory, `rm -f ${copy}*; cp ${name} ${copy}`);
      strictEqual(await sqlite(copy, `PRAGMA integrity_check; ${MOVES}`), "ok\n1200");
      // Only SQLite's readers get an altered change counter, or an empty WAL.
      const same = mode === "wal" ? "-wal" : "";
      await script(standby.directory, `cmp ${path}${same} ${original}${same}`);
    }
  },

  async "a reader fails if it needs a side file that only its VFS can read"({ owner, standby }) {
    const cases = [["delete", "encrypted"], ["wal", "encrypted"], ["wal", "encrypted-pages"]];
    for (const [mode, vfs] of cases) {
      const [onOwner, onStandby] = [owner, standby].map(({ directory }) =>
        `file:${directory}/${mode}-${vfs}?vfs=${vfs}`
      );
      await using writer = new ApswConnection(onOwner!);
      await writer.run(`PRAGMA journal_mode = ${mode}; ${CREATE}; PRAGMA cache_size = 2`);
      await writer.run("BEGIN; UPDATE account SET balance = 0");
      await settle(owner, standby);
      await using reader = new ApswConnection(onStandby!);
      await rejects(reader.run(TOTAL), /I\/O error|readonly/);
      await writer.run("ROLLBACK; PRAGMA wal_checkpoint(TRUNCATE)");
      await sees(reader, TOTAL, "60000");
    }
  },

  async "a directory or link can have the name of a side file"({ owner, standby }) {
    await script(
      owner.directory,
      "mkdir travel-journal; echo day 1 > travel-journal/entry; ln -s travel-journal/entry latest-wal",
    );
    await eventually(
      "both arrive",
      async () => await script(standby.directory, "cat latest-wal").catch(() => "") === "day 1",
    );
    throws(() => statSync(`${standby.directory}/absent-wal`), { code: "ENOENT" });
  },

  async "a backup in steps ends although the WAL has no frames"({ owner, standby, create }) {
    const [writer, original, path] = await create("frameless.db", MODES.wal);
    await script(owner.directory, "head -c 32 frameless.db-wal > header");
    await writer[Symbol.asyncDispose]();
    const copy = `${standby.cluster.directory}/frameless.db`;
    for (const [prepare, size] of [["true", undefined], [`mv header ${original}-wal`, 32]] as const) {
      await script(owner.directory, prepare);
      await eventually(
        "the WAL has its size",
        () => Promise.resolve(statSync(`${path}-wal`, { throwIfNoEntry: false })?.size === size),
      );
      await script(standby.directory, `rm -f ${copy}*; timeout 60 sqlite3 ${path} '.backup ${copy}'`);
      strictEqual(await sqlite(copy, TOTAL), "60000");
    }
    // The WAL is empty before and after each change, so only its substitute can show that the cache is outdated.
    await using reader = new ApswConnection(path);
    for (const count of [1, 2]) {
      await sqlite(original, `${transfer(count)}; PRAGMA wal_checkpoint(TRUNCATE)`);
      await sees(reader, MOVES, `${count}`);
    }
  },

  async "a takeover does not wait for a reader"({ owner, standby, create }) {
    await script(owner.directory, "mkdir old");
    const [writer, , path] = await create("old/app.db", MODES.delete);
    await using reader = new ShellConnection(path);
    await reader.run("BEGIN; SELECT count(*) FROM sqlite_schema");
    await writer.run(transfer(1));
    await writer[Symbol.asyncDispose]();
    await script(owner.directory, "mv old new; touch moved");
    await eventually("another file arrives", () => Promise.resolve(existsSync(`${standby.directory}/moved`)));
    strictEqual(await reader.run("SELECT moves FROM account WHERE rowid = 8"), "0");
    await owner.stop();
    await standby.logged(/Mounted/);
    await rejects(reader.run(MOVES), /I\/O error|malformed/);
    strictEqual(await sqlite(`${standby.directory}/new/app.db`, `${MOVES}; ${TOTAL}`), "1\n60000");
    ok(!existsSync(`${standby.directory}/old`));
    doesNotMatch(standby.log, /set-aside|Cannot update/);
  },
};

Deno.test("mount --files: SQLite reads on a standby", { ignore }, async (t) => {
  await using cluster = await ProcessCluster.start(1);
  await using owner = await MountProcess.start(cluster, "files", { isFilesOnly: true, directory: "a" });
  await using standby = new MountProcess(cluster, "files", { isFilesOnly: true, directory: "b" });
  await standby.logged(/Waiting as a standby/);
  const create: Pair["create"] = async (name, settings) => {
    const writer = new ShellConnection(`${owner.directory}/${name}`);
    await writer.run(`${settings}; ${CREATE}`);
    const path = `${standby.directory}/${name}`;
    await eventually("the table arrives", async () => await sqlite(path, TOTAL).catch(() => "") === "60000");
    return [writer, `${owner.directory}/${name}`, path];
  };
  for (const [name, run] of Object.entries(CASES)) await t.step(name, () => run({ owner, standby, create }));
});

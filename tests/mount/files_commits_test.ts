/** The commits of SQLite databases that no `--replicate` names, with an old and a new SQLite on a real mount. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { existsSync } from "node:fs";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import {
  type Connection,
  insertRows,
  NativeConnection,
  script,
  ShellConnection,
  sqlite,
} from "./connections.ts";
import { lacksFuse, MountProcess, walraft } from "./mount_process.ts";
import { resume, storedFiles } from "./stored_files.ts";

const ignore = await lacksFuse();

const JOURNALED = ["delete", "truncate", "persist", "wal"];
const LEVELS = ["off", "normal", "full", "extra"];
/** With a small cache, a transaction overwrites its own WAL frames, and writes their checksums last. */
const SPILLING = "BEGIN; UPDATE t SET data = randomblob(2000); UPDATE t SET data = randomblob(2000); " +
  "INSERT INTO t VALUES (0, 0); COMMIT";
const COUNT = "SELECT count(*) FROM t";

interface Mode {
  readonly name: string;
  readonly settings: string;
}

function modes(journals: readonly string[], levels: readonly string[], locking = "normal"): Mode[] {
  return journals.flatMap((journal) =>
    levels.map((level) => ({
      name: `${journal}-${level}-${locking}.db`,
      settings:
        `PRAGMA locking_mode = ${locking}; PRAGMA journal_mode = ${journal}; PRAGMA synchronous = ${level}`,
    }))
  );
}

async function create(
  path: string,
  { settings }: Mode,
  kind: new (path: string) => Connection = ShellConnection,
) {
  const connection = new kind(path);
  await connection.run(`${settings}; CREATE TABLE t (n, data); ${insertRows(20)}`);
  return connection;
}

/** Returns what SQLite finds in the cluster's files, as after a crash of the owner. */
async function recovered(mount: MountProcess, name: string) {
  const directory = await storedFiles(mount, name);
  await using connection = new NativeConnection(`${directory}/${name}`);
  return [
    await connection.run(`PRAGMA integrity_check; ${COUNT}`),
    existsSync(`${directory}/before-${name}`),
  ];
}

function start(cluster: ProcessCluster, database: string) {
  return MountProcess.start(cluster, database, {
    isFilesOnly: true,
    isFaulty: true,
    args: ["--exclude=local-*"],
  });
}

const CASES: Record<string, (cluster: ProcessCluster) => Promise<void>> = {
  async "the cluster has each commit, and the files before it, when it returns"(cluster) {
    await using mount = await start(cluster, "kept");
    const all = [
      ...modes([...JOURNALED, "memory", "off"], ["off", "normal"]),
      ...modes(["delete"], ["full"]),
      ...modes(["delete", "wal"], ["off"], "exclusive"),
    ];
    for (const [index, mode] of all.entries()) {
      const kind = index % 2 === Math.floor(index / 2) % 2 ? ShellConnection : NativeConnection;
      await using connection = await create(`${mount.directory}/${mode.name}`, mode, kind);
      const transactions = [insertRows(1), `PRAGMA cache_size = 2; PRAGMA shrink_memory; ${SPILLING}`];
      for (const [count, sql] of transactions.entries()) {
        Deno.writeTextFileSync(`${mount.directory}/before-${mode.name}`, "");
        await connection.run(sql);
        mount.fault = "reject";
        deepStrictEqual(
          await recovered(mount, mode.name),
          [`ok\n${21 + count}`, true],
          `${mode.name}: ${sql}`,
        );
        await resume(mount);
      }
    }
  },

  async "a commit that the cluster rejects fails, and never takes effect"(cluster) {
    await using mount = await start(cluster, "rejected");
    for (
      const mode of [...modes(JOURNALED, ["off", "full"]), ...modes(["delete", "wal"], ["off"], "exclusive")]
    ) {
      await using connection = await create(`${mount.directory}/${mode.name}`, mode);
      mount.fault = "reject";
      await rejects(
        connection.run("UPDATE t SET n = 0 WHERE n = 1; DELETE FROM t"),
        /disk I\/O error/,
        mode.name,
      );
      await resume(mount);
      strictEqual((await recovered(mount, mode.name))[0], "ok\n20", mode.name);
      strictEqual(await connection.run(`${COUNT} WHERE n > 0`), "20", mode.name);
    }
  },

  async "while the cluster does not respond, commits pause, but reads and excluded databases do not"(
    cluster,
  ) {
    await using mount = await start(cluster, "paused");
    const readable = modes(JOURNALED, ["full"]);
    for (const mode of readable) {
      await (await create(`${mount.directory}/${mode.name}`, mode))[Symbol.asyncDispose]();
    }
    await using writers = new AsyncDisposableStack();
    const connections = [];
    for (const mode of modes(["delete", "wal"], ["off"])) {
      connections.push(writers.use(await create(`${mount.directory}/${mode.name}`, mode)));
    }
    mount.fault = "hold";
    let hasCommitted = false;
    const commits = connections.map((writer) => writer.run(insertRows(1)).then(() => hasCommitted = true));

    Deno.writeTextFileSync(`${mount.directory}/unsent`, "");
    for (const { name } of readable) {
      strictEqual(await sqlite(`${mount.directory}/${name}`, COUNT), "20");
    }
    for (const mode of modes([...JOURNALED, "memory"], LEVELS)) {
      await using _ = await create(`${mount.directory}/local-${mode.name}`, mode);
    }
    ok(!hasCommitted);
    mount.fault = "";
    await Promise.all(commits);
  },

  async "a transaction that exceeds a quota rolls back, and reads continue"(cluster) {
    await using mount = await start(cluster, "quota");
    await walraft(cluster, "quota", "quota", "--size=2MiB");
    for (const mode of modes([...JOURNALED, "memory"], ["full"])) {
      const path = `${mount.directory}/${mode.name}`;
      await (await create(path, mode))[Symbol.asyncDispose]();
      for (
        const sql of [
          "UPDATE t SET data = randomblob(200000)",
          "INSERT INTO t VALUES (0, randomblob(2200000))",
        ]
      ) {
        // If a spill fails in MEMORY mode, SQLite 3.40 corrupts the database, also on a plain disk.
        const spill = mode.name.startsWith("memory") ? "PRAGMA cache_spill = OFF;" : "";
        await rejects(
          sqlite(path, `${mode.settings}; ${spill} ${sql}`),
          /disk is full|disk I\/O error/,
          mode.name,
        );
        strictEqual(
          await sqlite(path, `PRAGMA integrity_check; ${COUNT} WHERE length(data) = 2000`),
          "ok\n20",
        );
        await resume(mount);
      }
      await sqlite(path, insertRows(1));
    }
    await rejects(
      script(mount.directory, "dd if=/dev/urandom of=large bs=1M count=3 conv=fsync"),
      /No space/,
    );
    for (const { name } of modes(JOURNALED, ["full"])) {
      await rejects(
        sqlite(`${mount.directory}/${name}`, insertRows(1)),
        /full|unable to open|I\/O error/,
        name,
      );
      strictEqual(await sqlite(`${mount.directory}/${name}`, COUNT), "21", name);
    }
    await script(mount.directory, "rm large");
  },
};

Deno.test("mount --files: unnamed databases", { ignore }, async (t) => {
  await using cluster = await ProcessCluster.start(1);
  for (const [name, run] of Object.entries(CASES)) await t.step(name, () => run(cluster));
});

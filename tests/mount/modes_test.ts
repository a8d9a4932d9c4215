/** Every combination of SQLite's modes on a real mount, with rejected commits and lost messages. */
import { ok, rejects, strictEqual } from "node:assert/strict";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { APSW_PYTHON, ApswConnection } from "./apsw.ts";
import { type Connection, insertRows, NativeConnection, ShellConnection, sqlite } from "./connections.ts";
import { lacksFuse, MountProcess } from "./mount_process.ts";

const ignore = await lacksFuse() || APSW_PYTHON === undefined;
const SUMMARY = "SELECT count(*), coalesce(sum(x), 0) FROM t";

/** Runs small and spilled transactions, and compares both sides with the acknowledged ones. */
async function checkCommits(mount: MountProcess, connection: Connection, hasCommitPoint: boolean) {
  let count = 0;
  let sum = 0;
  for (const rows of [1, 40]) {
    for (const fault of ["", "reject", "lose request", "lose response"] as const) {
      mount.fault = fault;
      const done = connection.run(`BEGIN; ${insertRows(rows)}; UPDATE t SET x = x + 1; COMMIT`);
      if (hasCommitPoint && fault !== "reject") {
        await done;
        count += rows;
        sum += rows * (rows + 1) / 2 + count;
      } else {
        await rejects(done, /disk I\/O error/);
        await connection.run("ROLLBACK").catch(() => {});
      }
      strictEqual(await mount.stored(SUMMARY), `${count}|${sum}`, `in the cluster, after "${fault}"`);
      // With exclusive locking, SQLite keeps trying to roll back, so even its reads fail.
      if (!hasCommitPoint) break;
      strictEqual(await connection.run(SUMMARY), `${count}|${sum}`, `on the mount, after "${fault}"`);
    }
  }
  strictEqual(await mount.stored("PRAGMA integrity_check"), "ok");
}

Deno.test(
  "mount: in every mode, a commit succeeds if and only if the cluster has it",
  { ignore },
  async (t) => {
    await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"]);
    await using mount = await MountProcess.start(cluster, "modes", { isFaulty: true });
    await sqlite(mount.file, "CREATE TABLE t (x, pad)");
    for (const Sqlite of [ShellConnection, NativeConnection, ApswConnection]) {
      const others = Sqlite === ApswConnection ? [] : ["truncate", "persist", "memory", "off"];
      for (const journal of ["delete", "wal", ...others]) {
        for (const locking of ["normal", "exclusive"]) {
          for (const synchronous of ["off", "normal", "full", "extra"]) {
            await t.step(
              `${Sqlite.name}, ${journal}, ${locking} locking, synchronous ${synchronous}`,
              async () => {
                mount.fault = "";
                await sqlite(mount.file, "PRAGMA journal_mode = delete; DELETE FROM t");
                await using connection = new Sqlite(mount.file);
                await connection.run(
                  `PRAGMA locking_mode = ${locking}; PRAGMA synchronous = ${synchronous}; PRAGMA cache_size = 5`,
                );
                if (synchronous === "normal") await connection.run("PRAGMA mmap_size = 10000000");
                // A defensive connection ignores OFF.
                const mode = await connection.run(`PRAGMA journal_mode = ${journal}`);
                ok(mode === journal || journal === "off" && Sqlite === NativeConnection, mode);
                await checkCommits(mount, connection, mode !== "memory" && mode !== "off");
              },
            );
          }
        }
      }
    }
    await mount.logged(/Cannot write app.db: journal_mode MEMORY and OFF have no commit point.*use WAL/);

    for (const [pageSize, journal] of [[512, "wal"], [1_024, "delete"], [65_536, "wal"]]) {
      await t.step(
        `a new database keeps page size ${pageSize}, auto_vacuum and ${journal} mode`,
        async () => {
          await using first = await MountProcess.start(cluster, `size${pageSize}`, { isFaulty: true });
          {
            await using connection = new ShellConnection(`file:${first.file}?psow=0`);
            await connection.run(
              `PRAGMA page_size = ${pageSize}; PRAGMA auto_vacuum = full; PRAGMA journal_mode = ${journal}; CREATE TABLE t (x, pad)`,
            );
            await checkCommits(first, connection, true);
            await connection.run(`${insertRows(2_000)}; DELETE FROM t WHERE rowid > 700; VACUUM`);
          }
          await first.stop();
          await using second = await MountProcess.start(cluster, first.database);
          const facts =
            "PRAGMA page_size; PRAGMA auto_vacuum; PRAGMA journal_mode; PRAGMA integrity_check; SELECT count(*) FROM t";
          strictEqual(await sqlite(second.file, facts), `${pageSize}\n1\n${journal}\nok\n700`);
        },
      );
    }
  },
);

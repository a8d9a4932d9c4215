/** The mount's directory and command: imports, placeholders, other files, signals and permissions. */
import { match, ok, rejects, strictEqual } from "node:assert/strict";
import { existsSync } from "node:fs";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { insertRows, script, ShellConnection, sqlite } from "./connections.ts";
import { lacksFuse, MOUNT_LAUNCHER, MountProcess, type MountSettings } from "./mount_process.ts";

const ignore = await lacksFuse();
const IMPORT = { args: ["--import"] };

/** Its output must be the same on a mount as on the local disk. */
const FILE_OPERATIONS = `
  mkdir files; cd files; umask 002; mkdir -p a/b; seq 100000 >a/b/big; echo more >>a/b/big
  ln a/b/big hard; ln -s a/b soft; mv a c; echo last >>hard; cksum c/b/big; rm hard; tail -n 2 c/b/big
  touch -h -d @5 soft; stat -c %Y soft; readlink soft; mkfifo pipe; printf x >"$(printf 'odd \\377')"
  echo one >1; echo two >2; exec 3<1; mv 2 1; cat - 1 <&3; chmod 640 1; truncate -s 2 1; fallocate -l 9000 3
  touch -d @-1000000.5 1; stat -c '%.9Y' 1; sync 1 .; rmdir c || true; cat missing || true
  mkdir many; (cd many; seq -f 'a-long-name-%g' 700 | xargs touch; ls | cksum); rm -r many
  printf '#!/bin/sh\\necho ran\\n' >program; chmod +x program; ./program; flock 1 flock -n 1 true || echo locked
  sqlite3 local.db 'PRAGMA journal_mode = wal; CREATE TABLE t (x); BEGIN IMMEDIATE' \\
    '.system sqlite3 local.db "BEGIN IMMEDIATE"' 'INSERT INTO t VALUES (7); COMMIT; SELECT * FROM t'
  python3 -c 'import fcntl, os, signal
f = open("1", "r+"); fcntl.lockf(f, fcntl.LOCK_EX); r, w = os.pipe()
if os.fork(): os.read(r, 1); f.close(); os.wait(); exit()
signal.signal(signal.SIGALRM, lambda *_: os.write(w, b"x")); signal.setitimer(0, 0.05)
fcntl.lockf(f, fcntl.LOCK_EX); print("granted")'
  mkfifo gone; exec 4<>gone; rm gone; chmod 600 /dev/fd/4; echo piped >&4; head -n 1 <&4
  python3 -c 'import os
os.mkdir("d"); os.symlink("1", "l"); os.mkfifo("p"); os.system("echo text >f; echo old >r; echo >new")
files = [os.open(name, os.O_PATH | os.O_NOFOLLOW) for name in "dlpfr"]
os.rmdir("d"); os.system("rm l p f; mv new r")
print([(s.st_mode, s.st_nlink) for s in map(os.fstat, files + [4])], os.fstat(files[3]).st_size)'
  find . ! -type d -printf '%p %y %m %n %s\\n' | sort`;

async function failureOf(cluster: ProcessCluster, database: string, settings: MountSettings = {}) {
  const mount = new MountProcess(cluster, database, settings);
  strictEqual(await mount.ended, 1, mount.log);
  return mount.log;
}

function localFile(cluster: ProcessCluster, directory: string) {
  Deno.mkdirSync(`${cluster.directory}/${directory}`);
  return `${cluster.directory}/${directory}/app.db`;
}

const CASES: Record<string, (cluster: ProcessCluster) => Promise<void>> = {
  async "other files behave as on the local disk, and stay there"(cluster) {
    await using mount = await MountProcess.start(cluster, "other", { directory: "with space" });
    match(mount.log, /experimental/);
    strictEqual(
      await script(mount.directory, FILE_OPERATIONS),
      await script(cluster.directory, FILE_OPERATIONS),
    );
    strictEqual(await script(mount.directory, "ls -p"), "files/");
    match(await failureOf(cluster, "other", { directory: "with space" }), /another walraft mount/);
    strictEqual(await mount.stop(), 0);
    strictEqual(await sqlite(`${mount.directory}/files/local.db`, "SELECT x FROM t"), "7");
    await cluster.nodes[0]!.request("DELETE", "/v1/databases/other");
    match(await failureOf(cluster, "other", { directory: "with space" }), /existed before, so check --url/);
  },
  async "a placeholder rejects another database, which stays writable"(cluster) {
    const node = cluster.nodes[0]!;
    const settings = { directory: "shop", args: ["--", "true"] };
    await node.request("PUT", "/v1/databases/shop2");
    await node.request("POST", "/v1/databases/shop2/execute", { sql: "CREATE TABLE t (x)" });
    strictEqual(await new MountProcess(cluster, "shop", settings).ended, 0);
    match(await failureOf(cluster, "shop2", settings), /placeholder for the database shop, not shop2/);
    const write = await node.request("POST", "/v1/databases/shop2/execute", { sql: "DROP TABLE t" });
    strictEqual(write.status, 200);
  },
  async "--import rejects a file in use, and recovers its journal or WAL"(cluster) {
    for (const journal of ["delete", "wal"]) {
      const file = localFile(cluster, journal);
      await using writer = new ShellConnection(file);
      await writer.run(`PRAGMA journal_mode = ${journal}; CREATE TABLE t (x, pad); ${insertRows(1_000)}`);
      Deno.chmodSync(file, 0o600);
      match(await failureOf(cluster, journal, IMPORT), /another process has it open/);
      await writer.run(`PRAGMA cache_size = 5; BEGIN; UPDATE t SET x = 0`);
      await writer.kill();
      await using mount = await MountProcess.start(cluster, journal, IMPORT);
      for (const path of [file, `${file}.before-walraft`]) {
        strictEqual(await sqlite(path, "PRAGMA journal_mode; SELECT sum(x) FROM t"), `${journal}\n500500`);
      }
      strictEqual(await mount.stored("SELECT sum(x) FROM t"), "500500");
      strictEqual(Deno.statSync(file).mode! & 0o777, 0o600);
      match(mount.log, /app.db.before-walraft.*Delete it/);
    }
  },
  async "--import accepts a symbolic link to the directory"(cluster) {
    await sqlite(localFile(cluster, "target"), "CREATE TABLE t AS SELECT 7 AS x");
    Deno.symlinkSync("target", `${cluster.directory}/linked`);
    await using mount = await MountProcess.start(cluster, "linked", IMPORT);
    strictEqual(await mount.stored("SELECT x FROM t"), "7");
  },
  async "a local database is never hidden, and never replaces or marks the cluster's"(cluster) {
    const file = localFile(cluster, "main");
    await sqlite(file, "CREATE TABLE t (x)");
    await cluster.nodes[0]!.execute("CREATE TABLE t (x)");
    match(await failureOf(cluster, "main"), /it is a local database.*--import/);
    match(await failureOf(cluster, "main", IMPORT), /cluster already has a database main/);
    Deno.renameSync(file, `${file}-wal`);
    match(await failureOf(cluster, "main"), /app.db-wal belongs to a local database/);
    match(
      await failureOf(cluster, "fresh", { args: ["--", "no-such-program"] }),
      /Cannot run no-such-program/,
    );
    strictEqual((await cluster.nodes[0]!.execute("INSERT INTO t VALUES (1)")).status, 200);
  },
  async "--import rejects a corrupt file, but accepts a schema that needs the application's collation"(
    cluster,
  ) {
    const file = localFile(cluster, "corrupt");
    await sqlite(file, `CREATE TABLE t (x, pad); CREATE INDEX i ON t (x COLLATE uint); ${insertRows(20)}`);
    const intact = Deno.readFileSync(file);
    await sqlite(file, "DROP INDEX i");
    Deno.writeFileSync(file, Deno.readFileSync(file).fill(0, 5 * 4_096, 6 * 4_096));
    match(await failureOf(cluster, "corrupt", { args: ["--import", "--", "true"] }), /it is corrupt/);
    Deno.writeFileSync(file, intact);
    await using _mount = await MountProcess.start(cluster, "corrupt", IMPORT);
    strictEqual(await sqlite(file, "SELECT count(*) FROM t"), "20");
  },
  async "a database can be in a subdirectory, whose name is then fixed"(cluster) {
    const settings = { name: "state/é/app.db" };
    await using mount = await MountProcess.start(cluster, "nested", settings);
    await sqlite(mount.file, "PRAGMA journal_mode = wal; CREATE TABLE t AS SELECT 7 AS x");
    strictEqual(await mount.stored("SELECT x FROM t"), "7");
    await script(mount.directory, "mkdir state/other; touch app.db state/app.db; mv state/other other");
    for (const change of ["mv state moved", "mv state/é other", "mv -T other state/é", "rmdir state/é"]) {
      await rejects(script(mount.directory, change), /Operation not permitted/);
    }
    await mount.logged(/Cannot rename state\/é: it contains the replicated database state\/é\/app.db/);
    strictEqual(
      await script(mount.directory, "ls -p state state/é"),
      "state:\napp.db\né/\n\nstate/é:\napp.db",
    );
    await mount.stop();
    ok(!/Warning/.test(mount.log), mount.log);
    await rejects(sqlite(mount.file, "SELECT x FROM t"), /unable to open/);
    await script(mount.directory, "mv state other; ln -s other/state state");
    match(await failureOf(cluster, "nested", settings), /nested\/state is a symbolic link/);
  },
  async "a transaction can write two local databases that are attached to a replicated one"(cluster) {
    await using mount = await MountProcess.start(cluster, "attached", { name: "app?.db" });
    match(mount.log, /Warning: app\?.db is used as a literal file name/);
    const attach = ["a", "b"].map((name) => `ATTACH '${mount.directory}/${name}.db' AS ${name}; `).join("");
    const write = "BEGIN; CREATE TABLE a.t AS SELECT 1 AS x; CREATE TABLE b.t AS SELECT 2 AS y; COMMIT";
    strictEqual(await sqlite(mount.file, `${attach}${write}; SELECT x, y FROM a.t, b.t`), "1|2");
  },
  async "an interrupted import starts no standby, and finishes only if the file is unchanged"(cluster) {
    const file = localFile(cluster, "again");
    await sqlite(file, "CREATE TABLE t (x); INSERT INTO t VALUES (1)");
    const original = Deno.readFileSync(file);
    const early = { directory: "standby", args: ["--import", "--", "true"] };
    match(await failureOf(cluster, "again", early), /no file to import, and again-files does not exist/);
    const rejected = new MountProcess(cluster, "again", { ...IMPORT, isFaulty: true });
    rejected.fault = "reject";
    strictEqual(await rejected.ended, 1);
    match(await failureOf(cluster, "again", { ...IMPORT, directory: "standby" }), /finish the import/);
    await using killed = new MountProcess(cluster, "again", { ...IMPORT, isFaulty: true });
    killed.fault = "hold";
    await eventually("the upload arrives", async () => await killed.stored("SELECT x FROM t") === "1");
    await killed.stop("SIGKILL");
    await script("/", `fusermount3 -uz ${killed.directory}`);
    await sqlite(file, "UPDATE t SET x = 2");
    match(await failureOf(cluster, "again", IMPORT), /cluster already has/);
    Deno.writeFileSync(file, original);
    await using mount = await MountProcess.start(cluster, "again", IMPORT);
    strictEqual(await script(mount.directory, "ls"), "app.db\napp.db.before-walraft");
  },
  async "the command gets its arguments, environment, directory and signals, and sets the exit code"(
    cluster,
  ) {
    const cwd = `${cluster.directory}/command`;
    Deno.writeTextFileSync(localFile(cluster, "command"), "");
    const text = `#!/bin/sh
      for name in HUP USR1 USR2; do trap "echo got $name" $name; done; trap 'exit 42' TERM
      sqlite3 app.db 'CREATE TABLE t (x)'; echo "started $* $OWN \${WALRAFT_TOKEN-unset}"
      while :; do sleep 600 & wait; done`;
    Deno.writeTextFileSync(`${cwd}/program`, text, { mode: 0o755 });
    const args = ["--", "./program", "--import", "127.0.0.1:1", "--help"];
    await using mount = await MountProcess.start(cluster, "command", {
      args,
      cwd,
      env: { OWN: "é", WALRAFT_TOKEN: "a-secret-of-some-length" },
    });
    strictEqual((await mount.logged(/started (.*)\n/))[1], "--import 127.0.0.1:1 --help é unset");
    strictEqual(await mount.stored("SELECT name FROM sqlite_schema"), "t");
    for (const name of ["HUP", "USR1", "USR2"] as const) {
      mount.signal(`SIG${name}`);
      await mount.logged(new RegExp(`got ${name}`));
    }
    strictEqual(await mount.stop(), 42);
    ok(!/Debugger/.test(mount.log), mount.log);
    ok(existsSync(`${mount.file}/walraft-mount-1.command.txt`));
  },
};

Deno.test("mount: the directory and the command", { ignore }, async (t) => {
  await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"]);
  for (const [name, run] of Object.entries(CASES)) await t.step(name, () => run(cluster));
  await t.step({
    name: "a full disk is explained, and a volume inside the directory reports its own size",
    ignore: Deno.uid() !== 0,
    async fn() {
      const launch = (setup: string) => [
        ...["unshare", "--mount", "sh", "-ec", `cd "$0"; ${setup}; exec "$@"`, cluster.directory],
        ...MOUNT_LAUNCHER,
      ];
      await script(cluster.directory, "mkdir -p volumes/small");
      const volume = "mount -t tmpfs -o size=8k tmpfs volumes/small";
      const full = {
        directory: "volumes/small",
        launcher: launch(`${volume}; fallocate -l 8k volumes/small/f`),
      };
      match(await failureOf(cluster, "full", full), /placeholder.*No space left on device; free some space/);
      const args = ["--", "sh", "-c", "cd volumes/small; touch app.db; stat -fc blocks=%b . app.db"];
      const mount = new MountProcess(cluster, "volumes", {
        name: "small/app.db",
        launcher: launch(volume),
        args,
      });
      strictEqual(await mount.ended, 0, mount.log);
      match(mount.log, /(blocks=2\n){2}/);
    },
  });
  await t.step({
    name: "other users need --allow-other, and then the files' permissions",
    ignore: Deno.uid() !== 0,
    async fn() {
      const other = "setpriv --reuid 65534 --regid 65534 --clear-groups";
      await script(cluster.directory, "chmod 755 .; mkdir -m 777 shared");
      await using closed = await MountProcess.start(cluster, "shared");
      await rejects(script(closed.directory, `${other} cat app.db`), /Permission denied/);
      await closed.stop();
      await using open = await MountProcess.start(cluster, "shared", { args: ["--allow-other"] });
      await script(open.directory, "touch app.db");
      const write = `${other} sqlite3 app.db 'PRAGMA journal_mode = wal; CREATE TABLE t (x)'`;
      await rejects(script(open.directory, write), /readonly/);
      strictEqual(
        await script(open.directory, `chown 65534 app.db; ${write}; ${other} touch new; stat -c %u new`),
        "wal\n65534",
      );
    },
  });
});

/** What an operator and an application see of `--files`, on real mounts. */
import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { existsSync } from "node:fs";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { script, sqlite } from "./connections.ts";
import { lacksFuse, MOUNT_LAUNCHER, MountProcess } from "./mount_process.ts";

const ignore = await lacksFuse();

function mount(cluster: ProcessCluster, database: string, directory: string, ...extra: string[]) {
  return new MountProcess(cluster, database, { directory, args: [`--files=${database}-files`, ...extra] });
}

async function walraft(cluster: ProcessCluster, ...args: string[]) {
  const [program, ...leading] = MOUNT_LAUNCHER;
  const { success, stdout, stderr } = await new Deno.Command(program!, {
    args: [...leading, ...args, `--url=${cluster.nodes[0]!.url}`],
    cwd: cluster.directory,
  }).output();
  const output = new TextDecoder().decode(success ? stdout : stderr);
  if (!success) throw new Error(output);
  return output;
}

const CASES: Record<string, (cluster: ProcessCluster) => Promise<void>> = {
  async "a new application sees an empty directory, and its standby is read-only until it takes over"(
    cluster,
  ) {
    await using owner = mount(cluster, "new", "new-a", "--exclude=*.log");
    await owner.logged(/replicating app.db as new, and its other files in new-files/);
    strictEqual(await script(owner.directory, "ls -A; test ! -e app.db; touch app.db; rm app.db; ls -A"), "");
    await using standby = mount(cluster, "new", "new-b", "--exclude=*.log");
    await standby.logged(/Waiting as a standby/);

    await script(
      owner.directory,
      "umask 077; mkdir keys; echo secret > keys/a; echo x > a.log; ln -s /etc out",
    );
    await sqlite(owner.file, "CREATE TABLE t AS SELECT 'keys/a' AS path");
    await owner.logged(/Warning: symbolic links lead out of the directory.*: out\./);
    await eventually(
      "the standby has the file",
      () => Promise.resolve(existsSync(`${standby.directory}/keys/a`)),
    );
    for (
      const change of [
        "echo 1 >> keys/a",
        "touch b",
        "rm keys/a",
        "mv keys k",
        "chmod 0 keys",
        "ln keys/a c.log",
      ]
    ) {
      await rejects(script(standby.directory, change), /Read-only file system/, change);
    }
    await script(standby.directory, "echo y > b.log");
    await rejects(sqlite(standby.file, "SELECT * FROM t"), /unable to open/);
    await standby.logged(/looked up app.db, which cannot be opened on a standby/);

    await script(owner.directory, "echo unsynced > last");
    strictEqual(await owner.stop(), 0);
    await standby.logged(/symbolic links lead out.*Mounted/s);
    strictEqual(
      await script(
        standby.directory,
        "ls -A; cat $(sqlite3 app.db 'SELECT path FROM t') last; stat -c %a keys",
      ),
      "app.db\nb.log\nkeys\nlast\nout\nsecret\nunsynced\n700",
    );
  },

  async "an import takes everything, and only a command handles later local changes"(cluster) {
    const directory = `${cluster.directory}/old`;
    await script(
      cluster.directory,
      "mkdir old; cd old; sqlite3 app.db 'CREATE TABLE t (x)'; echo 1 > config; echo 2 > key; ln -s .. up",
    );
    const run = async (...args: string[]) => {
      await using process = mount(cluster, "old", "old", ...args);
      return [await process.ended, process.log] as const;
    };
    match((await run("--import", "--", "true"))[1], /Cannot mount .*: symbolic links lead out .*: up\./);
    await script(directory, "rm up");
    const show = ["--", "sh", "-c", `cd ${directory}; echo files: $(cat config key)`];
    match(
      (await run("--import", ...show))[1],
      /Uploading config, key to old-files.*Imported app.db.*files: 1 2/s,
    );

    await script(directory, "echo edited > config; rm key");
    const [code, log] = await run(...show);
    strictEqual(code, 1);
    match(log, /changes that the cluster lacks \(changed: config; deleted: key\).*walraft files upload/);
    await rejects(walraft(cluster, "files", "upload", "old"), /deleted locally \(key\); pass --delete/);
    match(await walraft(cluster, "files", "set-aside", "old"), /Replaced the local changes/);
    await script(directory, "cp .walraft/set-aside/*/config config");
    match(await walraft(cluster, "files", "upload", "old"), /to old-files \(changed: config\)/);

    await using other = mount(cluster, "old", "old-b", "--import");
    await other.logged(/Mounted/);
    strictEqual(await script(other.directory, "cat config key"), "edited\n2");
    await rejects(walraft(cluster, "files", "upload", "old"), /Stop every mount first/);
    await rejects(walraft(cluster, "files", "upload", "old-b"), /Cannot upload old-b: it is mounted/);
  },

  async "the directory's mode reaches every machine, and widens only one that the mount created"(cluster) {
    const modeOf = (name: string) => script(cluster.directory, `stat -c %a ${name}`);
    await script(cluster.directory, "mkdir -m 750 private; mkdir -m 705 private-c");
    await using owner = mount(cluster, "private", "private");
    await owner.logged(/Mounted/);
    await using created = mount(cluster, "private", "private-b");
    await created.logged(/Waiting as a standby/);
    strictEqual(await modeOf("private-b"), "750");
    await script(owner.directory, "chmod 711 .");
    await eventually("the standby follows", async () => await modeOf("private-b") === "711");
    await created.stop();
    await owner.stop();
    await using existing = mount(cluster, "private", "private-c");
    await existing.logged(/Mounted/);
    strictEqual(await modeOf("private-c"), "701");
  },

  async "at a quota, writes and commits fail until files are deleted"(cluster) {
    await using owner = mount(cluster, "quota", "quota");
    await owner.logged(/Mounted/);
    await walraft(cluster, "quota", "quota-files", "--size=3MiB");
    const write = (name: string) =>
      script(owner.directory, `dd if=/dev/urandom of=${name} bs=1M count=2 conv=fsync`);
    await write("first");
    await rejects(write("second"), /No space left on device/);
    await rejects(sqlite(owner.file, "CREATE TABLE t (x)"), /disk is full|disk I\/O error/);
    await script(owner.directory, "rm first");
    await write("second");
    await sqlite(owner.file, "CREATE TABLE t (x)");
    await owner.logged(/until you delete files.*are being replicated again/s);
    await rejects(write("third"), /No space left on device/);
    strictEqual(await owner.stop(), 1);
    match(owner.log, /The last changes in .* exist only on this disk/);
  },

  async "a file that was changed underneath the mount can be neither read nor changed"(cluster) {
    await script(
      cluster.directory,
      "mkdir under; cd under; sqlite3 app.db 'CREATE TABLE t (x)'; echo 1 > file",
    );
    using older = Deno.openSync(`${cluster.directory}/under/file`, { append: true });
    await using owner = mount(cluster, "under", "under", "--import");
    await owner.logged(/Mounted/);
    older.writeSync(new TextEncoder().encode("2\n"));
    for (const use of ["cat file", "echo 3 >> file", "mv file other"]) {
      await rejects(script(owner.directory, use), /Operation not permitted/, use);
    }
    await owner.logged(/file: it was changed underneath the mount/);
    strictEqual(await owner.stop(), 0);
    if (Deno.uid() === 0) {
      await script(owner.directory, "chown 65534 .walraft");
      await rejects(walraft(cluster, "files", "upload", "under"), /belongs to user 65534.*sudo -u/);
      await script(owner.directory, "chown 0 .walraft");
    }
    match(await walraft(cluster, "files", "upload", "under"), /changed: file/);

    const redirected = ["sh", "-c", 'exec "$@" > "$0/output"', owner.directory, ...MOUNT_LAUNCHER];
    await using again = new MountProcess(cluster, "under", {
      launcher: redirected,
      args: ["--files=under-files"],
    });
    deepStrictEqual([await again.ended, /redirected to output/.test(again.log)], [1, true]);
    ok(!again.log.includes("Mounted"));
  },

  async "a mount waits for a cluster that has not started yet"(cluster) {
    await cluster.nodes[0]!.stop();
    await using early = mount(cluster, "early", "early");
    try {
      await early.logged(/No response yet/);
    } finally {
      cluster.nodes[0]!.start();
    }
    await early.logged(/Mounted/);
  },
};

Deno.test("mount --files", { ignore }, async (t) => {
  await using cluster = await ProcessCluster.start(1);
  for (const [name, run] of Object.entries(CASES)) await t.step(name, () => run(cluster));
});

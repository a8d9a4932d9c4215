/** Programs that use a directory with `--files` before its mount has started, and while that changes its role. */
import { doesNotMatch, match, ok, rejects, strictEqual } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { APSW_PYTHON, ApswConnection } from "./apsw.ts";
import { type Connection, insertRows, script, ShellConnection, sqlite } from "./connections.ts";
import { lacksFuse, MOUNT_LAUNCHER, MountProcess, type MountSettings } from "./mount_process.ts";

const ignore = await lacksFuse() || APSW_PYTHON === undefined;
const IS_ROOT = Deno.uid() === 0;
const COUNT = "SELECT count(*) FROM t";
const MODES = ["wal", "delete"];
const SHELL = ["sqlite3", "-batch", "-init", "/dev/null"];
const AS_OTHER = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", ...SHELL];

interface Site {
  readonly cluster: ProcessCluster;
  /** Starts a mount on one of the case's directories. */
  start(name: string, settings?: MountSettings): MountProcess;
  own(name: string, settings?: MountSettings): Promise<MountProcess>;
  /** Keeps a connection until the case ends. */
  use<T extends Connection>(connection: T): T;
}

/** Leaves 50 rows in each database, and in its WAL if it has one. */
async function fill({ own }: Site, names: readonly string[]) {
  const owner = await own("a");
  for (const name of names) {
    await using writer = new ShellConnection(`${owner.directory}/${name}`);
    await writer.run(`PRAGMA journal_mode = ${name.split("-")[0]}; CREATE TABLE t (n, x); ${insertRows(50)}`);
    await writer.kill();
  }
  strictEqual(await owner.stop(), 0, owner.log);
  return owner.directory;
}

function isCovered({ directory }: MountProcess) {
  return script("/", `grep -c ' ${directory} ' /proc/mounts`).then(() => true, () => false);
}

const CASES: Record<string, (site: Site) => Promise<void>> = {
  async "the plain directory is unreachable from an outage at the start until the owner's exit"(site) {
    const directory = await fill(site, ["wal"]);
    const owner = await site.own("b");
    const plain = await script(directory, "stat -c %d .");
    const [node] = site.cluster.nodes;
    node!.pause();
    const standby = site.start("a");
    try {
      await eventually("the directory is covered", () => isCovered(standby));
      strictEqual(await script("/", `timeout 0.3 mountpoint ${directory} || echo $?`), "124");
    } finally {
      node!.resume();
    }
    const devices = script(
      "/",
      `until [ -e ${directory}/done ]; do stat -c %d ${directory}/wal || true; done | sort -u`,
    );
    strictEqual(await sqlite(`${directory}/wal`, COUNT), "50");
    const [before, after] = [0, 1].map(() => site.use(new ApswConnection(":memory:")));
    await before!.run(`ATTACH '${directory}/wal' AS old; BEGIN; ${COUNT}`);
    await owner.stop();
    await standby.logged(/Mounted/);
    await rejects(before!.run(`COMMIT; ${COUNT}`), /Error/);
    // A dead connection of the same process must not share its locks with a new one.
    for (const connection of [before!, after!]) await connection.run(`ATTACH '${directory}/wal' AS new`);
    await before!.run("BEGIN; DELETE FROM new.t");
    await rejects(after!.run("DELETE FROM new.t"), /locked/);
    await script(directory, "touch done");
    const seen = await devices;
    ok(/^\d+$/.test(seen) && seen !== plain, seen);
    strictEqual(await standby.stop(), 0, standby.log);
    ok(!await isCovered(standby));
  },

  async "a connection from before the start can only fail, even after the mount has exited"(site) {
    const states = {
      idle: COUNT,
      unused: "SELECT 1",
      reading: `BEGIN; ${COUNT}`,
      writing: "BEGIN IMMEDIATE",
    };
    const names = MODES.flatMap((mode) =>
      [...Object.keys(states), "other"].map((state) => `${mode}-${state}`)
    );
    const directory = await fill(site, names);
    await script(site.cluster.directory, `chmod 755 . ${directory}`);
    const early = new Map<string, Connection>();
    for (const name of names) {
      const path = `${directory}/${name}`;
      const isOther = name.endsWith("other");
      early.set(
        name,
        site.use(isOther ? new ShellConnection(path, IS_ROOT ? AS_OTHER : SHELL) : new ApswConnection(path)),
      );
      await early.get(name)!.run(states[name.split("-")[1] as keyof typeof states] ?? COUNT);
    }

    const owner = site.start("a");
    const running = names.filter((name) => /reading|writing/.test(name));
    for (const name of running) {
      await owner.logged(new RegExp(`Waiting for process \\d+ to end its transaction in ${name}`));
    }
    // The mount has no lease meanwhile.
    strictEqual(await (await site.own("b")).stop(), 0);
    for (const name of running) strictEqual(await early.get(name)!.run(`${COUNT}; COMMIT`), "50");
    await owner.logged(/Mounted/);

    for (const name of names) {
      await using application = new ShellConnection(`${directory}/${name}`);
      await application.run(
        `${insertRows(50)}; PRAGMA cache_size = 2; BEGIN; UPDATE t SET x = zeroblob(1999)`,
      );
      const connection = early.get(name)!;
      // That one would retry its read lock for ten seconds.
      if (name !== "wal-other") {
        await rejects(connection.run(COUNT), /error/i, name);
        await connection.run("PRAGMA wal_checkpoint(TRUNCATE)").catch(() => {});
      }
      if (name === "wal-reading") await connection[Symbol.asyncDispose]();
      strictEqual(await application.run(`COMMIT; ${COUNT}`), "100", name);
    }
    strictEqual(await owner.stop(), 0, owner.log);
    for (const name of names.filter((name) => name !== "wal-reading")) {
      strictEqual(await early.get(name)!.run(COUNT).catch(() => "100"), "100", name);
    }
    const successor = await site.own("b");
    for (const name of names) {
      strictEqual(
        await sqlite(`${successor.directory}/${name}`, `${COUNT}; PRAGMA integrity_check`),
        "100\nok",
        name,
      );
    }
  },

  async "connections that poll throughout the start never delay it, nor read an outdated state"(site) {
    const directory = await fill(site, MODES);
    let [isPolling, hasGrown] = [true, false];
    const polls = MODES.flatMap((name) =>
      [ShellConnection, ApswConnection].map(async (Kind) => {
        const reader = site.use(new Kind(`${directory}/${name}`));
        await reader.run(COUNT).catch(() => {});
        while (isPolling) {
          const expected = hasGrown ? /^(100|error)$/ : /^(50|100|error)$/;
          match(await reader.run(COUNT).catch(() => "error"), expected);
        }
      })
    );
    try {
      const owner = await site.own("a");
      for (const name of MODES) await sqlite(`${owner.directory}/${name}`, insertRows(50));
      hasGrown = true;
      await owner.stop();
    } finally {
      isPolling = false;
      await Promise.all(polls);
    }
  },

  async "a connection to a file that the mount has set aside fails, and cannot roll a live journal back"(
    site,
  ) {
    const directory = await fill(site, ["delete"]);
    await (await site.own("a")).stop("SIGKILL");
    await script("/", `fusermount3 -uz ${directory}`);
    const early = site.use(new ShellConnection(`${directory}/delete`));
    await early.run("DELETE FROM t WHERE n > 7");
    const owner = await site.own("a");
    const [, kept] = /differ from the cluster's to (\S+):/.exec(owner.log)!;
    await owner.stop();
    await rejects(early.run(COUNT), /not a database/);
    strictEqual(await sqlite(`${kept}/delete`, COUNT), "7");

    const again = await site.own("a");
    const application = site.use(new ShellConnection(`${directory}/delete`));
    await application.run("PRAGMA cache_size = 2; BEGIN; UPDATE t SET x = zeroblob(1999)");
    await rejects(early.run(COUNT), /unable to open/);
    await again.logged(/Cannot use delete-journal: the process has not locked its database/);
    // Neither its own connection to another database nor another process's connection lets it through.
    for (const command of [".connection 1", `.open file:${directory}/other?nolock=1`, ".connection 0"]) {
      await early.run(command);
    }
    await site.use(new ShellConnection(`file:${directory}/delete?nolock=1`)).run("SELECT 1");
    await application.kill();
    await rejects(early.run(COUNT), /unable to open/);
    // A pool's new connection has no lock until its first statement.
    for (const command of [".connection 2", `.open ${directory}/delete`, ".connection 0"]) {
      await early.run(command);
    }
    await rejects(early.run(COUNT), /unable to open/);
    strictEqual(await sqlite(`${directory}/delete`, "SELECT sum(length(x)) FROM t"), "100000");
  },

  async "a connection from before the start fails even if its process has lost its lock"(site) {
    const path = `${await fill(site, ["wal"])}/wal`;
    const early = site.use(new ShellConnection(path));
    // The shell opens and closes the file itself, which releases the process's locks on it.
    for (const command of [COUNT, ".connection 1", `.open ${path}`, ".connection 0"]) {
      await early.run(command);
    }
    await site.own("a");
    await rejects(early.run(COUNT), /unable to open/);
  },

  async "a connection from before the start fails through any name of a hard-linked database"(site) {
    const names = ["wal-1", "wal-2", "wal-3", "wal-4"];
    const directory = await fill(site, names);
    const linker = await site.own("a");
    // The mount finds some of these names first, in any order of the walk.
    await script(directory, "ln wal-1 a; ln wal-2 z; mkdir b y; ln wal-3* b; ln wal-4* y");
    await linker.stop();
    const early = names.map((name) => site.use(new ShellConnection(`${directory}/${name}`)));
    for (const connection of early) await connection.run(COUNT);
    await site.own("a");
    for (const [at, name] of names.entries()) {
      const application = site.use(new ShellConnection(`${directory}/${name}`));
      await application.run(insertRows(50));
      await rejects(early[at]!.run(COUNT), /unable to open/, name);
      strictEqual(await application.run(COUNT), "100", name);
    }
  },

  async "a connection whose WAL transaction outlasts the owner fails, although it needs no more locks"(site) {
    await fill(site, ["wal"]);
    const owner = await site.own("a");
    const reader = site.use(new ShellConnection(`${owner.directory}/wal`));
    await reader.run(`BEGIN; ${COUNT}`);
    strictEqual(await owner.stop(), 0, owner.log);
    await reader.run("COMMIT");
    await rejects(reader.run(COUNT), /unable to open/);
  },

  async "a mount that must not start leaves a running application alone"({ cluster, start, use }) {
    await script(cluster.directory, "mkdir running");
    const application = use(new ShellConnection(`${cluster.directory}/running/app.db`));
    await application.run(`PRAGMA journal_mode = WAL; CREATE TABLE t (n, x); BEGIN; ${insertRows(5)}`);
    const mistaken = start("", { directory: "running" });
    strictEqual(await mistaken.ended, 1);
    match(mistaken.log, /pass --import/);
    strictEqual(await application.run(`COMMIT; ${insertRows(5)}; ${COUNT}`), "10");
  },

  async "a start does not wait for itself, although a link or a CA file leads into the directory"(site) {
    const top = site.cluster.directory;
    await script(top, "mkdir -p own/real; ln -s $PWD/own/real own/link; touch own/real/ca.pem");
    for (const name of ["link", "link/app.db"]) {
      const mistaken = site.start("", { directory: "own", args: [`--replicate=${name}=linked`] });
      strictEqual(await mistaken.ended, 1);
      match(mistaken.log, /is a symbolic link/);
    }
    await script(top, "rm own/link");
    const env = { DENO_CERT: `${top}/own/real/ca.pem` };
    await site.own("", { directory: "own", args: ["--import"], env });
  },

  async "a start does not wait for itself, although Deno's cache is inside the directory"(site) {
    const info = await script("/", `'${Deno.execPath()}' info --json`);
    const directory = `${site.cluster.directory}/cached`;
    await script(
      "/",
      `mkdir -p ${directory}/cache; ln -s '${JSON.parse(info).npmCache}' ${directory}/cache/npm`,
    );
    // Only a run from source has source maps in the cache.
    const launcher = [
      ...MOUNT_LAUNCHER.slice(0, -1),
      fileURLToPath(new URL("../../main.ts", import.meta.url)),
    ];
    const env = { DENO_DIR: `${directory}/cache` };
    const owner = await site.own("", { directory: "cached", args: ["--exclude=/cache"], env, launcher });
    strictEqual(await owner.stop(), 0, owner.log);
  },

  async "a WAL reader that has a transaction when its mount is killed fails afterward"(site) {
    const owner = await site.own("a", { args: ["--replicate=named=outlived"] });
    const readers: Connection[] = [];
    for (const name of ["named", "unnamed"]) {
      const reader = site.use(new ShellConnection(`${owner.directory}/${name}`));
      await reader.run(`PRAGMA journal_mode = wal; CREATE TABLE t (n, x); ${insertRows(3)}; BEGIN; ${COUNT}`);
      readers.push(reader);
    }
    // Its end also waits for the watchdogs, which share its output.
    await owner.stop("SIGKILL");
    for (const reader of readers) await rejects(reader.run(`COMMIT; ${COUNT}`), /unable to open/);
  },

  async "a file that was open on the standby fails after the takeover, even if it is cached"(site) {
    const owner = await site.own("a");
    await script(owner.directory, "echo old > file; sync file");
    const standby = site.start("b");
    await standby.logged(/Waiting as a standby/);
    using file = await Deno.open(`${standby.directory}/file`);
    const read = () => file.seek(0, Deno.SeekMode.Start).then(() => file.read(new Uint8Array(3)));
    strictEqual(await read(), 3);
    await owner.stop();
    await standby.logged(/Mounted/);
    await rejects(read(), /Stale file handle/);
  },

  async "a signal that kills a starting mount or a standby leaves the directory uncovered"(site) {
    // The shell prints 128 plus the number of a signal that kills its child.
    const launcher = ["sh", "-c", `sh -c 'echo "pid $$"; exec "$@"' sh "$@"; echo "status $?"`, "sh"];
    const start = (name: string) => site.start(name, { launcher: [...launcher, ...MOUNT_LAUNCHER] });
    const kill = async (mount: MountProcess, signal: Deno.Signal, status: number) => {
      Deno.kill(Number((await mount.logged(/pid (\d+)/))[1]), signal);
      await mount.logged(new RegExp(`status ${status}`));
      ok(!await isCovered(mount), signal);
    };
    const [node] = site.cluster.nodes;
    node!.pause();
    try {
      const starting = start("a");
      await eventually("the directory is covered", () => isCovered(starting));
      await kill(starting, "SIGHUP", 129);
    } finally {
      node!.resume();
    }
    const owner = await site.own("b");
    const standby = start("a");
    await standby.logged(/Waiting as a standby/);
    await kill(standby, "SIGUSR2", 140);
    strictEqual(await owner.stop("SIGHUP"), 0, owner.log);
    const next = await site.own("b");
    strictEqual(await next.stop("SIGUSR2"), 0, next.log);
    ok(!await isCovered(next));

    const args = ["--", "sh", "-c", "trap 'exit 7' HUP; echo started; while :; do sleep 0.1; done"];
    const supervisor = await site.own("b", { args });
    await supervisor.logged(/^started/m);
    strictEqual(await supervisor.stop("SIGHUP"), 7, supervisor.log);
  },

  async "a connection without locks rolls back the journal of a killed writer"(site) {
    const { directory } = await site.own("a");
    const [path, sum] = [`${directory}/app.db`, "SELECT sum(length(x)) FROM t"];
    const creator = site.use(new ShellConnection(`file:${path}?nolock=1`));
    await creator.run(`CREATE TABLE t (n, x); ${insertRows(50)}`);
    const spill = async () => {
      const writer = site.use(new ShellConnection(path));
      await writer.run("PRAGMA cache_size = 2; BEGIN; UPDATE t SET x = zeroblob(1999)");
      return writer;
    };
    await (await spill()).kill();
    strictEqual(await creator.run(sum), "100000");
    const writer = await spill();
    // This VFS cannot see the writer's lock.
    await rejects(sqlite(`file:${path}?vfs=unix-none`, sum), /unable to open/);
    await writer.kill();
    strictEqual(await sqlite(`file:${path}?nolock=1`, sum), "100000");
  },

  async "a stored journal keeps its bytes, and a read-only application starts after a takeover"(site) {
    const directory = await fill(site, ["delete", "delete-nolock"]);
    const owner = await site.own("a");
    const standby = site.start("b");
    await standby.logged(/Waiting as a standby/);
    for (const path of [`${directory}/delete`, `file:${directory}/delete-nolock?nolock=1`]) {
      const writer = site.use(new ShellConnection(path));
      await writer.run("PRAGMA cache_size = 2; BEGIN; UPDATE t SET x = zeroblob(1999)");
    }
    const sums = await script(
      directory,
      "mkdir upload; cp delete* upload; sync upload/*; sha256sum upload/*",
    );
    await owner.stop();
    await standby.logged(/Mounted/);
    const read = (path: string) =>
      sqlite(`file:${standby.directory}/${path}?mode=ro`, "SELECT sum(length(x)) FROM t");
    for (const name of ["delete", "delete-nolock"]) strictEqual(await read(name), "100000");
    await rejects(read("upload/delete"), /readonly/);
    strictEqual(await script(standby.directory, "sha256sum upload/*"), sums);
    doesNotMatch(standby.log, /Warning|upload/);
  },
};

Deno.test("mount --files: programs from before the start", { ignore }, async (t) => {
  await using cluster = await ProcessCluster.start(1);
  for (const [at, [name, run]] of Object.entries(CASES).entries()) {
    await t.step(name, async () => {
      await using stack = new AsyncDisposableStack();
      const start: Site["start"] = (name, settings) =>
        stack.use(
          new MountProcess(cluster, `files-${at}`, {
            directory: `${name}-${at}`,
            isFilesOnly: true,
            ...settings,
          }),
        );
      const own: Site["own"] = async (name, settings) => {
        const mount = start(name, settings);
        await mount.logged(/Mounted/);
        return mount;
      };
      await run({ cluster, start, own, use: (connection) => stack.use(connection) });
    });
  }
});

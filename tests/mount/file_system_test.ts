/** The FUSE layer, served by the test's own process. That makes these tests quick, and lets `deno task guards` edit it. */
import { deepStrictEqual, fail, match, ok, rejects, strictEqual, throws } from "node:assert/strict";
import { dirname } from "node:path";
import { AssertionError } from "../../core/base/assert.ts";
import { MemoryMounts } from "../support/memory_mounts.ts";
import { script, ShellConnection, sqlite } from "./connections.ts";
import { lacksFuse } from "./mount_process.ts";

const ignore = await lacksFuse();
// The modules of net/mount load only on Linux.
const { serve } = ignore ? {} as never : await import("./served_mount.ts");
const COUNT = "SELECT count(*) FROM t";
const INSERT = "INSERT INTO t VALUES (1)";

function test(
  name: string,
  journal: "wal" | "delete",
  run: (mount: Awaited<ReturnType<typeof serve>>) => Promise<void>,
  needsRoot = false,
) {
  Deno.test(`FileSystem: ${name}`, { ignore: ignore || needsRoot && Deno.uid() !== 0 }, async () => {
    const cluster = new MemoryMounts();
    await cluster.connect(journal);
    await using mount = await serve(cluster);
    await run(mount);
  });
}

/** Runs Python, whose `attempt` prints a call's result or its error's name. */
async function python(directory: string, program: string) {
  const prelude = "import errno, fcntl, mmap, os, signal, sqlite3, struct, threading\n" +
    "def attempt(work, *args):\n  try: print(work(*args))\n  except OSError as error: print(errno.errorcode[error.errno])\n";
  const output = await script(
    directory,
    `/usr/bin/python3 -IS <<'END'\n${prelude}${program.replace(/^ {4}/gm, "")}\nEND`,
  );
  return output.replaceAll("\n", " ");
}

test(
  "replicated names are fixed, and have their placeholder's mode",
  "delete",
  async ({ directory, log }) => {
    const output = await python(
      directory,
      `
    open("local", "w").close(); os.mkdir("other")
    for work, *names in [(os.remove, "app.db"), (os.rename, "app.db", "x"), (os.rename, "local", "app.db"),
      (os.link, "app.db", "x"), (os.link, "local", "app.db-wal"), (os.mkdir, "app.db-wal"), (os.rename, "../state", "../x")]:
      attempt(work, *names)
    os.chmod("app.db", 0o640); side = os.open("app.db-journal", os.O_CREAT | os.O_RDWR); os.fchmod(side, 0o777)
    os.posix_fallocate(side, 0, 9); os.posix_fallocate(side, 0, 5)
    print(*sorted(os.listdir()), oct(os.fstat(side).st_mode), os.fstat(side).st_size, os.statvfs("app.db").f_bsize > 0)
    os.remove("app.db-journal"); print(os.stat(side).st_nlink, os.path.exists("app.db-journal"))`,
    );
    strictEqual(output, `${"EPERM ".repeat(7)}app.db app.db-journal local other 0o100640 9 True 0 False`);
    match(log.join("\n"), /Cannot link state\/app.db: the name belongs[^]*Cannot rename state: it contains/);
    await rejects(script(directory, "fallocate -n -l 99999 app.db"), /supported/);
  },
);

test(
  "local files keep their identity through links, renames and deletion",
  "delete",
  async ({ directory, outside }) => {
    const program = `
    import ctypes
    os.mkdir("d"); os.chdir("d"); open("a", "w").write("one"); open("b", "w").write("three"); os.link("a", "c")
    ctypes.CDLL(None).renameat2(-100, b"a", -100, b"b", 2); print(open("a").read(), open("b").read())
    os.remove("b"); os.truncate("c", 2); os.utime("c", (1, 2)); os.chown("c", -1, os.getgid()); print(open("c").read(), os.stat("c").st_mtime)
    file = os.open("c", os.O_RDWR); path = os.open("a", os.O_PATH); os.remove("c"); os.remove("a"); os.ftruncate(file, 1)
    print(os.fstat(file).st_size, os.fstat(path).st_size, os.fstat(path).st_nlink)
    os.mkfifo("p"); pipe = os.open("p", os.O_RDWR); os.remove("p"); os.fchmod(pipe, 0o600); print(oct(os.fstat(pipe).st_mode))
    os.mkdir("e"); open("e/f", "w").close(); os.link("e/f", "f"); held = os.open("f", os.O_PATH); os.remove("e/f"); print(os.stat(held).st_nlink)
    for i in range(150): os.symlink("x", "n" * 200 + str(i))
    print(len(os.listdir())); attempt(os.stat, "n" * 300); attempt(os.stat, "missing")`;
    strictEqual(await python(directory, program), await python(outside, program));
  },
);

test(
  "hard links share their content and locks, even if the only name that was used is gone",
  "delete",
  async ({ directory, covered }) => {
    const output = await python(
      directory,
      `
    under = "/proc/${Deno.pid}/fd/${covered.number}/state/"
    for name, drop in [("a", os.remove), ("b", lambda path: os.rename("other", path))]:
      open(under + name, "w").write("old"); os.link(under + name, under + name + "2"); open("other", "w").close()
      first = os.open(name, os.O_RDWR); os.pread(first, 3, 0); fcntl.flock(first, fcntl.LOCK_EX); drop(name)
      second = os.open(name + "2", os.O_RDWR); os.pwrite(second, b"new", 0); print(os.pread(first, 3, 0).decode())
      attempt(fcntl.flock, second, fcntl.LOCK_EX | fcntl.LOCK_NB); os.close(first); os.close(second)
      os.chmod(name + "2", 0o604); print(oct(os.stat(under + name + "2").st_mode))`,
    );
    strictEqual(output, "new EAGAIN 0o100604 new EAGAIN 0o100604");
  },
);

test(
  "locks wait, wake, can be interrupted, and end with their descriptor or process",
  "delete",
  async ({ directory }) => {
    const output = await python(
      directory,
      `
    def is_free(name):
      if os.fork() == 0:
        attempt(fcntl.lockf, os.open(name, os.O_RDWR), fcntl.LOCK_EX | fcntl.LOCK_NB, 1); os.sys.stdout.flush(); os._exit(0)
      os.wait()
    def interrupt(*_): raise OSError(errno.EINTR, "")
    for name in ["local", "app.db"]:
      file = os.open(name, os.O_RDWR | os.O_CREAT); fcntl.lockf(file, fcntl.LOCK_EX, 1); is_free(name)
      os.close(os.open(name, os.O_RDWR)); is_free(name)
    other = os.open("app.db", os.O_RDWR); wait = lambda: fcntl.fcntl(other, 38, struct.pack("hhqqi", 1, 0, 0, 1, 0)) and "granted"
    signal.signal(signal.SIGALRM, interrupt); signal.setitimer(0, 0.01); attempt(wait)
    # Without wchan, the test may unlock before the thread waits, and then checks less.
    waiter = threading.Thread(target=attempt, args=[wait]); waiter.start()
    while "request_wait" not in open("/proc/self/task/%d/wchan" % waiter.native_id).read().replace("0", "request_wait"): os.sched_yield()
    fcntl.lockf(file, fcntl.LOCK_EX, 1, 5); fcntl.lockf(os.open("local", os.O_RDWR), fcntl.LOCK_EX); print(waiter.is_alive())
    fcntl.lockf(file, fcntl.LOCK_UN, 1); waiter.join()`,
    );
    strictEqual(output, "EAGAIN None EAGAIN EAGAIN EINTR True granted");
  },
);

test("a failed assertion ends the lease, and nothing works afterward", "delete", async (mount) => {
  const { cluster, database, file, directory } = mount;
  await using connection = new ShellConnection(file);
  await connection.run(COUNT);
  cluster.hooks.commit = () => Promise.reject(new AssertionError("a bug"));
  await rejects(connection.run(INSERT));
  throws(() => database.remote.lease.check(), /a bug/);
  await rejects(connection.run(COUNT));
  strictEqual(await python(directory, 'attempt(os.open, "app.db", 0)'), "ENOLINK");
});

test(
  "a WAL commit warns only without locks, and survives a writer that fails after it",
  "wal",
  async (mount) => {
    const { file, directory, log } = mount;
    await using reader = new ShellConnection(file);
    await reader.run(`PRAGMA synchronous = full; ${INSERT}`);
    // The index then lacks this commit, as it does if SQLite fails after the commit point.
    await python(
      directory,
      `
    index = os.open("app.db-shm", os.O_RDWR); fcntl.lockf(index, fcntl.LOCK_EX, 1, 120)
    wal = os.open("app.db-wal", os.O_RDWR); end = os.fstat(wal).st_size
    frame = os.pread(wal, 1048, end - 1048); os.pwrite(wal, frame, end)
    fcntl.lockf(index, fcntl.LOCK_UN, 1, 120); assert mmap.mmap(index, 48)[:] == bytes(48)`,
    );
    await reader.run(INSERT);
    strictEqual(await python(directory, 'print(any(open("app.db-shm", "rb").read(48)))'), "True");
    await reader.kill();
    strictEqual(log.join(), "");
    await sqlite(`file:${file}?vfs=unix-none`, `PRAGMA locking_mode = exclusive; ${INSERT}; ${INSERT}`);
    strictEqual(log.filter((line) => line.startsWith("Warning: a connection writes")).length, 1);
    strictEqual(await sqlite(file, COUNT), "5");
  },
);

test(
  "a rejected write leaves the cache, and raises a doubt only if it was cached",
  "wal",
  async ({ directory, file }) => {
    await using writer = new ShellConnection(file);
    for (const flags of ["O_WRONLY", "O_RDWR"]) {
      await writer.run("BEGIN; PRAGMA user_version = 1");
      const output = await python(
        directory,
        `
    file = os.open("app.db", os.O_RDONLY); os.pread(file, 6, 0); attempt(os.write, os.open("app.db", os.${flags}), b"xx")
    fcntl.lockf(file, fcntl.LOCK_SH, 1); print(os.pread(file, 6, 0))`,
      );
      strictEqual(output, "EPERM b'SQLite'");
      if (flags === "O_RDWR") await rejects(writer.run("COMMIT"), /I\/O error/);
      else await writer.run("COMMIT; PRAGMA wal_checkpoint");
    }
  },
);

test(
  "any thread of the lock's process can commit, but no other process can write",
  "delete",
  async ({ directory }) => {
    const output = await python(
      directory,
      `
    db = sqlite3.connect("app.db", check_same_thread=False); db.executescript("BEGIN EXCLUSIVE; DELETE FROM t")
    print(os.system("truncate -s 1024 app.db 2>/dev/null") != 0); threading.Thread(target=attempt, args=[db.commit]).start()`,
    );
    strictEqual(output, "True None");
  },
);

test(
  "a single-file volume can read, but not write",
  "wal",
  async ({ directory, file, database, log, outside }) => {
    await sqlite(file, INSERT);
    const volume = `${outside}/a é.db`;
    const inVolume = (sql: string) =>
      script(
        directory,
        `touch '${volume}'; unshare --mount sh -ec "mount --bind app.db '${volume}'; sqlite3 '${volume}' '${sql}'"`,
      );
    await rejects(inVolume(INSERT), /readonly database/);
    ok(log[0]!.includes(`single-file volume ${volume},`), log[0]);
    strictEqual(await inVolume(COUNT), await sqlite(file, COUNT));
    database.remote.lease.check();
  },
  true,
);

Deno.test("volumesIn() ignores other file systems, whole directories, and a file whose WAL is mounted too", {
  ignore,
}, async () => {
  const { volumesIn } = await import("../../net/mount/files/single_file_volumes.ts");
  const mounts = [["/", "/a"], ["/x.db", "/b/x.db"], ["/x.db", "/c/x.db"], ["/x.db-wal", "/c/x.db-wal"]]
    .map(([root, point]) => `9 1 0:9 ${root} ${point} rw - fuse.walraft walraft rw\n`).join("");
  deepStrictEqual(volumesIn(`${mounts}9 1 0:9 /x.db /d/x.db rw - ext4 disk rw\n`, "x.db"), ["/b/x.db"]);
  deepStrictEqual(volumesIn(mounts, "x.db", "0:8"), []);
});

Deno.test(
  "originOf() takes a process that it cannot see for any other that it cannot see",
  { ignore },
  async () => {
    const { originOf } = await import("../../net/mount/files/request_origin.ts");
    const pairs = [
      [0, 0],
      [0, Deno.pid],
      [Deno.pid, 0],
      [Deno.pid, Deno.pid],
      [Deno.ppid, Deno.pid],
    ] as const;
    deepStrictEqual(pairs.map(([pid, thread]) => originOf({ thread }).isProcess(pid)), [
      true,
      true,
      false,
      true,
      false,
    ]);
  },
);

test(
  "names that change underneath the mount fail only their own calls",
  "delete",
  async ({ directory, covered }) => {
    const output = await python(
      directory,
      `
    under = "/proc/${Deno.pid}/fd/${covered.number}/state/"
    os.mkdir("d"); open("d/a", "w").write("kept"); os.link("d/a", "b"); os.link("b", "c"); held = os.open("c", os.O_PATH)
    os.remove(under + "c"); os.rename(under + "d", under + "e"); os.remove(under + "b"); os.link(under + "e/a", under + "b")
    print(open("/proc/self/fd/%d" % held).read())
    open("f", "w").close(); open(under + "g", "w").close(); os.rename(under + "g", under + "f"); attempt(os.remove, "f")
    open("h", "w").close(); os.rename("h", "i"); print(*sorted(os.listdir()))`,
    );
    strictEqual(output, "kept None app.db b e i");
  },
);

test(
  "only a release of the writer's own lock ends its claim on the journal",
  "delete",
  async ({ directory }) => {
    const output = await python(
      directory,
      `
    def lock(file, kind, at): fcntl.fcntl(file, 37, struct.pack("hhqqi", kind, 0, at, 1, 0))
    writer, other = [os.open("app.db", os.O_RDWR) for _ in range(2)]; RESERVED = 0x40000001
    lock(writer, fcntl.F_WRLCK, RESERVED); os.pwrite(os.open("app.db-journal", os.O_RDWR | os.O_CREAT), b"x", 600)
    lock(other, fcntl.F_UNLCK, RESERVED); lock(writer, fcntl.F_UNLCK, 0); lock(writer, fcntl.F_WRLCK, RESERVED)
    attempt(os.remove, "app.db-journal"); lock(writer, fcntl.F_UNLCK, RESERVED); attempt(os.remove, "app.db-journal")`,
    );
    strictEqual(output, "EPERM None");
  },
);

test(
  "only a full database or disk is reported as a lack of space",
  "delete",
  async ({ cluster, directory }) => {
    const write =
      'fcntl.lockf(file := os.open("app.db", os.O_RDWR), fcntl.LOCK_EX); attempt(os.pwrite, file, b"x", 5000)';
    await python(
      directory,
      `os.write(os.open("app.db-journal", os.O_RDWR | os.O_CREAT), bytes.fromhex("d9d505f920a163d700"))`,
    );
    for (const [code, errno] of [["database_full", "ENOSPC"], ["forbidden", "ENOLINK"]] as const) {
      cluster.fail("read", code, Infinity);
      strictEqual(await python(directory, write), errno);
    }
  },
);

Deno.test(
  "Channel: ends when its directory is unmounted, and fails with an unexpected error",
  { ignore },
  async () => {
    {
      await using mount = await serve(new MemoryMounts());
      await script("/", `fusermount3 -u ${dirname(mount.directory)}`);
      await mount.served;
    }
    await rejects(async () => {
      await using mount = await serve(new MemoryMounts());
      mount.covered.status = () => fail("a bug");
      await rejects(script(mount.directory, "ls .."));
    }, /a bug/);
  },
);

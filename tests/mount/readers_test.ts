/**
 * Readers, backups and idle connections open and close on two machines, while their mounts start, stop, crash and take over.
 * `MOUNT_PROGRAM` names an executable to test instead, and `MOUNT_EVENTS` is the number of starts and stops for each seed.
 */
import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { isRotating, rotatingSeeds } from "../support/rotation.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { APSW_PYTHON } from "./apsw.ts";
import { script } from "./connections.ts";
import { lacksFuse, MOUNT_LAUNCHER, MountProcess } from "./mount_process.ts";

const ignore = await lacksFuse() || APSW_PYTHON === undefined;
const WORKERS = fileURLToPath(new URL("readers/workers.py", import.meta.url));
const PROGRAM = Deno.env.get("MOUNT_PROGRAM");
const EVENTS = Number(Deno.env.get("MOUNT_EVENTS") ?? (isRotating ? 12 : 24));
const DRIVERS = ["system", "apsw"];
const IS_ROOT = Deno.uid() === 0;
/** The application's user, and one that may only read the files. */
const [APPLICATION, OTHER] = IS_ROOT ? [65_534, 65_533] : [Deno.uid()!, Deno.uid()!];

interface Line {
  readonly kind: "tried" | "acknowledged" | "read" | "backup" | "error" | "final";
  readonly name: string;
  readonly directory: string;
  readonly time: number;
  /** When the connection was opened. */
  readonly opened: number;
  /** When the line was written. */
  readonly noted: number;
  readonly count: number;
  readonly token: string;
  readonly digest: string;
  readonly tokens: string[];
  readonly message: string;
}

/** A mount that was killed while it was the owner. */
interface Crash {
  readonly directory: string;
  readonly time: number;
  /** When the mount was last known to run. */
  readonly from: number;
  /** When another mount had started in the directory. */
  until: number;
}

/** Returns what is wrong with one database's log. */
function problemsIn(lines: readonly Line[], crashes: readonly Crash[]): string[] {
  const of = (...kinds: Line["kind"][]) => lines.filter(({ kind }) => kinds.includes(kind));
  const [final] = of("final");
  const [acknowledged, tried] = [of("acknowledged"), new Set(of("tried").map(({ digest }) => digest))];
  const isCommitted = ({ count, token, digest }: Line) =>
    final!.tokens[count - 1] === token && tried.has(digest);
  // A machine has at least the commits that its own application has made.
  const isOutdated = (read: Line) =>
    acknowledged.some(({ directory, time, count }) =>
      directory === read.directory && time < read.time && count > read.count
    );
  // A connection in WAL mode can keep the state that it had when its mount was killed.
  const hasCrashed = ({ name, directory, opened, time }: Line) =>
    name === "wal" &&
    crashes.some((crash) => crash.directory === directory && opened < crash.time && crash.time < time);
  // Until the next mount, a connection to the plain file cannot see the journal of an unfinished commit.
  const isUnprotected = ({ name, directory, time, noted }: Line) =>
    name === "delete" &&
    crashes.some((crash) => crash.directory === directory && crash.from < noted && time < crash.until);
  const describe = (problem: string) => (line: Line) =>
    `${problem}: ${JSON.stringify({ ...line, tokens: undefined })}`;
  return [
    ...[final!].filter((line) => line.message !== "ok" || !isCommitted(line)).map(describe("corrupt")),
    ...acknowledged.filter((line) => !isCommitted(line)).map(describe("lost")),
    ...of("read", "backup").filter((line) => !isCommitted(line) && !isUnprotected(line)).map(
      describe("never committed"),
    ),
    ...of("read", "backup").filter((line) => isOutdated(line) && !hasCrashed(line)).map(describe("outdated")),
  ];
}

async function soak(seed: number) {
  const random = new SeededRandom(seed);
  await using cluster = await ProcessCluster.start(1);
  const log = `${cluster.directory}/log`;
  await script(cluster.directory, `chmod 755 .; touch log; mkdir a b c; chown ${APPLICATION} a b c`);
  const worker = (
    role: string,
    directory: string,
    uid: number,
    driver: string,
  ) => ["-I", WORKERS, role, `${cluster.directory}/${directory}`, log, `${random.word()}`, `${uid}`, driver];
  await using stack = new AsyncDisposableStack();
  const start = (directory: string, role = "write") => {
    const command = [APSW_PYTHON!, ...worker(role, directory, APPLICATION, random.pick(DRIVERS))];
    const args = [...IS_ROOT ? ["--allow-other"] : [], "--", ...command];
    const launcher = PROGRAM === undefined ? MOUNT_LAUNCHER : [PROGRAM];
    return stack.use(new MountProcess(cluster, "files", { directory, isFilesOnly: true, args, launcher }));
  };
  const mounts = new Map<string, MountProcess>();
  for (const directory of ["a", "b"]) {
    mounts.set(directory, start(directory));
    await mounts.get(directory)!.logged(/^committed|Waiting as a standby/m);
  }
  const readers = ["a", "b"].flatMap((directory) =>
    [Deno.uid()!, APPLICATION, OTHER].map((uid, at) => {
      const args = worker("read", directory, uid, DRIVERS[(at + seed) % 2]!);
      const child = new Deno.Command(APSW_PYTHON!, { args, stdin: "null", cwd: "/" }).spawn();
      stack.defer(() =>
        Promise.try(() => child.kill("SIGKILL")).catch(() => {}).then(() => void child.status)
      );
      return child;
    })
  );

  const crashes: Crash[] = [];
  for (let event = 0; event < EVENTS; event++) {
    await sleep(random.integer(0, 3_000));
    const directory = random.pick(["a", "b"]);
    const running = mounts.get(directory);
    if (running === undefined) {
      mounts.set(directory, start(directory));
      const earlier = crashes.filter((crash) => crash.directory === mounts.get(directory)!.directory);
      const started = mounts.get(directory)!.logged(/Mounted|Waiting as a standby/).then(() => {
        for (const crash of earlier) crash.until = Math.min(crash.until, Date.now() / 1_000);
      });
      // Some are stopped while they start.
      if (random.chance(0.8)) await started;
      else started.catch(() => {});
    } else {
      ok(!/Cannot mount|Traceback/.test(running.log), running.log);
      const signal = random.chance(0.25) ? "SIGKILL" : "SIGTERM";
      const from = Date.now() / 1_000;
      await running.stop(signal);
      if (signal === "SIGKILL" && /Mounted/.test(running.log)) {
        crashes.push({ directory: running.directory, time: Date.now() / 1_000, from, until: Infinity });
      }
      mounts.delete(directory);
    }
    if (mounts.size === 0 || random.chance(0.3)) continue;
    await eventually("an application commits", () => {
      for (const { log } of mounts.values()) ok(!/Cannot mount|Traceback/.test(log), log);
      return Promise.resolve(mounts.values().some(({ log }) => /^committed/m.test(log)));
    });
  }

  for (const reader of readers) reader.kill("SIGTERM");
  for (const reader of readers) strictEqual((await reader.status).code, 0);
  for (const mount of mounts.values()) await mount.stop();
  const last = start("c", "final");
  strictEqual(await last.ended, 0, last.log);
  const lines: Line[] = Deno.readTextFileSync(log).trim().split("\n").map((line) => JSON.parse(line));
  const counts = Object.entries(Object.groupBy(lines, ({ kind }) => kind)).map(([kind, all]) =>
    `${all.length} ${kind}`
  );
  console.log(`Seed ${seed}: ${counts.join(", ")}`);
  for (const all of Map.groupBy(lines, ({ name }) => name).values()) {
    deepStrictEqual(problemsIn(all, crashes).slice(0, 5), [], `Seed ${seed}`);
    ok(all.some(({ kind }) => kind === "read"));
  }
}

Deno.test("mount --files: readers at any moment get a committed state or an error", { ignore }, async (t) => {
  const seeds = Deno.env.get("MOUNT_SEED")?.split(",").map(Number) ?? rotatingSeeds("readers", [1, 2, 3], 1);
  for (const seed of seeds) await t.step(`seed ${seed}`, () => soak(seed));
});

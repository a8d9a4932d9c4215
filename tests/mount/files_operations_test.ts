/** Compares a mount with `--files`, and each of its successors, with a local directory under random operations. */
import { deepStrictEqual, doesNotMatch, ok, strictEqual } from "node:assert/strict";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { rotatingSeeds, sized } from "../support/rotation.ts";
import { lacksPython, python } from "./files/python.ts";
import { lacksFuse, MountProcess } from "./mount_process.ts";

const OPERATIONS = "operations.py";
/** `operations.py` implements the same patterns. */
const ARGS = ["--exclude=*.tmp", "--exclude=/cache", "--exclude=build/"];
const BATCHES = sized(4, 8);
const BATCH_OPERATIONS = 200;

/** The attributes of each path. Only a successor has the same `exactTime` as its predecessor. */
type Description = Record<string, { readonly exactTime: string }>;

const ignore = await lacksFuse() || await lacksPython();

async function describe(directory: string): Promise<Description> {
  return JSON.parse(await python(OPERATIONS, "describe", directory));
}

function withoutExactTimes(description: Description) {
  return Object.fromEntries(
    Object.entries(description).map(([path, { exactTime: _, ...rest }]) => [path, rest]),
  );
}

/** Waits until the standby has begun to copy the owner's latest changes, so that it makes many separate passes. */
async function followed(owner: MountProcess, standby: MountProcess, marker: string) {
  Deno.writeTextFileSync(`${owner.directory}/marker`, marker);
  await eventually(
    "the standby has the marker",
    async () => await Deno.readTextFile(`${standby.directory}/marker`) === marker,
  );
}

async function compare(cluster: ProcessCluster, seed: number) {
  await using mounts = new AsyncDisposableStack();
  const start = (machine: string) =>
    mounts.use(
      new MountProcess(cluster, `files${seed}`, {
        directory: `${machine}${seed}`,
        isFilesOnly: true,
        args: ARGS,
      }),
    );
  const local = `${cluster.directory}/local${seed}`;
  Deno.mkdirSync(local);

  /** Changes the owner's files while the standby follows, and returns their final state. */
  async function change(owner: MountProcess, standby: MountProcess, phase: string) {
    await standby.logged(/Waiting as a standby/);
    for (let batch = 0; batch < BATCHES; batch++) {
      const name = `${seed}-${phase}-${batch}`;
      await followed(owner, standby, name);
      await python(OPERATIONS, "apply", owner.directory, local, name, `${BATCH_OPERATIONS}`);
    }
    const description = await describe(owner.directory);
    ok(Object.keys(description).length > 1);
    deepStrictEqual(withoutExactTimes(description), withoutExactTimes(await describe(local)));
    return description;
  }

  async function expect(successor: MountProcess, expected: Description) {
    await successor.logged(/Mounted/);
    deepStrictEqual(await describe(successor.directory), expected);
  }

  const first = start("first");
  await first.logged(/Mounted/);
  const second = start("second");
  const earlier = await change(first, second, "earlier");
  strictEqual(await first.stop(), 0, first.log);
  await expect(second, earlier);

  // The first machine returns with its excluded files, which may have links to replicated ones.
  await python(OPERATIONS, "prune", local);
  const returned = start("first");
  const later = await change(second, returned, "later");
  // A crash shows that `fsync` was enough, but the lease then takes 10 seconds to expire.
  await second.stop(seed % 2 === 0 ? "SIGKILL" : "SIGTERM");
  await expect(returned, later);
  strictEqual(await returned.stop(), 0, returned.log);

  const empty = start("empty");
  await expect(empty, later);
  for (const { log } of [first, second, empty]) doesNotMatch(log, /set-aside/);
}

/** Each process of `operations.py` has its own directory, and `races.py`'s processes share their names. */
async function compareConcurrently(cluster: ProcessCluster, seed: number) {
  const start = (machine: string) =>
    new MountProcess(cluster, `shared${seed}`, {
      directory: `${machine}${seed}`,
      isFilesOnly: true,
      args: ARGS,
    });
  await using owner = start("owner");
  await owner.logged(/Mounted/);
  await using standby = start("standby");
  const local = `${cluster.directory}/control${seed}`;
  const separate = ["one", "two"].map((name) => {
    const directories = [owner.directory, local].map((top) => `${top}/${name}`);
    for (const directory of directories) Deno.mkdirSync(directory, { recursive: true });
    return python(OPERATIONS, "apply", ...directories, `${seed}-${name}`, `${BATCH_OPERATIONS}`);
  });
  const shared = [owner.directory, local].map((top) =>
    python("races.py", `${top}/shared`, `${seed}`, `${sized(200, 1_000)}`)
  );
  await Promise.all([...separate, ...shared]);
  const description = await describe(`${owner.directory}/shared`);
  strictEqual(await owner.stop(), 0, owner.log);
  doesNotMatch(owner.log, /underneath/);
  await standby.logged(/Mounted/);
  deepStrictEqual(await describe(`${standby.directory}/shared`), description);
}

Deno.test("mount --files: random operations have the results of a local directory", { ignore }, async (t) => {
  await using cluster = await ProcessCluster.start(1, ["--exit-with-parent"]);
  const seeds = Array.from({ length: sized(1, 16) }, (_, at) => at + 1);
  for (const seed of rotatingSeeds("file operations", seeds, 1)) {
    await t.step(`seed ${seed}`, () => compare(cluster, seed));
    await t.step(`seed ${seed}, from several processes`, () => compareConcurrently(cluster, seed));
  }
});

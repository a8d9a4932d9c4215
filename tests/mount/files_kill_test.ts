/**
 * Kills the owner of a mount with `--files` while an application works, and accounts for everything that was
 * acknowledged. Former owners return as standbys, and some of them lose their disks.
 */
import { strictEqual } from "node:assert/strict";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { rotatingSeeds, sized } from "../support/rotation.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { lacksPython, python } from "./files/python.ts";
import { lacksFuse, MountProcess, walraft } from "./mount_process.ts";

const APPLICATION = "application.py";
const ARGS = ["--files=shop-files", "--exclude=*.lock", "--exclude=*.tmp", "--import"];
/** Any `fsync` or other commit makes all files durable, which would hide a commit that does not wait for them. */
const WORKERS_WITHOUT_SYNC = ["uploads", "uploads", "counters", "replacements"];
const ALL_WORKERS = [...WORKERS_WITHOUT_SYNC, "commits", "ledger", "budget"];
const KILLS = sized(3, 10);

const ignore = await lacksFuse() || await lacksPython();

/** The application's processes. They run until the mount fails their operations. */
class Workers {
  readonly stopped: Promise<unknown>;
  #failure: unknown;

  constructor(directory: string, readonly events: string, readonly kinds: readonly string[], seed: number) {
    this.stopped = Promise.all(
      kinds.map((kind, at) =>
        python(APPLICATION, "work", directory, events, kind, `${seed}-${at}`)
          .catch((error) => this.#failure ??= error)
      ),
    );
  }

  /** Waits for this many more uploads, and for one more operation of every other kind. */
  async progress(uploads: number) {
    const start = Deno.statSync(this.events).size;
    await eventually("the workers make progress", async () => {
      const text = (await Deno.readTextFile(this.events)).slice(start);
      const countOf = (kind: string) => text.split(`["${kind}"`).length - 1;
      return this.#failure !== undefined || countOf("uploads") >= uploads && this.kinds.every(countOf);
    });
    if (this.#failure !== undefined) throw this.#failure;
  }
}

async function logIndex(cluster: ProcessCluster): Promise<number> {
  const { body } = await cluster.nodes[0]!.request("POST", "/v1/databases/shop/query", { sql: "SELECT 1" });
  return body.index;
}

/** Checks the copy that the cluster's tools give at a log index. */
async function verifyBackup(cluster: ProcessCluster, index: number) {
  const path = `${cluster.directory}/backup-${index}`;
  await walraft(cluster, "backup", "shop", `${path}.db`, `--as-of=${index}`);
  await walraft(cluster, "files", "extract", "shop-files", path, `--as-of=${index}`);
  await python(APPLICATION, "verify-rows", path, `${path}.db`);
}

async function killOwners(random: SeededRandom) {
  const options = ["--exit-with-parent", "--election-timeout-ms=1500", "--retain=1h"];
  await using cluster = await ProcessCluster.start(3, options);
  await using mounts = new AsyncDisposableStack();
  const start = (machine: number) =>
    mounts.use(new MountProcess(cluster, "shop", { directory: `machine-${machine}`, args: ARGS }));
  const events = `${cluster.directory}/events`;
  Deno.writeTextFileSync(events, "");
  Deno.mkdirSync(`${cluster.directory}/machine-0`);
  await python(APPLICATION, "prepare", `${cluster.directory}/machine-0`);
  let owner = start(0);
  await owner.logged(/Mounted/);

  for (let kill = 1; kill <= KILLS; kill++) {
    const standby = start(kill % 2);
    await standby.logged(/Waiting as a standby/);
    const firstIndex = await logIndex(cluster);
    const kinds = kill % 2 === 0 ? ALL_WORKERS : WORKERS_WITHOUT_SYNC;
    const workers = new Workers(owner.directory, events, kinds, random.word());
    await workers.progress(3);
    const index = random.integer(firstIndex, await logIndex(cluster));
    if (kill % 3 === 2) {
      const leader = await cluster.leader();
      await leader.kill();
      await workers.progress(3);
      leader.start();
    }
    await workers.progress(random.integer(1, 20));
    await owner.stop("SIGKILL");
    await workers.stopped;
    await owner[Symbol.asyncDispose]();
    if (kill % 3 === 2) Deno.removeSync(owner.directory, { recursive: true });

    owner = standby;
    await owner.logged(/Mounted/);
    console.log(`After kill ${kill}: ${await python(APPLICATION, "verify", owner.directory, events)}`);
    await cluster.ready();
    if (kill % 3 === 0) await verifyBackup(cluster, index);
  }
  strictEqual(await owner.stop(), 0, owner.log);
}

for (const seed of rotatingSeeds("mount kills", [1, 2, 3].slice(0, sized(1, 3)), 1)) {
  Deno.test(
    `mount --files: a successor has everything that was acknowledged, seed ${seed}`,
    { ignore },
    () => killOwners(new SeededRandom(seed)),
  );
}

/**
 * Moves four names between databases while nodes crash, stop, checkpoint and fall behind. Three of the names
 * differ only in case. If the seed is odd, the disks are case-insensitive.
 */
import { RollbackCluster } from "../support/rollback_cluster.ts";
import { SeededRandom } from "../support/seeded_random.ts";

const NAMES = ["main", "Main", "MAIN", "a"];
const SEED_COUNT = Number(Deno.env.get("ROLLBACK_SEEDS") ?? 2);
const STEP_COUNT = 60;

class Shuffle {
  /** The rows that each database must have. */
  readonly rows: Record<string, number[]> = { main: [1, 2] };
  #nextValue = 3;

  constructor(readonly cluster: RollbackCluster, readonly random: SeededRandom) {}

  async changeDatabases(): Promise<void> {
    const { cluster, random, rows } = this;
    const node = cluster.node(cluster.leaderId);
    const name = random.pick(Object.keys(rows));
    const other = random.pick(NAMES.filter((each) => each !== name));
    const present = rows[name]!;
    const value = this.#nextValue++;
    if (random.chance(0.25)) {
      await cluster.insert(value, name);
      rows[name] = [...present, value];
    } else if (other in rows && random.chance(0.3)) {
      await cluster.finish(node.dropDatabase(other, 10_000));
      delete rows[other];
    } else if (other in rows) {
      const keepAs = random.pick(NAMES.filter((each) => each === other || !(each in rows)));
      await cluster.rollBack({ target: { database: other }, keepAs }, cluster.leaderId, name);
      rows[name] = rows[other]!;
      delete rows[other];
      rows[keepAs] = present;
    } else if (random.chance(0.4)) {
      await cluster.finish(node.branch(name, { name: other, timeoutMs: 10_000 }));
      rows[other] = present;
    } else {
      const index = await cluster.insert(value, name);
      await cluster.rollBack({ target: { index: index - 1 }, keepAs: other }, cluster.leaderId, name);
      rows[other] = [...present, value];
    }
  }

  async disturb(): Promise<void> {
    const { cluster, random } = this;
    const id = random.pick([1, 2, 3]);
    if (random.chance(0.6)) {
      const database = random.pick(Object.keys(this.rows));
      await cluster.rows(id, "SELECT 1", { database });
      await cluster.finish(cluster.node(id).checkpoint(database, "full", 10_000));
      return;
    }
    if (random.chance(0.3)) await cluster.stop(id);
    else cluster.crash(id);
    await cluster.until(() => cluster.leader !== undefined && cluster.leader.id !== id);
    if (random.chance(0.3)) {
      for (let i = 0; i < 3; i++) await this.changeDatabases();
      await cluster.fillLog();
    }
    await cluster.boot(id);
    await cluster.advance(500, 50);
    await cluster.expect(this.rows);
  }
}

for (let seed = 1; seed <= SEED_COUNT; seed++) {
  Deno.test(`every node has each database under the right name, seed ${seed}`, async () => {
    const cluster = await RollbackCluster.start(3, {
      logBytesMax: 2 * 1024 * 1024,
      foldsCase: seed % 2 === 1,
    });
    const shuffle = new Shuffle(cluster, new SeededRandom(seed));
    for (let step = 0; step < STEP_COUNT; step++) {
      await (shuffle.random.chance(0.6) ? shuffle.changeDatabases() : shuffle.disturb());
    }
    await cluster.expect(shuffle.rows);
    await cluster.close();
  });
}

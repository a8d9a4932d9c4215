/**
 * Checks borrowed reads against a model, while the databases, the files and the cluster change at random. Set
 * VIEW_SEEDS for a longer run, and VIEW_SEED for its first seed.
 */
import { deepStrictEqual, ok } from "node:assert/strict";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { createRows, fillLog, ROW_COUNT, ViewBorrower } from "../../../tests/support/view_borrower.ts";
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds, NodeId } from "../../base/ids.ts";

const FIRST_SEED = Number(Deno.env.get("VIEW_SEED") ?? 1);
const SEED_COUNT = Number(Deno.env.get("VIEW_SEEDS") ?? 2);
const STEP_COUNT = 25;
const CHECKS_MIN = 100;
const NAMES = ["a", "b"] as const;
const LOG_BYTES_MAX = 1024 * 1024;
const timeoutMs = 30_000;

/** The rows of each database from an index onward. */
interface State {
  readonly index: LogIndex;
  readonly acknowledgedMs: Milliseconds;
  readonly rows: Readonly<Record<string, readonly number[] | undefined>>;
}

class Run {
  readonly #cluster: NodeCluster;
  readonly #random: SeededRandom;
  readonly #borrowers: ViewBorrower[];
  readonly #states: State[] = [{ index: 0, acknowledgedMs: 0, rows: {} }];
  /** A read can return a state before its write is acknowledged, so results are checked at the end. */
  readonly #checks: (() => void)[] = [];
  #isolated: NodeId | undefined;
  #lastValue = 0;
  #isOver = false;

  constructor(cluster: NodeCluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
    this.#borrowers = cluster.members.map(({ id }) => new ViewBorrower(cluster, id));
    const delayMs = (): Milliseconds =>
      random.chance(0.6) ? 0 : random.integer(1, random.pick([10, 10, 300]));
    for (const { toBorrower, toLender } of this.#borrowers) toBorrower.delayMs = toLender.delayMs = delayMs;
  }

  async run(): Promise<void> {
    const cluster = this.#cluster;
    for (const name of NAMES) await this.#create(name);
    const clients = this.#borrowers.flatMap((
      each,
    ) => [this.#recall(each), this.#read(each), this.#read(each)]);
    for (let step = 0; step < STEP_COUNT; step++) {
      await this.#step(this.#random.pick(NAMES));
      await cluster.advance(this.#random.integer(0, 100), 10);
    }
    this.#heal();
    await cluster.until(() => this.#checks.length >= CHECKS_MIN);
    this.#isOver = true;
    await cluster.finish(Promise.all(clients));
    for (const check of this.#checks) check();
    for (const borrower of this.#borrowers) {
      await cluster.finish(borrower.recall());
      for (const database of borrower.store.visible()) {
        await cluster.until(() => database.viewCount === 0);
      }
      borrower.close();
    }
  }

  get #state(): State {
    return this.#states.at(-1)!;
  }

  #record(index: LogIndex, rows: State["rows"]): void {
    const acknowledgedMs = this.#cluster.network.clock.nowMs();
    this.#states.push({ index, acknowledgedMs, rows: { ...this.#state.rows, ...rows } });
  }

  async #create(name: string): Promise<void> {
    const value = ++this.#lastValue;
    this.#record(await createRows(this.#cluster, name, value), { [name]: Array(ROW_COUNT).fill(value) });
  }

  #heal(): void {
    this.#cluster.network.partition([1, 2, 3], [1, 2, 3], false);
    this.#isolated = undefined;
  }

  async #step(name: string): Promise<void> {
    const [cluster, random] = [this.#cluster, this.#random];
    const node = cluster.node(cluster.leaderId);
    const { rows } = this.#state;
    const other = NAMES.find((each) => each !== name)!;
    const anyId = random.integer(1, 3);
    switch (random.integer(0, 19)) {
      case 0:
        this.#record((await cluster.finish(node.dropDatabase(name, timeoutMs))).index, { [name]: undefined });
        return await this.#create(name);
      case 1: {
        const swap = node.rollback(name, { target: { database: other }, keepAs: other, timeoutMs });
        return this.#record((await cluster.finish(swap)).index, { [name]: rows[other], [other]: rows[name] });
      }
      case 2: {
        const { chunks } = await cluster.finish(node.backup(other, timeoutMs));
        const { index } = await cluster.finish(node.restore(name, chunks, timeoutMs));
        return this.#record(index, { [name]: rows[other] });
      }
      case 3: {
        this.#record((await cluster.finish(node.dropDatabase(name, timeoutMs))).index, { [name]: undefined });
        const { index } = await cluster.finish(node.branch(other, { name, timeoutMs }));
        return this.#record(index, { [name]: rows[other] });
      }
      case 4:
        return void await cluster.execute(
          random.pick(["VACUUM", `CREATE TABLE u${++this.#lastValue} (a)`]),
          name,
        );
      case 5:
      case 6:
        return await this.#expire(name);
      case 7:
      case 8:
        if (this.#isolated !== undefined) return this.#heal();
        this.#isolated = anyId;
        cluster.network.partition([anyId], [1, 2, 3].filter((id) => id !== anyId));
        return await cluster.until(() => (cluster.leader?.id ?? anyId) !== anyId, 20);
      case 9:
      case 10: {
        const { toBorrower } = random.pick(this.#borrowers);
        toBorrower.pause();
        return void cluster.network.clock.after(random.integer(100, 3_000), () => toBorrower.resume());
      }
      case 11:
      case 12:
      case 13:
        return void cluster.node(anyId).checkpoint(name, "full", 1_000).catch(ignoreNodeError);
      case 14:
        return await this.#demote(name);
      default:
        return await this.#update(name);
    }
  }

  /** Overwrites the pages of views that are still in the pipes. */
  async #expire(name: string): Promise<void> {
    const cluster = this.#cluster;
    await this.#update(name);
    for (const { id } of cluster.members) {
      cluster.node(id).checkpoint(name, "full", 1_000).catch(ignoreNodeError);
    }
    await cluster.advance(this.#random.integer(0, 30), 10);
    for (const { toBorrower } of this.#borrowers) toBorrower.pause();
    await cluster.advance(60, 10);
    await this.#update(name);
    await fillLog(cluster, LOG_BYTES_MAX);
    for (const { toBorrower } of this.#borrowers) toBorrower.resume();
  }

  async #demote(name: string): Promise<void> {
    const cluster = this.#cluster;
    this.#heal();
    const leader = cluster.node(cluster.leaderId);
    const id = leader.nodeId % 3 + 1;
    // The leader rejects the change if the third node has not responded recently.
    await cluster.finish(leader.changeMember(id, { role: "spare" }, timeoutMs)).catch(ignoreNodeError);
    await this.#update(name);
    await cluster.advance(300, 10);
    await cluster.finish(leader.changeMember(id, { role: "voter" }, timeoutMs));
  }

  async #update(name: string): Promise<void> {
    const { rows } = this.#state;
    const [value, step] = [++this.#lastValue, this.#random.integer(1, 3)];
    const { index } = await this.#cluster.execute(`UPDATE t SET v = ${value} WHERE id % ${step} = 0`, name);
    this.#record(index, { [name]: rows[name]!.map((old, at) => (at + 1) % step === 0 ? value : old) });
  }

  #sleep(delayMs: Milliseconds): Promise<void> {
    return new Promise((resolve) => this.#cluster.network.clock.after(delayMs, resolve));
  }

  async #recall(borrower: ViewBorrower): Promise<void> {
    while (!this.#isOver) await this.#sleep(1_000).then(() => borrower.recall());
  }

  async #read(borrower: ViewBorrower): Promise<void> {
    const [random, { clock }] = [this.#random, this.#cluster.network];
    while (!this.#isOver) {
      await this.#sleep(random.integer(1, 60));
      const [database, level] = [
        random.pick(NAMES),
        random.pick(["stale", "index", "linearizable"] as const),
      ];
      const first = random.integer(1, ROW_COUNT);
      const last = random.integer(first, ROW_COUNT);
      const maxAgeMs = level === "stale" && random.chance(0.3) ? random.integer(0, 2_000) : Infinity;
      const acknowledged = this.#state.index;
      const least = Math.max(borrower.store.publishedIndex, level === "stale" ? 0 : acknowledged);
      const query = { database, parameters: [first, last], timeoutMs: 300 };
      const result = await borrower.start({ ...query, level, index: acknowledged, maxAgeMs });
      if (result === undefined) {
        await borrower.runOnNode(query).catch(ignoreNodeError);
        continue;
      }
      const [most, endMs] = [borrower.store.publishedIndex, clock.nowMs()];
      const { values, index, ageMs } = result;
      this.#checks.push(() => {
        const facts = JSON.stringify({ database, level, least, most, endMs, ...result });
        ok(least <= index && index <= most && ageMs <= maxAgeMs, facts);
        const { rows } = this.#states.findLast((state) => state.index <= index)!;
        deepStrictEqual(values, rows[database]?.slice(first - 1, last), facts);
        const missedMs = this.#states.find((state) => state.index > index)?.acknowledgedMs ?? Infinity;
        ok(level === "linearizable" || endMs - missedMs <= ageMs, facts);
      });
    }
  }
}

function ignoreNodeError(error: unknown): void {
  if (!(error instanceof NodeError)) throw error;
}

for (let seed = FIRST_SEED; seed < FIRST_SEED + SEED_COUNT; seed++) {
  Deno.test(`borrowed reads match the model under random changes and pipe delays (seed ${seed})`, async () => {
    const cluster = await NodeCluster.start(3, { logBytesMax: LOG_BYTES_MAX }, seed);
    await new Run(cluster, new SeededRandom(seed)).run();
    await cluster.close();
  });
}

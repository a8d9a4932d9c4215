import { deepStrictEqual, ok } from "node:assert/strict";
import { NodeCluster } from "../support/node_cluster.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { NodeError } from "../../core/base/errors.ts";
import { rotating } from "../support/rotation.ts";

const IDS = [1, 2, 3];
const READ = "SELECT value FROM counter";

/**
 * Clients increment a counter without idempotency keys during power failures, partitions and leadership
 * transfers. Each outcome (committed, failed or unknown) constrains the counter's possible values.
 */
class History {
  readonly #cluster: NodeCluster;
  readonly #random: SeededRandom;
  readonly #open = new Set<Promise<void>>();
  #done = 0;
  #unknown = 0;
  #cut: number | undefined;
  readonly #counts: Record<string, number> = {};

  constructor(cluster: NodeCluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
  }

  async run(steps: number): Promise<string> {
    const cluster = this.#cluster;
    await cluster.finish(cluster.write(1, "CREATE TABLE counter (value INTEGER)"));
    await cluster.finish(cluster.write(1, "CREATE TABLE filler (id INTEGER PRIMARY KEY, bytes BLOB)"));
    await cluster.finish(cluster.write(1, "INSERT INTO counter VALUES (0)"));
    for (let i = 0; i < steps; i++) {
      await this.#step();
      await cluster.advance(this.#random.integer(0, 60));
    }
    this.#heal();
    await cluster.finish(Promise.all(this.#open));
    await cluster.until(() => cluster.members.every(({ node }) => node.isReady()));
    for (const id of IDS) await this.#read(id);
    await cluster.finish(Promise.all(this.#open));
    await this.#sameBytes();
    return JSON.stringify(this.#counts);
  }

  async #step(): Promise<void> {
    const id = this.#random.pick(IDS);
    const draw = this.#random.next();
    if (draw < 0.6) this.#write(id);
    else if (draw < 0.8) void this.#read(id);
    else if (draw < 0.86) await this.#cluster.restart(id);
    else if (draw < 0.9) this.#partition(id);
    else if (draw < 0.95) this.#heal();
    else this.#cluster.node(id).transferLeadership(undefined, 2_000).catch(() => {});
  }

  /** Tracks a request. If its node loses power, no response arrives, and the outcome counts as unknown. */
  #ask(id: number, response: Promise<void>): void {
    const { node } = this.#cluster.member(id);
    const isGone = () => this.#cluster.node(id) !== node;
    let hasResponded = false;
    const settled = response.finally(() => (hasResponded = true));
    const lost = this.#cluster.until(() => hasResponded || isGone());
    const asked = Promise.race([settled, lost]).then(() => {
      if (!hasResponded) this.#unknown++;
    }).finally(() => this.#open.delete(asked));
    this.#open.add(asked);
  }

  #write(id: number): void {
    const timeoutMs = this.#random.integer(50, 3_000);
    const size = this.#random.integer(0, 3_000);
    const written = this.#cluster.write(id, "", {
      kind: "batch",
      timeoutMs,
      statements: [
        { sql: "UPDATE counter SET value = value + 1", parameters: [] },
        { sql: `INSERT INTO filler (bytes) VALUES (zeroblob(${size}))`, parameters: [] },
        { sql: "DELETE FROM filler WHERE id % 5 = 0", parameters: [] },
      ],
    });
    this.#ask(
      id,
      written.then(() => {
        this.#done++;
        this.#count("done");
      }, (error) => {
        if (!(error instanceof NodeError)) throw error;
        if (error.mayHaveCommitted) this.#unknown++;
        this.#count(error.code);
      }),
    );
  }

  async #read(id: number): Promise<void> {
    const least = this.#done;
    const asked = this.#open.size;
    const before = this.#done + this.#unknown;
    try {
      const [[value]] = await this.#cluster.rows(id, READ, { timeoutMs: 2_000 }) as [[number]];
      ok(
        value >= least,
        `a linearizable read returned ${value}, but ${least} increments had been acknowledged`,
      );
      const most = before + asked + this.#done + this.#unknown;
      ok(value <= most, `a read returned ${value}, but only ${most} increments were requested`);
      this.#count("read");
    } catch (error) {
      if (!(error instanceof NodeError)) throw error;
      this.#count(`read ${error.code}`);
    }
  }

  #partition(id: number): void {
    this.#heal();
    this.#cut = id;
    this.#cluster.network.partition([id], IDS.filter((other) => other !== id));
  }

  #heal(): void {
    if (this.#cut === undefined) return;
    this.#cluster.network.partition([this.#cut], IDS.filter((other) => other !== this.#cut), false);
    this.#cut = undefined;
  }

  async #sameBytes(): Promise<void> {
    const cluster = this.#cluster;
    const final = await cluster.rows(1, READ) as [[number]];
    ok(
      final[0][0] >= this.#done && final[0][0] <= this.#done + this.#unknown,
      `${final} of ${this.#done} done`,
    );
    const files: Uint8Array[] = [];
    for (const id of IDS) {
      const parts: number[] = [];
      const { chunks } = await cluster.finish(cluster.node(id).backup("main", 10_000));
      for await (const chunk of chunks) for (const byte of chunk) parts.push(byte);
      files.push(Uint8Array.from(parts));
      deepStrictEqual(await cluster.rows(id, "PRAGMA integrity_check"), [["ok"]]);
    }
    deepStrictEqual(files[1], files[0]);
    deepStrictEqual(files[2], files[0]);
  }

  #count(what: string): void {
    this.#counts[what] = (this.#counts[what] ?? 0) + 1;
  }
}

Deno.test("acknowledged writes apply exactly once despite power failures, partitions and leadership transfers (promises 1, 4, 5)", async () => {
  const only = Deno.env.get("WALRAFT_TEST_SEED");
  const seeds = only === undefined ? rotating("node histories", [1, 2, 3, 4, 5, 6], 2) : [Number(only)];
  for (const seed of seeds) {
    try {
      const cluster = await NodeCluster.start(3, { checkpointBytes: 30_000 }, seed);
      const counts = await new History(cluster, new SeededRandom(seed)).run(150);
      if (only !== undefined) console.log(counts);
      await cluster.close();
    } catch (error) {
      throw new Error(`Seed ${seed} (set WALRAFT_TEST_SEED to reproduce)`, { cause: error });
    }
  }
});

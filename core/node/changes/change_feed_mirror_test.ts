/** Mirrors a database into native SQLite through the client, the HTTP API and the change feed. */
import { deepStrictEqual, ok } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import type { Database } from "../../../net/client/mod.ts";
import { randomWrite, schemaChange, WORKLOAD_SCHEMA } from "../../../tests/support/change_workload.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { FeedMirror } from "../../../tests/support/feed_mirror.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";

/** Set the environment variable to try other seeds. */
const SEED = Number(Deno.env.get("SEED") ?? 1);

/** A program that stores its position, and often stops in the middle of a response. */
class Follower {
  readonly mirror = new FeedMirror();
  changeCount = 0;
  #position = "0";

  constructor(readonly db: Database, readonly random: SeededRandom) {}

  /** Catches up and checks the mirror. Returns the reasons for any resets. */
  async catchUp(onStop: () => Promise<void> = () => Promise.resolve()): Promise<string[]> {
    const { db, mirror, random } = this;
    const resets: string[] = [];
    for (let left = 0; left === 0;) {
      left = random.pick([1, 20, 1e9, 1e9]);
      const options = { after: this.#position, follow: false, limit: random.pick([30, 1_000]) };
      for await (const change of db.changes({ ...options, integers: "bigint" })) {
        if (change.op === "reset") {
          resets.push(change.reason);
          await mirror.load(db, change.index);
        } else mirror.apply(change);
        this.changeCount++;
        this.#position = change.position;
        if (--left === 0) break;
      }
      if (left === 0) await onStop();
    }
    await mirror.check(db, db.lastIndex);
    return resets;
  }
}

function emptyFile(pragmas: string): Uint8Array {
  const path = Deno.makeTempFileSync();
  const made = new DatabaseSync(path);
  made.exec(`PRAGMA synchronous = off; ${pragmas}; ${WORKLOAD_SCHEMA.join(";")}`);
  made.close();
  const bytes = Deno.readFileSync(path);
  Deno.removeSync(path);
  return bytes;
}

const FORMATS = [
  "PRAGMA page_size = 512",
  "PRAGMA page_size = 512; PRAGMA auto_vacuum = full; PRAGMA encoding = 'UTF-16le'",
  "PRAGMA page_size = 1024; PRAGMA auto_vacuum = incremental; PRAGMA encoding = 'UTF-16be'",
  "PRAGMA page_size = 65536",
];

for (const [at, pragmas] of FORMATS.entries()) {
  Deno.test(`the change feed mirrors random writes with ${pragmas}`, async () => {
    const random = new SeededRandom(100 * SEED + at);
    const cluster = await NodeCluster.start(1);
    const { db } = new ClientCluster(cluster);
    const follower = new Follower(db, random);
    const write = async (count: number) =>
      void await db.batch(Array.from({ length: count }, () => randomWrite(random)));
    await cluster.finish(db.restore(emptyFile(pragmas)));
    await cluster.finish(follower.mirror.load(db, db.lastIndex, false));
    await cluster.finish(write(25));
    for (let round = 0; round < 10; round++) {
      await cluster.finish(write(random.pick([1, 1, 2, 6])));
      deepStrictEqual(await cluster.finish(follower.catchUp()), []);
    }
    ok(follower.changeCount > 50);
    follower.mirror.close();
    await cluster.close();
  });
}

Deno.test("a mirror is reset only by table changes and rollbacks, not by failovers or VACUUM", async () => {
  const random = new SeededRandom(SEED);
  const cluster = await NodeCluster.start(3);
  const fixture = new ClientCluster(cluster);
  const { db } = fixture;
  const follower = new Follower(db, random);
  const run = (sql: string) => cluster.finish(db.execute(sql));
  await cluster.finish(db.batch(WORKLOAD_SCHEMA));
  await cluster.finish(follower.mirror.load(db, db.lastIndex, false));
  let schemaCount = 0;
  /** Each event returns the reset that it must cause. */
  const events: (() => Promise<string | void>)[] = [
    async () => void await run("VACUUM"),
    async () => void await run(`CREATE INDEX i${db.lastIndex} ON keyless (k)`),
    async () => void await cluster.finish(db.jobs.add("creates a system table", {})),
    async () => void await cluster.finish(db.checkpoint()),
    async () => await run(schemaChange(random, schemaCount++)).then(() => "schema"),
    async () => {
      const asOf = db.lastIndex;
      await run("DELETE FROM plain");
      await cluster.finish(db.rollback({ asOf }));
      return "replaced";
    },
  ];
  for (let round = 0; round < 2 * events.length; round++) {
    for (let i = random.integer(1, 4); i > 0; i--) await run(randomWrite(random));
    const reset = await events[round % events.length]!();
    await run(randomWrite(random));
    // Kill a node while the follower is in the middle of a difference, or else after it has caught up.
    const victim = random.chance(0.7) ? cluster.leader! : random.pick(cluster.members);
    let isDue = round % 5 < 3;
    const kill = (): Promise<void> => {
      if (isDue) fixture.kill(victim);
      isDue = false;
      return Promise.resolve();
    };
    deepStrictEqual(await cluster.finish(follower.catchUp(kill)), reset === undefined ? [] : [reset]);
    await kill();
    if (round % 5 >= 3) continue;
    await run(randomWrite(random));
    await cluster.boot(victim.id);
    fixture.serve(victim);
  }
  ok(follower.changeCount > 50);
  follower.mirror.close();
  await cluster.close();
});

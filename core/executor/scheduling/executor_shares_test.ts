import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { Database } from "../../pages/database.ts";
import { ExecutorShares, type SharedQuery } from "./executor_shares.ts";

const MAIN = new Database(1, "main", 512, true);

/** Runs queries that finish only when the test ends them. */
class Bench {
  readonly shares = new ExecutorShares(5);
  readonly running: string[] = [];
  readonly #ends = new Map<string, () => void>();

  run(
    name: string,
    percent: number,
    { database = MAIN, ...query }: Partial<SharedQuery> & { database?: Database } = {},
  ) {
    return this.shares.run(database, percent, { deadlineMs: 1_000, ...query }, () => {
      this.running.push(name);
      return new Promise<string>((resolve) => this.#ends.set(name, () => resolve(name)));
    });
  }

  /** Ends a query and waits until the next one has started. */
  async end(name: string): Promise<void> {
    this.running.splice(this.running.indexOf(name), 1);
    this.#ends.get(name)?.();
    await turns();
  }
}

async function turns(): Promise<void> {
  for (let i = 0; i < 10; i++) await Promise.resolve();
}

Deno.test("ExecutorShares limits a database's concurrent queries, keeps their order, and does not delay other databases", async () => {
  const bench = new Bench();
  const responses = ["a", "b", "c", "d"].map((name) => bench.run(name, 40));
  const other = bench.run("other", 40, { database: new Database(2, "other", 512, true) });
  await turns();
  deepStrictEqual(bench.running, ["a", "b", "other"]);
  await bench.end("b");
  deepStrictEqual(bench.running, ["a", "other", "c"]);
  for (const name of ["a", "c", "d", "other"]) await bench.end(name);
  deepStrictEqual(await Promise.all([...responses, other]), ["a", "b", "c", "d", "other"]);
});

Deno.test("ExecutorShares applies a changed share to queries that are already waiting", async () => {
  const bench = new Bench();
  const responses = ["a", "b", "c"].map((name) => bench.run(name, 1));
  await turns();
  deepStrictEqual(bench.running, ["a"]);
  responses.push(bench.run("d", 60));
  await turns();
  deepStrictEqual(bench.running, ["a", "b", "c"]);
  responses.push(bench.run("e", 1));
  for (const name of ["a", "b"]) await bench.end(name);
  deepStrictEqual(bench.running, ["c"]);
  for (const name of ["c", "d", "e"]) await bench.end(name);
  strictEqual((await Promise.all(responses)).length, 5);
});

Deno.test("ExecutorShares reports the quota when a query times out, and skips cancelled queries", async () => {
  const bench = new Bench();
  const first = bench.run("first", 1);
  const late = bench.run("late", 1, { deadlineMs: 100 });
  const caller = new AbortController();
  const givenUp = bench.run("given up", 1, { signal: caller.signal });
  const last = bench.run("last", 1);
  await turns();
  const isLate = rejects(late, {
    code: "timeout",
    details: { limit: { name: "executor_percent", value: 1 } },
  });
  bench.shares.rejectLate(100);
  await isLate;
  const isGivenUp = rejects(givenUp, { code: "cancelled" });
  caller.abort();
  await isGivenUp;
  await bench.end("first");
  deepStrictEqual(bench.running, ["last"]);
  await bench.end("last");
  deepStrictEqual(await Promise.all([first, last]), ["first", "last"]);
});

Deno.test("ExecutorShares queues up to 1,024 queries per database", async () => {
  const bench = new Bench();
  const responses = Array.from({ length: 1_025 }, (_, i) => bench.run(`${i}`, 1));
  await rejects(bench.run("one more", 1), {
    code: "queue_full",
    details: { limit: { name: "executor_percent", value: 1 } },
  });
  for (let i = 0; i < responses.length; i++) await bench.end(`${i}`);
  await Promise.all(responses);
});

/** A write load for tests that kill nodes, and the check that the cluster kept what it acknowledged. */
import { deepStrictEqual, fail, ok, strictEqual } from "node:assert/strict";
import { eventually, type NodeProcess, type ProcessCluster } from "./process_cluster.ts";

export const WRITERS_TABLE = "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)";

interface Tally {
  readonly acknowledged: Set<string>;
  readonly rejected: Set<string>;
  readonly unknown: Set<string>;
}

/** Inserts unique values into `WRITERS_TABLE` through all nodes until stopped, and records the outcome of each write. */
export class Writers {
  readonly tally: Tally = { acknowledged: new Set(), rejected: new Set(), unknown: new Set() };
  readonly #running: Promise<void>[] = [];
  #stopped = false;

  constructor(cluster: ProcessCluster, count: number) {
    for (let i = 0; i < count; i++) this.#running.push(this.#run(cluster, i));
  }

  async #run(cluster: ProcessCluster, writer: number): Promise<void> {
    for (let i = 0; !this.#stopped; i++) {
      const value = `${writer}-${i}`;
      const running = cluster.running;
      const node = running[(writer + i) % running.length] as NodeProcess;
      try {
        const { status, body } = await node.request("POST", "/v1/databases/main/execute", {
          sql: "INSERT INTO t (v) VALUES (?1)",
          params: [value],
          timeout_ms: 10_000,
        });
        if (status === 200) this.tally.acknowledged.add(value);
        else if (body.error.may_have_committed) this.tally.unknown.add(value);
        else this.tally.rejected.add(value);
      } catch {
        this.tally.unknown.add(value);
      }
    }
  }

  async acknowledgedReaches(count: number): Promise<void> {
    const target = this.tally.acknowledged.size + count;
    await eventually(
      `${count} more writes are acknowledged`,
      () => Promise.resolve(this.tally.acknowledged.size >= target),
    );
  }

  async stop(): Promise<Tally> {
    this.#stopped = true;
    await Promise.all(this.#running);
    return this.tally;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }
}

/**
 * Checks that acknowledged writes exist exactly once, rejected writes are absent, and all nodes have
 * identical bytes.
 */
export async function checkWrites(cluster: ProcessCluster, tally: Tally): Promise<void> {
  const files: Uint8Array[] = [];
  for (const node of cluster.running) {
    const read = await node.query("SELECT v, count(*) AS n FROM t GROUP BY v");
    strictEqual(read.status, 200, JSON.stringify(read.body));
    const counts = new Map<string, number>(read.body.rows);
    for (const value of tally.acknowledged) {
      if (counts.get(value) !== 1) {
        fail(`${value} was acknowledged; ${node.name} has it ${counts.get(value) ?? 0} times`);
      }
    }
    for (const value of tally.rejected) {
      ok(!counts.has(value), `${value} was rejected, but ${node.name} has it`);
    }
    for (const [value, count] of counts) {
      ok(count === 1, `${value} appears ${count} times`);
      ok(tally.acknowledged.has(value) || tally.unknown.has(value), `${value} was never written`);
    }
    files.push(await node.backup());
  }
  for (const file of files) {
    deepStrictEqual(Buffer.compare(file, files[0]!), 0, "same bytes at the same index");
  }
}

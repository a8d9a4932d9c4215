/** The crash test's workload: several connections that keep running during faults and pause only for checks. */
import { connect } from "../../net/client/client.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { CrashConnection, DATABASES } from "./crash_connection.ts";
import { ACCOUNT_COUNT, ACCOUNT_START, COUNTERS, type CrashModel } from "./crash_model.ts";

interface Waiter {
  readonly target: number;
  readonly resolve: () => void;
}

/**
 * The maximum time to wait for a round's writes to be acknowledged. Killed nodes are always restarted, so a
 * longer wait is a failure.
 */
const PROGRESS_MS_MAX = 60_000;

const SCHEMA: readonly string[] = [
  "CREATE TABLE item (seq INTEGER PRIMARY KEY, grp INTEGER NOT NULL, place INTEGER NOT NULL, value TEXT NOT NULL)",
  // The index is not unique, so that a duplicated row is detected instead of rejected.
  "CREATE INDEX item_by_group ON item (grp, place)",
  "CREATE TABLE counter (name TEXT PRIMARY KEY, n INTEGER NOT NULL)",
  "CREATE TABLE account (id INTEGER PRIMARY KEY, amount INTEGER NOT NULL)",
  "CREATE TABLE bulk (id INTEGER PRIMARY KEY, value BLOB NOT NULL)",
  "INSERT INTO bulk VALUES (1, zeroblob(0))",
  ...COUNTERS.map((name) => `INSERT INTO counter VALUES ('${name}', 0)`),
  ...Array.from(
    { length: ACCOUNT_COUNT },
    (_, i) => `INSERT INTO account VALUES (${i + 1}, ${ACCOUNT_START})`,
  ),
];

export class CrashLoad {
  readonly #urls: readonly string[];
  readonly #connections: readonly CrashConnection[];
  #running: Promise<void>[] = [];
  #paused = true;
  readonly #waiters = new Set<Waiter>();
  readonly #failed = Promise.withResolvers<never>();
  readonly #stop = new AbortController();
  /** Writes acknowledged so far. */
  acknowledged = 0;

  constructor(urls: readonly string[], model: CrashModel, random: SeededRandom, connectionCount: number) {
    this.#urls = urls;
    this.#connections = Array.from(
      { length: connectionCount },
      (_, number) =>
        new CrashConnection({
          number,
          urls,
          model,
          random: random.fork(),
          signal: this.#stop.signal,
          onAcknowledged: () => this.#onAcknowledged(),
        }),
    );
    // Avoids an unhandled rejection if a failure occurs while nothing awaits this promise.
    this.#failed.promise.catch(() => {});
  }

  get readCount(): number {
    return this.#connections.reduce((sum, { readCount }) => sum + readCount, 0);
  }

  get replayCount(): number {
    return this.#connections.reduce((sum, { replayCount }) => sum + replayCount, 0);
  }

  async createTables(): Promise<void> {
    const client = connect(this.#urls);
    for (const name of DATABASES) await client.database(name).batch(SCHEMA);
  }

  /** Grows the Raft log by about `megabytes`, while each database grows by only one megabyte. */
  async growLog(megabytes: number): Promise<void> {
    const client = connect(this.#urls);
    for (let i = 0; i < megabytes; i++) {
      const name = DATABASES[i % DATABASES.length] as string;
      await this.guard(client.database(name).execute("UPDATE bulk SET value = randomblob(1000000)"));
    }
  }

  resume(): void {
    this.#paused = false;
    this.#running = this.#connections.map((connection) => this.#run(connection));
  }

  /**
   * Resolves when no request is in flight.
   * @throws the first violation that a connection found
   */
  async pause(): Promise<void> {
    this.#paused = true;
    await this.guard(Promise.all(this.#running));
  }

  /** Aborts all requests immediately and ignores their errors. */
  async stop(): Promise<void> {
    this.#paused = true;
    this.#stop.abort();
    await Promise.all(this.#running);
  }

  /** Rejects all current and future waits with this error. */
  fail(error: unknown): void {
    this.#paused = true;
    this.#failed.reject(error);
  }

  /** Awaits the promise, but rejects as soon as any connection fails. */
  guard<T>(promise: Promise<T>): Promise<T> {
    return Promise.race([promise, this.#failed.promise]);
  }

  /**
   * Resolves after `count` more writes are acknowledged.
   * @param or an optional promise. If this promise resolves first, the wait ends early and returns the
   * promise's value.
   */
  async moreAcknowledged<T = never>(count: number, or?: Promise<T>): Promise<T | undefined> {
    const target = this.acknowledged + count;
    const reached = Promise.withResolvers<undefined>();
    const waiter: Waiter = { target, resolve: () => reached.resolve(undefined) };
    if (count === 0) waiter.resolve();
    this.#waiters.add(waiter);
    const timer = setTimeout(() => {
      const still = target - this.acknowledged;
      this.fail(
        new Error(
          `The cluster is unavailable: ${still} of ${count} writes missing after ${PROGRESS_MS_MAX} ms`,
        ),
      );
    }, PROGRESS_MS_MAX);
    try {
      return await this.guard(Promise.race(or === undefined ? [reached.promise] : [reached.promise, or]));
    } finally {
      clearTimeout(timer);
      this.#waiters.delete(waiter);
    }
  }

  async #run(connection: CrashConnection): Promise<void> {
    try {
      while (!this.#paused) await connection.step();
    } catch (error) {
      this.fail(error);
    }
  }

  #onAcknowledged(): void {
    this.acknowledged++;
    for (const { target, resolve } of this.#waiters) if (target <= this.acknowledged) resolve();
  }
}

import { NodeError } from "../../core/base/errors.ts";
import type { LogIndex } from "../../core/base/ids.ts";
import { toRows } from "../../core/base/settings.ts";
import type { LiveUpdate } from "../../core/service/live.ts";
import type { SeededRandom } from "../support/seeded_random.ts";
import { queryPages } from "./database_bytes.ts";
import type { History } from "./history.ts";
import type { LogModel, State } from "./log_model.ts";
import { CHANGING } from "./past_client.ts";
import type { Machine, SimCluster } from "./sim_cluster.ts";
import { hasPast, type Plan } from "./swarm.ts";
import { DATABASES } from "./workload.ts";

const LIST = "SELECT item FROM list ORDER BY id";
const SCHEMA = "SELECT name FROM sqlite_schema ORDER BY name";
const BLOBS = "SELECT length(x) FROM blobs ORDER BY rowid";
const TABLE_QUERIES = [
  LIST,
  `${LIST} DESC LIMIT 2`,
  "SELECT value FROM kv WHERE key = 'k1'",
  "SELECT count(*), sum(length(filler)), (SELECT max(item) FROM once) FROM groups",
];
const QUERIES = [...TABLE_QUERIES, SCHEMA, BLOBS];

const SUBSCRIBER_COUNT = 12;
/** The probabilities, per step, that a subscriber connects or moves to another node. */
const CHANCE = { connect: 0.05, move: 0.002 };
/** The errors that faults and cancellation can cause, apart from those that are safe to retry. */
const FAULT_CODES: ReadonlySet<string> = new Set(["engine_failed", "statement_timeout", "cancelled"]);

interface Subscriber {
  readonly database: string;
  readonly sql: string;
  /** The latest update's index and hash, which the subscriber sends when it reconnects. */
  index: LogIndex;
  hash: string | undefined;
  /** The latest result as JSON, or undefined after the query failed. */
  rows: string | undefined;
  connection: { readonly machine: Machine; readonly life: number; readonly stop: () => void } | undefined;
}

/**
 * Clients that stay subscribed to live queries and reconnect to random nodes. Every update is compared with
 * the result that native SQLite computes from the model's pages at the same index.
 */
export class LiveClients {
  readonly #cluster: SimCluster;
  readonly #history: History;
  readonly #model: LogModel;
  readonly #random: SeededRandom;
  readonly #subscribers: readonly Subscriber[];
  /** The results of `QUERIES` as JSON. A query that fails has no result. */
  readonly #results = new WeakMap<State, readonly (string | undefined)[]>();
  #failure: Error | undefined;
  #isEnding = false;
  /** The index by which the tables existed. A node that has not reached it may report them as missing. */
  readonly #readyIndex: LogIndex;

  constructor(cluster: SimCluster, history: History, model: LogModel, random: SeededRandom, plan: Plan) {
    this.#cluster = cluster;
    this.#history = history;
    this.#model = model;
    this.#readyIndex = model.index;
    this.#random = random;
    this.#subscribers = Array.from({ length: SUBSCRIBER_COUNT }, () => {
      const [database, sql] = random.pick(targetsOf(plan));
      return { database, sql, index: 0, hash: undefined, rows: undefined, connection: undefined };
    });
  }

  /** Stops voluntary reconnects, which would hide a missed update. */
  end(): void {
    this.#isEnding = true;
  }

  step(): void {
    if (this.#failure !== undefined) throw this.#failure;
    const { up } = this.#cluster;
    for (const subscriber of this.#subscribers) {
      const { connection } = subscriber;
      if (connection === undefined) {
        if (up.length > 0 && this.#random.chance(CHANCE.connect)) {
          this.#connect(subscriber, this.#random.pick(up));
        }
      } else if (connection.machine.life !== connection.life) {
        subscriber.connection = undefined;
      } else if (!this.#isEnding && this.#random.chance(CHANCE.move)) {
        connection.stop();
        subscriber.connection = undefined;
      }
    }
  }

  /** Describes the subscribers that lack the latest committed result, or the error that replaces it. */
  get outdated(): string[] {
    return this.#subscribers.filter((each) => each.rows !== this.#expected(each, this.#model.index)).map((
      { database, sql, index },
    ) => `the live query "${sql}" on ${database} is still at index ${index}`);
  }

  #connect(subscriber: Subscriber, machine: Machine): void {
    const { database, sql, index, hash } = subscriber;
    const { life } = machine;
    const isEarly =
      Math.max(index, machine.node!.member.group.options.store.publishedIndex) < this.#readyIndex;
    const options = { level: "index", timeoutMs: 3_000, format: "json", rowShape: "arrays" } as const;
    const stop = machine.node!.live({ database, sql, parameters: [], index, hash, ...options }, (update) => {
      if (machine.life !== life || machine.disk.isDown || machine.fatal !== undefined) return;
      if (update instanceof NodeError) this.#onError(subscriber, update, isEarly);
      else this.#onUpdate(subscriber, update, machine);
    });
    subscriber.connection = { machine, life, stop };
  }

  #onError(subscriber: Subscriber, error: NodeError, isEarly: boolean): void {
    const { database, sql, index } = subscriber;
    subscriber.connection = undefined;
    if (error.retry !== "safe") subscriber.rows = subscriber.hash = undefined;
    this.#history.count(`live ${error.code}`);
    if (error.retry === "safe" || FAULT_CODES.has(error.code)) return;
    const mayBeMissing = isEarly || !DATABASES.some((name) => name === database);
    if (mayBeMissing && (error.code === "database_not_found" || error.code === "sql_error")) return;
    this.#failure ??= new Error(
      `The live query "${sql}" on ${database} failed after index ${index}: ${error}`,
    );
  }

  #onUpdate(subscriber: Subscriber, { index, hash, result }: LiveUpdate, { slot }: Machine): void {
    const what = `The live query "${subscriber.sql}" on ${subscriber.database} at machine ${slot}`;
    if (index < subscriber.index) {
      this.#failure ??= new Error(`${what} went back from index ${subscriber.index} to ${index}`);
    }
    this.#history.count(result === undefined ? "live result unchanged" : "live result");
    const rows = result === undefined ? subscriber.rows : JSON.stringify(toRows(result.bytes));
    Object.assign(subscriber, { index, hash, rows });
    this.#model.check(index, () => {
      const expected = this.#expected(subscriber, index);
      if (rows !== expected) throw new Error(`${what} returned ${rows} at index ${index}, not ${expected}`);
    });
  }

  #expected({ database, sql }: Subscriber, index: LogIndex): string | undefined {
    const state = this.#model.stateAt(database, index);
    if (state?.pages === undefined) return undefined;
    if (!this.#results.has(state)) this.#results.set(state, queryPages(state.pages, QUERIES));
    return this.#results.get(state)![QUERIES.indexOf(sql)];
  }
}

/** Returns pairs of a database and a query. Databases that are replaced or dropped are included if the run has them. */
function targetsOf(plan: Plan): (readonly [database: string, sql: string])[] {
  const pairs = (names: readonly string[], queries: readonly string[]) =>
    names.flatMap((name) => queries.map((sql) => [name, sql] as const));
  return [
    ...pairs(DATABASES, TABLE_QUERIES),
    ...pairs(hasPast(plan) ? CHANGING : [], [SCHEMA, BLOBS]),
    ...pairs(plan.operations.restore > 0 ? ["copy"] : [], [LIST]),
    ...pairs(plan.operations.drop_and_create > 0 ? ["c"] : [], [SCHEMA]),
  ];
}

/** The applications and the operator in a simulated fleet. They follow redirects, as the real client does. */
import { NodeError } from "../../core/base/errors.ts";
import { AS_ROWS, toRows } from "../../core/base/settings.ts";
import { sleep } from "../../core/base/async/sleep.ts";
import { withFleetRouting } from "../../core/node/fleet/fleet_routing.ts";
import type { NodeService } from "../../core/service/node_service.ts";
import { moveDatabase, PagesDiffer, type RunStep } from "../../net/cli/fleet/move_database.ts";
import type { SeededRandom } from "../support/seeded_random.ts";
import { Clients, Lost } from "./clients.ts";
import type { SimCluster } from "./sim_cluster.ts";

export const FLEET_DATABASES = ["one", "two", "Two"];

const OPTIONS = { timeoutMs: 3_000, ...AS_ROWS } as const;
const SCHEMA = ["CREATE TABLE list (id INTEGER PRIMARY KEY, item)", "CREATE TABLE ballast (bytes)"];
/** These make a database grow and shrink between the rounds of a move. */
const RESIZES = [
  "INSERT INTO ballast VALUES (randomblob(30000))",
  "INSERT INTO ballast VALUES (randomblob(9000))",
  "DELETE FROM ballast",
  "VACUUM",
];
const STEP_ATTEMPTS_MAX = 8;
const SQLITE_ABORT_ROLLBACK = 516;

class Abandoned extends Error {}

/** What the clients know about one database. */
interface Known {
  readonly acknowledged: Set<number>;
  /** The items of requests that were reported to have had no effect. */
  readonly rejected: Set<number>;
  /** The longest list that any read has returned. */
  longest: readonly number[];
}

export class FleetClients {
  readonly connections = new Clients();
  readonly #clusters: ReadonlyMap<string, SimCluster>;
  readonly #random: SeededRandom;
  readonly #count: (what: string) => void;
  readonly #known = new Map<string, Known>();
  #lastNumber = 0;
  /** Whether a mover may stop at any step, or lose a response. */
  areMoversFlaky = false;
  /** Called as a mover sends a step. */
  onStep: (cluster: string, step: string) => void = () => {};

  constructor(
    clusters: ReadonlyMap<string, SimCluster>,
    random: SeededRandom,
    count: (what: string) => void,
  ) {
    this.#clusters = clusters;
    this.#random = random;
    this.#count = count;
  }

  /** Sends a request to a random node of a cluster. */
  ask<T>(cluster: string, request: (service: NodeService) => T | Promise<T>): Promise<T> {
    const machine = this.#random.pick(this.#clusters.get(cluster)!.machines);
    return this.connections.ask(machine, async (node) => await request(withFleetRouting(node)));
  }

  async create(cluster: string, database: string): Promise<void> {
    this.#known.set(database, { acknowledged: new Set(), rejected: new Set(), longest: [] });
    await this.ask(cluster, (service) => service.write(writeOf(database, SCHEMA)));
  }

  /** Runs one random operation. It rejects only if a guarantee was violated. */
  async operate(): Promise<void> {
    const database = this.#random.pick(FLEET_DATABASES);
    const resize = writeOf(database, [this.#random.pick(RESIZES)]);
    const [name, operation] = this.#random.pick<[string, () => Promise<unknown>]>([
      ["keyed write", () => this.#appendWithKey(database)],
      ["write", () => this.#append(database)],
      ["transaction", () => this.#transact(database)],
      ["read", () => this.read(database)],
      ["resize", () => this.#follow((service) => service.write(resize))],
    ]);
    await operation().then(
      () => this.#count(`${name} ok`),
      (error) => this.#count(`${name} ${codeOf(error)}`),
    );
  }

  /** Starts at a random cluster. */
  async #follow<T>(request: (service: NodeService) => T | Promise<T>): Promise<T> {
    let cluster = this.#random.pick([...this.#clusters.keys()]);
    for (let hops = 0;; hops++) {
      try {
        return await this.ask(cluster, request);
      } catch (error) {
        if (codeOf(error) !== "database_moved" || hops === 4) throw error;
        cluster = (error as NodeError).details.cluster!;
        this.#count("redirect");
      }
    }
  }

  async #append(database: string): Promise<void> {
    const item = ++this.#lastNumber;
    await this.#record(
      database,
      item,
      this.#follow((service) => service.write(writeOf(database, [insertOf(item)]))),
    );
  }

  /** Sends the write twice, often to different owners. */
  async #appendWithKey(database: string): Promise<void> {
    const item = ++this.#lastNumber;
    const request = { ...writeOf(database, [insertOf(item)]), idempotencyKey: `${item}` };
    for (const pauseMs of [0, this.#random.integer(0, 600)]) {
      await this.#sleep(pauseMs);
      await this.#follow((service) => service.write(request)).then(
        () => this.#known.get(database)!.acknowledged.add(item),
        codeOf,
      );
    }
  }

  /** Reads the list, and appends to it. A serializable transaction finds its item right after the rows that it read. */
  async #transact(database: string): Promise<void> {
    const item = ++this.#lastNumber;
    const access = this.#random.pick(["write", "deferred"] as const);
    const pauseMs = this.#random.integer(0, 100);
    const commit = this.#follow(async (service) => {
      const transaction = await service.beginTransaction(database, { access, ...OPTIONS });
      try {
        const { bytes } = await transaction.run(
          { sql: "SELECT count(*) FROM list", parameters: [] },
          OPTIONS,
        );
        await this.#sleep(pauseMs);
        const sql = `INSERT INTO list VALUES (${toRows<[number]>(bytes)[0]![0] + 1}, ${item})`;
        await transaction.run({ sql, parameters: [] }, { ...OPTIONS, needsWriter: true });
        await transaction.commit(OPTIONS.timeoutMs);
      } finally {
        if (transaction.isOpen) await transaction.rollback().catch(() => {});
      }
    });
    await this.#record(database, item, commit);
  }

  async #record(database: string, item: number, response: Promise<unknown>): Promise<void> {
    const { acknowledged, rejected } = this.#known.get(database)!;
    try {
      await response;
      acknowledged.add(item);
    } catch (error) {
      if (error instanceof NodeError && !error.mayHaveCommitted) rejected.add(item);
      throw error;
    }
  }

  /** Reads the list, and checks that it has everything that was acknowledged or read before, once and in order. */
  async read(database: string, cluster?: string): Promise<void> {
    const known = this.#known.get(database)!;
    const [expected, earlier] = [[...known.acknowledged], known.longest];
    const query = (service: NodeService) =>
      service.query({
        database,
        sql: "SELECT item FROM list ORDER BY id",
        parameters: [],
        level: "linearizable",
        ...OPTIONS,
      });
    const { fields } = await (cluster === undefined ? this.#follow(query) : this.ask(cluster, query));
    const items = toRows<[number]>(fields.bytes).map(([item]) => item);
    const present = new Set(items);
    const fail = (problem: string): never => {
      throw new Error(`Database ${database} ${problem}`);
    };
    if (present.size < items.length) fail("has an item twice");
    for (const item of expected) if (!present.has(item)) fail(`lacks the acknowledged item ${item}`);
    for (const item of items) if (known.rejected.has(item)) fail(`has the rejected item ${item}`);
    if (items.length < earlier.length) fail("is shorter than in an earlier read");
    if (known.longest.some((item, at) => at < items.length && items[at] !== item)) fail("has two histories");
    if (items.length > known.longest.length) known.longest = items;
  }

  async requireIntact(database: string): Promise<void> {
    const request = {
      database,
      sql: "PRAGMA integrity_check",
      parameters: [],
      level: "linearizable",
      ...OPTIONS,
    } as const;
    const [row] = toRows<[string]>((await this.#follow((service) => service.query(request))).fields.bytes);
    if (row![0] !== "ok") throw new Error(`Database ${database} is malformed: ${row}`);
  }

  /** Tries once to move a database to another cluster. It rejects only if a guarantee was violated. */
  async move(name: string): Promise<void> {
    try {
      let from = this.#random.pick([...this.#clusters.keys()]);
      const location = await this.ask(from, (service) => service.locate(name, OPTIONS.timeoutMs));
      if (location.state === "away") from = location.cluster.name;
      const to = this.#random.pick([...this.#clusters.keys()].filter((each) => each !== from));
      const life = {
        stepsLeft: this.areMoversFlaky && this.#random.chance(0.25) ? this.#random.integer(1, 14) : Infinity,
      };
      const [source, target] = [this.steps(from, life), this.steps(to, life)];
      const copySettings = () => this.#sleep(this.#random.chance(0.03) ? 2_500 : 0);
      const { isMoved } = await moveDatabase({
        name,
        to,
        move: `${++this.#lastNumber}`,
        source,
        target,
        copySettings,
      });
      this.#count(isMoved ? "move ok" : "move aborted");
      if (!isMoved) return;
      const { epoch } = await source("settle", { name, abort: false });
      if ((await target("archive", { name })).done) await source("release", { name, epoch });
    } catch (error) {
      if (error instanceof PagesDiffer || /differs from the original/.test(`${error}`)) throw error;
      this.#count(error instanceof Abandoned ? "move abandoned" : `move ${codeOf(error)}`);
    }
  }

  /** Runs steps, and repeats those whose outcome is unknown. */
  steps(cluster: string, life = { stepsLeft: Infinity }): RunStep {
    return async (step, request) => {
      if (life.stepsLeft-- <= 0) throw new Abandoned();
      this.onStep(cluster, step);
      for (let attempt = 1;; attempt++) {
        const run = () => this.ask(cluster, (service) => service.fleetStep(step, request, OPTIONS.timeoutMs));
        try {
          const response = await run();
          if (!this.areMoversFlaky || !this.#random.chance(0.03)) return response;
          // A copy of the request is delayed in the network.
          this.#sleep(this.#random.integer(0, 1_000)).then(run).catch(() => {});
        } catch (error) {
          const isFinal = error instanceof NodeError &&
            !/leader|quorum|unknown|timeout|unavailable/.test(error.code);
          if (isFinal || attempt >= STEP_ATTEMPTS_MAX) throw error;
          await this.#sleep(200);
        }
      }
    };
  }

  #sleep(ms: number): Promise<void> {
    return sleep(this.#clusters.values().next().value!.clock, ms);
  }
}

/** The errors that faults and moves explain. In particular, a database is never missing or lost. */
const EXPECTED = new Set([
  "cancelled",
  "commit_unknown",
  "database_moved",
  "database_moving",
  "disk_full",
  "engine_failed",
  "fleet_unavailable",
  "index_not_reached",
  "no_leader",
  "no_quorum",
  "not_leader",
  "queue_full",
  "statement_timeout",
  "stopping",
  "timeout",
  "transaction_conflict",
  "view_expired",
]);

/** @throws the error unless it is expected */
export function codeOf(error: unknown): string {
  if (error instanceof Lost) return "lost";
  if (error instanceof NodeError && EXPECTED.has(error.code)) return error.code;
  if (error instanceof NodeError && error.details.sqlite_code === SQLITE_ABORT_ROLLBACK) return "rolled back";
  throw error;
}

function insertOf(item: number): string {
  return `INSERT INTO list (item) VALUES (${item})`;
}

function writeOf(database: string, texts: readonly string[]) {
  const statements = texts.map((sql) => ({ sql, parameters: [] }));
  return { database, kind: texts.length === 1 ? "execute" : "batch", statements, ...OPTIONS } as const;
}

/** The applications in a simulated fleet. They check every result against what they have seen before. */
import { NodeError } from "../../core/base/errors.ts";
import { AS_ROWS, isNothingSet, SETTINGS_DATABASE, toRows } from "../../core/base/settings.ts";
import type { NodeService } from "../../core/service/node_service.ts";
import type { SeededRandom } from "../support/seeded_random.ts";
import { codeOf, type SimFleet, TIMEOUT_MS } from "./sim_fleet.ts";

/** The databases that move. */
export const FLEET_DATABASES = ["one", "two", "Two"];
/** The databases that a write creates during the run, in any cluster. They never move. */
export const NEW_DATABASES = ["new-1", "new-2", "new-3"];
/** Every write to this name fails. */
const FAILING_NAME = "never";

const OPTIONS = { timeoutMs: TIMEOUT_MS, ...AS_ROWS } as const;
const SCHEMA = ["CREATE TABLE list (id INTEGER PRIMARY KEY, item)", "CREATE TABLE ballast (bytes)"];
/** These make a database grow and shrink between the rounds of a move. */
const RESIZES = [
  "INSERT INTO ballast VALUES (randomblob(30000))",
  "INSERT INTO ballast VALUES (randomblob(9000))",
  "DELETE FROM ballast",
  "VACUUM",
];
/** Every quota is larger than this, so that it never rejects a write. */
const QUOTA_BYTES_MIN = 2 ** 30;

/** What the clients know about one database. */
interface Known {
  readonly acknowledged: Set<number>;
  /** The items of requests that were reported to have had no effect. */
  readonly rejected: Set<number>;
  /** The longest list that any read has returned. */
  longest: readonly number[];
  /** The last acknowledged quota. */
  quota: number;
  /** The quotas of failed requests, which can take effect at any time. */
  readonly failedQuotas: Set<number>;
  isSettingQuota: boolean;
}

export class FleetClients {
  readonly #fleet: SimFleet;
  readonly #random: SeededRandom;
  readonly #known = new Map<string, Known>();
  /** The cluster that has acknowledged a write to each of `NEW_DATABASES`. */
  readonly creators = new Map<string, string>();
  #lastNumber = 0;

  constructor(fleet: SimFleet) {
    this.#fleet = fleet;
    this.#random = fleet.random.fork();
  }

  async create(cluster: string, database: string): Promise<void> {
    const quotas = { quota: 0, failedQuotas: new Set<number>(), isSettingQuota: false };
    this.#known.set(database, { acknowledged: new Set(), rejected: new Set(), longest: [], ...quotas });
    await this.#fleet.ask(cluster, (service) => service.write(writeOf(database, SCHEMA)));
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
      [
        "first write",
        () => this.#random.chance(0.2) ? this.#fail() : this.writeNew(this.#random.pick(NEW_DATABASES)),
      ],
      [
        "quota",
        () => this.#fleet.plan.fleet?.hasSettings ? this.#changeQuota(database) : this.read(database),
      ],
    ]);
    await operation().then(
      () => this.#fleet.count(`${name} ok`),
      (error) => this.#fleet.count(`${name} ${codeOf(error)}`),
    );
  }

  #follow<T>(request: (service: NodeService) => T | Promise<T>): Promise<T> {
    return this.#fleet.follow((cluster) => this.#fleet.ask(cluster, request));
  }

  /** Creates the database unless some cluster has it. */
  async writeNew(database: string, first?: string): Promise<void> {
    const write = async (cluster: string): Promise<void> => {
      await this.#fleet.ask(
        cluster,
        (service) => service.write(writeOf(database, ["CREATE TABLE IF NOT EXISTS t (a)"])),
      );
      const creator = this.creators.getOrInsert(database, cluster);
      if (creator !== cluster) {
        throw new Error(`Database ${database} was created in ${creator} and in ${cluster}`);
      }
    };
    await (first === undefined ? this.#fleet.follow(write) : write(first));
  }

  async #fail(): Promise<void> {
    await this.#follow((service) => service.write(writeOf(FAILING_NAME, ["DELETE FROM missing"])))
      .catch((error) => codeOf(error, "sql_error", "database_not_found"));
  }

  /** Only one request at a time changes a database's quota, so the last acknowledged one must apply. */
  async #changeQuota(database: string): Promise<void> {
    const known = this.#known.get(database)!;
    if (known.isSettingQuota) return;
    known.isSettingQuota = true;
    try {
      const owner = await this.checkQuota(database);
      const sizeBytes = QUOTA_BYTES_MIN + ++this.#lastNumber;
      known.failedQuotas.add(sizeBytes);
      await this.#fleet.client(owner, 1).pinned().setQuota(database, { sizeBytes });
      known.failedQuotas.delete(known.quota = sizeBytes);
    } finally {
      known.isSettingQuota = false;
    }
  }

  /** @returns the cluster that had the database */
  checkQuota(database: string): Promise<string> {
    const { quota, failedQuotas } = this.#known.get(database)!;
    const sql = "SELECT coalesce(max(size_bytes), 0) FROM quotas WHERE database = ?";
    const query = {
      database: SETTINGS_DATABASE,
      sql,
      parameters: [database],
      level: "linearizable",
      ...OPTIONS,
    } as const;
    return this.#fleet.follow((cluster) =>
      this.#fleet.ask(cluster, async (service) => {
        const stay = JSON.stringify(await service.locate(database, TIMEOUT_MS));
        await service.describeDatabase(database);
        if (quota === 0) return cluster;
        const found = await Promise.resolve(service.query(query)).then(
          ({ fields }) => toRows<[number]>(fields.bytes)[0]![0],
          (error) => isNothingSet(error) ? 0 : Promise.reject(error),
        );
        const hasStayed = stay.includes('"here"') &&
          JSON.stringify(await service.locate(database, TIMEOUT_MS)) === stay;
        if (!hasStayed || found === quota || failedQuotas.has(found)) return cluster;
        throw new Error(
          `Database ${database} has the quota ${found} in cluster ${cluster}, instead of ${quota}`,
        );
      })
    );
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
      await this.#fleet.sleep(pauseMs);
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
        await this.#fleet.sleep(pauseMs);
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
    const { fields } = await (cluster === undefined ? this.#follow(query) : this.#fleet.ask(cluster, query));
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
}

function insertOf(item: number): string {
  return `INSERT INTO list (item) VALUES (${item})`;
}

export function writeOf(database: string, texts: readonly string[]) {
  const statements = texts.map((sql) => ({ sql, parameters: [] }));
  return { database, kind: texts.length === 1 ? "execute" : "batch", statements, ...OPTIONS } as const;
}

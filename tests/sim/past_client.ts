import { DatabaseSync } from "node:sqlite";
import { NodeError } from "../../core/base/errors.ts";
import type { LogIndex, Milliseconds } from "../../core/base/ids.ts";
import type { BackupLevel, PointInTimeInfo, RestoreAsOfResponse } from "../../core/service/databases.ts";
import type { AsOf } from "../../core/service/sql.ts";
import { Lost } from "./clients.ts";
import { feed, joined, readList } from "./database_bytes.ts";
import { type LogModel, sumsOfFile } from "./log_model.ts";
import type { Machine, SimCluster } from "./sim_cluster.ts";
import type { Plan } from "./swarm.ts";
import type { TransactionSite } from "./transaction_client.ts";

/** The databases that are created, dropped and replaced during a run. */
export const CHANGING = ["p", "q", "r"] as const;

const TIMEOUT_MS: Milliseconds = 3_000;
/**
 * The maximum delays between the start of a branch or rollback and the writes that race with it. Different
 * delays suit different operations. Without faults, a branch reaches the Raft log immediately, whereas a
 * rollback must first copy the old state.
 */
const MEANWHILE_MS_MAX: readonly Milliseconds[] = [0, 20, 150];
const TABLE = "CREATE TABLE IF NOT EXISTS blobs (x)";
const LIST = "CREATE TABLE IF NOT EXISTS list (id INTEGER PRIMARY KEY AUTOINCREMENT, item INTEGER)";
/** Page sizes that differ from the default. */
const PAGE_SIZES = [1_024, 8_192] as const;

/** Clients that resize, branch, restore and roll back databases. Their results are compared with the model. */
export class PastClients {
  readonly #site: TransactionSite;
  readonly #cluster: SimCluster;
  readonly #model: LogModel;
  /** The databases used for point-in-time requests. */
  readonly #sources: readonly string[];
  /** Whether wall clocks may jump. If false, entry timestamps follow the order of the log. */
  readonly #clocksJump: boolean;
  /** The acknowledged appends to the lists in the `CHANGING` databases. */
  readonly #appended: { readonly name: string; readonly item: number; readonly index: LogIndex }[] = [];

  constructor(
    site: TransactionSite,
    cluster: SimCluster,
    model: LogModel,
    plan: Plan,
    others: readonly string[],
  ) {
    this.#site = site;
    this.#cluster = cluster;
    this.#model = model;
    this.#sources = [...others, ...CHANGING];
    this.#clocksJump = plan.faults.clock_jump > 0 || plan.sicknesses?.includes("clock_jump") === true;
  }

  /**
   * Changes a database in one of four ways: grows it, shrinks and regrows it, replaces it with a file that
   * has another page size, or drops it.
   */
  async reshape(machine: Machine): Promise<void> {
    const { clients, random } = this.#site;
    const name = random.pick(CHANGING);
    const write = (...statements: string[]) => clients.write(machine, name, statements);
    const grow = (): string => `INSERT INTO blobs VALUES (randomblob(${random.integer(1, 60_000)}))`;
    const way = random.next();
    if (way < 0.1) await clients.ask(machine, (node) => node.dropDatabase(name, TIMEOUT_MS));
    else if (way < 0.2) {
      const file = fileWith(random.pick(PAGE_SIZES));
      await clients.ask(machine, (node) => node.restore(name, feed([file]), TIMEOUT_MS));
    } else if (way < 0.6) await write(TABLE, grow());
    else {
      await write(TABLE, "DELETE FROM blobs");
      await write("VACUUM");
      await write(grow());
    }
  }

  async backupAsOf(machine: Machine): Promise<void> {
    const name = this.#drawName(this.#sources);
    const asOf = this.#drawPointInTime(name);
    const { index, bytes } = await this.#backup(machine, name, "linearizable", asOf);
    this.#model.check(index, () => {
      this.#model.assertPages(name, index, sumsOfFile(bytes), `A backup as of ${JSON.stringify(asOf)}`);
      this.#assertNotLater(name, index, asOf);
    });
  }

  async restoreAsOf(machine: Machine): Promise<void> {
    const { clients, random } = this.#site;
    const [from, name] = [this.#drawName(this.#sources), random.pick(CHANGING)];
    const asOf = this.#drawPointInTime(from);
    const options = { from, asOf, replace: true, timeoutMs: TIMEOUT_MS };
    const response = await clients.ask(machine, (node) => node.restoreAsOf(name, options));
    this.#checkCopy(from, name, asOf, response);
    await this.#use(name);
  }

  async branch(machine: Machine): Promise<void> {
    const { clients, random } = this.#site;
    const [from, name] = [this.#drawName(this.#sources), random.pick(CHANGING)];
    await this.#makeSpace(machine, name);
    const asOf = random.chance(0.3) ? this.#drawPointInTime(from) : undefined;
    const committed = this.#model.index;
    const [response] = await Promise.all([
      clients.ask(machine, (node) => node.branch(from, { name, asOf, timeoutMs: TIMEOUT_MS })),
      this.#meanwhile((machine) => clients.write(machine, from, [TABLE, "INSERT INTO blobs VALUES (1)"])),
    ]);
    this.#model.check(response.index, () => {
      this.#assertWasFree(name, response.index);
      if (asOf === undefined) this.#assertNothingMissed(from, response.shows.index, committed);
    });
    this.#checkCopy(from, name, asOf, response);
    await this.#use(name);
  }

  /** Rolls a database back to a point in time or to another database's state, while appends run concurrently. */
  async rollBack(machine: Machine): Promise<void> {
    const { clients, random } = this.#site;
    const model = this.#model;
    const name = this.#drawName(CHANGING);
    const others = CHANGING.filter((other) => other !== name);
    const [keepAs, to] = [random.pick(others), random.chance(0.4) ? this.#drawName(others) : undefined];
    if (keepAs !== to) await this.#makeSpace(machine, keepAs);
    const target = to === undefined ? this.#drawPointInTime(name) : { database: to };
    const [{ index, shows }] = await Promise.all([
      clients.ask(machine, (node) => node.rollback(name, { target, keepAs, timeoutMs: TIMEOUT_MS })),
      this.#meanwhile((machine) => this.#append(machine, name)),
    ]);
    const assertMoved = (from: string, to: string): void => {
      if (model.stateAt(from, index - 1)?.id === model.stateAt(to, index)?.id) return;
      throw new Error(`The rollback at index ${index} did not rename ${from} to ${to}`);
    };
    model.check(index, () => {
      if (keepAs !== to) this.#assertWasFree(keepAs, index);
      assertMoved(name, keepAs);
      if (to !== undefined) assertMoved(to, name);
    });
    if (!("database" in target)) {
      this.#checkCopy(name, name, target, { index, shows: shows as PointInTimeInfo });
    }
    await Promise.all([this.#use(name), this.#use(keepAs)]);
  }

  /** Drops the database to free its name. With a probability of 20%, the drop is skipped. */
  async #makeSpace(machine: Machine, name: string): Promise<void> {
    const { clients, random } = this.#site;
    if (!this.#exists(name) || random.chance(0.2)) return;
    await clients.ask(machine, (node) => node.dropDatabase(name, TIMEOUT_MS));
  }

  #assertWasFree(name: string, index: LogIndex): void {
    if (this.#model.stateAt(name, index - 1)?.id === undefined) return;
    throw new Error(`Database ${name} was replaced at index ${index}, although no client requested that`);
  }

  /** Checks that a new database matches its source at the requested point in time. */
  #checkCopy(
    from: string,
    name: string,
    asOf: AsOf | undefined,
    { index, shows }: Pick<RestoreAsOfResponse, "index" | "shows">,
  ): void {
    const model = this.#model;
    this.#site.history.count(`copy from the ${shows.source}`);
    model.check(index, () => {
      model.assertPages(
        from,
        shows.index,
        model.stateAt(name, index)?.sums,
        `Copy ${name} at index ${index}`,
      );
      if (asOf === undefined) return;
      this.#assertNotLater(from, shows.index, asOf);
      if (shows.source === "log" && "index" in asOf) this.#assertNothingMissed(from, shows.index, asOf.index);
    });
  }

  /** Sometimes resumes a database. Then compares it with the model on every machine, appends to it and reads it. */
  async #use(name: string): Promise<void> {
    const { clients, random } = this.#site;
    if (random.chance(0.3)) {
      await clients.ask(this.#anyone(), (node) => node.resume(name, TIMEOUT_MS)).catch(assertIsResponse);
    }
    await Promise.all(
      this.#cluster.up.map((machine) => this.#compare(machine, name).catch(assertIsResponse)),
    );
    await this.#append(this.#anyone(), name).catch(assertIsResponse);
    await this.#read(this.#anyone(), name).catch(assertIsResponse);
  }

  /** Runs a few writes while a branch or rollback is in progress. */
  async #meanwhile(write: (machine: Machine) => Promise<unknown>): Promise<void> {
    const { pause, random } = this.#site;
    await Promise.all(MEANWHILE_MS_MAX.map(async (msMax) => {
      await pause(random.integer(0, msMax));
      await write(this.#anyone()).catch(assertIsResponse);
    }));
  }

  #anyone(): Machine {
    return this.#site.random.pick(this.#cluster.machines);
  }

  async #append(machine: Machine, name: string): Promise<void> {
    const item = this.#site.history.nextValue();
    const { index } = await this.#site.clients.write(machine, name, [
      LIST,
      `INSERT INTO list (item) VALUES (${item})`,
    ]);
    this.#appended.push({ name, item, index });
  }

  /** Checks that the machine's copy matches the model. */
  async #compare(machine: Machine, name: string): Promise<{ index: LogIndex; bytes: Uint8Array }> {
    const { index, bytes } = await this.#backup(machine, name, "stale", undefined);
    const what = `The copy on machine ${machine.slot}`;
    this.#model.check(index, () => this.#model.assertPages(name, index, sumsOfFile(bytes), what));
    this.#model.assertPausing(name, machine);
    return { index, bytes };
  }

  /** Checks that a database keeps its appended items across renames. */
  async #read(machine: Machine, name: string): Promise<void> {
    const model = this.#model;
    const { index, bytes } = await this.#compare(machine, name);
    model.check(index, () => {
      const { id } = model.stateAt(name, index) ?? {};
      const { items, integrity } = readList([bytes]);
      if (integrity !== "ok") throw new Error(`${name} is malformed at index ${index}: ${integrity}`);
      const lost = this.#appended.find((append) =>
        append.index <= index && model.stateAt(append.name, append.index)?.id === id &&
        !items.includes(append.item)
      );
      if (lost === undefined) return;
      throw new Error(
        `Item ${lost.item}, appended to ${lost.name} at ${lost.index}, is not in ${name} at ${index}`,
      );
    });
  }

  /** Picks a name, which usually belongs to an existing database. */
  #drawName(names: readonly string[]): string {
    const { random } = this.#site;
    const existing = names.filter((name) => this.#exists(name));
    return random.pick(existing.length > 0 && random.chance(0.8) ? existing : names);
  }

  #exists(name: string): boolean {
    return this.#model.stateAt(name, Infinity)?.id !== undefined;
  }

  #assertNotLater(name: string, shown: LogIndex, asOf: AsOf): void {
    const { index = 0, wallMs = 0 } = this.#model.stateAt(name, shown) ?? {};
    if ("index" in asOf ? index <= asOf.index : wallMs <= asOf.wallMs || this.#clocksJump) return;
    throw new Error(
      `As of ${JSON.stringify(asOf)}, ${name} is shown with its change ${index} of time ${wallMs}`,
    );
  }

  #assertNothingMissed(name: string, shown: LogIndex, wanted: LogIndex): void {
    const { index = 0 } = this.#model.stateAt(name, wanted) ?? {};
    if (index > shown) throw new Error(`${name} is shown at index ${shown}, without its change ${index}`);
  }

  /** Picks a point in time at or just before a change. */
  #drawPointInTime(name: string): AsOf {
    const { random } = this.#site;
    const states = this.#model.statesOf(name);
    const { index, wallMs } = states.length > 0
      ? random.pick(states)
      : { index: 2, wallMs: this.#cluster.clock.wallMs() };
    const before = random.integer(0, 1);
    return random.chance(0.5) ? { index: index - before } : { wallMs: wallMs - before };
  }

  async #backup(
    machine: Machine,
    name: string,
    level: BackupLevel,
    asOf: AsOf | undefined,
  ): Promise<{ index: LogIndex; bytes: Uint8Array }> {
    return await this.#site.clients.ask(machine, async (node) => {
      const { index, chunks } = await node.backup(name, TIMEOUT_MS, level, asOf);
      return { index, bytes: joined(await Array.fromAsync(chunks)) };
    });
  }
}

/** Rethrows any error that a client should never receive. */
function assertIsResponse(error: unknown): void {
  if (!(error instanceof Lost || (error instanceof NodeError && error.code !== "internal"))) throw error;
}

const files = new Map<number, Uint8Array>();

function fileWith(pageSize: number): Uint8Array {
  const known = files.get(pageSize);
  if (known !== undefined) return known;
  const path = Deno.makeTempFileSync({ suffix: ".db" });
  const database = new DatabaseSync(path);
  database.exec(`PRAGMA page_size = ${pageSize}; ${TABLE}; INSERT INTO blobs VALUES (zeroblob(20000))`);
  database.close();
  files.set(pageSize, Deno.readFileSync(path));
  Deno.removeSync(path);
  return fileWith(pageSize);
}

import { parseFileName } from "../../core/archive/names.ts";
import type { LogIndex, Milliseconds } from "../../core/base/ids.ts";
import { NEWEST_FORMAT_PEER_VERSION, PEER_VERSIONS } from "../../core/base/versions.ts";
import { crc32 } from "../../core/codec/crc32.ts";
import { decodeResponse, encodeRequest } from "../../core/node/calls/peer_calls.ts";
import type { Entry } from "../../core/raft/message.ts";
import { loadedScripts } from "../support/loaded_scripts.ts";
import { metric } from "../support/node_cluster.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { ArchiveChecker } from "./check_archive.ts";
import { checkList } from "./check_list.ts";
import { PageChecker } from "./check_pages.ts";
import { checkProgress } from "./check_progress.ts";
import { checkRegister } from "./check_register.ts";
import { readList } from "./database_bytes.ts";
import { Faults, isExpected, wasRemoved } from "./faults.ts";
import { History } from "./history.ts";
import { LiveClients } from "./live_client.ts";
import { LogModel, sumsOfFile } from "./log_model.ts";
import { SERIAL_DATABASE } from "./serial_client.ts";
import { SerialWorkload } from "./serial_workload.ts";
import { type Machine, SimCluster, STEP_MS } from "./sim_cluster.ts";
import { simulateDate } from "./socket_client.ts";
import {
  drawPlan,
  drawSerialPlan,
  drawWitnessPlan,
  hasPast,
  hasProcedures,
  type Plan,
  spoilsDisks,
} from "./swarm.ts";
import { WitnessClients } from "./witness_clients.ts";
import { DATABASES, SHORT_DATABASE, Workload } from "./workload.ts";

/** The summary of a run. The same seed always produces the same report. */
export interface SimReport {
  readonly seed: number;
  readonly plan: Plan;
  readonly steps: number;
  /** A checksum of all events, in order. */
  readonly trace: number;
  readonly responses: Readonly<Record<string, number>>;
  readonly faults: Readonly<Record<string, number>>;
  readonly events: Readonly<Record<string, number>>;
}

/** A healthy cluster must finish any task within this many steps, which is two simulated minutes. */
const LIVE_STEPS_MAX = 24_000;

/** The largest Raft log size limit for which `#fillLogs` runs. Filling a larger log would take too long. */
const FILLED_LOG_BYTES_MAX = 2 * 1024 * 1024;
const FILLER_BYTES = 100_000;
const IN_PARTS = "transaction in parts";

/** Slightly more than the timeout of the administrative requests that are sent during faults. */
const ADMIN_MS_MAX: Milliseconds = 2_500;

/** While a minority is sick, the workload runs once in this many steps, so that it cannot overload the rest. */
const SICK_WORKLOAD_STEPS = 8;

const SETTLED_MS: Milliseconds = 500;

/** Receives each event with its simulated time. */
export type OnNote = (atMs: Milliseconds, what: string) => void;

/** The last peer protocol version whose handshake does not include addresses. */
const MEMBER_ID_MAX = 200;

/**
 * Runs one seed: starts a healthy cluster, injects faults, ends the faults, and checks the results.
 * @throws Error that describes the violated guarantee
 */
export function simulate(seed: number, onNote: OnNote = () => {}, plan = planOf(seed)): Promise<SimReport> {
  return new Simulation(seed, plan, onNote).run();
}

/**
 * Runs the seeds in order.
 * @returns how often each event occurred
 * @throws Error that names the failing seed
 */
export async function simulateAll(
  seeds: Iterable<number>,
  focus?: Focus,
): Promise<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>();
  for (const seed of seeds) {
    try {
      const { responses, faults, events } = await simulate(seed, undefined, planOf(seed, focus));
      for (const [name, count] of Object.entries({ ...responses, ...faults, ...events })) {
        counts.set(name, (counts.get(name) ?? 0) + count);
      }
    } catch (error) {
      const command = `deno task sim ${focus === undefined ? "" : `--${focus} `}--seed ${seed}`;
      throw new Error(`Seed ${seed}; replay it with: ${command}`, { cause: error });
    }
  }
  return counts;
}

/** A run can concentrate on the serializability check, or on witness reads. */
export type Focus = "serial" | "witness";

/** Generates the seed's plan. */
export function planOf(seed: number, focus?: Focus): Plan {
  const draw = focus === undefined ? drawPlan : { serial: drawSerialPlan, witness: drawWitnessPlan }[focus];
  return draw(new SeededRandom(seed).fork());
}

class Simulation {
  readonly #seed: number;
  readonly #random: SeededRandom;
  readonly #plan: Plan;
  readonly #cluster: SimCluster;
  readonly #history = new History();
  readonly #workload: Workload;
  readonly #faults: Faults;
  /** The time at which each stopped machine restarts. */
  readonly #bootAtMs = new Map<Machine, number>();
  #steps = 0;
  #trace = 0;
  /**
   * The machines that are starting, each with the `life` (process number) that it had at launch. A different
   * `life` means that the machine has since been killed.
   */
  readonly #booting = new Map<Machine, number>();
  readonly #pages = new PageChecker();
  readonly #model = new LogModel();
  readonly #archive: ArchiveChecker | undefined;
  #live: LiveClients | undefined;
  #serial: SerialWorkload | undefined;
  #readers: WitnessClients | undefined;
  readonly #onNote: OnNote;

  constructor(seed: number, plan: Plan, onNote: OnNote) {
    this.#seed = seed;
    this.#onNote = onNote;
    const random = this.#random = new SeededRandom(seed);
    this.#plan = plan;
    // Discard the first forked generator, because `planOf` already used it to generate the plan.
    random.fork();
    const cluster = this.#cluster = new SimCluster(random.fork(), plan);
    if (plan.hasExecutorTrouble) cluster.executorTrouble = new SeededRandom(seed);
    if (plan.hasOlderMembers) {
      for (let id = 1; id <= MEMBER_ID_MAX; id++) {
        if (random.chance(0.5)) cluster.network.versions.set(id, NEWEST_FORMAT_PEER_VERSION - 1);
      }
    }
    cluster.onEvent = (slot, name, facts) => {
      this.#note(`machine ${slot}: ${name} ${JSON.stringify(facts)}`);
      if (name !== "large_commit_begun" || facts.parts === 1) return;
      this.#history.count(IN_PARTS);
      this.#faults.onParts(slot, facts.database as string);
    };
    if (plan.archive !== undefined) {
      this.#archive = this.#watchStore(new ArchiveChecker(this.#model, plan.archive));
    }
    this.#history.onCount = (what) => this.#note(what);
    this.#history.nowMs = () => cluster.clock.nowMs();
    this.#workload = new Workload(cluster, this.#history, this.#pages, this.#model, random.fork(), plan);
    this.#faults = new Faults(cluster, random.fork(), plan, (what, action) => {
      action.then(() => this.#history.count(`${what} ok`), () => this.#history.count(`${what} refused`));
    });
    this.#faults.onFault = (fault, slot) => {
      this.#note(`machine ${slot}: fault ${fault}`);
      if (fault === "overload") this.#workload.burst(cluster.up.find((each) => each.slot === slot)!);
    };
  }

  #watchStore(checker: ArchiveChecker): ArchiveChecker {
    const { store, clock } = this.#cluster;
    const isFile = (name: string): boolean => parseFileName(name) !== undefined;
    store.isUploadLate = (name, slot) => isFile(name) && this.#faults.onUpload(slot);
    store.onPut = (name, bytes, slot) => {
      this.#note(`machine ${slot}: put ${name}`);
      const isDeposed = (this.#cluster.leaders[0]?.slot ?? slot) !== slot;
      if (isDeposed && isFile(name)) this.#history.count("archive file of a deposed leader");
      checker.onPut(name, bytes, clock.wallMs());
    };
    store.onRemove = (names, slot) => {
      if (names.length > 0) this.#note(`machine ${slot}: remove ${names.join(" ")}`);
      if (names.some(isFile)) this.#history.count("archive file removed");
      checker.onRemove(names, clock.wallMs());
    };
    return checker;
  }

  async run(): Promise<SimReport> {
    using _ = this.#plan.hasWitnessReads ? simulateDate(this.#cluster) : undefined;
    try {
      await this.#start();
      await this.#serveWhileSick();
      this.#cluster.isHealthy = false;
      this.#serial?.start();
      for (let i = 0; i < this.#plan.steps; i++) {
        this.#faults.step();
        this.#workload.step();
        await this.#step();
      }
      await this.#heal();
      await this.#check();
    } finally {
      await this.#cluster.stopAll();
    }
    return {
      seed: this.#seed,
      plan: this.#plan,
      steps: this.#steps,
      trace: this.#trace,
      responses: Object.fromEntries(this.#history.counts),
      faults: Object.fromEntries(this.#faults.counts),
      events: Object.fromEntries(this.#cluster.events),
    };
  }

  async #start(): Promise<void> {
    if (hasProcedures(this.#plan)) this.#cluster.scripts = await loadedScripts();
    for (let i = 0; i < this.#plan.machines; i++) {
      await this.#until("start", this.#boot(this.#cluster.addMachine()));
    }
    await this.#until("be ready", () => this.#allReady());
    await this.#until("create tables", this.#workload.prepare());
    if (this.#plan.serial !== undefined) {
      const random = new SeededRandom(this.#seed + 2);
      this.#serial = new SerialWorkload(this.#cluster, this.#history, random, this.#plan);
      await this.#until("create the serial database", this.#serial.prepare());
    }
    if (this.#plan.hasWitnessReads) {
      await this.#until("promote all nodes", () => this.#cluster.isWhole);
      const random = new SeededRandom(this.#seed + 3);
      this.#readers = new WitnessClients(this.#cluster, this.#history, random, this.#plan);
    }
    if (this.#plan.hasLiveQueries !== true) return;
    // Use a separate generator, so that the subscribers do not change the other random choices.
    const random = new SeededRandom(this.#seed + 1);
    this.#live = new LiveClients(this.#cluster, this.#history, this.#model, random, this.#plan);
  }

  /** Makes a minority sick, usually including the leader, until every other node has served requests. */
  async #serveWhileSick(): Promise<void> {
    const { sicknesses = [] } = this.#plan;
    if (sicknesses.length === 0) return;
    const cluster = this.#cluster;
    await this.#until("promote all nodes", () => cluster.isWhole);
    // The first machine bootstrapped the cluster, and still leads it.
    const healthy = this.#random.chance(0.7) ? [...cluster.machines] : cluster.machines.toReversed();
    const cures = sicknesses.map((sickness) => this.#faults.sicken(sickness, healthy.shift()!));
    const checks = healthy.map((machine) => checkProgress(this.#workload.clients, cluster.clock, machine));
    await this.#until(`serve requests despite ${sicknesses.join(" and ")}`, Promise.all(checks), () => {
      if (this.#steps % SICK_WORKLOAD_STEPS === 0) this.#workload.step();
    });
    for (const cure of cures) cure();
    for (const sickness of sicknesses) this.#history.count(`progress despite ${sickness}`);
  }

  /** Advances the clock by one step and restarts stopped machines, as an operator would. */
  async #step(): Promise<void> {
    this.#steps++;
    const nowMs = this.#cluster.clock.nowMs();
    const { machines } = this.#cluster;
    for (const machine of [...machines]) {
      if (machine.disk.isDown || machine.fatal !== undefined) {
        this.#note(`machine ${machine.slot}: ended, ${machine.fatal?.message ?? "no power"}`);
        this.#assertExpected(machine);
        this.#cluster.kill(machine);
        // The node was removed successfully, but the response to the removal request was lost.
        if (wasRemoved(machine.fatal)) {
          machines.splice(machines.indexOf(machine), 1);
          continue;
        }
        machine.fatal = undefined;
        this.#bootAtMs.delete(machine);
      }
      if (machine.isUp || this.#booting.get(machine) === machine.life) continue;
      const atMs = this.#bootAtMs.get(machine) ?? nowMs + this.#random.integer(0, this.#plan.downMsMax);
      this.#bootAtMs.set(machine, atMs);
      if (atMs <= nowMs) void this.#boot(machine);
    }
    await this.#cluster.step();
    if (hasPast(this.#plan) || this.#plan.hasLiveQueries) this.#model.follow(machines);
    this.#live?.step();
    this.#serial?.step();
    this.#readers?.step();
  }

  async #pass(ms: Milliseconds): Promise<void> {
    for (let passed = 0; passed < ms; passed += STEP_MS) await this.#step();
  }

  async #boot(machine: Machine): Promise<void> {
    this.#bootAtMs.delete(machine);
    this.#booting.set(machine, machine.life + 1);
    await this.#cluster.boot(machine);
    const { slot, isUp, memberId, fatal } = machine;
    if (isUp && this.#cluster.network.versions.has(memberId)) this.#history.count("older member");
    const outcome = isUp ? `up as member ${memberId}` : `start failed: ${fatal?.message}`;
    this.#note(`machine ${slot}: ${outcome}`);
  }

  #assertExpected(machine: Machine): void {
    const { fatal } = machine;
    if (fatal === undefined || machine.disk.isDown || isExpected(fatal, this.#plan)) return;
    throw new Error(`Machine ${machine.slot} exited unexpectedly: ${fatal.message}`, { cause: fatal });
  }

  async #heal(): Promise<void> {
    this.#faults.healAll();
    this.#workload.end();
    this.#live?.end();
    this.#serial?.end();
    // An older version cannot join while the Raft log contains a branch or a rollback.
    if (hasPast(this.#plan)) this.#cluster.network.upgradeAll();
    await this.#until("respond to all clients", () => {
      this.#faults.healAll();
      this.#workload.step();
      return this.#workload.openCount === 0 && this.#serial?.isRunning !== true &&
        this.#readers?.isRunning !== true;
    });
    await this.#until("be ready again", () => this.#allReady());
    await this.#until("update its live queries", () => (this.#live?.outdated.length ?? 0) === 0);
    if (this.#plan.operations.quota > 0) {
      const [first] = this.#cluster.machines;
      await this.#again("lift its quotas", () => this.#workload.liftQuotas(first as Machine));
      await this.#until("be ready without quotas", () => this.#allReady());
    }
    await this.#makeVoters();
    if (hasProcedures(this.#plan)) {
      const [first] = this.#cluster.machines;
      await this.#again("run timers and do jobs", () => this.#workload.endProcedures(first as Machine));
      await this.#again("remove its modules", () => this.#workload.removeModules(first as Machine));
      // Wait until the list of databases that have procedures is up to date.
      await this.#pass(SETTLED_MS);
    }
    await this.#fillLogs();
    for (const machine of this.#cluster.machines) {
      for (const database of DATABASES) {
        await this.#again(
          `write through machine ${machine.slot}`,
          () => this.#workload.clients.write(machine, database, ["DELETE FROM kv WHERE key = 'probe'"]),
        );
      }
    }
    if (this.#plan.spillAfterBytes !== undefined) await this.#commitInParts();
    await this.#until("be ready after the probe", () => this.#allReady());
  }

  /** Upgrades any older nodes, and checks that a transaction then spills and commits in parts. */
  async #commitInParts(): Promise<void> {
    const { machines, network } = this.#cluster;
    network.upgradeAll();
    // The nodes receive the new versions in the next step.
    await this.#step();
    const before = this.#history.counts.get(IN_PARTS);
    const sql = `INSERT INTO groups VALUES (0, 0, randomblob(${FILLER_BYTES}))`;
    await this.#again(
      "commit in parts",
      () => this.#workload.clients.write(machines[0] as Machine, "a", [sql]),
    );
    if (this.#history.counts.get(IN_PARTS) === before) throw new Error("A large transaction did not spill");
  }

  /** Makes every machine an up-to-date voter again. */
  async #makeVoters(): Promise<void> {
    if (this.#plan.faults.change_role === 0) return;
    // Wait until the requests sent during the faults have completed or timed out.
    await this.#pass(ADMIN_MS_MAX);
    for (const machine of this.#cluster.machines) {
      await this.#until(
        `make machine ${machine.slot} a voter`,
        this.#workload.clients.ask(
          machine,
          (node) => node.changeMember(machine.memberId, { role: "voter" }, 30_000),
        ),
      );
    }
    await this.#until("be ready with all votes", () => this.#allReady());
  }

  /**
   * Fills the Raft logs and checks that they are compacted. An idle database must not block compaction, even
   * if faults affected it earlier.
   */
  async #fillLogs(): Promise<void> {
    const { machines } = this.#cluster;
    const { logBytesMax = Infinity } = this.#plan.tuning;
    if (logBytesMax > FILLED_LOG_BYTES_MAX) return;
    const fill = (table: number): Promise<unknown> => {
      // A retry may find that the table exists. The leader may have committed the first attempt, and then
      // exited because it read a corrupt entry.
      const sql = `CREATE TABLE IF NOT EXISTS t${table} AS SELECT randomblob(${FILLER_BYTES}) AS filler`;
      return this.#again(
        "fill its logs",
        () => this.#workload.clients.write(machines[0] as Machine, "filler", [sql]),
      );
    };
    const count = Math.ceil(logBytesMax / FILLER_BYTES);
    for (let table = 0; table < count; table++) await fill(table);
    // Send one more write after all nodes have caught up. A lagging node may receive all entries in one
    // batch. It cannot compact its log until a later entry reports that the batch is durable.
    const indexes = () => machines.map(({ node }) => node === undefined ? -1 : metric(node, "commit_index"));
    await this.#until("publish everything everywhere", () => new Set(indexes()).size === 1);
    await fill(count);
    const bytesOf = ({ node }: Machine): number => node === undefined ? Infinity : metric(node, "log_bytes");
    await this.#until(
      `keep its logs within ${logBytesMax} bytes`,
      () => machines.every((machine) => bytesOf(machine) <= logBytesMax),
    );
  }

  /**
   * Whether all nodes are ready and none reports `disk_full`. That flag can linger, because a node with a
   * full disk checks for free space only once per second.
   */
  #allReady(): boolean {
    return this.#cluster.machines.every(({ isUp, node }) =>
      isUp && node?.isReady() === true && metric(node, "disk_full") === 0
    );
  }

  /**
   * Runs steps until the condition holds or the promise settles. On a healthy cluster, this must always
   * happen eventually.
   */
  async #until<T>(what: string, goal: (() => boolean) | Promise<T>, onStep?: () => void): Promise<void> {
    let isDone = false;
    let failure: unknown;
    if (typeof goal !== "function") {
      goal.then(() => (isDone = true), (error) => {
        failure = error;
        isDone = true;
      });
    }
    for (let step = 0; typeof goal === "function" ? !goal() : !isDone; step++) {
      if (step === LIVE_STEPS_MAX) throw new Error(`The cluster failed to ${what}: ${this.#describe()}`);
      onStep?.();
      await this.#step();
    }
    if (failure !== undefined) {
      throw new Error(`The cluster failed to ${what}: ${failure}`, { cause: failure });
    }
  }

  #describe(): string {
    const machines = this.#cluster.machines.map(({ slot, isUp, memberId, node }) =>
      `machine ${slot} (member ${memberId}) ${isUp ? "is up" : "is down"}${
        node?.isReady() === true ? "" : ", not ready"
      }`
    );
    const behind = this.#archive?.behind.map((name) => `the archive is behind with ${name}`) ?? [];
    return [...machines, ...behind, ...this.#live?.outdated ?? []].join("; ");
  }

  async #check(): Promise<void> {
    const [first] = this.#cluster.machines;
    for (const database of [...DATABASES, ...this.#plan.hasShortTransactions ? [SHORT_DATABASE] : []]) {
      const { rows } = await this.#rows(first as Machine, database, "SELECT item FROM list ORDER BY id");
      checkList(this.#history, database, rows.map(([item]) => item as number));
      for (let key = 1; key <= this.#plan.keys; key++) {
        checkRegister(this.#history, database, `k${key}`);
      }
      await this.#checkOnce(first as Machine, database);
      await this.#checkGroups(first as Machine, database);
    }
    await this.#serial?.check(async (sql) => (await this.#rows(first as Machine, SERIAL_DATABASE, sql)).rows);
    const all = await this.#again(
      "list databases",
      () => this.#workload.clients.ask(first as Machine, (node) => node.listDatabases()),
    );
    for (const { name } of all) await this.#checkBytes(name);
    await this.#checkLogs();
    if (this.#archive !== undefined) await this.#checkArchive(this.#archive);
    await this.#step();
    this.#model.assertAllChecked();
  }

  async #checkArchive(archive: ArchiveChecker): Promise<void> {
    await this.#until("archive everything", () => archive.behind.length === 0);
    await archive.assertRestorable(this.#cluster.store.memory, this.#random);
  }

  async #rows(machine: Machine, database: string, sql: string): Promise<{ rows: unknown[][] }> {
    return await this.#again("answer a query", () => this.#workload.clients.rows(machine, database, sql));
  }

  /**
   * Retries an action that can fail temporarily even on a healthy cluster. The action may hit a corrupt page
   * that has not been repaired yet. It may also queue for the write lock behind disconnected clients, each of
   * which must time out first.
   */
  async #again<T>(what: string, action: () => Promise<T>): Promise<T> {
    for (let attempt = 1;; attempt++) {
      const acting = action();
      try {
        await this.#until(what, acting);
        return await acting;
      } catch (error) {
        const mayBeHeld = this.#history.counts.has("remote transaction") || this.#plan.operations.mount > 0;
        if (attempt === 20 || !(mayBeHeld || spoilsDisks(this.#plan.faults))) throw error;
        await this.#pass(2_500);
      }
    }
  }

  /**
   * Checks that a write with an idempotency key ran at most once, and exactly once if it was acknowledged
   * (promise 5).
   */
  async #checkOnce(machine: Machine, database: string): Promise<void> {
    const { rows } = await this.#rows(machine, database, "SELECT item, count(*) FROM once GROUP BY item");
    const counts = new Map(rows as [number, number][]);
    for (const { kind, value, fate, ...write } of this.#history.writes) {
      if (kind !== "once" || write.database !== database) continue;
      const count = counts.get(value) ?? 0;
      if (count > 1) throw new Error(`Keyed write ${value} to ${database} happened ${count} times`);
      if (count === 0 && fate === "ok") {
        throw new Error(`Keyed write ${value} to ${database} was acknowledged and is lost`);
      }
    }
  }

  async #checkGroups(machine: Machine, database: string): Promise<void> {
    const sql = "SELECT number, count(*) FROM groups GROUP BY number";
    const { rows } = await this.#rows(machine, database, sql);
    const counts = new Map(rows as [number, number][]);
    const mayBeDeleted = this.#plan.operations.shrink > 0;
    for (const { kind, key, value: size, fate, ...write } of this.#history.writes) {
      if (kind !== "group" || write.database !== database) continue;
      const count = counts.get(Number(key)) ?? 0;
      if (count !== 0 && count !== size) {
        throw new Error(`Group ${key} of ${database} has ${count} rows of ${size}`);
      }
      if (count === 0 && fate === "ok" && !(mayBeDeleted && Number(key) % 2 === 0)) {
        throw new Error(`Group ${key} of ${database} was acknowledged and is lost`);
      }
      if (count > 0 && fate === "no") throw new Error(`Group ${key} of ${database} was rejected but exists`);
    }
  }

  /**
   * Checks that the database is byte-for-byte identical on every node (promise 4) and passes SQLite's
   * integrity check.
   */
  async #checkBytes(database: string): Promise<void> {
    let expected: { sum: number; slot: number } | undefined;
    const isKnown = DATABASES.some((name) => name === database);
    for (const machine of this.#cluster.machines) {
      const { bytes, index } = await this.#backup(machine, database);
      if (isKnown) this.#pages.noteFile(database, index, bytes, `machine ${machine.slot} at the end`);
      if (hasPast(this.#plan)) {
        const what = `The final copy on machine ${machine.slot}`;
        this.#model.check(index, () => this.#model.assertPages(database, index, sumsOfFile(bytes), what));
      }
      const sum = crc32(bytes);
      if (expected !== undefined && sum !== expected.sum) {
        throw new Error(`${database} differs between machines ${expected.slot} and ${machine.slot}`);
      }
      const { integrity } = expected === undefined ? readList([bytes]) : { integrity: "ok" };
      if (integrity !== "ok") throw new Error(`${database} is malformed: ${integrity}`);
      expected ??= { sum, slot: machine.slot };
    }
  }

  async #backup(machine: Machine, database: string): Promise<{ bytes: Uint8Array; index: LogIndex }> {
    const read = async (): Promise<{ bytes: Uint8Array; index: LogIndex }> => {
      const { chunks, bytes, index } = await this.#workload.clients.ask(
        machine,
        (node) => node.backup(database, 3_000),
      );
      const whole = new Uint8Array(bytes);
      let offset = 0;
      for await (const chunk of chunks) {
        whole.set(chunk, offset);
        offset += chunk.length;
      }
      return { bytes: whole, index };
    };
    return await this.#again("give a backup", read);
  }

  /** Checks that every log has the same term and running hash for each recently committed entry. */
  async #checkLogs(): Promise<void> {
    const known = new Map<number, { term: number; hash: number; slot: number }>();
    for (const { node, slot } of this.#cluster.machines) {
      if (node === undefined) continue;
      const committed = metric(node, "commit_index");
      const first = metric(node, "log_first_index");
      for (let index = Math.max(first, committed - 300); index <= committed; index++) {
        const response = await node.member.onCall(
          { id: 0, version: PEER_VERSIONS.max },
          "log_entry",
          encodeRequest<"log_entry">({ index }, 1_000),
        );
        const entry: Entry | null = decodeResponse<"log_entry">(response);
        if (entry === null) continue;
        const other = known.get(index);
        if (other !== undefined && (other.term !== entry.term || other.hash !== entry.hash)) {
          throw new Error(`Machines ${other.slot} and ${slot} committed different entries at ${index}`);
        }
        known.set(index, { term: entry.term, hash: entry.hash, slot });
      }
    }
  }

  #note(what: string): void {
    const atMs = this.#cluster.clock.nowMs();
    this.#trace = crc32(new TextEncoder().encode(`${atMs} ${what}`), this.#trace);
    this.#onNote(atMs, what);
  }
}

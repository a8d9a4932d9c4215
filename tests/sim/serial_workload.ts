import { NodeError } from "../../core/base/errors.ts";
import { LIMITS } from "../../core/base/limits.ts";
import { sleep } from "../../core/base/async/sleep.ts";
import type { SeededRandom } from "../support/seeded_random.ts";
import { checkSerial, contentsQuery } from "./check_serial.ts";
import { Clients, Lost } from "./clients.ts";
import type { History } from "./history.ts";
import { SERIAL_DATABASE, SerialClient, type SerialSite } from "./serial_client.ts";
import {
  churn,
  INLINE,
  type Inputs,
  INTERACTIVE,
  LOCKING,
  marker,
  MARKING,
  plain,
  RECOVERABLE,
  schemaOf,
  type SerialStatement,
  TABLES,
} from "./serial_statements.ts";
import type { Machine, SimCluster } from "./sim_cluster.ts";
import { draw, type Plan, type SerialPlan } from "./swarm.ts";

const KINDS = { deferred: 24, immediate: 1, rollback: 4, alone: 4, batch: 3, churn: 2, switch: 1 } as const;
type Kind = keyof typeof KINDS;

/** No fault explains these errors. */
const UNEXPECTED = /^(?:internal|bad_request|statement_refused|read_only)$/;

/** Runs random transactions on a database of their own, and finally compares them with a serial run. */
export class SerialWorkload {
  readonly #cluster: SimCluster;
  readonly #plan: SerialPlan;
  readonly #site: SerialSite;
  readonly #inputs: Inputs;
  readonly #schema: readonly string[];
  /** The statements of this run. Most runs need to omit the ones that conflict most. */
  readonly #templates: typeof INTERACTIVE;
  #runningCount = 0;
  #isEnding = false;
  #violation: unknown;

  constructor(cluster: SimCluster, history: History, random: SeededRandom, plan: Plan) {
    const { accounts, pauseMsMax } = this.#plan = plan.serial!;
    this.#cluster = cluster;
    this.#site = {
      clients: new Clients(),
      history,
      random,
      attempts: [],
      pauseMsMax,
      hasKeyedCommits: plan.hasKeyedCommits === true,
      pause: (ms) => sleep(cluster.clock, ms),
      anyMachine: () => cluster.up.length === 0 ? undefined : random.pick(cluster.up),
      beforeCommit: () => this.#mayKillLeader(),
    };
    const key = (): number => random.chance(0.03) ? accounts + 1 : random.integer(1, accounts);
    this.#inputs = { random, key, value: () => history.nextValue() };
    this.#schema = schemaOf(this.#plan);
    const share = random.pick([0.2, 0.5, 1]);
    this.#templates = this.#plan.isInline === true
      ? INLINE
      : [random.pick(MARKING), ...INTERACTIVE.filter(() => random.chance(share))];
  }

  get isRunning(): boolean {
    return this.#runningCount > 0;
  }

  async prepare(): Promise<void> {
    const [first] = this.#cluster.machines;
    await this.#site.clients.write(first!, SERIAL_DATABASE, this.#schema);
    if (this.#plan.setting !== "off") await this.#switch(first!, true);
  }

  start(): void {
    for (; this.#runningCount < this.#plan.clients; this.#runningCount++) {
      this.#runClient().catch((error) => this.#violation ??= error).finally(() => this.#runningCount--);
    }
  }

  /** @throws Error if a client detected a violation */
  step(): void {
    this.#site.clients.step();
    if (this.#violation !== undefined) throw this.#violation;
  }

  /** Lets the clients finish their transactions. */
  end(): void {
    this.#isEnding = true;
  }

  /** @throws Error that describes the first difference from a serial run */
  async check(query: (sql: string) => Promise<unknown[][]>): Promise<void> {
    const tables = new Map<string, unknown[][]>();
    for (const table of TABLES) tables.set(table, await query(contentsQuery(table)));
    const { attempts, history } = this.#site;
    checkSerial({ schema: this.#schema, attempts, tables, mayReserveRowids: this.#plan.setting !== "off" });
    const ids = tables.get("inserts")!.filter(([, table]) => table === "orders").map(([, , id]) =>
      id as number
    );
    if (ids.some((id, at) => id < (ids[at - 1] ?? 0))) history.count("rowids committed out of order");
  }

  async #runClient(): Promise<void> {
    const { random, pause, anyMachine, pauseMsMax } = this.#site;
    while (!this.#isEnding) {
      const machine = anyMachine();
      if (machine !== undefined) {
        const client = new SerialClient(this.#site, machine);
        do {
          const kind = draw(random, { ...KINDS, ...this.#plan.setting !== "switching" && { switch: 0 } })!;
          await this.#counting(`serial ${kind}`, this.#run(kind, client, machine));
          await pause(random.integer(0, pauseMsMax));
        } while (!this.#isEnding && client.isUsable && random.chance(0.8));
        await client.close().catch(requireExpected);
      }
      await pause(random.integer(0, pauseMsMax));
    }
  }

  async #counting(what: string, work: Promise<unknown>): Promise<void> {
    this.#site.history.count(`${what} ${await work.then(() => "ok", requireExpected)}`);
  }

  #run(kind: Kind, client: SerialClient, machine: Machine): Promise<unknown> {
    const { random, history } = this.#site;
    const label = history.nextValue();
    const marked = (statements: SerialStatement[]): SerialStatement[] =>
      random.chance(0.3) ? [marker(label), ...statements] : [...statements, marker(label)];
    switch (kind) {
      case "deferred":
        return client.runTransaction(label, "BEGIN", marked(this.#statements()));
      case "immediate":
        return client.runTransaction(label, "BEGIN IMMEDIATE", marked(this.#statements()));
      case "rollback":
        return client.runAndRollBack(label, this.#statements());
      case "alone":
        return client.runAlone(label, random.pick(MARKING)({ ...this.#inputs, value: () => -label }));
      case "batch": {
        const length = random.integer(1, 3);
        return client.runBatch(
          label,
          marked(Array.from({ length }, () => random.pick(RECOVERABLE)(this.#inputs))),
        );
      }
      case "churn":
        return client.runBatch(label, marked(churn(this.#inputs)));
      case "switch":
        return this.#switch(machine, random.chance(0.7));
    }
  }

  #statements(): SerialStatement[] {
    const { random, key } = this.#inputs;
    const { lockChance } = this.#plan;
    const statements: SerialStatement[] = [];
    const savepoints: string[] = [];
    for (let left = random.integer(1, 6); left > 0; left--) {
      if (random.chance(0.15)) {
        savepoints.push(`s${random.integer(1, 2)}`);
        statements.push(plain(`SAVEPOINT ${savepoints.at(-1)}`));
      }
      statements.push(random.pick(random.chance(lockChance) ? LOCKING : this.#templates)(this.#inputs));
      if (savepoints.length === 0 || random.chance(0.4)) continue;
      const name = random.pick(savepoints);
      const isUndone = random.chance(0.6);
      savepoints.length = savepoints.lastIndexOf(name) + (isUndone ? 1 : 0);
      statements.push(plain(`${isUndone ? "ROLLBACK TO" : "RELEASE"} ${name}`));
    }
    if (!random.chance(lockChance / 10)) return statements;
    const increment = plain("UPDATE accounts SET balance = balance + 1 WHERE id = ?", key());
    return [...statements, ...new Array(LIMITS.rehearsedWritesMax).fill(increment)];
  }

  async #switch(machine: Machine, isOn: boolean): Promise<void> {
    try {
      await this.#site.clients.write(machine, SERIAL_DATABASE, [`PRAGMA concurrent_transactions = ${isOn}`]);
    } catch (error) {
      // The cluster's first system table needs every node to have reported its version.
      const isGated = error instanceof NodeError && /an older version of walraft/.test(error.message);
      if (!isGated) throw error;
    }
  }

  /** Randomly timed faults rarely hit a commit. */
  #mayKillLeader(): void {
    const { random, history } = this.#site;
    if (!random.chance(this.#plan.killChance)) return;
    this.#cluster.clock.after(random.integer(0, 20), () => {
      const [leader] = this.#cluster.leaders;
      if (leader === undefined || this.#isEnding) return;
      history.count("leader killed during a commit");
      this.#cluster.kill(leader);
    });
  }
}

/** Returns the error's name for the report, or throws it if no fault explains it. */
function requireExpected(error: unknown): string {
  if (error instanceof Lost) return "lost";
  if (error instanceof NodeError && !UNEXPECTED.test(error.code)) return error.code;
  throw error;
}

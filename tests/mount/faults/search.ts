/** Interrupts a scenario at one system call, and compares what the application, the cluster and a successor have. */
import { deepStrictEqual, ok } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import type { ProcessCluster } from "../../cluster/process_cluster.ts";
import { MountProcess } from "../mount_process.ts";
import { CONTENT, type Mode, orderOf, type Scenario, schema, transaction } from "./scenarios.ts";
import type { Response, Workers } from "./workers.ts";

/** A successor takes seconds to start, so each trial has its own database, and one successor reads them all. */
const DATABASES = Array.from({ length: 62 }, (_, i) => `trial${i}`);
const NEXT_TRANSACTION = transaction(9);

export interface Fault {
  readonly kind: "kill" | "fail";
  /** The system call's name, and its position among the calls with that name, from 1. */
  readonly call: string;
  readonly position: number;
}

export interface Layout {
  readonly pageSize: number;
  readonly autoVacuum: string;
}

type Outcome = "committed" | "failed" | "unknown";

export class Search {
  readonly #template: string;
  #mount: MountProcess | undefined;
  /** For each database that this mount has used, the check of what its successor reads. */
  #checks: (() => Promise<void>)[] = [];

  constructor(
    readonly cluster: ProcessCluster,
    readonly workers: Workers,
    readonly mode: Mode,
    readonly layout: Layout,
  ) {
    this.#template = `${cluster.directory}/template.db`;
    using template = new DatabaseSync(this.#template);
    template.exec(
      `PRAGMA page_size = ${layout.pageSize}; PRAGMA auto_vacuum = ${layout.autoVacuum}; ${
        schema(layout.pageSize)
      }`,
    );
  }

  /** Runs the scenario with a fault, or without one. Returns its system calls on the database's files. */
  async trial(scenario: Scenario, fault?: Fault) {
    if (this.#mount === undefined || this.#checks.length === DATABASES.length) await this.takeOver();
    const database = DATABASES[this.#checks.length]!;
    const path = `${this.#mount!.directory}/${database}.db`;
    const outcomes = new Map<string, Outcome>();
    const trace = await this.#play(scenario, path, outcomes, fault);
    const explained = (work: () => Promise<void>) =>
      work().catch((cause) => {
        const facts = JSON.stringify({ ...this.layout, scenario, fault, outcomes: [...outcomes.values()] });
        throw new Error(`${facts}\n${trace.slice(-1_500)}\n${this.#mount!.log.slice(-1_000)}`, { cause });
      });
    await explained(async () => {
      ok(fault === undefined || /INJECTED|killed by/.test(trace), "The fault did not occur");
      const expected = await this.#check(database, path, outcomes, fault);
      if (expected === undefined) return;
      this.#checks.push(() =>
        explained(async () => deepStrictEqual(await this.#read(path), expected, "The successor differs"))
      );
    });
    return [...trace.matchAll(/^(\w+)\(/gm)].map(([, call]) => call!);
  }

  /** Replaces the mount with one that has none of its local state, and checks the trials since the last call. */
  async takeOver() {
    await this[Symbol.asyncDispose]();
    const args = DATABASES.map((name) => `--replicate=${name}.db=${name}`);
    this.#mount = await MountProcess.start(this.cluster, "search", { args });
    for (const check of this.#checks.splice(0)) await check();
  }

  async [Symbol.asyncDispose]() {
    await this.#mount?.[Symbol.asyncDispose]();
  }

  async #play(scenario: Scenario, path: string, outcomes: Map<string, Outcome>, fault: Fault | undefined) {
    const { workers, mode } = this;
    const { query, pragmas, crashed, before, faulted, after } = scenario;
    const open = `.open file:${path}?${query}`;
    const note = (steps: readonly string[], { results, trace }: Response) => {
      const isFaulted = trace !== "" && fault !== undefined;
      // The fault interrupted one of the steps that failed, or the first one that has no result.
      for (const [i, step] of steps.slice(0, results.length + 1).entries()) {
        if (orderOf(step) === undefined) continue;
        outcomes.set(step, results[i]?.rows !== undefined ? "committed" : isFaulted ? "unknown" : "failed");
      }
    };
    const prepare = async (name: string, steps: readonly string[]) =>
      note(steps, { results: (await workers.run(name, steps)).map((rows) => ({ rows })), trace: "" });
    const journal = `PRAGMA journal_mode = ${mode.journal}`;
    await workers.run("loader", [open, `.restore ${this.#template}`, journal, ".close"]);
    if (mode.access === "shared") await workers.run("bystander", [open, CONTENT]);
    if (crashed !== undefined) await prepare("predecessor", [open, pragmas, ...crashed, ".kill"]);
    // The first statement would run the recovery.
    const steps = crashed === undefined ? faulted : [pragmas, ...faulted];
    await prepare("writer", crashed === undefined ? [open, pragmas, ...before] : [open]);
    const response = await workers.attempt("writer", steps, straceOptions(path, fault));
    note(steps, response);
    if (response.results.length === steps.length && after.length > 0) {
      note(after, await workers.attempt("writer", after));
    }
    return response.trace;
  }

  /** Returns what a successor must read, or undefined if the mount stopped and its successor was checked. */
  async #check(database: string, path: string, outcomes: Map<string, Outcome>, fault: Fault | undefined) {
    const { workers, mode } = this;
    const { results: [, shown] } = await workers.attempt("reader", [`.open ${path}`, CONTENT, ".close"]);
    const stored = await this.#backup(database);
    const committed = [...outcomes].filter(([step, outcome]) =>
      outcome === "unknown"
        ? stored.some((row) => row.join() === `item ${orderOf(step)}`)
        : outcome === "committed"
    ).map(([step]) => step);
    deepStrictEqual(stored, this.#model(committed), "The cluster differs from the acknowledged transactions");
    // A connection with exclusive locking has a private WAL index, which the mount cannot correct.
    if (shown!.rows === undefined && fault?.kind === "fail" && mode.access === "exclusive") {
      await this.#mount!.logged(/tried to overwrite a transaction/);
      await this.takeOver();
      return void deepStrictEqual(await this.#read(path), stored, "The successor differs");
    }
    deepStrictEqual(shown, { rows: stored }, "A new connection differs from the cluster");
    const expected = this.#model([...committed, NEXT_TRANSACTION]);
    const name = mode.access === "shared" ? "bystander" : "next writer";
    const opening = mode.access === "shared" ? [] : [`.open ${path}`];
    const rows = await workers.run(name, [...opening, NEXT_TRANSACTION, CONTENT, ".close"]);
    deepStrictEqual(rows.at(-2), expected, `The ${name} differs after its commit`);
    return expected;
  }

  async #read(path: string) {
    return (await this.workers.run("reader", [`.open ${path}`, CONTENT, ".close"]))[1];
  }

  async #backup(database: string) {
    const path = `${this.cluster.directory}/backup.db`;
    Deno.writeFileSync(path, await this.cluster.nodes[0]!.backup(database));
    using backup = new DatabaseSync(path);
    return contentOf(backup);
  }

  #model(transactions: readonly string[]) {
    using model = new DatabaseSync(":memory:");
    model.exec([schema(this.layout.pageSize), ...transactions].join("; "));
    return contentOf(model);
  }
}

function contentOf(database: DatabaseSync) {
  return CONTENT.split("; ").flatMap((sql) => database.prepare(sql).all().map(Object.values));
}

function straceOptions(path: string, fault: Fault | undefined) {
  const directory = path.slice(0, path.lastIndexOf("/"));
  const files = [directory, ...["", "-journal", "-wal", "-shm"].map((suffix) => path + suffix)];
  const options = files.flatMap((file) => ["-P", file]);
  if (fault === undefined) return options;
  const { kind, call, position } = fault;
  const error = call.includes("write") && position % 2 === 0 ? "ENOSPC" : "EIO";
  return [
    ...options,
    `--inject=${call}:error=${error}:when=${position}${kind === "kill" ? ":signal=KILL" : ""}`,
  ];
}

/** Tests that a tenant's requests finish while other tenants saturate the node. All times are simulated. */
import { deepStrictEqual, ok } from "node:assert/strict";
import { sleep } from "../../core/base/async/sleep.ts";
import { divideMemory, MEMORY_BYTES_MIN } from "../../core/base/resources/memory_budget.ts";
import type { Client } from "../../net/client/client.ts";
import type { Database } from "../../net/client/database.ts";
import type { ExplicitTransaction } from "../../net/client/mod.ts";
import { ClientCluster } from "../support/client_cluster.ts";
import { deployment } from "../support/module_text.ts";
import { NodeCluster, type NodeTuning } from "../support/node_cluster.ts";
import { type OnPost, timedExecutors } from "../support/timed_executors.ts";

/** A slow statement outlasts every test, so a request that waits for one never finishes. */
const SLOW = "100000 ms";
const PATIENT = { timeoutMs: 99_000 };
const WAIT_MS_MAX = 2_000;
const SELECT = "SELECT max(v), ? FROM t";
const INSERT = "INSERT INTO t (v) VALUES (?)";
const PROCEDURES = `look: () => ask("SELECT 1"), add: () => ask("INSERT INTO t (v) VALUES (1)")`;

class Tenants {
  readonly #client: Client;
  /** The errors of the load, which would otherwise be lighter than intended without anyone noticing. */
  readonly #errors = new Set<string>();
  #callCount = 0;
  isOver = false;

  constructor(readonly cluster: NodeCluster) {
    this.#client = new ClientCluster(cluster).client;
  }

  /** Returns a node that has just restarted, so that it has run no tenant's SQL. */
  static async start(names: readonly string[], tuning: NodeTuning = {}, onPost?: OnPost): Promise<Tenants> {
    // Every statement needs an executor.
    const cluster = new NodeCluster(1, { ...tuning, inline: { load: () => new Promise(() => {}) } });
    await cluster.add(1);
    const before = new Tenants(cluster);
    for (const name of names) {
      await cluster.finish(before.db(name).execute("CREATE TABLE t (id INTEGER PRIMARY KEY, v)"));
    }
    const module = deployment("m", PROCEDURES, ["look"]);
    await cluster.finish(before.db(names[0]!).execute("CALL modules.deploy(?)", [module]));
    cluster.wrapExecutors = (start, clock) => timedExecutors(start, clock, onPost);
    await cluster.restart(1);
    await cluster.until(() => cluster.node(1).isReady());
    return new Tenants(cluster);
  }

  db(name: string): Database {
    return this.#client.database(name);
  }

  /** Keeps this many calls in progress. */
  repeat(count: number, name: string, call: (db: Database, number: number) => Promise<unknown>): void {
    const db = this.db(name);
    const repeat = async (): Promise<void> => {
      while (!this.isOver) await call(db, this.#callCount++);
    };
    for (let i = 0; i < count; i++) repeat().catch(({ code }) => this.#errors.add(code));
  }

  /** Lets the node learn a query's cost. It ignores the first run, because the executor is new. */
  async teach(query: () => Promise<unknown>): Promise<void> {
    for (let i = 0; i < 2; i++) {
      await this.cluster.advance(1_500);
      await this.cluster.finish(query());
    }
  }

  /** Returns the number of the database's queries that have an executor. */
  runningCount(name: string): number {
    return this.cluster.node(1).member.pool.activeReads(name).filter(({ state }) => state === "running")
      .length;
  }

  /** Returns the names of the requests that did not finish in time. */
  async late(requests: Record<string, () => Promise<unknown>>): Promise<string[]> {
    const { clock } = this.cluster.network;
    const late: string[] = [];
    for (const [name, request] of Object.entries(requests)) {
      const timeout = sleep(clock, WAIT_MS_MAX).then(() => false);
      if (!await this.cluster.finish(Promise.race([request().then(() => true), timeout]))) late.push(name);
    }
    return late;
  }

  stop(): void {
    this.isOver = true;
    this.cluster.crash(1);
    deepStrictEqual([...this.#errors], []);
  }
}

function everyRequest(db: Database) {
  return {
    read: () => db.query("SELECT v FROM t WHERE id = 1"),
    scan: () => db.query("SELECT count(*), ? FROM t", ["5 ms"]),
    write: () => db.execute("REPLACE INTO t VALUES (1, 1)"),
    transaction: () =>
      db.transaction(async (tx) => {
        await tx.query("SELECT sum(v), ? FROM t", ["5 ms"]);
        await tx.execute("UPDATE t SET v = v + 1");
        await tx.execute("UPDATE t SET v = v + 2");
      }),
    backup: () => Array.fromAsync(db.backup()),
    "change feed": () => Array.fromAsync(db.changes({ after: 0, follow: false })),
    "slow query": () => db.query("SELECT min(v), ? FROM t", ["150 ms"]),
    "slow write": () => db.execute("UPDATE t SET v = ?", ["150 ms"]),
  };
}

function queries(count: number, sql: string | ((number: number) => string), cost: string) {
  return (tenants: Tenants, name = "busy"): void =>
    tenants.repeat(count, name, (db, n) => db.query(typeof sql === "string" ? sql : sql(n), [cost], PATIENT));
}

const MANY = ["busy", "busy2", "busy3", "busy4"];

const BUDGETS: [suffix: string, NodeTuning][] = [
  ["", {}],
  [", under the smallest --memory", { memory: divideMemory(MEMORY_BYTES_MIN, 19), readerCount: 1 }],
];

const LOADS: Record<string, (tenants: Tenants) => void | Promise<void>> = {
  "short queries": queries(400, SELECT, "1 ms"),
  "scans": queries(40, SELECT, "20 ms"),
  "scans with a long text": queries(40, SELECT.padEnd(1_100), "20 ms"),
  "scans with literals": queries(40, (n) => `${SELECT} WHERE id <> ${n}`, "50 ms"),
  "new slow queries": queries(30, SELECT, SLOW),
  "slow queries with literals": queries(30, (n) => `${SELECT} WHERE id <> ${n}`, SLOW),
  "known slow queries": async (tenants) => {
    await tenants.teach(() => tenants.db("busy").query(SELECT, ["200 ms"]));
    queries(30, SELECT, SLOW)(tenants);
  },
  "slow queries that used to be short": async (tenants) => {
    await tenants.teach(() => tenants.db("busy").query(SELECT, ["0.1 ms"]));
    queries(30, SELECT, SLOW)(tenants);
  },
  "slow queries among briefer ones": (tenants) => {
    queries(30, (n) => `${SELECT} WHERE id <> ${n}`, "1100 ms")(tenants);
    queries(6, SELECT, SLOW)(tenants);
  },
  "slow writes": (tenants) => tenants.repeat(20, "busy", (db) => db.execute(INSERT, [SLOW], PATIENT)),
  "slow transactions that read": (tenants) =>
    tenants.repeat(30, "busy", (db) => db.transaction((tx) => tx.query(SELECT, [SLOW], PATIENT))),
  "slow transactions that write": (tenants) =>
    tenants.repeat(20, "busy", (db) => db.transaction((tx) => tx.execute(INSERT, [SLOW], PATIENT))),
  "idle transactions": (tenants) =>
    tenants.repeat(
      20,
      "busy",
      (db) => db.transaction((tx) => tx.execute(INSERT, [1]).then(() => new Promise(() => {}))),
    ),
  "slow procedures": (tenants) => {
    for (const name of ["look", "add"]) {
      tenants.repeat(30, "busy", (db) => db.query(`CALL m.${name}(?)`, [`"${SLOW}"`], PATIENT));
    }
  },
  "live queries": (tenants) => {
    tenants.repeat(30, "busy", async (db, n) => {
      for await (const _ of db.live(`${SELECT} WHERE id <> ${n}`, ["80 ms"])) if (tenants.isOver) return;
    });
    tenants.repeat(1, "busy", (db) => db.execute(INSERT, ["20 ms"]));
  },
  "backups": (tenants) => tenants.repeat(20, "busy", (db) => Array.fromAsync(db.backup())),
  "slow queries of several tenants": (tenants) => {
    for (const name of MANY.slice(0, 3)) queries(20, SELECT, SLOW)(tenants, name);
  },
  "writes with literals from several tenants": (tenants) => {
    for (const name of MANY) {
      tenants.repeat(1, name, (db, n) => db.execute(`REPLACE INTO t VALUES (1, '${n}, 40 ms')`));
    }
  },
};

for (const [title, load] of Object.entries(LOADS)) {
  for (const [suffix, tuning] of BUDGETS) {
    // The budget has space for only two slow statements.
    if (title === "slow queries of several tenants" && tuning.memory !== undefined) continue;
    Deno.test(`a tenant's requests finish next to ${title}${suffix}`, async () => {
      const tenants = await Tenants.start([...MANY, "quiet"], tuning);
      await load(tenants);
      // The first round meets the load after it has spread, and the second has known costs.
      await tenants.cluster.advance(title.includes("slow") ? 20_000 : 1_500, 10);
      const requests = everyRequest(tenants.db("quiet"));
      const late = [await tenants.late(requests), await tenants.late(requests)];
      tenants.stop();
      deepStrictEqual(late, [[], []]);
    });
  }
}

for (const title of ["new slow queries", "known slow queries", "slow queries that used to be short"]) {
  Deno.test(`a tenant's requests finish while ${title} are still taking executors`, async () => {
    const tenants = await Tenants.start(["busy", "quiet"]);
    await LOADS[title]!(tenants);
    await tenants.cluster.advance(50);
    const late = await tenants.late(everyRequest(tenants.db("quiet")));
    tenants.stop();
    deepStrictEqual(late, []);
  });
}

for (const [title, load] of Object.entries(LOADS).filter(([title]) => /slow(?!.*tenants)/.test(title))) {
  Deno.test(`a tenant's open transaction commits after ${title} have begun`, async () => {
    const tenants = await Tenants.start([...MANY, "quiet"]);
    // Every executor but one gets a writer, so that the transaction's executor has no more than the others.
    await tenants.teach(() =>
      Promise.all(MANY.slice(1).map((name) => tenants.db(name).execute(INSERT, ["30 ms"])))
    );
    await tenants.teach(() =>
      tenants.db("busy").query(SELECT, [title.includes("known") ? "200 ms" : "0.1 ms"])
    );
    const transaction = await tenants.cluster.finish(tenants.db("quiet").begin({ mode: "immediate" }));
    await tenants.cluster.finish(transaction.execute("DELETE FROM t"));
    const loading = load(tenants);
    await tenants.cluster.advance(500);
    const late = await tenants.late({ commit: () => transaction.commit() });
    await loading;
    tenants.stop();
    deepStrictEqual(late, []);
  });
}

Deno.test("a tenant's slow queries block neither its own fast queries nor its writes and transactions", async () => {
  const tenants = await Tenants.start(["busy", "quiet"]);
  const { read, scan, write, transaction, backup } = everyRequest(tenants.db("busy"));
  for (const query of [read, scan]) await tenants.teach(query);
  await LOADS["new slow queries"]!(tenants);
  await tenants.cluster.advance(20_000, 10);
  const late = await tenants.late({ read, scan, write, transaction, backup });
  tenants.stop();
  deepStrictEqual(late, []);
});

function slowTransactions(tenants: Tenants): void {
  tenants.repeat(12, "busy", (db) => db.transaction((tx) => tx.query(SELECT, [SLOW], PATIENT)));
}

/** Twelve slow queries exceed a database's share, but not the node's executors. */
const FULL_SHARES: Record<string, (tenants: Tenants) => void | Promise<void>> = {
  "new slow queries": queries(12, (n) => `${SELECT} WHERE id <> ${n}`, SLOW),
  "slow queries that used to be short": async (tenants) => {
    await tenants.teach(() => tenants.db("busy").query(SELECT, ["0.1 ms"]));
    queries(12, SELECT, SLOW)(tenants);
  },
  "slow transactions": slowTransactions,
  "transactions that are known to be slow": async (tenants) => {
    await tenants.teach(() => tenants.db("busy").query(SELECT, ["200 ms"]));
    slowTransactions(tenants);
  },
};

for (const [title, load] of Object.entries(FULL_SHARES)) {
  Deno.test(`a tenant's cheap queries finish while its own ${title} fill its share`, async () => {
    const tenants = await Tenants.start(["busy", "quiet"]);
    await load(tenants);
    await tenants.cluster.advance(20_000, 10);
    const { read, scan, transaction } = everyRequest(tenants.db("busy"));
    const round = () => tenants.late({ read, scan, transaction });
    const late = [await round(), await round(), await round()];
    const count = tenants.runningCount("busy");
    tenants.stop();
    deepStrictEqual([late, count], [[[], [], []], 10]);
  });
}

Deno.test("a cheap new query does not wait for executors to start after its database's first slow one", async () => {
  const tenants = await Tenants.start(["busy", "quiet"]);
  for (const name of ["busy", "quiet"]) await tenants.teach(everyRequest(tenants.db(name)).scan);
  queries(1, SELECT, SLOW)(tenants);
  await tenants.cluster.advance(150);
  let isDone = false;
  everyRequest(tenants.db("busy")).read().then(() => isDone = true);
  await tenants.cluster.advance(50);
  const wasDone = isDone;
  await tenants.cluster.until(() => isDone);
  tenants.stop();
  ok(wasDone);
});

Deno.test("queries that were stopped beyond their database's share finish later", async () => {
  const tenants = await Tenants.start(["busy", "quiet"]);
  const numbers = Array.from({ length: 14 }, (_, n) => n);
  const results = await tenants.cluster.finish(
    Promise.all(numbers.map((n) => tenants.db("busy").query(`SELECT ${n} AS n, ?`, ["9000 ms"], PATIENT))),
  );
  tenants.stop();
  deepStrictEqual(results.map(({ rows }) => rows[0]!.n), numbers);
});

for (const [suffix, tuning] of BUDGETS) {
  Deno.test(`two tenants with slow queries each run one of them and a write${suffix}`, async () => {
    const names = ["busy", "busy2"];
    const tenants = await Tenants.start(names, tuning);
    for (const name of names) {
      queries(30, SELECT, SLOW)(tenants, name);
      await tenants.cluster.advance(10_000, 10);
    }
    const late = await tenants.late(
      Object.fromEntries(names.map((name) => [name, everyRequest(tenants.db(name)).write])),
    );
    const areRunning = names.map((name) => tenants.runningCount(name) > 0);
    tenants.stop();
    deepStrictEqual([late, areRunning], [[], [true, true]]);
  });
}

for (const names of [["busy"], ["busy", "unused"]]) {
  Deno.test(`slow queries get ${names.length === 1 ? "all executors on a node with one database" : "only a share if another database exists"}`, async () => {
    const tenants = await Tenants.start(names);
    await LOADS["new slow queries"]!(tenants);
    await tenants.cluster.advance(20_000, 10);
    const count = tenants.runningCount("busy");
    tenants.stop();
    deepStrictEqual(count, names.length === 1 ? 18 : 10);
  });
}

Deno.test("a tenant gets about as many scans next to a long or literal-filled query as next to a short one", async () => {
  const counts: number[] = [];
  for (const sql of [SELECT, SELECT.padEnd(1_100), (n: number) => `${SELECT} WHERE id <> ${n}`]) {
    const tenants = await Tenants.start(["busy", "quiet"]);
    queries(20, sql, "8 ms")(tenants);
    await tenants.cluster.advance(2_000);
    let count = 0;
    tenants.repeat(1, "quiet", (db) => everyRequest(db).scan().then(() => count++));
    await tenants.cluster.advance(2_000);
    tenants.stop();
    counts.push(count);
  }
  ok(counts[0]! >= 40 && counts.every((count) => count >= 0.75 * counts[0]!), `${counts}`);
});

Deno.test("a slow statement in one of many open transactions delays at most one other", async () => {
  const names = Array.from({ length: 12 }, (_, i) => `tenant${i}`);
  const sessionLimits = new Map<string, number>();
  const tenants = await Tenants.start(names, {}, (executor, message) => {
    if (message.kind === "session_limit") sessionLimits.set(executor, message.bytesMax);
  });
  const transactions: ExplicitTransaction[] = [];
  for (const name of names) {
    transactions.push(await tenants.cluster.finish(tenants.db(name).begin({ mode: "immediate" })));
    // Keep the transactions from idling out while executors start.
    for (const each of transactions) await tenants.cluster.finish(each.execute(INSERT, [1]));
    await tenants.cluster.advance(350);
  }
  const [slow, ...others] = transactions;
  slow!.execute(INSERT, [SLOW], PATIENT).catch(() => {});
  await tenants.cluster.advance(50);
  let committedCount = 0;
  for (const each of others) each.commit().then(() => committedCount++, () => {});
  await tenants.cluster.advance(WAIT_MS_MAX);
  const limits = [...sessionLimits.values()].map((bytes) => bytes / 2 ** 20);
  tenants.stop();
  ok(committedCount >= others.length - 1, `${committedCount} committed`);
  // The executors that these transactions added keep few sessions.
  ok(limits.length > 10 && limits.filter((mib) => mib > 24).length <= 4, `${limits}`);
});

for (const title of ["new slow queries", "known slow queries"]) {
  Deno.test(`a tenant's scans keep an executor while ${title} take the new ones`, async () => {
    const tenants = await Tenants.start(["busy", "quiet"]);
    await LOADS[title]!(tenants);
    await tenants.cluster.advance(1_500);
    let count = 0;
    const { clock } = tenants.cluster.network;
    tenants.repeat(1, "quiet", async (db) => {
      await everyRequest(db).scan();
      count++;
      await sleep(clock, 20);
    });
    await tenants.cluster.advance(1_000);
    tenants.stop();
    ok(count >= 10, `${count} scans`);
  });
}

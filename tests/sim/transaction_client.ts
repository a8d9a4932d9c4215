import { NodeError } from "../../core/base/errors.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
import type { Transaction, TransactionAccess } from "../../core/service/sql.ts";
import type { SeededRandom } from "../support/seeded_random.ts";
import { metric } from "../support/node_cluster.ts";
import { type Clients, Lost } from "./clients.ts";
import type { Fate, History, Write } from "./history.ts";
import { commitKeyed, type Settle } from "./keyed_commit.ts";
import type { Machine } from "./sim_cluster.ts";

export interface TransactionSite {
  readonly clients: Clients;
  readonly history: History;
  readonly random: SeededRandom;
  readonly pause: (ms: Milliseconds) => Promise<void>;
  /** Picks a running machine. */
  readonly anyMachine: () => Machine | undefined;
  readonly hasKeyedCommits: boolean;
}

const TIMEOUT_MS: Milliseconds = 3_000;
export const APPEND = "INSERT INTO list (item) VALUES (?)";

interface Fields {
  readonly rows?: unknown[][];
  readonly changes?: number;
  readonly last_insert_rowid?: number;
}

/** A client's handle on a transaction. It becomes invalid when the machine stops. */
interface OpenTransaction {
  readonly ask: <T>(request: (transaction: Transaction) => Promise<T>) => Promise<T>;
  readonly run: (sql: string, parameters?: number[]) => Promise<Fields>;
  readonly rowsOf: (sql: string) => Promise<unknown[][]>;
  readonly commit: (timeoutMs: Milliseconds, settle: Settle) => Promise<void>;
  readonly transaction: Transaction;
}

async function begin(
  site: TransactionSite,
  machine: Machine,
  database: string,
  access: TransactionAccess,
  reserveMs?: Milliseconds,
): Promise<OpenTransaction> {
  const { clients, history, random } = site;
  const idempotencyKey = site.hasKeyedCommits && random.chance(0.6)
    ? `key-${history.nextValue()}`
    : undefined;
  const options = {
    access,
    timeoutMs: TIMEOUT_MS,
    isPipelined: true,
    ...idempotencyKey && { idempotencyKey },
  };
  const life = machine.life;
  const countRemote = (): void => {
    const isRemote = access !== "read" && machine.node !== undefined &&
      metric(machine.node, "is_leader") === 0;
    if (isRemote) history.count("remote transaction");
  };
  // Check for a forwarded transaction both before and after the request. Even if this machine crashes without
  // responding, the transaction may be open on the leader.
  countRemote();
  const transaction = await clients.ask(machine, (node) => node.beginTransaction(database, options));
  countRemote();
  const ask = <T>(request: (transaction: Transaction) => Promise<T>): Promise<T> =>
    machine.life === life ? clients.ask(machine, () => request(transaction)) : Promise.reject(new Lost());
  const run = async (sql: string, parameters: number[] = []): Promise<Fields> => {
    const needsWriter = !sql.startsWith("SELECT");
    const options = { needsWriter, format: "json", rowShape: "arrays", timeoutMs: TIMEOUT_MS } as const;
    const { bytes } = await ask((open) =>
      Promise.resolve(open.run({ sql, parameters }, { ...options, reserveMs }))
    );
    return JSON.parse(`{${new TextDecoder().decode(bytes)}}`);
  };
  const commit: OpenTransaction["commit"] = (timeoutMs, settle) => {
    settle("unknown");
    const send = (record: Settle) => commitPlain(ask, timeoutMs, record);
    if (idempotencyKey === undefined || transaction.isKeyed !== true) return send(settle);
    return commitKeyed(site, { database, idempotencyKey }, send, settle);
  };
  return { ask, run, commit, rowsOf: async (sql) => (await run(sql)).rows ?? [], transaction };
}

async function commitPlain(
  ask: OpenTransaction["ask"],
  timeoutMs: Milliseconds,
  settle: Settle,
): Promise<void> {
  try {
    const { index } = await ask((open) => open.commit(timeoutMs));
    settle("ok", index);
  } catch (error) {
    if (error instanceof NodeError && !error.mayHaveCommitted && error.code !== "internal") settle("no");
    throw error;
  }
}

/**
 * Runs an interactive transaction that inserts a group of rows in several statements and appends a list item.
 * The transaction is then committed, rolled back or abandoned. Until that point, its changes must be
 * invisible to all other clients.
 * @throws NodeError, Lost
 * @throws Error if isolation was violated
 */
export async function runTransaction(
  site: TransactionSite,
  machine: Machine,
  database: string,
): Promise<void> {
  const { clients, history, random, pause } = site;
  const life = machine.life;
  const { ask, commit, rowsOf, transaction } = await begin(site, machine, database, "write");
  const parts = random.integer(1, 4);
  const size = parts * random.integer(1, 6);
  const number = history.nextValue();
  const item = history.nextValue();
  const writes: Write[] = [
    history.ask({ database, kind: "group", key: String(number), value: size }),
    history.ask({ database, kind: "append", key: "", value: item }),
  ];
  const settle = (fate: Fate, index?: number): void => {
    for (const write of writes) history.answer(write, fate, index);
  };
  // The writes cannot take effect before the commit is requested.
  settle("no");
  try {
    const before = await rowsOf("SELECT item FROM list ORDER BY id");
    await rowsOf(`INSERT INTO list (item) VALUES (${item})`);
    for (let part = 0; part < parts; part++) {
      const filler = random.integer(0, 6_000);
      await rowsOf(
        `WITH RECURSIVE c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < ${size / parts}) ` +
          `INSERT INTO groups SELECT ${number}, n, randomblob(${filler}) FROM c`,
      );
      await pause(random.integer(0, 200));
    }
    const after = await rowsOf("SELECT item FROM list ORDER BY id");
    if (JSON.stringify(after) !== JSON.stringify([...before, [item]])) {
      throw new Error(`A transaction saw ${JSON.stringify(before)} and then ${JSON.stringify(after)}`);
    }
  } catch (error) {
    await ask((open) => open.rollback());
    throw error;
  }
  const end = random.next();
  // Abandon the transaction. The node rolls it back after another writer has waited long enough.
  while (end < 0.05 && transaction.isOpen && machine.life === life && machine.isUp) {
    const probe = clients.write(machine, database, ["DELETE FROM kv WHERE key = 'probe'"]);
    // A successful probe means that the transaction was rolled back. A forwarded transaction may still appear
    // open on this machine, but its commit will fail.
    if (await probe.then(() => true, () => pause(500))) break;
  }
  if (!transaction.isOpen) return;
  if (end > 0.05 && end < 0.2) return await ask((open) => open.rollback());
  await commit(random.pick([100, 1_000, 3_000]), settle);
}

/**
 * Begins a deferred transaction, reads part of the list, pauses, and appends an item. `check_list.ts` later
 * verifies that the items did not change between the read and the append. Some transactions only read, so
 * they can run on any machine.
 * @throws NodeError, Lost
 * @throws Error if isolation was violated
 */
export async function readThenWrite(
  site: TransactionSite,
  leader: Machine,
  other: Machine,
  database: string,
): Promise<void> {
  const { history, random, pause } = site;
  const writes = random.chance(0.8);
  const { ask, commit, rowsOf } = writes
    ? await begin(site, leader, database, "deferred", random.pick([undefined, 100, 1_000]))
    : await begin(site, other, database, "read");
  const remainder = random.pick([0, 1] as const);
  const sql = `SELECT item FROM list ${writes ? `WHERE item % 2 = ${remainder} ` : ""}ORDER BY id`;
  try {
    const askedAt = history.tick();
    const items = (await rowsOf(sql)).map(([item]) => item as number);
    const respondedAt = history.tick();
    await pause(random.integer(0, 500));
    const again = await rowsOf(sql);
    if (again.join() !== items.join()) throw new Error(`A transaction saw ${items} and then ${again}`);
    if (!writes) {
      const { index } = await ask((open) => open.commit(TIMEOUT_MS));
      const read = { database, items, index, askedAt, respondedAt, isLinearizable: true, value: undefined };
      history.reads.push({ ...read, kind: "list", key: "" });
      return;
    }
    const value = history.nextValue();
    const write = history.ask({ database, kind: "append", key: "", value, grounds: { remainder, items } });
    history.answer(write, "no");
    await rowsOf(`INSERT INTO list (item) VALUES (${value})`);
    await pause(random.integer(0, 100));
    await commit(TIMEOUT_MS, (fate, index) => history.answer(write, fate, index));
  } catch (error) {
    await ask((open) => open.rollback()).catch(() => {});
    throw error;
  }
}

/**
 * Runs a transaction that writes first, so its results may be provisional. A row count reveals the length of
 * the list. The transaction then appends an item, commits without changing a page, queries, or rolls back. If that
 * succeeds, `check_list.ts` later verifies the length.
 * @param isDeposed whether the machine is a deposed leader. An append would leave its tip uncommitted, and all later
 * transactions would wait for that tip instead of revealing a missing read round.
 * @throws NodeError, Lost
 */
export async function writeFirst(
  site: TransactionSite,
  machine: Machine,
  database: string,
  isDeposed: boolean,
): Promise<void> {
  const { history, random, pause } = site;
  const askedAt = history.tick();
  const { ask, commit, run, rowsOf, transaction } = await begin(
    site,
    machine,
    database,
    random.pick(["write", "deferred"]),
  );
  let [lastItem, appended]: (number | undefined)[] = [];
  let wasProvisional = false;
  try {
    const { changes: length = 0 } = await run("UPDATE list SET item = item");
    wasProvisional = transaction.isProvisional === true;
    if (random.chance(0.3)) await pause(random.integer(0, 300));
    const end = random.pick(["commit", "query", "rollback", ...isDeposed ? [] : ["append", "append"]]);
    if (end === "append") {
      const write = history.ask({ database, kind: "append", key: "", value: appended = history.nextValue() });
      history.answer(write, "no");
      await run(`INSERT INTO list (item) VALUES (${appended})`);
      await commit(TIMEOUT_MS, (fate, index) => history.answer(write, fate, index));
    } else if (end === "commit") await ask((open) => open.commit(TIMEOUT_MS));
    else if (end === "query") {
      // Rows confirm the earlier results, so the rollback need not.
      lastItem = (await rowsOf("SELECT item FROM list ORDER BY id DESC LIMIT 1"))[0]?.[0] as
        | number
        | undefined;
      await ask((open) => open.rollback());
    } else {
      // The new row's ID reveals the last item.
      const copy = await run("INSERT INTO list (id) SELECT -item FROM list ORDER BY id DESC LIMIT 1");
      if (length > 0) lastItem = -copy.last_insert_rowid!;
      await ask((open) => open.rollback(TIMEOUT_MS));
    }
    history.lengths.push({ database, length, lastItem, appended, askedAt, respondedAt: history.tick() });
    if (wasProvisional) history.count("provisional result confirmed");
  } catch (error) {
    if (wasProvisional) history.count("provisional result withdrawn");
    await ask((open) => open.rollback()).catch(() => {});
    throw error;
  }
}

/**
 * Appends list items in savepoints, as an ORM would, and rolls all but one of them back. These statements can run
 * on the leader's main thread. Some transactions also have a query that hands them over to an executor.
 * @throws NodeError, Lost
 */
export async function runShortTransaction(
  site: TransactionSite,
  machine: Machine,
  database: string,
): Promise<void> {
  const { history, random, pause } = site;
  const { ask, commit, run } = await begin(site, machine, database, "write");
  const writes = Array.from(
    { length: random.integer(1, 3) },
    () => history.ask({ database, kind: "append", key: "", value: history.nextValue() }),
  );
  for (const write of writes) history.answer(write, "no");
  const kept = random.pick(writes);
  const steps = writes.flatMap(({ value }) => [
    () => run(`SAVEPOINT s${value}`),
    () => run(APPEND, [value]),
    () => run(`${value === kept.value ? "RELEASE" : "ROLLBACK TO"} s${value}`),
  ]);
  if (random.chance(0.3)) {
    steps.splice(random.integer(1, steps.length), 0, () => run("SELECT coalesce(1, changes())"));
  }
  try {
    for (const step of steps) {
      await step();
      if (random.chance(0.05)) await pause(random.integer(0, 100));
    }
    await commit(TIMEOUT_MS, (fate, index) => history.answer(kept, fate, index));
  } catch (error) {
    await ask((open) => open.rollback()).catch(() => {});
    throw error;
  }
}

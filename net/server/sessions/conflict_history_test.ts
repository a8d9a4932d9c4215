/** Tests that a session makes progress after a conflict, and that its reservations break no other client. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds, NodeId } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { CancelSignal } from "../../../core/base/ports.ts";
import { CREATE_QUOTAS } from "../../../core/service/quota_table.ts";
import { AS_ROWS, SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { statementsOf } from "../../../core/sql_text/statements.ts";
import { ClientMemory } from "./client_memory.ts";
import { ConflictHistory } from "./conflict_history.ts";
import { Session, type SessionNode } from "./session.ts";

const READ = "SELECT n FROM counter";
const INCREMENT = "UPDATE counter SET n = n + 1";
const CONFLICT = { code: "transaction_conflict" };
const HOLD_MS = LIMITS.reservationMsDefault;

/** Runs SQL without advancing the clock, and returns the first value of the last statement's result. */
async function run(session: Session, sql: string, signal?: CancelSignal): Promise<unknown> {
  let value: unknown;
  for (const statement of statementsOf(sql)) {
    const fields = await session.run(statement, [], signal);
    value = fields && JSON.parse(`{${new TextDecoder().decode(fields.bytes)}}`).rows?.[0]?.[0];
  }
  return value;
}

/** A cluster with a counter, whose clients connect to one of its nodes. */
class Site {
  constructor(readonly cluster: NodeCluster, readonly id: NodeId) {}

  connect(node: SessionNode = this.cluster.node(this.id)): Session {
    return new Session(node, "main", { ...new ClientMemory(), format: "json" });
  }

  run(session: Session, sql: string): Promise<unknown> {
    return this.cluster.finish(run(session, sql));
  }

  /** Returns a session whose last transaction conflicted. The counter increases by one. */
  async conflicted(session = this.connect()): Promise<Session> {
    await this.run(session, `BEGIN; ${READ}`);
    await this.run(this.connect(), INCREMENT);
    await rejects(this.run(session, INCREMENT), CONFLICT);
    await this.run(session, "ROLLBACK");
    return session;
  }

  /** Returns how long the SQL takes on the cluster's clock. */
  async timed(sql: string, session = this.connect()): Promise<Milliseconds> {
    const { clock } = this.cluster.network;
    const startMs = clock.nowMs();
    await this.run(session, sql);
    return clock.nowMs() - startMs;
  }

  /** Whether a write has to wait. */
  async isBlocked(): Promise<boolean> {
    return await this.timed("DELETE FROM other") > HOLD_MS / 2;
  }

  /** Increments the counter in a transaction that pauses after its read, and returns the number of conflicts. */
  async increment(session: Session, pauseMs: Milliseconds): Promise<number> {
    for (let conflicts = 0; conflicts < 10; conflicts++) {
      const value = await run(session, `BEGIN; ${READ}`) as number;
      await new Promise<void>((resume) => this.cluster.network.clock.after(pauseMs, resume));
      try {
        await run(session, `UPDATE counter SET n = ${value + 1}; COMMIT`);
        return conflicts;
      } catch (error) {
        if (!(error instanceof NodeError) || error.code !== CONFLICT.code) throw error;
        await run(session, "ROLLBACK");
      }
    }
    throw new Error("The transaction starved");
  }
}

/** Runs the test with clients of the leader, and then with clients of a follower. */
function test(name: string, body: (site: Site, cluster: NodeCluster) => Promise<void>): void {
  Deno.test(`Session: ${name}`, async () => {
    for (const id of [1, 2]) {
      const cluster = await NodeCluster.start(2);
      const site = new Site(cluster, id);
      await site.run(site.connect(), "CREATE TABLE counter AS SELECT 0 AS n; CREATE TABLE other (n)");
      await body(site, cluster);
      await cluster.close();
    }
  });
}

Deno.test("ConflictHistory reserves for longer runs while conflicts recur, and for shorter ones afterward", () => {
  const history = new ConflictHistory();
  const runAfterConflict = (): number => {
    history.record("conflicted");
    let length = 0;
    for (; history.reserveMs !== undefined; length++) history.record("wrote");
    return length;
  };
  deepStrictEqual(Array.from({ length: 5 }, runAfterConflict), [1, 4, 16, 64, 64]);
  history.record("wrote");
  history.record("wrote");
  strictEqual(runAfterConflict(), 16);
  history.record("only_read");
  strictEqual(runAfterConflict(), 1);
  const failedRetry = (): number | undefined => (history.record("conflicted"), history.reserveMs);
  deepStrictEqual(Array.from({ length: 5 }, failedRetry), [500, 1_000, 2_000, 4_000, 4_000]);
});

test("contending clients commit on their first retry, and take turns", async (site, cluster) => {
  const [clients, rounds] = [6, 12];
  const order: number[] = [];
  const conflicts: number[] = [];
  await cluster.finish(Promise.all(Array.from({ length: clients }, async (_, client) => {
    const session = site.connect();
    for (let round = 0; round < rounds; round++) {
      conflicts.push(await site.increment(session, 10));
      order.push(client);
    }
  })));
  strictEqual(await site.run(site.connect(), READ), clients * rounds);
  strictEqual(Math.max(...conflicts), 1);
  ok(conflicts.filter((count) => count > 0).length <= 3 * clients, conflicts.join());
  for (let at = 0; at < clients * (rounds - 3); at++) {
    strictEqual(new Set(order.slice(at, at + 2 * clients)).size, clients, order.join());
  }
});

test("a slow client commits despite a stream of writes, which all succeed", async (site, cluster) => {
  let [isDone, written] = [false, 0];
  const stream = async (): Promise<void> => {
    for (; !isDone; written++) {
      await run(site.connect(), INCREMENT);
      await new Promise<void>((resume) => cluster.network.clock.after(100, resume));
    }
  };
  const slow = site.increment(site.connect(), 3 * HOLD_MS).finally(() => isDone = true);
  const [conflicts] = await cluster.finish(Promise.all([slow, stream()]));
  strictEqual(conflicts, 3);
  strictEqual(await site.run(site.connect(), READ), written + 1);
});

test("only the connection that conflicted reserves, and only until it stops writing", async (site) => {
  const [session, other] = [await site.conflicted(), site.connect()];
  await site.run(other, `BEGIN; ${READ}`);
  strictEqual(await site.isBlocked(), false);
  // A pool may send empty transactions, and BEGIN alone reserves nothing.
  await site.run(session, "BEGIN; ROLLBACK; BEGIN");
  strictEqual(await site.isBlocked(), false);
  await site.run(session, READ);
  strictEqual(await site.isBlocked(), true);
  await site.run(session, `COMMIT; BEGIN; ${READ}`);
  strictEqual(await site.isBlocked(), false);
});

test("COMMIT, ROLLBACK and a disconnect release the reservation", async (site, cluster) => {
  for (const end of ["COMMIT", "ROLLBACK", undefined]) {
    const session = await site.conflicted();
    await site.run(session, `BEGIN; ${READ}`);
    await (end === undefined ? cluster.finish(session.close()) : site.run(session, end));
    strictEqual(await site.isBlocked(), false, end);
  }
});

test(
  "read-only transactions and tokens, and unchecked isolation levels, never reserve",
  async (site, cluster) => {
    const session = await site.conflicted();
    await site.run(session, `BEGIN TRANSACTION READONLY; ${READ}`);
    strictEqual(await site.isBlocked(), false);
    await site.run(session, "COMMIT");
    await session.run(statementsOf("BEGIN").next().value!, [], undefined, { isolation: "repeatable_read" });
    await site.run(session, READ);
    strictEqual(await site.isBlocked(), false);

    // This session loses its write permission after the conflict.
    const access = openAccess(cluster.node(site.id), cluster.network.clock, "secret");
    const reader = access.nodeFor({
      id: undefined,
      role: "client",
      grants: [{ database: "main", right: "read" }],
    });
    let node: SessionNode = cluster.node(site.id);
    const beginTransaction: SessionNode["beginTransaction"] = (...call) => node.beginTransaction(...call);
    const demoted = await site.conflicted(site.connect({ ...reader, beginTransaction }));
    node = reader;
    strictEqual(await site.run(demoted, `BEGIN; ${READ}`), 2);
    strictEqual(await site.isBlocked(), false);
  },
);

test("an application can write on a second connection while the first has a reservation", async (site) => {
  const session = await site.conflicted();
  await site.run(session, `BEGIN; ${READ}`);
  ok(await site.timed("INSERT INTO other VALUES (1)") < 1.5 * HOLD_MS);
  // The transaction keeps its snapshot, and is revalidated at its first write.
  strictEqual(await site.run(session, "SELECT count(*) FROM counter"), 1);
  strictEqual(await site.run(session, `${INCREMENT}; COMMIT; ${READ}`), 2);

  await site.conflicted(session);
  strictEqual(await site.run(session, `BEGIN; ${READ}`), 3);
  await site.run(site.connect(), INCREMENT);
  strictEqual(await site.run(session, READ), 3);
  await rejects(site.run(session, INCREMENT), CONFLICT);
});

test("an application can read while its second connection has the write lock", async (site) => {
  const [session, holder] = [await site.conflicted(), site.connect()];
  await site.run(holder, `BEGIN; ${INCREMENT}`);
  ok(await site.timed(`BEGIN; ${READ}`, session) < 1.5 * HOLD_MS);
  strictEqual(await site.run(session, READ), 1);
  strictEqual(await site.run(holder, `COMMIT; ${READ}`), 2);
  strictEqual(await site.isBlocked(), false);
});

test("idle reservations do not add up to a long wait for a write", async (site, cluster) => {
  const sessions: Session[] = [];
  for (let count = 0; count < 5; count++) sessions.push(await site.conflicted());
  const reads = Promise.all(sessions.map((session) => run(session, `BEGIN; ${READ}`)));
  await cluster.advance(50);
  ok(await site.timed(INCREMENT) < 1.5 * HOLD_MS);
  deepStrictEqual((await cluster.finish(reads)).toSorted(), [5, 6, 6, 6, 6]);
});

test("NOWAIT takes the write lock from reservations immediately", async (site, cluster) => {
  const [holder, queued, other] = [await site.conflicted(), await site.conflicted(), site.connect()];
  await site.run(holder, `BEGIN; ${READ}`);
  const read = run(queued, `BEGIN; ${READ}`);
  await cluster.advance(50);
  await site.run(other, "BEGIN");
  await cluster.finish(other.lock({ timeoutMs: 100, noWait: true, signal: new AbortController().signal }));
  await site.run(other, `${INCREMENT}; COMMIT`);
  strictEqual(await cluster.finish(read), 3);
});

test("a write with a short timeout takes the write lock from reservations", async (site, cluster) => {
  const [holder, queued] = [await site.conflicted(), await site.conflicted()];
  await site.run(holder, `BEGIN; ${READ}`);
  const read = run(queued, `BEGIN; ${READ}`);
  await cluster.advance(50);
  const statements = [{ sql: INCREMENT, parameters: [] }];
  const write = {
    database: "main",
    kind: "execute",
    statements,
    ...AS_ROWS,
    timeoutMs: HOLD_MS / 2,
  } as const;
  await cluster.finish(cluster.node(site.id).write(write));
  strictEqual(await cluster.finish(read), 3);
});

test("a query can be canceled while it waits for its reservation", async (site, cluster) => {
  const [session, holder] = [await site.conflicted(), site.connect()];
  await site.run(holder, "BEGIN IMMEDIATE");
  const stop = new AbortController();
  const read = rejects(run(session, `BEGIN; ${READ}`, stop.signal), { code: "cancelled" });
  await cluster.advance(50);
  stop.abort();
  await site.run(holder, "COMMIT");
  await cluster.finish(read);
  strictEqual(await site.isBlocked(), false);
});

test("a reservation uses no write quota, and a mount does not make its query fail", async (site, cluster) => {
  const [first, second] = [await site.conflicted(), await site.conflicted()];
  const leader = cluster.node(1);
  const options = { holder: "test", holdMs: 10_000, timeoutMs: 10_000 };
  const mount = await cluster.finish(leader.openPageWriter("main", options));
  strictEqual(await site.run(first, `BEGIN; ${READ}`), 2);
  await cluster.finish(mount.close());

  await cluster.finish(leader.createDatabase(SETTINGS_DATABASE, false, 10_000));
  await cluster.execute(CREATE_QUOTAS, SETTINGS_DATABASE);
  await cluster.execute("INSERT INTO quotas VALUES ('main', NULL, 1, NULL)", SETTINGS_DATABASE);
  await cluster.advance(2_000, 50);
  await site.run(second, `BEGIN; ${READ}; ${INCREMENT}; COMMIT`);
  await rejects(site.run(second, INCREMENT), { code: "rate_limited" });
});

test(
  "a reservation does not keep a database that a rolled-back transaction created",
  async (site, cluster) => {
    const [session, creator, leader] = [await site.conflicted(), site.connect(), cluster.node(1)];
    await cluster.finish(leader.dropDatabase("main", 10_000));
    await site.run(creator, "BEGIN IMMEDIATE");
    const read = run(session, "BEGIN; SELECT 1");
    await cluster.advance(50);
    await site.run(creator, "ROLLBACK");
    await cluster.finish(read);
    await site.run(session, "COMMIT");
    deepStrictEqual(await cluster.finish(leader.listDatabases("linearizable")), []);
  },
);

test("a transaction with a reservation keeps reading after a leader change", async (site, cluster) => {
  const session = await site.conflicted();
  await site.run(session, `BEGIN; ${READ}`);
  await cluster.finish(cluster.node(1).transferLeadership(2, HOLD_MS));
  strictEqual(await site.isBlocked(), false);
  strictEqual(await site.run(session, READ), 1);
  await site.run(session, "COMMIT");
});

/** What every implementation of `Transaction` must do. `net/README.md` lists them. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { AS_ROWS } from "../../core/base/settings.ts";
import { RoutedTransaction } from "../../core/node/fleet/routed_transaction.ts";
import type { Node } from "../../core/node/node.ts";
import type { Transaction, TransactionOptions } from "../../core/service/sql.ts";
import { TemporaryNames } from "../../core/sql_text/temporary_names.ts";
import { ADMIN } from "../../net/common/principal.ts";
import { DatabaseLock } from "../../net/protocols/mysql/locks/database_lock.ts";
import { grantedNode } from "../../net/server/access/granted_node.ts";
import { ScriptTransaction } from "../../net/server/sessions/script_transaction.ts";
import { UncheckedTransaction } from "../../net/server/sessions/unchecked_transaction.ts";
import { NodeCluster } from "../support/node_cluster.ts";

const TIMEOUT_MS = 10_000;
const WRITE = { access: "write", timeoutMs: TIMEOUT_MS } as const;

interface Place {
  readonly node: Node;
  readonly database: string;
  /** Registers what must happen before other clients can see a commit, or write. */
  readonly finally: (release: () => Promise<unknown>) => void;
}

interface Implementation {
  begin(place: Place, options: TransactionOptions): Promise<Transaction>;
  /** The access mode of a transaction that may write. */
  readonly access?: "write";
  readonly isAtFollower?: true;
  readonly isConcurrent?: true;
  /** Whether it runs inside another transaction, which alone has an idempotency key. */
  readonly isNested?: true;
}

const onNode: Implementation["begin"] = ({ node, database }, options) =>
  node.beginTransaction(database, options);

/** A node wraps each of its transactions in a `CountedTransaction`. */
const IMPLEMENTATIONS: Readonly<Record<string, Implementation>> = {
  OpenTransaction: { begin: onNode, access: "write" },
  DeferredTransaction: { begin: onNode },
  "DeferredTransaction, concurrent": { begin: onNode, isConcurrent: true },
  "RemoteTransaction, immediate": { begin: onNode, isAtFollower: true, access: "write" },
  "RemoteTransaction, deferred": { begin: onNode, isAtFollower: true },
  "RemoteTransaction, concurrent": { begin: onNode, isAtFollower: true, isConcurrent: true },
  GrantedTransaction: {
    isConcurrent: true,
    begin: ({ node, database }, options) =>
      grantedNode(node, { ...ADMIN, id: "token" }, () => {}).beginTransaction(database, options),
  },
  RoutedTransaction: {
    isConcurrent: true,
    async begin(place, options) {
      const begin = () => onNode(place, options);
      const route = { database: place.database, begin, afterSeal: () => Promise.resolve() };
      return new RoutedTransaction(await begin(), { ...route, hold: (call) => call() });
    },
  },
  "UncheckedTransaction, read committed": {
    begin: ({ node, database }, options) =>
      Promise.resolve(new UncheckedTransaction(node, database, options, "read_committed")),
  },
  "UncheckedTransaction, repeatable read": {
    begin: ({ node, database }, options) =>
      Promise.resolve(new UncheckedTransaction(node, database, options, "repeatable_read")),
  },
  "a transaction under LOCK TABLES": {
    isNested: true,
    async begin(place, options) {
      const access = options.access === "read" ? "read" : "write";
      const lock = await DatabaseLock.take(place.node, place.database, { ...WRITE, access });
      place.finally(() => lock.release());
      return await lock.beginTransaction(place.database, options);
    },
  },
  "a transaction in a script": { begin: (place, options) => beginInScript(place, options, false) },
  "a transaction after a script's temporary table": {
    isNested: true,
    begin: (place, options) => beginInScript(place, options, true),
  },
};

async function beginInScript(place: Place, options: TransactionOptions, hasTemporary: boolean) {
  const { node, database } = place;
  const names = new TemporaryNames();
  const script = new ScriptTransaction(node, names, () => {});
  const end = Promise.withResolvers<void>();
  const ended = script.run(() => end.promise);
  place.finally(() => (end.resolve(), ended));
  if (hasTemporary) {
    const [outer, sql] = [await script.beginTransaction(database, WRITE), "CREATE TEMP TABLE scratch (a)"];
    await run(outer, sql);
    names.note(sql);
    await outer.commit(TIMEOUT_MS);
  }
  return await script.beginTransaction(database, options);
}

async function run(transaction: Transaction, sql: string): Promise<unknown> {
  const needsWriter = !sql.startsWith("SELECT");
  const options = { ...AS_ROWS, timeoutMs: TIMEOUT_MS, needsWriter, mayRehearse: true };
  const { bytes } = await transaction.run({ sql, parameters: [] }, options);
  return JSON.parse(`{${new TextDecoder().decode(bytes)}}`).rows;
}

interface Subject {
  readonly transaction: Transaction;
  readonly implementation: Implementation;
  /** Returns the rows that other clients see once the transaction has ended. */
  stored(): Promise<unknown>;
}

const SELECT = "SELECT n FROM t ORDER BY n";

const CASES: Readonly<Record<string, (subject: Subject) => Promise<void>>> = {
  async "sees its own writes, and commits them"({ transaction, stored }) {
    deepStrictEqual(await run(transaction, SELECT), [[1]]);
    deepStrictEqual(await run(transaction, "INSERT INTO t VALUES (2) RETURNING n"), [[2]]);
    deepStrictEqual([await run(transaction, SELECT), transaction.isOpen], [[[1], [2]], true]);
    await transaction.commit(TIMEOUT_MS);
    strictEqual(transaction.isOpen, false);
    // Callers roll back in a `finally` block.
    await transaction.rollback();
    deepStrictEqual(await stored(), [[1], [2]]);
  },
  async "leaves nothing after a rollback, which may be repeated"({ transaction, stored }) {
    await run(transaction, "INSERT INTO t VALUES (2)");
    await transaction.rollback(TIMEOUT_MS);
    strictEqual(transaction.isOpen, false);
    await transaction.rollback();
    deepStrictEqual(await stored(), [[1]]);
  },
  async "continues after a failed statement"({ transaction, stored }) {
    await run(transaction, "INSERT INTO t VALUES (2)");
    await rejects(run(transaction, "INSERT INTO t VALUES (3), (1)"), { code: "constraint_failed" });
    await rejects(run(transaction, "SELECT missing"), { code: "sql_error" });
    ok(transaction.isOpen);
    await transaction.commit(TIMEOUT_MS);
    deepStrictEqual(await stored(), [[1], [2]]);
  },
  async "ends when SQLite rolls it back"({ transaction, stored }) {
    await run(transaction, "INSERT INTO t VALUES (2)");
    await rejects(run(transaction, "INSERT OR ROLLBACK INTO t VALUES (1)"), { code: "constraint_failed" });
    strictEqual(transaction.isOpen, false);
    await rejects(transaction.commit(TIMEOUT_MS));
    deepStrictEqual(await stored(), [[1]]);
  },
  async "undoes writes up to a savepoint"({ transaction, stored }) {
    for (const sql of ["INSERT INTO t VALUES (2)", "SAVEPOINT s", "DELETE FROM t WHERE n", "ROLLBACK TO s"]) {
      await run(transaction, sql);
    }
    await transaction.commit(TIMEOUT_MS);
    deepStrictEqual(await stored(), [[1], [2]]);
  },
  async "describes itself after a write"({ transaction, implementation }) {
    await run(transaction, "INSERT INTO t VALUES (2)");
    const { isReadOnly, isConcurrent, isKeyed, isProvisional, shownIndex, hasWriter } = transaction;
    deepStrictEqual(
      { isReadOnly, isConcurrent, isKeyed, isProvisional, shownIndex },
      {
        isReadOnly: false,
        isConcurrent: implementation.isConcurrent === true,
        isKeyed: implementation.isNested !== true,
        isProvisional: false,
        // A follower would acknowledge the commit without asking the leader.
        shownIndex: undefined,
      },
    );
    // Unless it is keyed, a session would report that its commit stores nothing.
    ok(hasWriter !== false || isKeyed);
  },
  async "rejects writes if it is read-only"({ transaction, stored }) {
    deepStrictEqual([transaction.isReadOnly, await run(transaction, SELECT)], [true, [[1]]]);
    await rejects(run(transaction, "INSERT INTO t VALUES (2)"), { code: "read_only" });
    await transaction.commit(TIMEOUT_MS);
    deepStrictEqual(await stored(), [[1]]);
  },
};

Deno.test("every Transaction keeps the contract", async (test) => {
  const cluster = await NodeCluster.start(2);
  await cluster.execute("PRAGMA concurrent_transactions = ON", "concurrent");
  for (const database of ["main", "concurrent"]) {
    await cluster.execute("CREATE TABLE t (n UNIQUE)", database);
    await cluster.execute("INSERT INTO t VALUES (1)", database);
  }
  for (const [name, implementation] of Object.entries(IMPLEMENTATIONS)) {
    const database = implementation.isConcurrent ? "concurrent" : "main";
    const node = cluster.node(implementation.isAtFollower ? 2 : 1);
    for (const [behavior, check] of Object.entries(CASES)) {
      await test.step(`${name} ${behavior}`, async () => {
        await cluster.execute("DELETE FROM t WHERE n > 1", database);
        let release = (): Promise<unknown> => Promise.resolve();
        const access = behavior.endsWith("read-only") ? "read" : implementation.access ?? "deferred";
        const options = { access, timeoutMs: TIMEOUT_MS, idempotencyKey: `${name} ${behavior}` } as const;
        const place = { node, database, finally: (given: typeof release) => void (release = given) };
        const transaction = await cluster.finish(implementation.begin(place, options));
        const stored = async (): Promise<unknown> => {
          await release().catch(() => {});
          const other = await node.beginTransaction(database, WRITE);
          return await run(other, SELECT).finally(() => other.rollback());
        };
        const end = () => transaction.rollback().then(release).catch(() => {});
        await cluster.finish(check({ transaction, implementation, stored }).finally(end));
      });
    }
  }
  await cluster.close();
});

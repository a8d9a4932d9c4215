/** Tests concurrent transactions through sessions, at the leader and at a follower. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { AS_ROWS } from "../../../core/base/settings.ts";
import { statementsOf } from "../../../core/sql_text/statements.ts";
import { Client, CONFLICT, countsOf, SCHEMA, test } from "../../../tests/support/concurrent_clients.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { ClientMemory } from "./client_memory.ts";
import { grantedNode } from "../access/granted_node.ts";
import { Session } from "./session.ts";

test("an insert into a table with a BEFORE INSERT trigger commits with its rowid", async ([a]) => {
  await a.run("CREATE TRIGGER checked BEFORE INSERT ON orders BEGIN SELECT new.name; END");
  deepStrictEqual(
    await a.run("BEGIN; INSERT INTO orders (name) VALUES ('a'); COMMIT; SELECT id FROM orders"),
    [[1]],
  );
});

test("changes() in a trigger is 0 after a write that matched no row, in both modes", async ([a]) => {
  await a.run(`CREATE TABLE sale (name TEXT); CREATE TABLE tally (name TEXT PRIMARY KEY, n INTEGER);
    CREATE TRIGGER tallied AFTER INSERT ON sale BEGIN
      UPDATE tally SET n = n + 1 WHERE name = new.name;
      INSERT INTO tally SELECT new.name, 1 WHERE changes() = 0;
    END`);
  for (const begin of ["BEGIN", "BEGIN IMMEDIATE"]) {
    await a.run(`DELETE FROM tally; ${begin}`);
    for (const name of "abbc") await a.run(`INSERT INTO sale VALUES ('${name}')`);
    deepStrictEqual(await a.run("COMMIT; SELECT * FROM tally ORDER BY name"), [["a", 1], ["b", 2], ["c", 1]]);
  }
});

test("the setting is stored, and without it the first write takes the lock", async ([a, b], cluster) => {
  deepStrictEqual(await a.run("PRAGMA concurrent_transactions"), [[1]]);
  await cluster.finish(cluster.node(1).branch("main", { name: "copy", timeoutMs: 10_000 }));
  deepStrictEqual(await cluster.rows(1, "PRAGMA concurrent_transactions", { database: "copy" }), [[1]]);
  await cluster.finish(cluster.node(1).dropDatabase("copy", 10_000));
  await rejects(a.run("PRAGMA concurrent_transactions = maybe"), /ON or OFF/);
  await b.run("PRAGMA concurrent_transactions = OFF");
  deepStrictEqual(await b.run("SELECT changes(), total_changes(), last_insert_rowid()"), [[0, 0, 0]]);
  deepStrictEqual(await a.run("PRAGMA concurrent_transactions"), [[0]]);
  await a.run("BEGIN CONCURRENT; UPDATE stock SET n = 0");
  strictEqual(a.session.holdsLock, true);
});

test(
  "each sees its snapshot and its own writes, and an idle one blocks nothing",
  async ([a, b, c], cluster) => {
    await a.run("BEGIN; UPDATE stock SET n = n - 1 WHERE id = 1; INSERT INTO orders (name) VALUES ('a')");
    await b.run("BEGIN; UPDATE stock SET n = n - 2 WHERE id = 1; INSERT INTO orders (name) VALUES ('b')");
    await c.run("INSERT INTO orders (name) VALUES ('c')");
    await a.run("INSERT INTO lines VALUES (last_insert_rowid(), 1)");
    deepStrictEqual(await a.run("SELECT id, item FROM lines JOIN orders ON id = order_id"), [[1, 1]]);
    deepStrictEqual(await a.run("SELECT changes(), total_changes()"), [[1, 3]]);
    const { activities } = await cluster.finish(cluster.node(2).activity("main"));
    deepStrictEqual(activities.map(({ isConcurrent, state }) => [isConcurrent, state]), [
      [true, "idle"],
      [true, "idle"],
    ]);
    await b.run("COMMIT");
    await a.run("COMMIT");
    deepStrictEqual(await c.run("SELECT n FROM stock WHERE id = 1"), [[7]]);
    deepStrictEqual(await c.run("SELECT id, name FROM orders ORDER BY id"), [[1, "a"], [2, "b"], [3, "c"]]);
  },
);

test("a changed result fails the commit, and the second retry takes the lock", async ([a, b], cluster) => {
  const before = structuredClone(countsOf(cluster));
  for (let round = 0; round < 2; round++) {
    await a.run("BEGIN; INSERT INTO lines VALUES (NULL, 1); SELECT sum(n) FROM stock");
    await b.run("UPDATE stock SET n = n + 1 WHERE id = 2");
    await rejects(a.run("COMMIT"), CONFLICT);
    strictEqual(a.session.transaction.phase, "idle");
  }
  deepStrictEqual(await b.run("SELECT count(*) FROM lines"), [[0]]);
  await a.run("BEGIN; INSERT INTO lines VALUES (NULL, 1)");
  const { activities } = await cluster.finish(cluster.node(2).activity("main"));
  deepStrictEqual(activities.map(({ lockReason }) => lockReason), ["retry"]);
  await a.run("COMMIT");
  const { conflicts, locks } = countsOf(cluster);
  deepStrictEqual([conflicts - before.conflicts, locks.retry - before.locks.retry], [2, 1]);
});

test("only one of two buyers gets the last item", async ([a, b, c]) => {
  for (const buyer of [a, b]) await buyer.run("BEGIN; UPDATE stock SET n = n - 1 WHERE id = 3");
  await a.run("COMMIT");
  await rejects(b.run("COMMIT"), CONFLICT);
  deepStrictEqual(await c.run("SELECT n FROM stock WHERE id = 3"), [[0]]);
});

test("savepoints stay concurrent, and undone results must still be true", async ([a, b]) => {
  await a.run(
    `BEGIN; INSERT INTO orders (name) VALUES ('kept'); SAVEPOINT s; DELETE FROM orders; DELETE FROM stock;
    ROLLBACK TO s; RELEASE s`,
  );
  deepStrictEqual(await a.run("SELECT name, (SELECT count(*) FROM stock) FROM orders"), [["kept", 3]]);
  strictEqual(a.session.transaction.isConcurrent, true);
  await a.run("COMMIT; SAVEPOINT outer_one; SAVEPOINT s; DELETE FROM stock; ROLLBACK TO s");
  await b.run("DELETE FROM stock WHERE id = 1");
  await rejects(a.run("RELEASE outer_one"), CONFLICT);
  deepStrictEqual(await b.run("SELECT name, (SELECT count(*) FROM stock) FROM orders"), [["kept", 2]]);
});

test("what cannot be replayed takes the lock, and keeps the earlier writes", async ([a, b], cluster) => {
  await b.run(`CREATE VIRTUAL TABLE texts USING fts5(body);
    CREATE TABLE tokens (token DEFAULT (randomblob(8)), body)`);
  const series = (count: number) =>
    `WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < ${count})`;
  const cases = [
    ["statement", "CREATE TABLE more (x)"],
    ["statement", "PRAGMA user_version = 2"],
    ["random", "SELECT random()"],
    ["random", "INSERT INTO tokens (body) VALUES (1)"],
    ["virtual_table", "INSERT INTO texts VALUES ('x')"],
    ["size", `${series(LIMITS.rehearsedRowsMax + 1)} INSERT INTO lines SELECT NULL, i FROM s`],
    ["size", "SELECT hex(zeroblob(200000))"],
    ["size", "UPDATE stock SET n = 5;".repeat(LIMITS.rehearsedWritesMax)],
    ["error", "UPDATE stock SET n = -1"],
    ["error", "RELEASE missing"],
  ] as const;
  for (const [at, [reason, sql]] of cases.entries()) {
    await a.run(`BEGIN; INSERT INTO orders (name) VALUES ('${at}')`);
    strictEqual(a.session.transaction.isConcurrent, true);
    if (reason === "error") await rejects(a.run(sql), /CHECK constraint|no such savepoint/);
    else await a.run(sql);
    const { activities } = await cluster.finish(cluster.node(1).activity("main"));
    deepStrictEqual(activities.map(({ lockReason }) => lockReason), [reason], sql);
    await a.run("COMMIT");
    deepStrictEqual(await b.run("SELECT count(*) FROM orders"), [[at + 1]]);
  }
  await a.run("BEGIN; DELETE FROM orders");
  await b.run("INSERT INTO orders (name) VALUES ('late')");
  await rejects(a.run("DROP TABLE more"), CONFLICT);
  await rejects(a.run("COMMIT"), /rolled back/);
});

test("a journal that is too large to revalidate as reads still commits every write", async ([a, b]) => {
  const long = "x".repeat(LIMITS.transactionReadsBytesMax);
  await a.run(`BEGIN; INSERT INTO lines VALUES (NULL, '${long}'); INSERT INTO lines VALUES (NULL, 'short')`);
  strictEqual(a.session.transaction.isConcurrent, true);
  await a.run(
    `COMMIT; BEGIN; SELECT '${long}'; INSERT INTO lines VALUES (NULL, 'after a long query'); COMMIT`,
  );
  deepStrictEqual(await b.run("SELECT length(item) FROM lines"), [[long.length], [5], [18]]);
});

test("a failed batch leaves no trace of its schema in later inserts", async ([a, b], cluster, id) => {
  await a.run("BEGIN; UPDATE stock SET n = 1");
  const statements = ["ALTER TABLE lines ADD more", "INSERT INTO lines VALUES (NULL, 1, 1)", "SELECT missing"]
    .map((sql) => ({ sql, parameters: [] }));
  await rejects(cluster.finish(cluster.write(id, "", { kind: "batch", statements })), /no such column/);
  await b.run("INSERT INTO lines VALUES (NULL, 2)");
});

test("foreign keys act in rehearsals, and a deferred violation leaves the transaction open", async ([a, b]) => {
  await b.run(`CREATE TABLE notes (order_id REFERENCES orders DEFERRABLE INITIALLY DEFERRED);
    INSERT INTO orders (name) VALUES ('a'); INSERT INTO lines VALUES (1, 1)`);
  deepStrictEqual(await a.run("BEGIN; DELETE FROM orders; SELECT count(*) FROM lines"), [[0]]);
  await a.run("INSERT INTO notes VALUES (7)");
  await rejects(a.run("COMMIT"), { code: "constraint_failed" });
  await a.run("INSERT INTO orders (id) VALUES (7); COMMIT; PRAGMA foreign_keys = OFF");
  deepStrictEqual(await a.run("BEGIN; INSERT INTO lines VALUES (99, 1); COMMIT; SELECT * FROM lines"), [[
    99,
    1,
  ]]);
});

test("a reserved ID never overwrites a row, and AUTOINCREMENT never reuses one", async ([a, b]) => {
  await a.run("BEGIN; INSERT OR REPLACE INTO stock (n) VALUES (5)");
  await b.run("INSERT INTO stock (n) SELECT 6");
  await rejects(a.run("COMMIT"), CONFLICT);
  deepStrictEqual(await b.run("SELECT n FROM stock WHERE id > 3"), [[6]]);
  deepStrictEqual(await a.run("BEGIN; INSERT INTO orders (name) VALUES ('a') RETURNING id"), [[1]]);
  await b.run("INSERT INTO orders (id) VALUES (1); DELETE FROM orders");
  await rejects(a.run("COMMIT"), CONFLICT);
});

test("an ID that a queued write reserved earlier is not reused", async ([a, b, c], cluster) => {
  await c.run("BEGIN IMMEDIATE");
  await a.run("BEGIN; SELECT 1 FROM stock");
  const queued = cluster.node(1).write({
    database: "main",
    kind: "batch",
    statements: ["INSERT INTO orders (name) VALUES ('gone')", "DELETE FROM orders"]
      .map((sql) => ({ sql, parameters: [] })),
    timeoutMs: 10_000,
    ...AS_ROWS,
  });
  // The leader forgets its reservations when the last transaction ends.
  await a.run("SELECT 1 FROM stock; ROLLBACK");
  deepStrictEqual(await b.run("BEGIN; INSERT INTO orders (name) VALUES ('b') RETURNING id"), [[1]]);
  await c.run("ROLLBACK");
  await cluster.finish(queued);
  await rejects(b.run("COMMIT"), CONFLICT);
});

test("upserts and rows without an ID column do not conflict", async (clients) => {
  for (const [at, client] of clients.entries()) {
    await client.run(
      `BEGIN; INSERT INTO orders (id, name) VALUES (NULL, '${at}') ON CONFLICT (name) DO NOTHING;
      INSERT INTO lines VALUES (NULL, 1), (NULL, 2); INSERT INTO main.stock DEFAULT VALUES`,
    );
  }
  for (const client of clients.toReversed()) await client.run("COMMIT");
  deepStrictEqual(await clients[0].run("SELECT id, name FROM orders ORDER BY id"), [
    [1, "0"],
    [2, "1"],
    [3, "2"],
  ]);
  deepStrictEqual(await clients[0].run("SELECT max(id), (SELECT count(*) FROM lines) FROM stock"), [[6, 6]]);
});

test("identical locking reads take turns, and give way at a deadlock", async (clients, cluster) => {
  const read = (id: number) => `SELECT n FROM stock WHERE id = ${id}`;
  await cluster.finish(Promise.all(clients.map(async (client) => {
    await client.send("BEGIN; INSERT INTO lines VALUES (NULL, 1)");
    const n = (await client.lockingRead(read(1)))![0]![0];
    await client.send(`UPDATE stock SET n = ${n as number - 1} WHERE id = 1; COMMIT`);
  })));
  const [a, b] = clients;
  deepStrictEqual(await a.run(read(1)), [[7]]);
  const { clock } = cluster.network;
  for (const [at, client] of [a, b].entries()) {
    await client.run("BEGIN");
    await cluster.finish(client.lockingRead(read(at + 1)));
  }
  const startMs = clock.nowMs();
  await cluster.finish(Promise.all([a, b].map(async (client, at) => {
    await client.lockingRead(read(2 - at));
    await client.send("COMMIT");
  })));
  ok(clock.nowMs() - startMs < LIMITS.rowTurnMsMax);
});

test("writes that build on the latest row store what a serial run would", async (clients, cluster) => {
  const [a] = clients;
  await a.run(`CREATE TABLE ledger (id INTEGER PRIMARY KEY, balance); INSERT INTO ledger VALUES (1, 0);
    CREATE TABLE versions (id INTEGER PRIMARY KEY, is_latest); INSERT INTO versions VALUES (1, 1);
    CREATE TABLE periods (n PRIMARY KEY, started, ended) WITHOUT ROWID; INSERT INTO periods VALUES (-1, 0, NULL)`);
  const cases = [{
    write: () =>
      "INSERT INTO ledger (balance) VALUES (1 + (SELECT balance FROM ledger ORDER BY id DESC LIMIT 1))",
    wrong: "SELECT * FROM ledger WHERE balance <> (SELECT count(*) FROM ledger l WHERE l.id < ledger.id)",
  }, {
    write: () =>
      "UPDATE versions SET is_latest = 0 WHERE is_latest; INSERT INTO versions (is_latest) VALUES (1)",
    wrong: "SELECT * FROM versions WHERE is_latest <> (id = (SELECT max(id) FROM versions))",
  }, {
    write: (n: number) => `UPDATE periods SET ended = unixepoch('subsec') WHERE ended IS NULL;
      INSERT INTO periods VALUES (${n}, unixepoch('subsec'), NULL)`,
    wrong: "SELECT * FROM periods WHERE ended < started",
  }];
  const { clock } = cluster.network;
  const pause = (ms: number) => new Promise<void>((resolve) => void clock.after(ms, resolve));
  for (const { write, wrong } of cases) {
    // The client that starts first tries to commit last.
    await cluster.finish(Promise.all(clients.map(async (client, at) => {
      await pause(100 * at);
      await client.send(`BEGIN; ${write(at)}`);
      await pause(900 - 300 * at);
      await client.send("COMMIT");
    })));
    deepStrictEqual(await a.run(wrong), [], wrong);
  }
});

test("a query for the row before the transaction's own conflicts if a later ID has committed", async ([a, b]) => {
  await a.run("CREATE TABLE ledger (id INTEGER PRIMARY KEY, balance); INSERT INTO ledger VALUES (1, 0)");
  const before = (test: string) => `SELECT balance FROM ledger l WHERE ${test} ORDER BY id DESC LIMIT 1`;
  const running = "SELECT total FROM (SELECT id, sum(balance) OVER (ORDER BY id) AS total FROM ledger)";
  const insert = "BEGIN; INSERT INTO ledger (balance) VALUES (0)";
  const cases = [
    { rest: `${before("id < last_insert_rowid()")}; COMMIT`, conflicts: true },
    { rest: `${before('last_insert_rowid() > l."id"')}; SELECT random(); COMMIT`, conflicts: true },
    { rest: `SELECT random(); ${before("id <= last_insert_rowid() - 1")}; COMMIT`, conflicts: true },
    { rest: `${running} WHERE id = last_insert_rowid(); COMMIT`, conflicts: true },
    { rest: `${before("id > 0 AND balance < 5")}; COMMIT`, conflicts: false },
    { rest: `${before("id < 2")}; COMMIT`, conflicts: false },
    { rest: `${before("id < 2 + 1000")}; COMMIT`, conflicts: true },
    { rest: `${before("id BETWEEN 1 AND 1000")}; COMMIT`, conflicts: true },
  ];
  for (const { rest, conflicts } of cases) {
    await a.run(insert);
    await b.run(`${insert}; ${before("id < last_insert_rowid()")}`);
    await b.run("COMMIT");
    const finish = async () => {
      for (const sql of rest.split("; ")) await a.run(sql);
    };
    await (conflicts ? rejects(finish(), CONFLICT, rest) : finish());
    // A commit ends the run of conflicts, after which the next transaction would take the lock.
    await a.run(insert);
    await a.run("COMMIT");
  }
});

test("inserts with foreign keys, and updates of one row with the time, stay concurrent", async ([a]) => {
  await a.run(`INSERT INTO orders (name) VALUES ('old'); BEGIN;
    INSERT INTO orders (name) VALUES ('a'), ('b') RETURNING id; INSERT INTO lines VALUES (last_insert_rowid(), 1);
    UPDATE orders SET at = CURRENT_TIMESTAMP WHERE name = 'old'; INSERT INTO orders (name) VALUES ('c')`);
  strictEqual(a.session.transaction.isConcurrent, true);
});

test(
  "nothing is committed into a database that replaced the transaction's",
  async ([a, b, c], cluster, id) => {
    for (const client of [a, b]) await client.run("BEGIN; INSERT INTO lines VALUES (NULL, 1)");
    await cluster.finish(cluster.node(id).dropDatabase("main", 10_000));
    await c.run(SCHEMA);
    await rejects(a.run("COMMIT"), CONFLICT);
    await rejects(b.run("SELECT random()"), CONFLICT);
    deepStrictEqual(await c.run("SELECT * FROM lines"), []);
  },
);

test("a locking read sees the latest rows, and COMMIT checks it without a write", async ([a, b], cluster) => {
  await a.run("BEGIN; SELECT n FROM stock WHERE id = 2");
  await b.run("UPDATE stock SET n = 5 WHERE id = 1");
  deepStrictEqual(await cluster.finish(a.lockingRead("SELECT n FROM stock WHERE id = 1")), [[5]]);
  await a.run("COMMIT; BEGIN");
  await cluster.finish(a.lockingRead("SELECT n FROM stock WHERE id = 1"));
  await b.run("UPDATE stock SET n = 6 WHERE id = 1");
  await rejects(a.run("COMMIT"), CONFLICT);
});

test("IDs restart when their table does", async ([idle, a], cluster, id) => {
  const create = "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT)";
  const nextId = (table: string) => a.run(`INSERT INTO ${table} DEFAULT VALUES RETURNING id`);
  await idle.run("BEGIN; SELECT 1 FROM stock");
  await a.run(create);
  for (
    const [table, restart] of [
      ["t", "DELETE FROM t WHERE id > 0; DELETE FROM main.sqlite_sequence WHERE name = 'T' COLLATE NOCASE"],
      ["t", "DELETE FROM t WHERE id > 0; UPDATE sqlite_sequence SET seq = 0"],
      ["t", `DROP TABLE IF EXISTS "t"; ${create}`],
      ["t", `ALTER TABLE t RENAME TO old; ${create}`],
      ["stock", "BEGIN; DELETE FROM stock; COMMIT"],
    ] as const
  ) {
    await nextId(table);
    await a.run(restart);
    deepStrictEqual(await nextId(table), [[1]], restart);
  }
  await cluster.finish(cluster.node(id).dropDatabase("main", 10_000));
  await a.run(`${SCHEMA}; ${create}`);
  deepStrictEqual(await nextId("t"), [[1]]);
});

test("a transaction sees its own writes, whichever literals its earlier queries had", async ([a]) => {
  await a.run("BEGIN; INSERT INTO lines VALUES (NULL, 1)");
  for (const [first, second] of [["1 OR", "0 OR"], ["false AND", "true AND"]]) {
    await a.run(`SELECT ${first} EXISTS (SELECT 1 FROM lines)`);
    deepStrictEqual(await a.run(`SELECT ${second} EXISTS (SELECT 1 FROM lines)`), [[1]]);
  }
  deepStrictEqual(await a.run("SELECT count(*) FROM 'orders'; SELECT count(*) FROM 'lines'"), [[1]]);
  await a.run("COMMIT");
});

test("ROLLBACK may follow a conflict at COMMIT, but is not required", async ([a, b]) => {
  const conflict = async () => {
    await a.run("BEGIN; INSERT INTO lines VALUES (NULL, 1); SELECT sum(n) FROM stock");
    await b.run("UPDATE stock SET n = n + 1");
    await rejects(a.run("COMMIT"), CONFLICT);
  };
  await conflict();
  await a.run("ROLLBACK");
  await rejects(a.run("ROLLBACK"), /no transaction is active/);
  await conflict();
  await a.run("INSERT INTO lines VALUES (NULL, 2)");
  // This ROLLBACK cannot undo the insert, so it must not succeed.
  await rejects(a.run("ROLLBACK"), /no transaction is active/);
  deepStrictEqual(await b.run("SELECT item FROM lines"), [[2]]);
});

test(
  "a key is waiting from the first write, and cancellation or age ends the transaction",
  async ([a], cluster, id) => {
    const node = cluster.node(id);
    const stateOf = async (idempotencyKey: string) =>
      (await cluster.finish(
        node.writeOutcome({ database: "main", idempotencyKey, timeoutMs: 10_000, ...AS_ROWS }),
      )).state;
    const begin = (key: string) => {
      a.session.transaction.useKey(key);
      return a.run("BEGIN; INSERT INTO lines VALUES (NULL, 1)");
    };
    await begin("one");
    deepStrictEqual([a.session.transaction.commitKind, await stateOf("one")], ["keyed", "waiting"]);
    await a.run("COMMIT");
    strictEqual(await stateOf("one"), "committed");
    await begin("one");
    await rejects(a.run("COMMIT"), { code: "idempotency_mismatch" });
    await begin("two");
    const { activities } = await cluster.finish(node.activity("main"));
    await cluster.finish(node.cancel("main", activities[0]!.id));
    strictEqual(await stateOf("two"), "not_done");
    await rejects(a.run("COMMIT"), { code: "cancelled" });
    await begin("three");
    await cluster.advance(LIMITS.transactionAloneMsMax + 1_000, 500);
    await rejects(a.run("COMMIT"), NodeError);
    deepStrictEqual(await a.run("SELECT count(*) FROM lines"), [[1]]);
  },
);

Deno.test("concurrent transactions: none commits after its leader was replaced, even if it leads again", async () => {
  const cluster = await NodeCluster.start(3);
  const a = new Client(cluster, 1);
  await a.run(`${SCHEMA}; BEGIN; DELETE FROM stock`);
  await cluster.finish(cluster.node(1).transferLeadership(2, 30_000));
  await cluster.finish(cluster.node(2).transferLeadership(1, 30_000));
  await rejects(a.run("COMMIT"), { code: "not_leader", mayHaveCommitted: false });
  deepStrictEqual(await a.run("SELECT count(*) FROM stock"), [[3]]);
  await cluster.close();
});

Deno.test("concurrent transactions: changing the setting needs schema permission", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.execute("CREATE TABLE t (x)");
  const principal = { id: "writer", role: "client", grants: [{ database: "main", right: "write" }] } as const;
  const node = grantedNode(cluster.node(1), principal, () => {});
  const session = new Session(node, "main", { ...new ClientMemory(), format: "json" });
  const [set, read] = statementsOf("PRAGMA concurrent_transactions = ON; PRAGMA concurrent_transactions");
  await rejects(cluster.finish(session.run(set!, [])), { code: "forbidden" });
  await cluster.finish(session.run(read!, []));
  await cluster.close();
});

test("a write that reads sqlite_sequence gets its own transaction's ID, or conflicts", async ([a, b]) => {
  const latest = "(SELECT seq FROM sqlite_sequence WHERE name = 'parent')";
  await a.run(
    `CREATE TABLE parent (id INTEGER PRIMARY KEY AUTOINCREMENT, name); CREATE TABLE child (id, name);
    CREATE VIEW latest AS SELECT ${latest}; INSERT INTO parent VALUES (1, '')`,
  );
  const parent = (name: string) => `INSERT INTO parent (name) VALUES ('${name}')`;
  for (const id of [latest, "(SELECT * FROM latest)"]) {
    const child = (name: string) => `INSERT INTO child VALUES (${id}, '${name}')`;
    for (
      const other of [`${parent("b")}; ${child("b")}`, `${parent("x")}; DELETE FROM parent WHERE name = 'x'`]
    ) {
      await a.run(`BEGIN; ${parent("a")}`);
      await b.run(`BEGIN; ${other}; COMMIT`);
      await rejects(a.run(`${child("a")}; COMMIT`), CONFLICT);
      await a.run(`ROLLBACK; BEGIN; ${parent("a")}`);
      await b.run(`BEGIN; ${parent("b")}`);
      await a.run(`${child("a")}; COMMIT`);
      await b.run(`${child("b")}; COMMIT`);
    }
  }
  await a.run(`BEGIN; ${parent("a")}`);
  await b.run(`BEGIN; INSERT INTO child VALUES (${latest} + 1, 'b'); ${parent("b")}; COMMIT`);
  await rejects(a.run("COMMIT"), CONFLICT);
  deepStrictEqual(await b.run("SELECT * FROM child EXCEPT SELECT * FROM parent"), []);
});

test("a query of total_changes() does not conflict with the changes of other clients", async ([a, b]) => {
  deepStrictEqual(await a.run("BEGIN; SELECT total_changes()"), [[0]]);
  await b.run("UPDATE stock SET n = 0 WHERE id = 2");
  await a.run("UPDATE stock SET n = 9 WHERE id = 1; COMMIT");
  deepStrictEqual(await a.run("SELECT total_changes(), sum(n) FROM stock"), [[1, 10]]);
});

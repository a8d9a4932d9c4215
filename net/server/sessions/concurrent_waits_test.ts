/** Tests when concurrent transactions wait or take the write lock, instead of failing or storing a wrong result. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import { type Client, CONFLICT, countsOf, test } from "../../../tests/support/concurrent_clients.ts";
import type { NodeCluster } from "../../../tests/support/node_cluster.ts";

const series = (count: number) =>
  `WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < ${count})`;

/** Whether a statement must wait for `holder`'s commit. Returns that, and the statement's rows or error code. */
async function behind(holder: Client, waiting: Promise<unknown>) {
  let isDone = false;
  const result = waiting.catch((error) => error.code).finally(() => isDone = true);
  await holder.cluster.advance(500, 10);
  const hasWaited = !isDone;
  await holder.run("COMMIT");
  return [hasWaited, await holder.cluster.finish(result)];
}

async function lockReasons(cluster: NodeCluster) {
  const { activities } = await cluster.finish(cluster.node(1).activity("main"));
  return activities.flatMap(({ lockReason }) => lockReason ?? []);
}

test("writers of the same row or unique value take turns, and others do not", async ([a, b]) => {
  await a.run(`CREATE TABLE pairs (x, y TEXT COLLATE NOCASE, n, PRIMARY KEY (x, y)) WITHOUT ROWID;
    CREATE TABLE audit (n); CREATE TRIGGER log AFTER UPDATE ON stock BEGIN INSERT INTO audit VALUES (new.n); END`);
  const increment = (id: number) => `UPDATE stock SET n = n + 1 WHERE id = ${id} RETURNING n`;
  for (
    const [first, second, expected] of [
      [increment(1), increment(1), [true, [[12]]]],
      [increment(1), increment(2), [false, [[11]]]],
      [`${increment(1)}; SELECT random()`, increment(1), [true, [[15]]]],
      ["DELETE FROM stock WHERE id = 3", increment(3), [true, []]],
      ["INSERT INTO stock VALUES (7, 1)", "INSERT INTO stock VALUES (7, 2)", [true, "constraint_failed"]],
      ["INSERT INTO stock VALUES (8, 1)", "INSERT INTO stock VALUES (9, 2)", [false, undefined]],
      ["INSERT INTO orders (name) VALUES ('a')", "REPLACE INTO orders (name) VALUES ('a')", [
        true,
        undefined,
      ]],
      ["INSERT INTO orders (name) VALUES (NULL)", "INSERT INTO orders (name) VALUES (NULL)", [
        false,
        undefined,
      ]],
      ["INSERT INTO pairs VALUES (1, 'a', 0)", "INSERT INTO pairs VALUES (1, 'A', 1)", [
        true,
        "constraint_failed",
      ]],
      ["INSERT INTO pairs VALUES (2, 'a', 0)", "INSERT INTO pairs VALUES (2, 'b', 0)", [false, undefined]],
      ["DELETE FROM pairs WHERE x = 1", "UPDATE pairs SET n = 5 WHERE x = 1 RETURNING n", [true, []]],
    ] as const
  ) {
    await a.run(`BEGIN; ${first}`);
    deepStrictEqual(await behind(a, b.send(`BEGIN; ${second}`)), expected, second);
    await b.run("COMMIT");
  }
});

test("a write moves to the latest rows if one of its own has changed since its snapshot", async ([a, b]) => {
  await a.run("BEGIN; SELECT n FROM stock WHERE id = 2");
  await b.run("BEGIN; UPDATE stock SET n = n + 1 WHERE id = 1; COMMIT");
  deepStrictEqual(await a.run("UPDATE stock SET n = n + 1 WHERE id = 1; SELECT n FROM stock WHERE id = 1"), [[
    12,
  ]]);
  await a.run("COMMIT");
});

test("two blind increments both commit, although the first stays idle", async ([a, b], cluster) => {
  await a.run("BEGIN; UPDATE stock SET n = n + 1");
  const startMs = cluster.network.clock.nowMs();
  await b.run(
    "BEGIN; UPDATE stock SET n = n + 1 WHERE id = 1; UPDATE stock SET n = n + 1 WHERE id = 2; COMMIT",
  );
  ok(cluster.network.clock.nowMs() - startMs < 2 * LIMITS.rowTurnMsMax);
  deepStrictEqual(await a.run("COMMIT; SELECT n FROM stock"), [[12], [12], [2]]);
});

test("locking reads take turns for each row that they return", async ([a, b], cluster) => {
  await a.run("INSERT INTO lines VALUES (NULL, 2)");
  for (
    const [query, expected] of [
      ["SELECT s.n FROM stock AS s WHERE id IN (2, 3) ORDER BY 1", [true, [[1], [11]]]],
      ["SELECT n FROM stock JOIN lines ON item = id", [true, [[12]]]],
      ["SELECT n FROM stock WHERE id = 3", [false, [[1]]]],
    ] as const
  ) {
    for (const client of [a, b]) await client.run("BEGIN");
    await cluster.finish(a.lockingRead("SELECT 0 FROM stock WHERE id IN (1, 2)"));
    const waiting = b.lockingRead(query);
    await a.run("UPDATE stock SET n = n + 1 WHERE id = 2");
    deepStrictEqual(await behind(a, waiting), expected, query);
    await b.run("COMMIT");
  }
  await a.run("BEGIN; UPDATE stock SET n = 0 WHERE id = 1");
  await b.run("BEGIN");
  await rejects(cluster.finish(b.lockingRead("SELECT n FROM stock WHERE id = 1", true)), { code: "timeout" });
  strictEqual(b.session.holdsLock, false);
  await cluster.finish(b.lockingRead("SELECT n FROM stock WHERE id = 2", true));
  strictEqual(b.session.holdsLock, true);
});

test("an open insert survives unrelated inserts, savepoints and schema changes", async ([a, b]) => {
  const plain = "INSERT INTO orders (name) VALUES (NULL)";
  for (
    const [own, other] of [
      [`INSERT INTO orders (at) VALUES ('${"x".repeat(20_000)}')`, plain],
      ["INSERT INTO orders (id) VALUES (?)", plain],
      [plain, "INSERT INTO orders (name) SELECT NULL FROM stock"],
      [plain, "BEGIN; INSERT OR IGNORE INTO orders (name) VALUES ('p'), ('q'); COMMIT"],
      [plain, `${plain}; BEGIN IMMEDIATE; SAVEPOINT s; DELETE FROM lines; ROLLBACK TO s; COMMIT`],
      [plain, `${plain}; CREATE TABLE more (a)`],
    ] as const
  ) {
    await a.run(`BEGIN; ${own}`, [null]);
    strictEqual(a.session.transaction.isConcurrent, true);
    await b.run(other);
    await a.run("COMMIT");
  }
  deepStrictEqual(await a.run("SELECT count(*) FROM orders"), [[15]]);
});

test("an insert whose rowids cannot be reserved takes the lock, and leaves no gap", async ([a], cluster) => {
  for (const sql of ["INSERT INTO stock (n) SELECT 1", "INSERT OR IGNORE INTO stock (n) VALUES (-1), (1)"]) {
    await a.run(`BEGIN; ${sql}`);
    deepStrictEqual(await lockReasons(cluster), ["statement"]);
    await a.run("COMMIT");
  }
  deepStrictEqual(await a.run("SELECT max(id) FROM stock"), [[5]]);
});

test("a cascade may remove more rows at COMMIT, and total_changes() counts them", async ([a, b]) => {
  await b.run("INSERT INTO orders (name) VALUES ('a')");
  deepStrictEqual(await a.run("BEGIN; DELETE FROM orders WHERE id = 1; SELECT 1"), [[1]]);
  await b.run("INSERT INTO lines VALUES (1, 1)");
  deepStrictEqual(await a.run("COMMIT; SELECT total_changes(), count(*) FROM lines"), [[2, 0]]);
});

test("a write conflicts if it reads by order, and a later ID or time has committed", async ([a, b]) => {
  const insert = "INSERT INTO orders (name) VALUES (NULL)";
  const stamp = "UPDATE stock SET n = unixepoch() WHERE id = 1";
  await a.run("CREATE VIEW latest AS SELECT max(id) AS id FROM orders");
  for (
    const [first, other, write, conflicts] of [
      [insert, insert, "INSERT INTO lines VALUES ((SELECT max(id) FROM orders), 1)", true],
      [`${insert}; SELECT random()`, insert, "INSERT INTO lines SELECT id, 1 FROM latest", true],
      [
        insert,
        insert,
        "UPDATE stock SET n = (SELECT count(*) FROM orders WHERE rowid <= 9) WHERE id = 2",
        true,
      ],
      [insert, insert, "UPDATE stock SET n = (SELECT 1 FROM orders ORDER BY at DESC) WHERE id = 2", true],
      [stamp, insert, "INSERT INTO lines SELECT NULL, id FROM stock ORDER BY n DESC LIMIT 1", true],
      [stamp, insert, "DELETE FROM stock WHERE id + 0 > 8", false],
      [stamp, "", "INSERT INTO lines SELECT NULL, id FROM stock ORDER BY n DESC LIMIT 1", false],
      [insert, "DELETE FROM lines", "INSERT INTO lines VALUES ((SELECT max(id) FROM orders), 1)", false],
      [
        insert,
        insert,
        "UPDATE stock SET n = (SELECT count(*) FROM orders WHERE id <> 9) WHERE id = 2 AND n >= 0",
        false,
      ],
    ] as const
  ) {
    const [own, lock = ""] = first.split(";");
    await a.run(`BEGIN; ${own}`);
    await b.run(other);
    await a.run(lock);
    if (conflicts) await rejects(a.run(write), CONFLICT, write);
    else await a.run(write);
    await a.run(conflicts ? "ROLLBACK" : "COMMIT");
    // A transaction that only reads makes the next one concurrent again.
    await a.run("BEGIN; SELECT 1; COMMIT");
  }
});

test("a write that ends a period takes the lock, even if it finds its row by key", async ([a], cluster) => {
  await a.run(
    `CREATE TABLE price (id INTEGER PRIMARY KEY, v, since, touched); INSERT INTO price VALUES (1, 0, 0, 0);
    CREATE TABLE period (price, since, until); CREATE UNIQUE INDEX open ON period (price) WHERE until IS NULL;
    INSERT INTO period VALUES (1, 0, NULL);
    CREATE TRIGGER history AFTER UPDATE OF v ON price BEGIN INSERT INTO period VALUES (old.id, old.since, unixepoch()); END`,
  );
  for (
    const [sql, reasons] of [
      ["UPDATE price SET v = coalesce(v, 0) + 1, since = unixepoch('subsec') WHERE id = 1", ["statement"]],
      ["UPDATE period SET until = CURRENT_TIMESTAMP WHERE price = 1 AND until IS NULL", ["statement"]],
      ["UPDATE price SET since = 5, v = v + 1, touched = unixepoch() WHERE id = 1 RETURNING *", []],
    ] as const
  ) {
    await a.run(`BEGIN; ${sql}`);
    deepStrictEqual(await lockReasons(cluster), reasons, sql);
    await a.run("COMMIT");
  }
});

test("no row commits before one that was built on the latest row", async ([a, b]) => {
  await a.run("BEGIN; INSERT INTO stock (n) VALUES (100)");
  await b.run("INSERT INTO stock (n) VALUES (1 + (SELECT n FROM stock ORDER BY id DESC))");
  await rejects(a.run("COMMIT"), CONFLICT);
});

test("work that would be slow to repeat takes the lock", async ([a, b], cluster) => {
  await b.run(
    `${series(5_000)} INSERT INTO lines SELECT NULL, i FROM s; CREATE VIEW pick AS SELECT random()`,
  );
  const scan = (item: number) => `UPDATE lines SET order_id = NULL WHERE item = ${item};`;
  const write = "DELETE FROM stock WHERE id = 9";
  for (
    const [sql, reasons] of [
      [scan(1) + write, []],
      [[1, 2, 3, 4, 5].map(scan).join(""), ["size"]],
      [scan(1) + "SELECT * FROM lines WHERE rowid = 1;".repeat(5), ["size"]],
      [`SELECT * FROM pick; ${write}`, ["random"]],
    ] as const
  ) {
    await a.run(`BEGIN; ${sql}`);
    deepStrictEqual(await lockReasons(cluster), reasons, sql);
    await a.run("COMMIT");
  }
  strictEqual(countsOf(cluster).conflicts, 0);
});

import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { NodeError } from "../../../core/base/errors.ts";
import type { NodeId } from "../../../core/base/ids.ts";
import { assertDefined } from "../../../core/base/assert.ts";
import type { SqlParameters } from "../../../core/sql/values.ts";
import { deployment } from "../../../tests/support/module_text.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { ClientMemory } from "./client_memory.ts";
import { Session } from "./session.ts";
import { statementsOf, type StatementText } from "../../../core/sql_text/statements.ts";

/**
 * A session on one node. `run` executes every statement in a string and returns the rows of the last
 * statement.
 */
class Client {
  readonly session: Session;
  readonly #cluster: NodeCluster;

  constructor(cluster: NodeCluster, id: NodeId) {
    this.#cluster = cluster;
    this.session = new Session(cluster.node(id), "main", {
      ...new ClientMemory(),
      format: "json",
    });
  }

  async run(sql: string, parameters: SqlParameters = []): Promise<unknown> {
    let rows: unknown;
    for (const statement of statementsOf(sql)) {
      const fields = await this.#cluster.finish(this.session.run(statement, parameters));
      rows = fields && JSON.parse(`{${new TextDecoder().decode(fields.bytes)}}`).rows;
    }
    return rows;
  }

  runScript(sql: string): Promise<void> {
    return this.#cluster.finish(this.session.script.run(async () => {
      for (const statement of statementsOf(sql)) await this.session.run(statement, []);
    }));
  }

  describe(sql: string) {
    return this.#cluster.finish(this.session.describe(only(sql)));
  }
}

/**
 * The nodes that the two clients use. Node 1 is the leader, node 2 a follower and node 3 a spare; all must
 * behave the same.
 */
const PLACES = [[1, 1], [2, 1], [3, 2]] as const;

async function withClients(test: (one: Client, other: Client) => Promise<void>): Promise<void> {
  for (const ids of PLACES) {
    const cluster = await NodeCluster.start(2);
    if (ids[0] === 3) {
      await cluster.add(3, { role: "spare" });
      await cluster.until(() => cluster.node(3).isReady());
    }
    const clients = ids.map((id) => new Client(cluster, id)) as [Client, Client];
    await test(...clients);
    for (const { session } of clients) await cluster.finish(session.close());
    await cluster.close();
  }
}

const sqliteCode = (code: number) => (error: unknown) =>
  error instanceof NodeError && error.details.sqlite_code === code;

Deno.test("Session: PRAGMA foreign_keys applies per client, including in transactions", () =>
  withClients(async (one, other) => {
    await one.run(
      "CREATE TABLE a (id INTEGER PRIMARY KEY); CREATE TABLE b (a REFERENCES a ON DELETE CASCADE)",
    );
    await one.run("INSERT INTO a VALUES (1), (2), (3); INSERT INTO b VALUES (1), (2), (3)");
    await one.run("PRAGMA foreign_keys = off; DELETE FROM a WHERE id = 1");
    await one.run("BEGIN; DELETE FROM a WHERE id = 2; COMMIT");
    deepStrictEqual(
      [await one.run("PRAGMA foreign_keys"), await other.run("PRAGMA foreign_keys")],
      [
        [[0]],
        [[
          1,
        ]],
      ],
    );
    deepStrictEqual(await one.run("SELECT a FROM b"), [[1], [2], [3]]);
    // ON has no effect inside a transaction, as in SQLite.
    await one.run("BEGIN; PRAGMA foreign_keys = on; INSERT INTO b VALUES (9); COMMIT");
    await other.run("DELETE FROM a WHERE id = 3");
    deepStrictEqual(await one.run("SELECT a FROM b"), [[1], [2], [9]]);
    await one.run("PRAGMA foreign_keys = 1");
    await rejects(one.run("INSERT INTO b VALUES (10)"), sqliteCode(787));
  }));

Deno.test("Session: PRAGMA foreign_keys = OFF takes effect in a transaction, which then cannot orphan rows", () =>
  withClients(async (one) => {
    await one.run(`CREATE TABLE a (id INTEGER PRIMARY KEY); CREATE TABLE b (a REFERENCES a ON DELETE CASCADE);
      INSERT INTO a VALUES (1); INSERT INTO b VALUES (1); BEGIN; PRAGMA foreign_keys = OFF; DELETE FROM a`);
    await rejects(one.run("COMMIT"), sqliteCode(787));
    deepStrictEqual(await one.run("INSERT INTO a VALUES (1); COMMIT; SELECT a FROM b"), [[1]]);
    deepStrictEqual(await one.run("DELETE FROM a; SELECT a FROM b"), []);
  }));

Deno.test("Session: PRAGMA defer_foreign_keys before BEGIN lasts until the next commit", () =>
  withClients(async (one) => {
    await one.run("CREATE TABLE a (id INTEGER PRIMARY KEY); CREATE TABLE b (a REFERENCES a)");
    const defer = "PRAGMA defer_foreign_keys = ON";
    await one.run(`${defer}; SELECT 1; BEGIN; INSERT INTO b VALUES (1)`);
    await rejects(one.run("COMMIT"), sqliteCode(787));
    await one.run("INSERT INTO a VALUES (1); COMMIT");
    for (
      const end of ["BEGIN; COMMIT", "DELETE FROM b", "SELECT * FROM b", "PRAGMA defer_foreign_keys = 0"]
    ) {
      await rejects(one.run(`${defer}; ${end}; BEGIN; INSERT INTO b VALUES (2)`), sqliteCode(787), end);
      await one.run("ROLLBACK");
    }
  }));

Deno.test("Session: PRAGMA foreign_keys may contain comments, but no trailing tokens", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.execute("CREATE TABLE t (a)");
  const client = new Client(cluster, 1);
  const settings = [
    ["PRAGMA foreign_keys = /* ON */ OFF", 0],
    ["PRAGMA foreign_keys = 1.0", 1],
    [`pragma main . foreign_keys ("no") -- ${"long ".repeat(10_000)}`, 0],
    ["PRAGMA/**/foreign_keys -- OFF\n = 'yes'", 1],
  ] as const;
  for (const [sql, value] of settings) {
    deepStrictEqual((await client.describe(sql)).columns, []);
    await client.run(sql);
    deepStrictEqual(await client.run("PRAGMA foreign_keys"), [[value]]);
  }
  await rejects(client.describe("PRAGMA foreign_keys = off junk junk"), NodeError);
  await rejects(client.run("PRAGMA foreign_keys = off junk junk"), NodeError);
  deepStrictEqual(await client.run("PRAGMA foreign_keys"), [[1]]);
  await cluster.close();
});

Deno.test("Session: changes() and last_insert_rowid() are per client", () =>
  withClients(async (one, other) => {
    await one.run("CREATE TABLE a (id INTEGER PRIMARY KEY, n)");
    await one.run("INSERT INTO a VALUES (7, 0), (8, 0)");
    await other.run("INSERT INTO a VALUES (100, 0)");
    const asked = "SELECT last_insert_rowid(), changes()";
    deepStrictEqual(await one.run(asked), [[8, 2]]);
    deepStrictEqual(await other.run(asked), [[100, 1]]);
    await one.run("INSERT INTO a (n) VALUES (last_insert_rowid() + changes())");
    deepStrictEqual(await one.run("SELECT id, n FROM a ORDER BY id DESC LIMIT 1"), [[101, 10]]);
    deepStrictEqual(await one.run(`BEGIN; ${asked}`), [[101, 1]]);
    deepStrictEqual(await one.run(`UPDATE a SET n = 1 WHERE id = 0; ${asked}`), [[101, 0]]);
    await one.run("UPDATE a SET n = 1; COMMIT; CREATE TABLE b (a)");
    deepStrictEqual(await one.run(asked), [[101, 4]]);
  }));

Deno.test("Session: describe reports parameters and columns without running the statement", () =>
  withClients(async (one) => {
    await one.run("CREATE TABLE t (id INTEGER PRIMARY KEY, name VARCHAR(10))");
    deepStrictEqual(await one.describe("SELECT id, name, 1 AS n FROM t WHERE id = ?3 OR name = :name"), {
      isReadOnly: true,
      isExplain: false,
      parameters: [null, null, "?3", ":name"],
      columns: [
        { name: "id", declaredType: "INTEGER" },
        { name: "name", declaredType: "VARCHAR(10)" },
        { name: "n", declaredType: null },
      ],
    });
    const insert = await one.describe("INSERT INTO t VALUES (1, 'x') RETURNING id");
    deepStrictEqual([insert.isReadOnly, insert.columns.length], [false, 1]);
    await one.run("BEGIN; CREATE TABLE fresh (a)");
    strictEqual((await one.describe("SELECT * FROM fresh")).columns.length, 1);
    await one.run("ROLLBACK");
    await rejects(one.describe("SELECT * FROM fresh"), sqliteCode(1));
    deepStrictEqual(await one.run("SELECT count(*) FROM t"), [[0]]);
  }));

Deno.test("Session: a lost transaction rejects statements until the client ends it", () =>
  withClients(async (one) => {
    await one.run("CREATE TABLE t (a UNIQUE); INSERT INTO t VALUES (1); BEGIN; INSERT INTO t VALUES (2)");
    strictEqual(one.session.isAutocommit, false);
    await rejects(one.run("INSERT OR ROLLBACK INTO t VALUES (1)"), sqliteCode(2067));
    strictEqual(one.session.isAutocommit, true);
    await rejects(one.run("INSERT INTO t VALUES (3)"), sqliteCode(516));
    await one.run("ROLLBACK; INSERT INTO t VALUES (4)");
    deepStrictEqual(await one.run("SELECT a FROM t"), [[1], [4]]);
  }));

Deno.test("Session: PRAGMA foreign_keys takes effect after an error has rolled back the transaction", () =>
  withClients(async (one) => {
    const abort = () => rejects(one.run("BEGIN; INSERT OR ROLLBACK INTO a VALUES (1)"), sqliteCode(1555));
    await one.run(`CREATE TABLE a (id INTEGER PRIMARY KEY); CREATE TABLE b (a REFERENCES a ON DELETE CASCADE);
      INSERT INTO a VALUES (1); INSERT INTO b VALUES (1)`);
    await abort();
    await one.run("PRAGMA foreign_keys = OFF");
    await rejects(one.run("DELETE FROM b"), sqliteCode(516));
    deepStrictEqual(await one.run("BEGIN; REPLACE INTO a VALUES (1); COMMIT; SELECT a FROM b"), [[1]]);
    await abort();
    await rejects(one.run("PRAGMA foreign_keys = ON; BEGIN; INSERT INTO b VALUES (9)"), sqliteCode(787));
  }));

Deno.test("Session: PRAGMA foreign_keys fails in a transaction that was lost with its session", () =>
  withClients(async (one) => {
    await one.run("CREATE TABLE t (a); PRAGMA foreign_keys = OFF");
    one.session.transaction.markLost(undefined);
    await rejects(one.run("PRAGMA foreign_keys = ON"), sqliteCode(516));
    deepStrictEqual(await one.run("ROLLBACK; PRAGMA foreign_keys"), [[0]]);
  }));

Deno.test("Session: the rest of a transaction does not commit after the session closes", () =>
  withClients(async (one, other) => {
    await one.run("CREATE TABLE t (a); BEGIN");
    await one.session.close();
    await rejects(one.run("INSERT INTO t VALUES (1)"), { code: "cancelled" });
    deepStrictEqual(await other.run("SELECT a FROM t"), []);
  }));

Deno.test("Session: a plain BEGIN blocks no writer before its first write", () =>
  withClients(async (one, other) => {
    await one.run("CREATE TABLE t (a); INSERT INTO t VALUES (1); BEGIN");
    deepStrictEqual(await one.run("SELECT a FROM t"), [[1]]);
    strictEqual((await one.describe("SELECT * FROM t")).columns.length, 1);
    await other.run("INSERT INTO t VALUES (2); CREATE TABLE u (a)");
    deepStrictEqual(await one.run("SELECT a FROM t"), [[1]]);
    await rejects(one.run("INSERT INTO u VALUES (1)"), sqliteCode(517));
    strictEqual(one.session.isAutocommit, false);
    await one.run("ROLLBACK; BEGIN; SELECT a FROM t; INSERT INTO u VALUES (3); COMMIT");
    deepStrictEqual(await other.run("SELECT a FROM u"), [[3]]);
    await one.run("BEGIN; SELECT a FROM t; COMMIT");
  }));

Deno.test("Session: nondeterministic and connection-state statements take the write lock immediately", () =>
  withClients(async (one, other) => {
    await one.run("CREATE TABLE t (a INTEGER PRIMARY KEY); INSERT INTO t VALUES (7)");
    for (const sql of ["SELECT random()", "SELECT changes()", "PRAGMA foreign_keys", "SAVEPOINT s"]) {
      await one.run(`BEGIN; SELECT count(*) FROM t; ${sql}`);
      const waiting = other.run("INSERT INTO t DEFAULT VALUES");
      await one.run("DELETE FROM t WHERE a = 0; COMMIT");
      await waiting;
    }
    deepStrictEqual(await one.run("BEGIN; SELECT last_insert_rowid()"), [[7]]);
    await one.run("ROLLBACK");
  }));

Deno.test("Session: a read-only transaction rejects writes and accepts everything else", () =>
  withClients(async (one, other) => {
    await one.run("CREATE TABLE t (a); INSERT INTO t VALUES (1)");
    for (
      const begin of ["BEGIN TRANSACTION READONLY", "begin/**/readonly", "BEGIN -- x\nTRANSACTION READONLY"]
    ) {
      await one.run(begin);
      const waiting = other.run("UPDATE t SET a = a");
      for (const sql of ["INSERT INTO t VALUES (2)", "PRAGMA user_version = 3", "DROP TABLE t", "VACUUM"]) {
        await rejects(one.run(sql), { code: "read_only" }, sql);
      }
      deepStrictEqual(await one.run("SAVEPOINT s; SELECT random() IS NULL, a FROM t"), [[0, 1]]);
      await one.run("RELEASE s; COMMIT");
      await waiting;
    }
    deepStrictEqual(await one.run("SELECT a FROM t"), [[1]]);
  }));

Deno.test("Session: strings, comments and column names are not mistaken for function calls", () =>
  withClients(async (one, other) => {
    await one.run("CREATE TABLE t (a INTEGER PRIMARY KEY, changes); INSERT INTO t VALUES (7, 1)");
    const texts = [
      "'changes (see below)'",
      "'random ('",
      "1 -- randomblob(1)\n",
      "changes /* ( */",
      '"changes"',
    ];
    for (const text of texts) {
      await one.run(`BEGIN; SELECT ${text} FROM t`);
      // This would block if the transaction held the write lock.
      await other.run("INSERT INTO t VALUES (NULL, 1)");
      await one.run("COMMIT");
    }
    for (const sql of ["SELECT RANDOM ()", 'SELECT "random"()', "SELECT changes/**/()"]) {
      await one.run(`BEGIN; ${sql}`);
      const waiting = other.run("INSERT INTO t DEFAULT VALUES");
      await one.run("DELETE FROM t WHERE a = 0; COMMIT");
      await waiting;
    }
  }));

function only(sql: string): StatementText {
  return assertDefined(statementsOf(sql).next().value, "statement");
}

Deno.test("Session: a statement waiting for the write lock can be canceled from any node", async () => {
  const cluster = await NodeCluster.start(3);
  const { node, id } = assertDefined(cluster.leader, "leader");
  const follower = cluster.node(id === 1 ? 2 : 1);
  await cluster.finish(cluster.write(id, "CREATE TABLE t (a)"));
  const holder = await cluster.finish(node.beginTransaction("main", { access: "write", timeoutMs: 5_000 }));

  const writer = new Session(follower, "main", {
    ...new ClientMemory(),
    format: "json",
    activityId: "mysql-17",
  });
  const write = Promise.resolve(writer.run(only("INSERT INTO t VALUES ('never')"), []));
  const stopped = rejects(write, { code: "cancelled", message: /another client cancelled it/ });
  await cluster.advance(50);
  const { activities } = await cluster.finish(follower.activity("main"));
  deepStrictEqual(activities.map((each) => each.id === "mysql-17"), [false, true]);
  await cluster.finish(writer.cancelWrite());
  await cluster.finish(stopped);
  await cluster.finish(writer.cancelWrite());

  const reader = new Session(node, "main", { ...new ClientMemory(), format: "json" });
  await cluster.finish(reader.run(only("BEGIN"), []));
  const caller = new AbortController();
  const insert = Promise.resolve(reader.run(only("INSERT INTO t VALUES ('nor this')"), [], caller.signal));
  const gaveUp = rejects(insert, { code: "cancelled", message: /cancelled it while it waited/ });
  await cluster.advance(50);
  caller.abort();
  await cluster.finish(gaveUp);
  await cluster.finish(holder.rollback());
  await cluster.finish(reader.run(only("INSERT INTO t VALUES ('kept')"), []));
  await cluster.finish(reader.run(only("COMMIT"), []));
  deepStrictEqual(await cluster.rows(id, "SELECT a FROM t"), [["kept"]]);
  await cluster.close();
});

const NOTES = `
  add: (text) => { ask("INSERT INTO note VALUES (?)", text); return ask("SELECT count(*) AS n FROM note")[0].n; },
  count: () => ask("SELECT count(*) AS n FROM note")[0].n`;

Deno.test("Session: a CALL is routed to a reader or the writer, inside and outside transactions", () =>
  withClients(async (one, other) => {
    const result = async (client: Client, sql: string, parameters?: SqlParameters) =>
      JSON.parse(((await client.run(sql, parameters)) as string[][])[0]![0]!);
    await one.run("CREATE TABLE note (text)");
    await one.run("CALL modules.deploy(?)", [deployment("notes", NOTES, ["count"])]);
    strictEqual(await result(one, "CALL notes.add('\"a\"')"), 1);
    strictEqual(await result(one, "call notes.count();"), 1);
    const { isReadOnly, parameters, columns } = await one.describe("CALL notes.add(json_quote(:text))");
    deepStrictEqual(
      [isReadOnly, parameters, columns.map(({ name }) => name)],
      [false, [":text"], ["result", "printed"]],
    );
    strictEqual(await result(other, "CALL notes.count()"), 1, "describing a call does not run it");

    await one.run("BEGIN; SELECT 1");
    strictEqual(await result(one, "CALL notes.add(json_quote(?))", ["b"]), 2);
    strictEqual(await result(other, "CALL notes.count()"), 1);
    await one.run("ROLLBACK; BEGIN TRANSACTION READONLY");
    strictEqual(await result(one, "CALL notes.count()"), 1);
    await rejects(one.run("CALL notes.add('1')"), { code: "read_only" });
    await one.run("COMMIT");
    await rejects(one.run("CALL notes.drop()"), { code: "not_found" });
    await rejects(one.run("CALL notes"), { code: "statement_refused" });
  }));

for (const isolation of ["serializable", "repeatable_read", "read_committed"] as const) {
  Deno.test(`Session: ROLLBACK fails but ends a ${isolation} transaction whose row count is unconfirmed`, async () => {
    const cluster = await NodeCluster.start(3);
    const client = new Client(cluster, 1);
    await client.run("CREATE TABLE t (a)");
    cluster.network.partition([1], [2, 3]);
    await client.session.run(statementsOf("BEGIN").next().value!, [], undefined, { isolation });
    await client.run("INSERT INTO t VALUES (1)");
    await rejects(client.run("ROLLBACK"), { message: /could not be confirmed/, mayHaveCommitted: false });
    strictEqual(client.session.hasTransaction, false);
    await cluster.close();
  });
}

Deno.test("closing a session rolls back its transaction and releases the write lock", async () => {
  const cluster = await NodeCluster.start(1);
  const [one, other] = [new Client(cluster, 1), new Client(cluster, 1)];
  await one.run("CREATE TABLE t (a); BEGIN; INSERT INTO t VALUES (1)");
  await cluster.finish(one.session.close());
  const options = { access: "write", noWait: true, timeoutMs: 1_000 } as const;
  const next = await cluster.finish(cluster.node(1).beginTransaction("main", options));
  await cluster.finish(next.rollback());
  deepStrictEqual(await other.run("SELECT a FROM t"), []);
  await cluster.close();
});

Deno.test("Session: a discarded temporary table's name fails until the client drops or recreates it", () =>
  withClients(async (one, other) => {
    const create = "CREATE TEMP TABLE t (a UNIQUE)";
    await one.run("CREATE TABLE t (a); INSERT INTO t VALUES (1)");
    for (const scope of [`BEGIN; ${create}; COMMIT`, `SAVEPOINT s; ${create}; RELEASE s`]) {
      await one.run(`${scope}; ${scope}; BEGIN; DROP TABLE t; ROLLBACK; SELECT * FROM main.t`);
      await rejects(one.run("DELETE FROM t"), /temporary table t was discarded/);
      await rejects(one.describe("SELECT * FROM t"), /discarded/);
      strictEqual(one.session.hasOnlyCounters, false);
      deepStrictEqual(await other.run("SELECT * FROM t"), [[1]]);
      deepStrictEqual(await one.run("DROP TABLE t; SELECT * FROM t"), [[1]]);
    }
    for (const last of ["SELECT 1", "SELECT missing"]) {
      await one.runScript(`${create}; ${last}`).catch(() => {});
      await rejects(one.run("DELETE FROM t"), /discarded/);
      await one.run("DROP TABLE t");
    }
    await rejects(one.run(`BEGIN; ${create}; INSERT OR ROLLBACK INTO t VALUES (1), (1)`), /UNIQUE/);
    deepStrictEqual(await one.run(`BEGIN; ${create}; ROLLBACK; SELECT * FROM t`), [[1]]);
  }));

Deno.test("Session: failed writes and outermost savepoints leave the same counters and rows as in SQLite", () =>
  withClients(async (one) => {
    using db = new DatabaseSync(":memory:");
    const writes = `DELETE FROM t; INSERT INTO t VALUES (1), (2); INSERT INTO missing VALUES (1);
      PRAGMA user_version = 1; INSERT INTO t VALUES (1); INSERT INTO t VALUES (3); UPDATE t SET a = 1;
      INSERT INTO t VALUES (4); INSERT INTO t VALUES (9007199254740993), (1) RETURNING a; INSERT INTO t VALUES (5)`;
    const script = `CREATE TABLE t (a INTEGER PRIMARY KEY); ${writes}; BEGIN; ${writes};
      INSERT OR FAIL INTO t VALUES (6), (7), (1); COMMIT; RELEASE a; SAVEPOINT a; DELETE FROM t; ROLLBACK TO a;
      BEGIN; SAVEPOINT A; RELEASE a; SAVEPOINT b; INSERT INTO t VALUES (8); RELEASE "a"; ROLLBACK`;
    const state =
      "SELECT concat_ws(' ', changes(), total_changes(), last_insert_rowid(), group_concat(a)) AS state FROM t";
    const succeeds = (run: () => unknown) => Promise.try(run).then(() => true, () => false);
    for (const { text } of statementsOf(script)) {
      deepStrictEqual(
        [text, await succeeds(() => one.run(text)), await one.run(state), one.session.hasTransaction],
        [text, await succeeds(() => db.exec(text)), [[db.prepare(state).get()!.state]], db.isTransaction],
      );
    }
  }));

Deno.test("Session: total_changes() counts the changes by the client and its triggers, or fails", () =>
  withClients(async (one, other) => {
    await other.run(`CREATE TABLE t (a); CREATE TABLE audit (n); INSERT INTO t VALUES (1), (2), (3);
      CREATE TRIGGER g AFTER DELETE ON t BEGIN INSERT INTO audit VALUES (total_changes()); END`);
    deepStrictEqual(await one.run("SELECT total_changes()"), [[0]]);
    await one.run("INSERT INTO t VALUES (4), (5); BEGIN; UPDATE t SET a = a; ROLLBACK");
    await other.run("INSERT INTO t VALUES (6)");
    deepStrictEqual(await one.run("DELETE FROM t WHERE a = 1; SELECT n, total_changes() FROM audit"), [[
      7,
      9,
    ]]);
    deepStrictEqual(await other.run("BEGIN; SELECT total_changes()"), [[4]]);
    await other.run("COMMIT");
    other.session.restore(one.session.save());
    await rejects(other.run("SELECT total_changes()"), /total_changes\(\) is unknown/);
  }));

Deno.test("PRAGMA optimize analyzes a table that has grown", async () => {
  const cluster = await NodeCluster.start(1);
  const rows = await new Client(cluster, 1).run(`CREATE TABLE t (v UNIQUE); INSERT INTO t VALUES (0); ANALYZE;
    WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 99) INSERT INTO t SELECT i FROM n;
    PRAGMA optimize; SELECT stat FROM sqlite_stat1`);
  deepStrictEqual(rows, [["100 1"]]);
  await cluster.close();
});

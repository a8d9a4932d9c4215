import { deepStrictEqual, notDeepStrictEqual, strictEqual } from "node:assert/strict";
import { AS_ROWS, SETTINGS_DATABASE } from "../../core/base/settings.ts";
import { compatibilityWrites } from "../../core/base/tables/compatibility_table.ts";
import type { WireNode } from "../dqlite/wire_node.ts";
import { PacketClient, type Result } from "./packet_client.ts";
import { withServer } from "./with_server.ts";

interface Scene {
  readonly client: PacketClient;
  readonly other: PacketClient;
  readonly node: WireNode["node"];
}

interface Change {
  readonly setup?: readonly string[];
  /** A query with one placeholder, for the ID 1. */
  readonly query: string;
  readonly apply: (scene: Scene) => Promise<unknown>;
}

const TABLE = "t (id INT PRIMARY KEY, a DECIMAL(6, 2), b VARCHAR(10), at TIMESTAMP NULL)";
const ROWS = "t VALUES (1, 1.5, 'x', '2020-01-01 00:00:00'), (2, 2.5, 'y', NULL)";

function write(node: Scene["node"], database: string, statements: ReturnType<typeof compatibilityWrites>) {
  return node.write({ database, kind: "batch", statements, timeoutMs: 10_000, ...AS_ROWS });
}

function recreate(database: string): Change["apply"] {
  const texts = [
    "DROP TABLE t",
    "CREATE TABLE t (id INTEGER PRIMARY KEY, a TEXT)",
    "INSERT INTO t VALUES (1, '7x')",
  ];
  return ({ node }) => write(node, database, texts.map((sql) => ({ sql, parameters: [] })));
}

const CHANGES: Record<string, Change> = {
  "a row limit": {
    query: "SELECT b FROM t WHERE id >= ?",
    apply: ({ client }) => client.run("SET sql_select_limit = 1"),
  },
  "a time zone": {
    query: "SELECT at FROM t WHERE id = ?",
    apply: ({ client }) => client.run("SET time_zone = '+02:00'"),
  },
  "a user variable of another type": {
    setup: ["SET @v = 'X'"],
    query: "SELECT b = @v FROM t WHERE id = ?",
    apply: ({ client }) => client.run("SET @v = 1.5"),
  },
  "an operator's setting": {
    query: "SELECT b || b FROM t WHERE id = ?",
    async apply({ node }) {
      await node.createDatabase(SETTINGS_DATABASE, false, 10_000);
      await write(node, SETTINGS_DATABASE, compatibilityWrites("main", { mysqlSqlMode: "PIPES_AS_CONCAT" }));
    },
  },
  "another connection's ALTER TABLE": {
    query: "SELECT a + 1 FROM t WHERE id = ?",
    apply: ({ other }) => other.run("ALTER TABLE t MODIFY a DECIMAL(8, 4)"),
  },
  "a schema change through another protocol": {
    query: "SELECT a + 1 FROM t WHERE id = ?",
    apply: recreate("main"),
  },
  "a schema change in another database": {
    setup: ["CREATE DATABASE side", `CREATE TABLE side.${TABLE}`, `INSERT INTO side.${ROWS}`],
    query: "SELECT a + 1 FROM side.t WHERE id = ?",
    apply: recreate("side"),
  },
  "a temporary table with the same name": {
    query: "SELECT a + 1 FROM t WHERE id = ?",
    apply: ({ client }) =>
      client.run(
        "BEGIN",
        "CREATE TEMPORARY TABLE t (id INT, a DECIMAL(8, 4))",
        "INSERT INTO t VALUES (1, 7)",
      ),
  },
};

function rowsOf(result: Result): unknown {
  return "rows" in result ? result.rows : result;
}

for (const [name, { setup = [], query, apply }] of Object.entries(CHANGES)) {
  Deno.test(`a statement that has a plan follows ${name}`, () =>
    withServer(undefined, async (port, _access, _events, node) => {
      const [client, other] = [await PacketClient.connect(port), await PacketClient.connect(port)];
      for (const each of [client, other]) strictEqual(await each.logIn("anyone"), 0);
      await client.run(`CREATE TABLE ${TABLE}`, `INSERT INTO ${ROWS}`, ...setup);
      const prepared = await client.prepare(query);
      const text = query.replace("?", "1");
      const planned = async () => [rowsOf(await prepared(1n)), rowsOf(await client.query(text))];
      await planned();
      await planned();
      const before = await planned();
      await apply({ client, other, node });
      const after = await planned();
      notDeepStrictEqual(after, before);
      // A new prepared statement has no plan, and a comment keeps a text from getting one.
      const unplanned = [await client.execute(query, [1n]), await client.query(`/* once */ ${text}`)];
      deepStrictEqual(after, unplanned.map(rowsOf));
      for (const each of [client, other]) each.close();
    }));
}

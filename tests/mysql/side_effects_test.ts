/** Tests the values that a write stores, and the triggers, timestamps and ids that it causes. */
import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { Capability } from "../../net/protocols/mysql/packets/protocol.ts";
import { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

const RUNS = [
  ["side_effects.sql", "sqlite-wasm", Capability.foundRows],
  ["side_effects.sql", "wa-sqlite", 0],
  ["stored_values.sql", "sqlite-wasm", 0],
  ["half_emulations.sql", "sqlite-wasm", 0],
  ["schema_expressions.sql", "sqlite-wasm", 0],
  ["letter_case.sql", "sqlite-wasm", 0],
  ["letter_case.sql", "wa-sqlite", 0],
  ["conversions.sql", "sqlite-wasm", 0],
  ["trigger_rules.sql", "sqlite-wasm", 0],
  ["trigger_rules.sql", "wa-sqlite", 0],
  ["views.sql", "sqlite-wasm", 0],
  ["rare_values.sql", "sqlite-wasm", 0],
  ["accents.sql", "sqlite-wasm", 0],
] as const;

for (const [file, engine, capability] of RUNS) {
  Deno.test(`${file} gives MySQL's results (${engine}, capability ${capability})`, () =>
    withClient(async (_, port) => {
      const client = await PacketClient.connect(port);
      await client.logIn("anyone", "", undefined, undefined, capability);
      const script = await Deno.readTextFile(new URL(file, import.meta.url));
      for (const line of script.split("\n").filter((each) => /^\w/.test(each))) {
        const [sql, expected = ""] = line.split(" -- ");
        const result = await client.query(sql!);
        const actual = "rows" in result
          ? result.rows.join(" ")
          : "error" in result
          ? String(result.error)
          : "";
        strictEqual(actual, expected, `${line}: ${Deno.inspect(result)}`);
      }
      client.close();
    }, engine));
}

Deno.test("comparisons that MySQL gets wrong follow the values", () =>
  withClient(async (client) => {
    await client.run(
      "CREATE TABLE t (price DECIMAL(6,0), day DATE, at TIMESTAMP NULL)",
      "INSERT INTO t VALUES (0, '1999-01-01', NULL)",
      "UPDATE t SET price = 5 WHERE price >= '-0.5'",
    );
    const query = "SELECT price, day < IF(TRUE, '1999-01-01' + INTERVAL 1 MINUTE, at) FROM t";
    deepStrictEqual(await client.rows(query), [["5", "1"]]);
  }));

Deno.test("SQLite's triggers keep SQLite's rules, and older timestamp triggers follow MySQL's", () =>
  withClient(async (client) => {
    await client.run(
      "CREATE TABLE total (n INT, at DATETIME)",
      "CREATE TABLE p (id INT PRIMARY KEY)",
      "CREATE TABLE k (p INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE)",
      "SET walraft_dialect = sqlite",
      "CREATE TRIGGER `total.at` AFTER UPDATE ON total WHEN new.at IS old.at " +
        "BEGIN UPDATE total SET at = CURRENT_TIMESTAMP WHERE rowid = new.rowid; END",
      "CREATE TRIGGER counted AFTER DELETE ON k BEGIN UPDATE total SET n = n + 1, at = at; END",
      "SET walraft_dialect = mysql",
      "INSERT INTO total VALUES (0, NULL)",
      "INSERT INTO p VALUES (1), (2)",
      "INSERT INTO k VALUES (1), (2)",
      "DELETE FROM p WHERE id = 1",
      "TRUNCATE k",
    );
    deepStrictEqual(await client.rows("SELECT * FROM total"), [["2", null]]);
    await client.run("CREATE TRIGGER removed AFTER DELETE ON p FOR EACH ROW UPDATE total SET n = 0");
    await rejects(client.run("REPLACE INTO p VALUES (2)"), /total\.at would then fire itself/);
  }));

Deno.test("a cascade that would fire its own table's triggers fails", () =>
  withClient(async (client) => {
    await client.run(
      "CREATE TABLE log (id INT)",
      "CREATE TABLE t (id INT PRIMARY KEY, up INT, FOREIGN KEY (up) REFERENCES t (id) ON DELETE CASCADE)",
      "CREATE TRIGGER removed AFTER DELETE ON t FOR EACH ROW INSERT INTO log VALUES (OLD.id)",
      "INSERT INTO t VALUES (1, NULL), (2, 1), (3, 2)",
    );
    const writes = [
      "DELETE FROM t",
      "DELETE FROM t AS a WHERE a.id = 2",
      "DELETE FROM t ORDER BY id LIMIT 1",
      "DELETE a FROM t a JOIN t b ON b.up = a.id",
      "DELETE t, log FROM t LEFT JOIN log USING (id)",
      "REPLACE INTO t VALUES (2, 1)",
      "REPLACE INTO t SELECT 1, NULL",
    ];
    for (const sql of writes) await rejects(client.run(sql), /delete the referencing rows first/, sql);
    await client.run("DELETE /*+ SET_VAR(foreign_key_checks = OFF) */ FROM t WHERE id = 1");
    deepStrictEqual(await client.rows("SELECT * FROM log"), [["1"]]);
  }));

/**
 * Tests affected-row counts. An UPDATE reports the number of changed rows by default, and the number of matched
 * rows at the client's request.
 */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { Capability } from "../../net/protocols/mysql/packets/protocol.ts";
import { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

/** Statements to run in order, with the changed and matched row counts that MariaDB reports. */
const UPDATES: readonly (readonly [sql: string, changed: number, found: number])[] = [
  ["UPDATE t SET name = 'Ann'", 1, 2],
  ["UPDATE t SET name = 'Ann'", 0, 2],
  ["UPDATE t SET name = 'ann' WHERE id = 1 OR id = 3", 1, 1],
  ["UPDATE t SET n = 5, name = 'ann' WHERE id = 1", 1, 1],
  ["UPDATE t SET n = '5', name = 'ann' WHERE id = 1", 0, 1],
  ["UPDATE t SET n = n + 1", 1, 2],
  ["UPDATE t SET yes = TRUE", 2, 2],
  ["UPDATE t SET yes = 2", 2, 2],
  ["UPDATE t SET yes = TRUE", 2, 2],
  ["UPDATE t SET at = '2026-1-2'", 2, 2],
  ["UPDATE t SET at = '2026-01-02 00:00:00.000'", 0, 2],
  ["UPDATE t SET note = '05'", 2, 2],
  ["UPDATE t SET note = yes + 4", 2, 2],
  ["UPDATE t SET note = yes + 4", 0, 2],
  ["UPDATE t SET name = 'Bob' ORDER BY id LIMIT 1", 1, 1],
  ["UPDATE t SET name = 'Bob' ORDER BY id LIMIT 1", 0, 1],
  [`UPDATE t SET note = '${"it''s ".repeat(30)}'`, 2, 2],
  [`UPDATE t SET note = '${"it''s ".repeat(30)}'`, 0, 2],
  ["UPDATE t SET n = NULL", 1, 2],
  ["UPDATE t SET n = NULL", 0, 2],
];

Deno.test("an UPDATE counts changed rows, or matched rows with the foundRows capability", async () => {
  for (const capability of [0, Capability.foundRows]) {
    await withClient(async (_, port) => {
      const client = await PacketClient.connect(port);
      strictEqual(await client.logIn("anyone", undefined, undefined, undefined, capability), 0);
      await client.run(
        "CREATE TABLE t (id INT PRIMARY KEY, name VARCHAR(20), n INT, yes TINYINT(1), at DATETIME, note TEXT)",
        "INSERT INTO t (id, name) VALUES (1, 'Ann'), (2, 'Bob')",
      );
      for (const [sql, changed, found] of UPDATES) {
        deepStrictEqual(
          await client.query(sql),
          { changes: capability === 0 ? changed : found, insertId: 0 },
          sql,
        );
      }
      deepStrictEqual(await client.rows("SELECT id, name, yes, note FROM t"), [
        ["1", "Bob", "1", "it's ".repeat(30)],
        ["2", "Ann", "1", "it's ".repeat(30)],
      ]);
      const rename = await client.prepare("UPDATE t SET name = ? WHERE id = ?");
      deepStrictEqual(await rename("Eve", "1"), { changes: 1, insertId: 0 });
      deepStrictEqual(await rename("Eve", "1"), { changes: capability === 0 ? 0 : 1, insertId: 0 });
      client.close();
    });
  }
});

Deno.test("CREATE TABLE … SELECT counts the rows that it copies", () =>
  withClient(async (client) => {
    await client.run(
      "SET walraft_dialect = sqlite",
      "CREATE TABLE unmarked AS SELECT 1 AS n UNION SELECT 2",
      "SET walraft_dialect = mysql",
    );
    const counts = [
      ["CREATE TABLE a AS SELECT 1 AS n UNION SELECT 2 UNION SELECT 3", 3],
      ["CREATE TABLE IF NOT EXISTS b SELECT * FROM unmarked", 2],
      ["CREATE TABLE c (id INT PRIMARY KEY AUTO_INCREMENT) AUTO_INCREMENT = 5", 0],
      ["CREATE TABLE IF NOT EXISTS b SELECT * FROM a", 0],
      ["BEGIN", 0],
      ["CREATE TEMPORARY TABLE a SELECT * FROM a WHERE n = 1", 1],
    ] as const;
    for (const [sql, changes] of counts) {
      deepStrictEqual(await client.query(sql), { changes, insertId: 0 }, sql);
      if (changes > 0) strictEqual(await client.value("SELECT ROW_COUNT()"), String(changes), sql);
    }
  }));

/** Tests the origin reported for each result column. Clients use it to distinguish columns with the same name. */
import { deepStrictEqual } from "node:assert/strict";
import { ColumnFlag } from "../../net/protocols/mysql/packets/protocol.ts";
import type { Result } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

const namesOf = (response: Result): readonly string[] =>
  "columns" in response
    ? response.columns.map(({ schema, table, orgTable, name, orgName }) =>
      [schema, table, orgTable, name, orgName].join()
    )
    : [JSON.stringify(response)];

const CASES: Readonly<Record<string, readonly string[]>> = {
  "SELECT * FROM o JOIN u2 ON u2.id = o.u": [
    "main,o,o,id,id",
    "main,o,o,u,u",
    "main,u2,u2,id,id",
    "main,u2,u2,name,name",
  ],
  "SELECT a.id, `ü b`.id AS x, COUNT(*), 1 FROM o AS a, u2 `ü b` GROUP BY 1, 2": [
    "main,a,o,id,id",
    "main,ü b,u2,x,id",
    ",,,COUNT(*),",
    ",,,1,",
  ],
  // The same table appears twice.
  "SELECT * FROM u2 p LEFT JOIN u2 q ON p.id = q.id": [
    "main,p,u2,id,id",
    "main,p,u2,name,name",
    "main,q,u2,id,id",
    "main,q,u2,name,name",
  ],
  "SELECT q.name, p.name FROM u2 p JOIN u2 AS q": ["main,q,u2,name,name", "main,p,u2,name,name"],
  "SELECT s.n, s.id FROM (SELECT COUNT(*) AS n, id FROM o GROUP BY id) s": ["main,s,,n,", "main,s,o,id,id"],
  "SELECT id FROM o WHERE id > 0 ORDER BY id LIMIT 1": ["main,o,o,id,id"],
  "SELECT x.id FROM shop.t x": ["shop,x,t,id,id"],
  "SELECT t.* FROM shop.t": ["shop,t,t,id,id"],
  "SELECT s.* FROM (SELECT id FROM o) s": ["main,s,o,id,id"],
  "SELECT * FROM v": ["main,v,u2,name,name"],
  "SELECT id FROM o UNION SELECT id FROM u2": [",,,id,"],
  "SELECT (SELECT name FROM u2) AS q, o.u FROM o": [",,,q,", "main,o,o,u,u"],
  "SELECT TABLE_NAME FROM information_schema.TABLES WHERE 0": [",,,TABLE_NAME,"],
};

Deno.test("columns report their database, table and aliases", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE o (id INT, u INT)",
      "CREATE TABLE u2 (id INT, name TEXT)",
      "CREATE VIEW v AS SELECT name FROM u2",
      "INSERT INTO o VALUES (1, 7)",
      "INSERT INTO u2 VALUES (7, 'x')",
      "CREATE DATABASE shop",
      "CREATE TABLE shop.t (id INT)",
    );
    for (const inTransaction of [false, true]) {
      if (inTransaction) await client.run("BEGIN");
      for (const [sql, expected] of Object.entries(CASES)) {
        deepStrictEqual(namesOf(await client.query(sql)), expected, sql);
        deepStrictEqual(namesOf(await (await client.prepare(sql))()), expected, `prepared: ${sql}`);
      }
    }
  });
});

const FLAGS = [
  ["filled", ColumnFlag.notNull],
  ["key", ColumnFlag.primaryKey],
  ["counts", ColumnFlag.autoIncrement],
] as const;

/** Summarizes the flags of each result column. */
function flagsOf(response: Result): string {
  if (!("columns" in response)) return JSON.stringify(response);
  return response.columns.map(({ flags }) =>
    FLAGS.filter(([, flag]) => (flags & flag) !== 0).map(([name]) => name).join("+") || "-"
  ).join(" ");
}

Deno.test("columns report NOT NULL, primary key and AUTO_INCREMENT flags", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE a (id INT PRIMARY KEY AUTO_INCREMENT, name VARCHAR(9) NOT NULL, note TEXT)",
      "CREATE TABLE b (a INT, b VARCHAR(9), n INT NOT NULL, PRIMARY KEY (a, b))",
      "INSERT INTO a VALUES (1, 'x', NULL)",
    );
    const cases = {
      "SELECT * FROM a": "filled+key+counts filled -",
      "SELECT *, n + 1 FROM b": "filled+key filled+key filled -",
      "SELECT b.* FROM a LEFT JOIN b ON b.a = a.id": "key key -",
      "SELECT id, name FROM a UNION ALL SELECT a, b FROM b": "filled filled",
    };
    for (const [sql, expected] of Object.entries(cases)) {
      deepStrictEqual(flagsOf(await client.query(sql)), expected, sql);
      deepStrictEqual(flagsOf(await (await client.prepare(sql))()), expected, `prepared: ${sql}`);
    }
    await client.run("CREATE INDEX k ON a (name, note)");
    deepStrictEqual(
      (await client.rows("SHOW INDEX FROM a")).map((row) => `${row[2]} ${row[4]}:${row[9]}`),
      ["PRIMARY id:", "k name:", "k note:YES"],
    );
  });
});

Deno.test("with wa-sqlite, columns have names but no tables", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE t (id INT)");
    deepStrictEqual(namesOf(await client.query("SELECT id FROM t")), [",,,id,"]);
  }, "wa-sqlite");
});

import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

async function errorOf(client: PacketClient, sql: string): Promise<number | undefined> {
  const response = await client.query(sql);
  return "error" in response ? response.error : undefined;
}

Deno.test("a temporary table hides a permanent one only from its own transaction", async () => {
  await withClient(async (client, port) => {
    const other = await PacketClient.connect(port);
    await other.logIn("anyone");
    const read = "SELECT a FROM main.t WHERE id = 5";
    await client.run("CREATE TABLE t (id INT, a VARCHAR(9))", "INSERT INTO t VALUES (5, 'kept')", read);
    for (
      const end of ["COMMIT", "ROLLBACK", "BEGIN", "ROLLBACK TO s", "DROP TABLE t", "DROP TEMPORARY TABLE t"]
    ) {
      await client.run(
        "BEGIN",
        "SAVEPOINT s",
        "CREATE TEMPORARY TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, a DECIMAL(4, 1) UNIQUE) AUTO_INCREMENT = 5",
        "INSERT IGNORE INTO main.t (a) VALUES (1.26), (1.3)",
      );
      deepStrictEqual([await client.rows(read), await other.rows(read)], [[["1.3"]], [["kept"]]]);
      await client.run("TRUNCATE t", end, "DROP TEMPORARY TABLE IF EXISTS t");
      deepStrictEqual(await client.rows(read), [["kept"]], end);
    }
    await client.run(
      "CREATE TEMPORARY TABLE t SELECT * FROM t WHERE t.id = 5",
      "ALTER TABLE t ADD UNIQUE (id)",
    );
    strictEqual(await errorOf(client, "INSERT INTO t (id) VALUES (5)"), 1062);
    for (const sql of ["RENAME TABLE t TO u", "CREATE TABLE u (a INT)"]) {
      strictEqual(await errorOf(client, sql), 1235, sql);
    }
    await client.run("COMMIT", "DROP TABLE t", "INSERT INTO t (id) VALUES (5)");
    other.close();
  });
});

Deno.test("an ORM's bulk update through a temporary table stays in its transaction", async () => {
  await withClient(async (client) => {
    const create =
      "create temporary table if not exists HT_t (id bigint not null, primary key (id)) engine=MEMORY";
    await client.run(
      "CREATE TABLE t (id INT PRIMARY KEY, a INT, at DATETIME ON UPDATE CURRENT_TIMESTAMP, KEY (a))",
      "INSERT INTO t (id, a) VALUES (1, 1), (2, 2)",
    );
    strictEqual(await errorOf(client, create), 1235);
    await client.run("SET autocommit = 0");
    for (const [end, sum] of [["ROLLBACK", "3"], ["COMMIT", "13"]] as const) {
      await client.run(
        create,
        create,
        "CREATE TEMPORARY TABLE copy LIKE t",
        "REPLACE INTO copy SELECT * FROM t",
      );
      await client.execute("insert into HT_t (id) select id from copy where a > ?", [1n]);
      await client.run("UPDATE copy SET a = 0, at = at", "DELETE c FROM copy c JOIN HT_t h ON h.id = c.id");
      deepStrictEqual(await client.rows("SELECT * FROM copy"), [["1", "0", null]]);
      await client.run(
        "update t join ht_t using (id) set a = a + 10",
        "drop temporary table HT_t, copy",
        end,
      );
      deepStrictEqual(await client.rows("SELECT sum(a) FROM t"), [[sum]]);
    }
  });
});

Deno.test("ALTER TABLE and SHOW treat a temporary table like a permanent one, and leave the hidden table alone", async () => {
  await withClient(async (client) => {
    const describe = async (table: string) => {
      const heads = ["DESCRIBE", "SHOW INDEX FROM", "SHOW CREATE TABLE", "SELECT *, LAST_INSERT_ID() FROM"];
      const results = await Array.fromAsync(heads, (head) => client.rows(`${head} ${table}`));
      return JSON.stringify(results).replace("TEMPORARY ", "");
    };
    const history = async (kind: string) => {
      await client.run(
        `CREATE ${kind} t (id INT AUTO_INCREMENT PRIMARY KEY, a DECIMAL(4, 2), b INT, KEY k (a, b))`,
        "INSERT INTO t (a) VALUES (1.26), (1.31), (3)",
        "DELETE FROM t WHERE id = 3",
        "ALTER TABLE t ADD c CHAR(3) NOT NULL FIRST, ADD g INT AS (a * 2), ADD at DATETIME ON UPDATE NOW()",
      );
      const states = [
        await errorOf(client, "ALTER TABLE t MODIFY b INT NOT NULL"),
        await errorOf(client, "ALTER TABLE t MODIFY a INT UNIQUE"),
        await describe("t"),
      ];
      await client.run(
        "ALTER TABLE t DROP b, DROP g, CHANGE a n DECIMAL(3, 1) COMMENT 'x', RENAME KEY k TO by_n, AUTO_INCREMENT = 50",
        "ALTER TABLE t RENAME TO u",
      );
      return [...states, await describe("u")];
    };
    const expected = await history("TABLE");
    await client.run(
      "CREATE TABLE t (z INT AUTO_INCREMENT, PRIMARY KEY (z), KEY k (z)) AUTO_INCREMENT = 9",
      "BEGIN",
    );
    const hidden = await describe("t");
    deepStrictEqual(await history("TEMPORARY TABLE"), expected);
    match(String(await client.rows("SHOW CREATE TABLE main.u")), /CREATE TEMPORARY TABLE `u`/);
    strictEqual(await errorOf(client, "ALTER TABLE u ADD FOREIGN KEY (id) REFERENCES t (z)"), 1215);
    await client.run("COMMIT", "DROP TABLE u");
    deepStrictEqual([await describe("t"), await describe("u")], [hidden, expected.at(-1)]);
  });
});

for (const dialect of ["mysql", "sqlite"]) {
  Deno.test(`a discarded temporary table never exposes the permanent one (${dialect} dialect)`, async () => {
    await withClient(async (client) => {
      const create = "CREATE TEMPORARY TABLE IF NOT EXISTS t (id INT, a INT UNIQUE)";
      await client.run(
        `SET walraft_dialect = '${dialect}'`,
        "CREATE DATABASE other",
        "CREATE TABLE t (id INT PRIMARY KEY, a INT, KEY k (a))",
        "CREATE TABLE u (t INT)",
        "INSERT INTO t VALUES (1, 1)",
      );
      const uses = `DELETE FROM t; DELETE FROM main.t LIMIT 1; TRUNCATE t; UPDATE u, t SET a = 2; DESCRIBE t;
        DELETE x FROM t x JOIN u; INSERT t VALUES (1, 1) ON DUPLICATE KEY UPDATE a = 3; REPLACE t SET id = 1;
        SELECT a FROM t WHERE id = 1; SET @a = (SELECT a FROM t); ALTER TABLE t DROP a; DROP INDEX k ON t;
        CREATE INDEX j ON t (a); CREATE TABLE c LIKE t; CREATE TABLE c SELECT * FROM t; SHOW CREATE TABLE t;
        CHECKSUM TABLE t; EXECUTE p`;
      await client.run("PREPARE p FROM 'DELETE FROM main.t'");
      const scopes = [
        `BEGIN; ${create}; COMMIT; USE other; USE main`,
        `BEGIN; ${create}; ROLLBACK`,
        `BEGIN; ${create}; BEGIN`,
        `BEGIN; SAVEPOINT s; ${create}; ROLLBACK TO s`,
        `BEGIN; ${create}; SAVEPOINT s; DROP TEMPORARY TABLE t; ${create}; ROLLBACK TO s`,
        `BEGIN; ${create}; LOCK TABLES u WRITE`,
        `SET autocommit = 0; LOCK TABLES u WRITE; ${create}; UNLOCK TABLES`,
        `${create}; COMMIT; ${create}; DELETE FROM t; SET autocommit = 1`,
        "BEGIN; CREATE TEMPORARY TABLE x (a INT); ALTER TABLE x RENAME TO t; COMMIT",
      ];
      for (const scope of scopes) {
        await client.run(...scope.split(";"));
        const accepted = [];
        for (const sql of uses.split(/;\s*/)) {
          if (await errorOf(client, sql) === undefined) accepted.push(sql);
        }
        deepStrictEqual(accepted, [], scope);
        await client.run(
          "SELECT t, 't' FROM u t",
          "SHOW TABLES",
          "SELECT * FROM information_schema.columns t",
        );
        await client.run("DROP TABLE t");
        deepStrictEqual(await client.rows("SELECT * FROM t"), [["1", "1"]], scope);
        await client.run("ROLLBACK", "SELECT * FROM t");
      }
      await client.run("BEGIN", create, "SAVEPOINT s", "DROP TEMPORARY TABLE t", "ROLLBACK TO s");
      deepStrictEqual(await client.rows("SELECT * FROM t"), [["1", "1"]]);
      await client.run("DROP TABLE t", "BEGIN", create, "COMMIT", "USE other");
      await client.run("CREATE TABLE main.t (a INT, at DATETIME ON UPDATE NOW(), KEY (a))");
      strictEqual(await errorOf(client, "DELETE FROM main.t"), 1146);
      await client.run("DROP TEMPORARY TABLE main.t", "DELETE FROM main.t");
    });
  });
}

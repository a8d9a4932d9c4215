import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { Buffer } from "node:buffer";
import { NO_FACTS } from "../../../../../tests/support/mysql_facts.ts";
import { Script } from "../script.ts";

/** Returns all SQLite statements that one MySQL statement translates to. */
function inSqlite(text: string): readonly string[] {
  const { text: first, more } = new Script(Buffer.from(text).toString("latin1"), NO_FACTS, []).next()!;
  return [first, ...more.map((each) => each.text)];
}

Deno.test("a table from mysqldump keeps its AUTO_INCREMENT value and indexes", () => {
  const text = "CREATE TABLE `author` (`id` int(10) unsigned NOT NULL AUTO_INCREMENT, " +
    "`name` varchar(20) CHARACTER SET latin1 NOT NULL DEFAULT 'a, (b' COMMENT 'it''s, (', PRIMARY KEY (`id`), " +
    "UNIQUE KEY `by_name` (`name`(10)), KEY `both` (`name`,`id`) USING BTREE" +
    ") ENGINE=InnoDB AUTO_INCREMENT=3 DEFAULT CHARSET=utf8mb4 COMMENT='x'";
  using database = new DatabaseSync(":memory:");
  for (const each of inSqlite(text)) database.exec(each);
  database.exec("INSERT INTO author DEFAULT VALUES");
  deepStrictEqual({ ...database.prepare("SELECT * FROM author").get() }, { id: 3, name: "a, (b" });
  deepStrictEqual(
    database.prepare(`SELECT name, "unique" AS u FROM pragma_index_list('author')`).all().map((row) => ({
      ...row,
    })),
    [
      { name: "author.both", u: 0 },
      { name: "author.by_name (prefixes)", u: 1 },
      { name: "author.by_name", u: 1 },
    ],
  );
});

Deno.test("MySQL-only column types are translated", () => {
  const text =
    "CREATE TABLE IF NOT EXISTS `a b` (id int PRIMARY KEY, a decimal(10,2) unsigned zerofill DEFAULT '0.00', " +
    "`it's` enum('x','it''s') NOT NULL DEFAULT 'x', c set('x','y'), " +
    "at timestamp NULL DEFAULT NULL ON UPDATE CURRENT_TIMESTAMP, FULLTEXT KEY id (c) COMMENT 'x') ENGINE=InnoDB";
  using database = new DatabaseSync(":memory:");
  // Applications repeat this statement on every startup.
  for (const each of [...inSqlite(text), ...inSqlite(text)]) database.exec(each);
  database.exec("INSERT INTO `a b` (id) VALUES (1); UPDATE `a b` SET c = 'x,y'");
  const row = database.prepare("SELECT id, a, `it's`, c, at > '2020' AS changed FROM `a b`").get();
  deepStrictEqual({ ...row }, { id: 1, a: 0, "it's": "x", c: "x,y", changed: 1 });
  throws(() => database.exec("UPDATE `a b` SET `it's` = 'z'"), /CHECK/);
});

Deno.test("SQLite table definitions only get the marker", () => {
  deepStrictEqual(inSqlite("CREATE TABLE t (a, b INT) STRICT, WITHOUT ROWID"), [
    'CREATE TABLE t (a,\nb INT,\nCONSTRAINT "walraft mysql 1" CHECK (1)) STRICT, WITHOUT ROWID',
  ]);
  throws(() => inSqlite("CREATE TABLE t (a TEXT AUTO_INCREMENT)"), { number: 1064 });
});

Deno.test("DROP TABLE accepts multiple tables", () => {
  deepStrictEqual(inSqlite("DROP TABLE IF EXISTS `a,b`, c"), [
    "DROP TABLE IF EXISTS `a,b`",
    "DROP TABLE IF EXISTS c",
  ]);
});

Deno.test("INSERT … SET becomes a column list, and DEFAULT values are omitted", () => {
  const cases = {
    "INSERT INTO t SET `a` = 'x, (', b = ?": "INSERT INTO t (`a`,b) VALUES ('x, (',?1)",
    "INSERT INTO t (`id`,`a`) VALUES (DEFAULT,?)": "INSERT INTO t (`a`) VALUES (?1)",
    "INSERT INTO t (id, a) VALUES (DEFAULT, 'DEFAULT'), (DEFAULT, max(1, 2))":
      "INSERT INTO t (a) VALUES ('DEFAULT'), (max(1, 2))",
    "INSERT INTO t (a, b) VALUES (1, default) ON CONFLICT DO UPDATE SET a = 2":
      "INSERT INTO t (a) VALUES (1) ON CONFLICT DO UPDATE SET a = 2",
    "INSERT INTO t (id) VALUES (DEFAULT)": "INSERT INTO t DEFAULT VALUES",
    "INSERT INTO t (`'0'`, `it's`, b) VALUES ('x', 'y', DEFAULT)":
      "INSERT INTO t (`'0'`, `it's`) VALUES ('x', 'y')",
    "INSERT INTO t () VALUES ()": "INSERT INTO t DEFAULT VALUES",
    "INSERT INTO t SELECT a FROM u ON CONFLICT DO UPDATE SET a = 1":
      "INSERT INTO t SELECT a FROM u WHERE 1 ON CONFLICT DO UPDATE SET a = 1",
    "INSERT INTO t (id, a) VALUES (DEFAULT, 1), (2, 3)": "INSERT INTO t (a) VALUES (1)",
    "INSERT INTO t VALUES ('a SET b', 1)": "INSERT INTO t VALUES ('a SET b', 1)",
    "INSERT INTO t (a) VALUES (1) ON CONFLICT DO UPDATE SET a = excluded.a":
      "INSERT INTO t (a) VALUES (1) ON CONFLICT DO UPDATE SET a = excluded.a",
  };
  for (const [text, expected] of Object.entries(cases)) {
    strictEqual(
      inSqlite(text)[0]!.replaceAll("( ", "(").replaceAll(", ", ","),
      expected.replaceAll(", ", ","),
    );
  }
});

/** Tests triggers, views, keys and column definitions. The expected values are MySQL 8's. */
import { deepStrictEqual, doesNotMatch, match, strictEqual } from "node:assert/strict";
import type { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

/** A statement that must succeed, or a statement with its error number or its rows. */
type Case = string | readonly [sql: string, expected: number | string];

async function check(client: PacketClient, cases: readonly Case[]): Promise<void> {
  for (const each of cases) {
    if (typeof each === "string") await client.run(each);
    else if (typeof each[1] === "string") {
      strictEqual((await client.rows(each[0])).map((row) => row.join()).join(";"), each[1], each[0]);
    } else {
      const response = await client.query(each[0]);
      strictEqual(
        "error" in response ? response.error : undefined,
        each[1],
        `${each[0]}: ${JSON.stringify(response)}`,
      );
    }
  }
}

const trigger = (rest: string): string => `CREATE TRIGGER ${rest.replace(":", " FOR EACH ROW")}`;

const TRIGGERS: readonly Case[] = [
  `CREATE TABLE item (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(20) NOT NULL UNIQUE, price DECIMAL(8,2),
    tax DECIMAL(8,2), version INT DEFAULT 0, at DATETIME ON UPDATE CURRENT_TIMESTAMP)`,
  "CREATE TABLE log (note VARCHAR(40))",
  trigger("audit AFTER UPDATE ON item: INSERT INTO main.log VALUES (CONCAT('was ', OLD.price))"),
  trigger(`fill BEFORE INSERT ON item: BEGIN
    SET NEW.name = LOWER(NEW.name), NEW.price = NEW.price * 2;
    IF NEW.price < 0 THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'It''s négative';
    ELSEIF NEW.price > 100 THEN SET NEW.price = 100; SET NEW.tax = CASE WHEN 1 THEN IF(1, 9, 8) END;
    ELSE SET NEW.tax = NEW.price / 3;
    END IF;
  END`),
  trigger("bump BEFORE UPDATE ON item: SET NEW.version = NEW.version + 1"),
  trigger(`gone AFTER DELETE ON item: IF (SELECT COUNT(*) FROM log) = 1 THEN
    INSERT INTO log VALUES ('a'), (OLD.name); UPDATE log SET note = 'b' WHERE note = 'a' OR 0; ELSE DELETE FROM log; END IF`),
  "INSERT INTO item (name, price) VALUES ('Pen', 0.5), ('Ink', 70)",
  ["SELECT LAST_INSERT_ID()", "1"],
  [
    "SELECT name, price, tax, version, at IS NULL FROM item ORDER BY id",
    "pen,1.00,0.33,0,1;ink,100.00,9.00,0,1",
  ],
  ["INSERT INTO item (name, price) VALUES ('x', -1)", 1644],
  "ALTER TABLE item CHANGE at changed DATETIME ON UPDATE CURRENT_TIMESTAMP",
  "UPDATE item SET price = 2 WHERE id = 1",
  ["SELECT version, changed IS NULL FROM item ORDER BY id", "1,0;0,1"],
  "DELETE FROM item WHERE id = 1",
  ["SELECT note FROM log", "was 1.00;b;pen"],
  "DELETE FROM item",
  ["SELECT note FROM log", ""],
  ["INSERT INTO item (name) VALUES ('x') ON DUPLICATE KEY UPDATE tax = 1", 1235],
  ["INSERT IGNORE INTO item (name) VALUES ('x')", 1235],
  [trigger("t AFTER INSERT ON item: INSERT INTO log VALUES (NEW.tax)"), 1235],
  [trigger("t BEFORE INSERT ON item: SET NEW.version = (SELECT COUNT(*) FROM item)"), 1235],
  [trigger("t BEFORE INSERT ON item: SET NEW.version = NEW.id"), 1235],
  [trigger("t BEFORE INSERT ON item: BEGIN DECLARE a INT; END"), 1235],
  [trigger("t AFTER INSERT ON item: SET NEW.version = 1"), 1362],
  [trigger("t BEFORE INSERT ON item: SET NEW.missing = 1"), 1054],
  [trigger("t BEFORE INSERT ON item: IF 1 THEN DELETE FROM log; END"), 1064],
  [
    "SELECT ACTION_TIMING, EVENT_MANIPULATION FROM information_schema.TRIGGERS WHERE TRIGGER_NAME = 'bump'",
    "BEFORE,UPDATE",
  ],
  ["SHOW TABLES", "item;log"],
];

const PREFIXES: readonly Case[] = [
  "CREATE TABLE p (t VARCHAR(20), n INT, m INT, UNIQUE k (t(3), m))",
  "INSERT INTO p VALUES ('abcd', 1, 0)",
  ["INSERT INTO p VALUES ('ABCe', 2, 0)", 1062],
  "ALTER TABLE p DROP m, RENAME KEY k TO j, CHANGE t s VARCHAR(30), RENAME TO q",
  "CREATE TABLE r LIKE q",
  ["INSERT INTO r VALUES ('abcd', 1), ('abce', 2)", 1062],
  ["SELECT INDEX_NAME, SUB_PART FROM information_schema.STATISTICS WHERE TABLE_NAME = 'q'", "j,3"],
  "DROP INDEX j ON q",
  "INSERT INTO q VALUES ('abce', 2)",
  ["CREATE UNIQUE INDEX i ON q (s(2))", 1062],
  "CREATE INDEX i ON q (s)",
  "CREATE INDEX i ON r (n)",
  ["DROP INDEX i", 1052],
  "DROP INDEX i ON r",
  "DROP INDEX i",
  ["DROP INDEX i", 1091],
  "DROP INDEX IF EXISTS i",
  "CREATE TABLE pk (t TEXT, PRIMARY KEY (t(2)))",
  ["INSERT INTO pk VALUES ('abc'), ('abd')", 1062],
];

const TYPES: readonly Case[] = [
  `CREATE TABLE d (id INT PRIMARY KEY, b BOOL DEFAULT true, v VARBINARY(4) DEFAULT 'ab', u DECIMAL(5,2) UNSIGNED DEFAULT 1.5,
    w NUMERIC, at DATETIME DEFAULT '2020-1-2', x TEXT(10), z INT ZEROFILL DEFAULT '7', c CHAR DEFAULT (CONCAT('', 'y')))`,
  [
    "SELECT COLUMN_TYPE, COLUMN_DEFAULT FROM information_schema.COLUMNS WHERE TABLE_NAME = 'd' AND ORDINAL_POSITION > 1",
    "tinyint(1),1;varbinary(4),0x6162;decimal(5,2) unsigned,1.50;decimal(10,0),;datetime,2020-01-02 00:00:00;tinytext,;" +
    "int(10) unsigned zerofill,0000000007;char(1),CONCAT('', 'y')",
  ],
  "INSERT INTO d (id) VALUES (1)",
  ["SELECT id FROM d WHERE v = x'6162' AND at = '2020-01-02' AND u = 1.5", "1"],
  "SET sql_mode = 'STRICT_TRANS_TABLES'",
  "CREATE TABLE zero (at DATETIME NOT NULL DEFAULT '0000-00-00 00:00:00', d DATE DEFAULT '0000-00-00', t TIMESTAMP DEFAULT 0)",
  "INSERT INTO zero () VALUES ()",
  ["SELECT * FROM zero", "0000-00-00 00:00:00,0000-00-00,0000-00-00 00:00:00"],
  ["CREATE TABLE wrong (d DATE DEFAULT 'soon')", 1067],
  ["CREATE TABLE wrong (n INT DEFAULT 'x')", 1067],
  ["CREATE TABLE wrong (s CHAR(1) DEFAULT 'xy')", 1067],
  `CREATE TABLE z (at DATETIME NOT NULL DEFAULT '0000-00-00 00:00:00', e ENUM('a', 'B') DEFAULT 'b', b BINARY(2) DEFAULT 'a',
    n BIGINT UNSIGNED DEFAULT 0x10, f BIT(1) DEFAULT b'1', y YEAR DEFAULT '0000', j JSON DEFAULT ('{}'), r DOUBLE DEFAULT '-1.5')`,
  "INSERT INTO z () VALUES ()",
  ["SELECT at, e, HEX(b), n, f + 0, j, r FROM z", "0000-00-00 00:00:00,B,6100,16,1,{},-1.5"],
  `CREATE TABLE g (a DECIMAL(5,2) CHECK (a / 3 < 2), s VARCHAR(9), third DECIMAL(5,1) AS (a / 3),
    label VARCHAR(20) AS (CONCAT(s, a)) STORED, CHECK (TRIM(s) <> 'no' || a = 0), UNIQUE ((CONCAT(s, '!'))))`,
  "INSERT INTO g (a, s) VALUES (0.5, 'Al')",
  ["INSERT INTO g (a, s) VALUES (1, 'NO')", 3819],
  ["INSERT INTO g (a, s) VALUES (1, 'AL')", 1062],
  ["SELECT third, label FROM g WHERE third = 0.2", "0.2,Al0.50"],
  "CREATE VIEW v (twice, name, j, s) AS SELECT a * 2, CONCAT(s, 'x'), JSON_OBJECT('a', 1), s FROM g",
  ["SELECT twice, twice - 0.9 FROM v WHERE name = 'ALX' AND TRIM(s) = 'al'", "1.00,0.10"],
  ["SELECT JSON_TYPE(JSON_EXTRACT(JSON_ARRAY(j), '$[0]')) FROM v", "OBJECT"],
  "CREATE TABLE c AS SELECT a, a * 3 AS b, CONCAT(s, 'x') AS name FROM g",
  ["SELECT a, b - 1.4 FROM c WHERE name = 'ALX'", "0.50,0.10"],
];

const CONVERSIONS: readonly Case[] = [
  "CREATE TABLE m (s VARCHAR(9), d DECIMAL(6,2), e DECIMAL(6,2), at DATETIME, n INT, t TEXT)",
  "INSERT INTO m VALUES ('abc', 1.25, 1.5, '2026-01-02 03:04:05', 300, '2026-1-2')",
  trigger("locked BEFORE UPDATE ON m: SIGNAL SQLSTATE '45000'"),
  ["ALTER TABLE m MODIFY s VARCHAR(2)", 1406],
  ["ALTER TABLE m MODIFY s INT", 1366],
  ["ALTER TABLE m MODIFY n TINYINT", 1264],
  "ALTER TABLE m MODIFY d DECIMAL(6,1), CHANGE e f VARCHAR(9), MODIFY at DATE, MODIFY t DATETIME, MODIFY s VARBINARY(3)",
  [
    "SELECT d, f, at, t, n FROM m WHERE d = 1.3 AND s = x'616263'",
    "1.3,1.50,2026-01-02,2026-01-02 00:00:00,300",
  ],
  ["UPDATE m SET n = 1", 1644],
];

const COLLATIONS: readonly Case[] = [
  "CREATE DATABASE exact COLLATE utf8mb4_bin",
  "USE exact",
  "CREATE TABLE a (n INT)",
  "ALTER DATABASE CHARACTER SET utf8mb4",
  "CREATE TABLE b (s TEXT)",
  "ALTER TABLE a ADD s TEXT",
  "ALTER DATABASE CHARACTER SET utf8mb4 COLLATE = 'utf8mb4_bin'",
  "CREATE TABLE c (s TEXT, t TEXT COLLATE utf8mb4_general_ci)",
  [
    `SELECT TABLE_NAME, COLLATION_NAME = 'utf8mb4_bin' FROM information_schema.COLUMNS
      WHERE TABLE_SCHEMA = 'exact' AND COLUMN_NAME = 's' ORDER BY 1`,
    "a,1;b,0;c,1",
  ],
  ["SHOW TABLES", "a;b;c"],
];

const RENAMES: readonly Case[] = [
  "CREATE TABLE sale (a INT, b INT, at DATETIME ON UPDATE CURRENT_TIMESTAMP)",
  "CREATE TABLE journal (n INT)",
  trigger("twice BEFORE UPDATE ON sale: BEGIN SET NEW.b = NEW.a; SET NEW.b = NEW.b * 2; END"),
  trigger("one AFTER INSERT ON sale: INSERT INTO journal VALUES (NEW.a)"),
  trigger("two AFTER INSERT ON sale: INSERT INTO journal VALUES (-NEW.a)"),
  "CREATE VIEW entries AS SELECT n FROM journal",
  "CREATE TABLE fresh LIKE journal",
  "RENAME TABLE journal TO journal_1, fresh TO journal",
  "INSERT INTO sale (a) VALUES (1)",
  ["SELECT n FROM journal_1", ""],
  ["SELECT n FROM entries", "1;-1"],
  "ALTER TABLE journal RENAME TO journal_2",
  // Unlike in MySQL, they follow the rename until the name is used again.
  "INSERT INTO sale (a) VALUES (2)",
  ["SELECT n FROM entries", "1;-1;2;-2"],
  "DELETE FROM sale WHERE a = 2",
  "RENAME TABLE sale TO sold",
  "CREATE TABLE journal (n INT, m INT DEFAULT 7)",
  "INSERT INTO journal (n) VALUES (5)",
  ["SELECT n FROM entries", "5"],
  "ALTER TABLE journal CHANGE n m INT, CHANGE m n INT",
  ["SELECT n FROM entries", "7"],
  "ALTER TABLE journal RENAME COLUMN n TO amount, MODIFY m BIGINT",
  ["SELECT * FROM entries", "7"],
  "DROP TABLE journal",
  "RENAME TABLE journal_1 TO journal",
  "ALTER TABLE sold RENAME COLUMN a TO former",
  "INSERT INTO sold (former) VALUES (8)",
  ["SELECT n FROM entries", "8;-8"],
  "DELETE FROM journal",
  "DELETE FROM sold WHERE former = 8",
  "ALTER TABLE sold ADD a INT",
  "INSERT INTO sold (former, a) VALUES (2, 3)",
  ["SELECT n FROM entries", "3;-3"],
  "UPDATE sold SET a = 4 WHERE former = 2",
  ["SELECT b, at IS NULL FROM sold ORDER BY former", ",1;8,0"],
  "RENAME TABLE journal TO journal_3",
  "DROP TABLE journal_3",
  "CREATE TABLE journal (n INT)",
  "INSERT INTO sold (a) VALUES (6)",
  ["SELECT n FROM entries", "6;-6"],
];

const UNRELATED_CHANGES: readonly Case[] = [
  "CREATE TABLE visit (id INT, visit_id INT, n INT)",
  "CREATE TABLE expired (id INT)",
  "INSERT INTO visit VALUES (1, 1, 2), (2, 2, 3)",
  "INSERT INTO expired VALUES (1)",
  "CREATE VIEW old_visits AS SELECT visit_id FROM visit WHERE id IN (SELECT id FROM expired)",
  // The subquery's `id` must not come to mean the outer table's.
  "ALTER TABLE expired RENAME COLUMN id TO visit_id",
  "ALTER TABLE visit MODIFY n SMALLINT",
  ["SELECT * FROM old_visits", "1"],
  "CREATE VIEW shares AS SELECT id / n AS share FROM visit",
  "CREATE VIEW everything AS SELECT * FROM visit",
  "CREATE TABLE zeros (id INT AUTO_INCREMENT PRIMARY KEY)",
  "SET sql_mode = CONCAT(@@sql_mode, ',NO_AUTO_VALUE_ON_ZERO')",
  trigger("zero AFTER DELETE ON visit: INSERT INTO zeros VALUES (OLD.n - OLD.n)"),
  "SET sql_mode = DEFAULT, div_precision_increment = 0",
  "ALTER TABLE visit MODIFY n DECIMAL(4,1), ADD later INT DEFAULT 5",
  "SET div_precision_increment = DEFAULT",
  ["SELECT * FROM shares", "0.5000;0.6667"],
  ["SELECT later FROM everything", 1054],
  "BEGIN",
  "CREATE TEMPORARY TABLE visit (id INT)",
  "COMMIT",
  "ALTER TABLE expired ADD spare INT",
  "ALTER TABLE expired DROP spare",
  "DROP TEMPORARY TABLE visit",
  "ALTER TABLE visit DROP later",
  "DELETE FROM visit WHERE id = 1",
  ["SELECT * FROM everything", "2,2,3.0"],
  ["SELECT id FROM zeros", "0"],
  "CREATE TABLE zip (code VARCHAR(5), CONSTRAINT five CHECK (CHAR_LENGTH(code) = 5))",
  "INSERT INTO zip VALUES ('00123')",
  "ALTER TABLE zip DROP CHECK five, MODIFY code INT",
  ["SELECT code FROM zip", "123"],
];

const STARS: readonly Case[] = [
  "CREATE TABLE star (a INT, b INT, at TIMESTAMP NULL)",
  "INSERT INTO star VALUES (1, 2, '2026-01-02 03:00:00')",
  "CREATE VIEW stars (a, b, at, h) AS SELECT *, HOUR(at) FROM star",
  "CREATE VIEW pairs (x, y, at) AS SELECT s.* FROM (SELECT * FROM star) s UNION SELECT 3, 4, NULL",
  "ALTER TABLE star MODIFY b INT FIRST, ADD secret INT DEFAULT 9",
  ["SELECT * FROM stars", "1,2,2026-01-02 03:00:00,3"],
  ["SELECT x, y FROM pairs ORDER BY x", "1,2;3,4"],
  "SET time_zone = '+02:00'",
  ["SELECT * FROM stars", "1,2,2026-01-02 05:00:00,5"],
  "SET time_zone = DEFAULT",
  "ALTER TABLE star DROP b",
  ["SELECT * FROM stars", 1054],
  "ALTER TABLE star ADD b INT DEFAULT 2",
];

const NEW_TYPES: readonly Case[] = [
  `CREATE TABLE rate (a DECIMAL(6,2), third INT, twice DECIMAL(10,4) AS (a * 2) STORED, CHECK (a * 2 <> 0.02))`,
  trigger("divide BEFORE INSERT ON rate: SET NEW.third = NEW.a / 3"),
  trigger("early AFTER INSERT ON rate: INSERT INTO later VALUES (NEW.a / 4, '2026-1-2')"),
  trigger("late AFTER INSERT ON rate: UPDATE later SET n = -n"),
  "CREATE TABLE later (n INT, day DATE)",
  "CREATE VIEW outer_rates AS SELECT d + 1 AS e FROM rates",
  "CREATE VIEW rates (d) AS SELECT a * 2 FROM rate",
  "INSERT INTO rate (a) VALUES (10)",
  ["SELECT * FROM later", "-3,2026-01-02"],
  ["SELECT * FROM outer_rates", "21.00"],
  "ALTER TABLE rate MODIFY a DECIMAL(8,4), MODIFY third DECIMAL(6,2)",
  "ALTER TABLE later MODIFY n DECIMAL(6,3)",
  "INSERT INTO rate (a) VALUES (1.2345), (0.0101)",
  ["SELECT third, twice FROM rate ORDER BY a", "0.00,0.0202;0.41,2.4690;3.00,20.0000"],
  ["SELECT e FROM outer_rates ORDER BY e", "1.0202;3.4690;21.0000"],
  ["SELECT n FROM later ORDER BY n", "-3.000;-0.003;0.309"],
  "CREATE TABLE halves (a INT, s VARCHAR(5), place INT AS (LOCATE('x', s)) STORED, UNIQUE KEY half ((a DIV 2) DESC))",
  "ALTER TABLE halves MODIFY a DECIMAL(5,2)",
  "ALTER TABLE halves CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin",
  "INSERT INTO halves (a, s) VALUES (2.5, 'X')",
  ["INSERT INTO halves (a) VALUES (3.5)", 1062],
  ["SELECT place FROM halves", "0"],
  "CREATE TABLE balance (total DECIMAL(8,2))",
  "INSERT INTO balance VALUES (0.1)",
  trigger("book AFTER INSERT ON halves: UPDATE balance SET total = total + NEW.a"),
  "INSERT INTO halves (a) VALUES (0.2)",
  ["SELECT total FROM balance WHERE total = 0.3", "0.30"],
  "CREATE TABLE numbered (id INT AUTO_INCREMENT PRIMARY KEY)",
  trigger("number AFTER DELETE ON halves: INSERT INTO numbered VALUES (0), (0)"),
  "DELETE FROM halves",
  ["SELECT id FROM numbered", "1;2;3;4"],
];

const KEY_TYPES: readonly Case[] = [
  "CREATE TABLE tenths (a DECIMAL(6,1), UNIQUE KEY twice ((a * 2)))",
  "INSERT INTO tenths VALUES (1)",
  "ALTER TABLE tenths MODIFY a DECIMAL(8,3)",
  ["INSERT INTO tenths VALUES (1.001)", 1062],
  "INSERT INTO tenths VALUES (1.051)",
  "ALTER TABLE tenths MODIFY a DECIMAL(9,3)",
  ["INSERT INTO tenths VALUES (1.001)", 1062],
  "ALTER TABLE tenths MODIFY a DOUBLE",
  ["INSERT INTO tenths VALUES (1.001)", 1062],
  "CREATE TABLE shout (s VARCHAR(5), UNIQUE KEY loud ((CONCAT(s, '!'))))",
  "INSERT INTO shout VALUES ('a')",
  "CREATE TABLE converted LIKE shout",
  "ALTER TABLE shout MODIFY s VARCHAR(5) COLLATE utf8mb4_bin",
  ["INSERT INTO shout VALUES ('A')", 1062],
  "ALTER TABLE converted CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin",
  "INSERT INTO converted VALUES ('a'), ('A')",
];

const STORED_VALUES: readonly Case[] = [
  "CREATE TABLE spot (s VARCHAR(5), kept INT AS (LOCATE('x', s)) STORED, computed INT AS (LOCATE('x', s)))",
  "INSERT INTO spot (s) VALUES ('aX')",
  ["ALTER TABLE spot CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin", 1235],
  ["ALTER TABLE spot MODIFY s VARCHAR(9) COLLATE utf8mb4_bin", 1235],
  ["SELECT kept, computed FROM spot", "2,2"],
  "ALTER TABLE spot DROP kept",
  "ALTER TABLE spot CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin",
  ["SELECT computed FROM spot", "0"],
  "CREATE TABLE tag (a DECIMAL(4,1), label VARCHAR(9) AS (CONCAT(a, '!')) STORED)",
  "INSERT INTO tag (a) VALUES (1.5)",
  "ALTER TABLE tag MODIFY a DECIMAL(5,2)",
  ["SELECT label FROM tag", "1.50!"],
];

const EXISTING_ROWS: readonly Case[] = [
  "CREATE TABLE digits (big VARCHAR(30), day VARCHAR(9), y VARCHAR(4), bits CHAR(1), amount VARCHAR(30))",
  "INSERT INTO digits VALUES ('9007199254740993.0', '000102', '0000', '1', '12345678901234567.12')",
  ["ALTER TABLE digits MODIFY amount DECIMAL(30,2)", 1264],
  "ALTER TABLE digits CHANGE big n BIGINT, MODIFY day DATE, MODIFY y YEAR, MODIFY bits BIT(8)",
  ["SELECT n, day, y, bits + 0 FROM digits", "9007199254740993,2000-01-02,0000,1"],
  "INSERT INTO digits () VALUES ()",
  "ALTER TABLE digits ADD b BINARY(2) NOT NULL, ADD c BLOB NOT NULL",
  ["SELECT HEX(b), c = x'' FROM digits", "0000,1;0000,1"],
  "ALTER TABLE digits ADD id INT AUTO_INCREMENT, ADD PRIMARY KEY (id), AUTO_INCREMENT = 2",
  "DELETE FROM digits WHERE id = 3",
  "INSERT INTO digits (b, c) VALUES ('', '')",
  "ALTER TABLE digits AUTO_INCREMENT = 1",
  "DELETE FROM digits WHERE id = 4",
  "INSERT INTO digits (b, c) VALUES ('', '')",
  ["SELECT id FROM digits ORDER BY id", "2;5"],
  "CREATE TABLE size (s DECIMAL(4,2) PRIMARY KEY)",
  "CREATE TABLE shoe (s DECIMAL(4,2), FOREIGN KEY (s) REFERENCES size (s) ON UPDATE SET NULL)",
  "INSERT INTO size VALUES (1.25)",
  "INSERT INTO shoe VALUES (1.25)",
  ["ALTER TABLE size MODIFY s DECIMAL(4,1)", 1833],
  ["SELECT s FROM shoe", "1.25"],
];

const CONSTRAINT_NAMES: readonly Case[] = [
  "CREATE TABLE k (id INT PRIMARY KEY, a INT CHECK (a > 0), CHECK (b > 0), b INT CHECK (b < 9))",
  "CREATE TABLE k2 LIKE k",
  "ALTER TABLE k2 DROP CHECK k2_chk_2",
  "INSERT INTO k2 VALUES (1, 1, 0)",
  "ALTER TABLE k DROP CHECK k_chk_1",
  "INSERT INTO k VALUES (1, 0, 1)",
  "ALTER TABLE k ADD CHECK (id < 5)",
  "ALTER TABLE k ADD c INT CHECK (c > 0)",
  "ALTER TABLE k DROP CHECK k_chk_5, DROP CHECK k_chk_4, DROP CHECK k_chk_3",
  "INSERT INTO k VALUES (5, 0, 9, 0)",
  ["INSERT INTO k VALUES (6, 0, 0, 1)", 3819],
  ["ALTER TABLE k ALTER CHECK k_chk_2 NOT ENFORCED", 1235],
];

/** Recreates an object from its SHOW CREATE output, and checks that the output stays the same. */
async function reload(client: PacketClient, kind: string, name: string): Promise<string> {
  const shown = async (): Promise<string> =>
    String((await client.rows(`SHOW CREATE ${kind} ${name}`))[0]![kind === "TRIGGER" ? 2 : 1]);
  const text = await shown();
  await client.run(`DROP ${kind} ${name}`, text);
  strictEqual(await shown(), text);
  doesNotMatch(text, /walraft/);
  return text;
}

Deno.test("definitions behave as in MySQL", async ({ step }) => {
  await withClient(async (client) => {
    await step("triggers", async () => {
      await check(client, TRIGGERS);
      for (const name of ["fill", "gone"]) await reload(client, "TRIGGER", name);
      match(
        JSON.stringify(await client.query("INSERT INTO item (name, price) VALUES ('x', -1)")),
        /"It's négative"/,
      );
      deepStrictEqual((await client.rows("SHOW TRIGGERS LIKE 'item'")).length, 4);
    });
    await step("keys on prefixes", async () => {
      await check(client, PREFIXES);
      match(await reload(client, "TABLE", "r"), /UNIQUE KEY `j` \(`s`\(3\)\)/);
      match(await reload(client, "TABLE", "pk"), /PRIMARY KEY \(`t`\(2\)\)/);
      match(String(await client.rows("EXPLAIN SELECT n FROM r WHERE s = 'abcd'")), /\bj\b/);
    });
    await step("types", async () => {
      await check(client, TYPES);
      await reload(client, "TABLE", "d");
      match(
        await reload(client, "VIEW", "v"),
        /\(`twice`,`name`,`j`,`s`\) AS SELECT a \* 2, CONCAT\(s, 'x'\)/,
      );
      match(await reload(client, "TABLE", "g"), /CHECK \(a \/ 3 < 2\)/);
      await client.run("DROP VIEW v", "ALTER TABLE g RENAME COLUMN s TO t");
      match(await reload(client, "TABLE", "g"), /CONCAT\(`t`, /);
    });
    await step(
      "views and triggers follow a rename until the name is used again",
      () => check(client, RENAMES),
    );
    await step(
      "ALTER TABLE changes nothing else about views and triggers",
      () => check(client, UNRELATED_CHANGES),
    );
    await step("a view keeps the columns of * if their positions matter", async () => {
      await check(client, STARS);
      await reload(client, "VIEW", "stars");
      await check(client, [["SELECT * FROM stars", "1,2,2026-01-02 03:00:00,3"]]);
    });
    await step("stored SQL follows new column types", () => check(client, NEW_TYPES));
    await step("a functional key keeps its type", () => check(client, KEY_TYPES));
    await step("a new collation cannot change stored generated values", () => check(client, STORED_VALUES));
    await step("ALTER TABLE converts and fills existing rows exactly", () => check(client, EXISTING_ROWS));
    await step("unnamed constraints get MySQL's numbers", () => check(client, CONSTRAINT_NAMES));
    await step("a JSON column is shown without a collation, which MySQL would reject", async () => {
      await client.run("CREATE TABLE documents (j JSON) CHARACTER SET latin1");
      doesNotMatch(await reload(client, "TABLE", "documents"), /json COLLATE/);
    });
    await step("MODIFY", () => check(client, CONVERSIONS));
    await step("information_schema column names", async () => {
      const response = await client.query(
        "SELECT table_name, c.column_name, extra AS e FROM information_schema.columns c",
      );
      match(JSON.stringify(response), /"TABLE_NAME".*"COLUMN_NAME".*"e"/);
    });
    await step("database collations", async () => {
      await check(client, COLLATIONS);
      match(await reload(client, "TABLE", "c"), /`t` text COLLATE \w+_ci\n.*COLLATE=utf8mb4_bin$/);
    });
  });
});

import { deepStrictEqual, match, ok, strictEqual, throws } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { DatabaseSync } from "node:sqlite";
import * as fc from "fast-check";
import { NO_FACTS } from "../../../../tests/support/mysql_facts.ts";
import { Script } from "./script.ts";
import { withValues } from "./parameter_sources.ts";
import { shown } from "./show.ts";
import type { ServerFacts } from "./translate.ts";

const FACTS: ServerFacts = {
  ...NO_FACTS,
  database: "shop",
  variable: (name) => ({ autocommit: 1, version_comment: "it's" })[name],
  fact: (name) => (name === "USER" ? "ann@%" : undefined),
};

function translate(text: string, facts: ServerFacts): string {
  const script = new Script(text, facts, []);
  const { text: sql, database } = script.next()!;
  strictEqual(script.hasNext, false);
  return database === undefined ? sql : `${database}: ${sql}`;
}

const toSqlite = (text: string): string => translate(Buffer.from(text).toString("latin1"), FACTS);

/**
 * Returns the value that SQLite reads for a translated literal: a string, which may contain NUL, or a blob's
 * bytes.
 */
function valueOf(literal: string): unknown {
  using database = new DatabaseSync(":memory:");
  const sql = `SELECT typeof(v) AS type, CAST(v AS BLOB) AS bytes FROM (SELECT ${literal} AS v)`;
  const { type, bytes } = database.prepare(toSqlite(sql)).get() as { type: string; bytes: Uint8Array };
  return type === "text" ? new TextDecoder().decode(bytes) : bytes;
}

Deno.test("every client's quoting style yields the same string", () => {
  // These are the forms in which 17 clients send the value x'y\z, with and without "no backslash escapes".
  for (const literal of [String.raw`'x\'y\\z'`, String.raw`'x''y\\z'`, String.raw`"x'y\\z"`]) {
    strictEqual(valueOf(literal), String.raw`x'y\z`);
  }
});

Deno.test("an escaped value cannot terminate its string literal", () => {
  for (
    const attack of [String.raw`\' OR 1=1 -- `, "' OR 1=1 -- ", '" OR 1=1 #', "\0'; DROP TABLE t; --", "\\"]
  ) {
    const escaped = attack.replace(
      /[\0'"\\]/g,
      (character) => (character === "\0" ? "\\0" : `\\${character}`),
    );
    strictEqual(valueOf(`'${escaped}'`), attack);
    strictEqual(valueOf(`"${escaped}"`), attack);
    strictEqual(valueOf(`'${attack.replaceAll("\\", "\\\\").replaceAll("'", "''")}'`), attack);
  }
});

Deno.test("any string survives every escaping style and statement rewrite", async () => {
  const special: Record<string, string> = { "\0": "\\0", "\n": "\\n", "\r": "\\r", "\x1a": "\\Z" };
  const escapes = [
    (text: string) =>
      [...text].map((letter) => special[letter] ?? (`'"\\`.includes(letter) ? `\\${letter}` : letter)).join(
        "",
      ),
    // Escapes a string the way Connector/J does.
    (text: string) => text.replaceAll("\\", "\\\\").replaceAll("'", "''"),
  ];
  const statements = [
    "INSERT INTO t (id, a) VALUES (DEFAULT, ?)",
    "INSERT INTO t SET a = ?",
    "INSERT INTO t (a, `it's`) VALUES (CONCAT(?, ''), IF(1, ?, 2)) # '",
  ];
  const chunk = fc.constantFrom(
    "'",
    '"',
    "\\",
    "`",
    "--",
    " ",
    "/*",
    "*/",
    "#",
    ",",
    "(",
    ")",
    ";",
    "%",
    "\0",
    "\n",
    "é",
    "DEFAULT",
    "'0'",
    "?",
  );
  using database = new DatabaseSync(":memory:");
  database.function("walraft_mysql_fold_case", (text) => String(text).toLowerCase());
  database.exec("CREATE TABLE t (id INTEGER PRIMARY KEY, a TEXT, `it's`)");
  await fc.assert(fc.property(fc.array(chunk), (chunks) => {
    const text = chunks.join("");
    for (const escape of escapes) {
      for (const statement of statements) {
        const sent = statement.replaceAll("?", () => `'${escape(text)}'`);
        const sql = toSqlite(sent);
        database.exec(sql);
        const { bytes } = database.prepare("SELECT CAST(a AS BLOB) AS bytes FROM t ORDER BY id DESC").get()!;
        strictEqual(new TextDecoder().decode(bytes as Uint8Array), text, sql);
      }
      // The value is repeated in the column's alias. In a LIKE pattern, the backslash is the escape
      // character.
      const query = `SELECT CONCAT('${escape(text)}'), COUNT(*) FROM t WHERE '${escape(text)}' LIKE ` +
        `CONCAT('${escape(text.replace(/[%_\\]/g, "\\$&"))}', '') /*!50000 AND '${
          escape(text)
        }' */ IS NOT NULL`;
      const statement = database.prepare(toSqlite(query));
      const [[value, count]] = [Object.values(statement.get()!)] as [[string, number]];
      strictEqual(statement.columns().length, 2);
      if (!text.includes("\0")) deepStrictEqual([value, count > 0], [text, true]);
    }
  }));
});

Deno.test("strings support escapes, non-ASCII characters, adjacent literals and character sets", () => {
  strictEqual(valueOf(String.raw`'\n\t\r\b\Z\q'`), "\n\t\r\b\x1aq");
  strictEqual(valueOf("'Åse 😀'"), "Åse 😀");
  strictEqual(valueOf("'a' 'b'\n\"c\""), "abc");
  strictEqual(valueOf("_utf8mb4'a'"), "a");
  strictEqual(valueOf("N'a'"), "a");
});

Deno.test("blobs are accepted as hexadecimal digits or raw bytes", () => {
  deepStrictEqual(valueOf("x'00ff'"), new Uint8Array([0, 255]));
  deepStrictEqual(valueOf("0xfff"), new Uint8Array([15, 255]));
  const raw = `SELECT _binary'\\0\xff\\'' AS "b"`;
  strictEqual(translate(raw, FACTS), "SELECT x'00ff27' AS `b`");
  // PyMySQL before 1.2.4 sends blobs like this.
  strictEqual(translate("SELECT '\\0\xff'", FACTS), "SELECT x'00ff'");
});

Deno.test("long literals become parameters", () => {
  const long = "é".repeat(70_000);
  const text = `SELECT '${long}', _binary'${long}', 'short'`;
  const script = new Script(Buffer.from(text).toString("latin1"), FACTS);
  const { text: sql, sources } = script.next()!;
  strictEqual(sql, "SELECT ?1, ?2, 'short' AS `short`");
  deepStrictEqual(sources, [long, Buffer.from(long)]);
});

Deno.test("comments follow MySQL's rules, so a double minus does not start one", () => {
  strictEqual(toSqlite("SELECT 5--1 # x\n, 2 -- y"), "SELECT 5 - -1 AS `5--1`, 2");
  strictEqual(toSqlite("/*! SELECT '*', 2 */"), "SELECT '*' AS `*`, 2");
  strictEqual(toSqlite("/*!80400 SELECT 1 */"), "SELECT 1");
  strictEqual(
    toSqlite("SELECT /* ' */ /*!40001 SQL_NO_CACHE */ 1 /*!80403 ,2 ' */ FROM t /*! LIMIT 3 */").replace(
      / +/g,
      " ",
    ),
    "SELECT 1 FROM t LIMIT 3",
  );
});

Deno.test("syntax that SQLite would interpret differently is rejected", () => {
  for (
    const text of [
      "SELECT [a]",
      "SELECT :a",
      "SELECT $$",
      "SELECT @a := 1",
      "SELECT (1",
      "SELECT 1)",
      "SELECT 'a",
      "SELECT `a",
      "/* a",
      "/*! a",
      "SELECT \xff",
      "SELECT \0 1",
    ]
  ) {
    throws(() => new Script(text, FACTS).next(), { name: "MysqlFailure" });
  }
  throws(() => toSqlite("SELECT ?1"), { number: 1064 });
  // These are rejected, because every client would see the USER() value of the client that created the
  // object.
  for (const text of ["VIEW v AS SELECT USER()", "TABLE t (a TEXT DEFAULT (USER()))"]) {
    throws(() => toSqlite(`CREATE ${text}`), { number: 1235 });
  }
});

Deno.test("LIKE uses backslash as its escape character", () => {
  const where = (condition: string) =>
    toSqlite(`SELECT 1 WHERE ${condition}`).slice("SELECT 1 WHERE ".length);
  strictEqual(where(String.raw`a LIKE 'x\_%'`), String.raw`a LIKE 'x\_%' ESCAPE '\'`);
  const unfolded = (condition: string) => where(condition).replace(/walraft_mysql_fold_case\((.*?)\)/g, "$1");
  strictEqual(unfolded("a LIKE ? ESCAPE '|' OR a LIKE ?"), "a LIKE ?1 ESCAPE '\\' OR a LIKE ?2 ESCAPE '\\'");
  strictEqual(unfolded("a LIKE CONCAT('%', ?) OR a LIKE 'x%'"), "a LIKE ?1 ESCAPE '\\' OR a LIKE 'x%'");
});

Deno.test("connection values become parameters and keep the client's column names", () => {
  const sourcesOf = (text: string) => {
    const { text: sql, sources, parameterCount } = new Script(text, FACTS, []).next()!;
    return [sql, sources, parameterCount];
  };
  deepStrictEqual(sourcesOf("SELECT @@version_comment, ?, USER(), @@version_comment limit ?"), [
    "SELECT ?1 AS `@@version_comment`, ?2 AS `?`, ?3 AS `USER()`, ?1 AS `@@version_comment` LIMIT ?4",
    [{ variable: "version_comment" }, { value: 0 }, { fact: "USER" }, { value: 1 }],
    2,
  ]);
  // Placeholders are numbered in the order of the SQLite statement, even if a function reorders its arguments.
  deepStrictEqual(sourcesOf("SELECT INSTR(?, ?) AS a")[1], [{ value: 1 }, { value: 0 }]);
  strictEqual(
    toSqlite("SELECT DATABASE(), NOW()"),
    "SELECT 'shop' AS `DATABASE()`, CURRENT_TIMESTAMP AS `NOW()`",
  );
  strictEqual(toSqlite("SET @@session.autocommit = OFF"), "SET autocommit = OFF");
  throws(() => toSqlite("SELECT @@nonsense"), { number: 1193 });
  const { text, into, more } = new Script("SET @old = @@nonsense, time_zone = @a", FACTS).next()!;
  deepStrictEqual(
    [text, into, more],
    ["SELECT NULL", ["old"], [{ text: "SET time_zone = ?1", sources: [{ own: "a" }], into: undefined }]],
  );
  // Parameters are inlined for statements that never reach SQLite.
  strictEqual(
    withValues("SET a = ?2, '?1' = ?1, `?1` = ?3", ["it's", 5, null]),
    "SET a = 5, '?1' = 'it''s', `?1` = NULL",
  );
});

Deno.test("statement forms that clients generate are translated", () => {
  strictEqual(
    toSqlite("INSERT IGNORE INTO `shop`.`t` (a) VALUES (1) ON DUPLICATE KEY UPDATE a = VALUES(a)"),
    "INSERT OR IGNORE INTO main.`t` (a) VALUES (1) ON CONFLICT DO UPDATE SET a = excluded.a",
  );
  strictEqual(
    toSqlite("INSERT INTO t SELECT CONCAT(1, 2) ON DUPLICATE KEY UPDATE a = IF(1, 2, 3)"),
    "INSERT INTO t SELECT '12' ON CONFLICT DO UPDATE SET a = iif(1, 2, 3)",
  );
  strictEqual(toSqlite("SELECT shop.t.a FROM shop.t FOR UPDATE"), "SELECT t.a FROM main.t");
  strictEqual(
    toSqlite(
      "/*!50001 CREATE ALGORITHM=MERGE */ /*!50013 DEFINER=`a`@`%` SQL SECURITY INVOKER */ /*!50001 VIEW v AS SELECT 1 */",
    )
      .replace(/ \/\*.*\*\//, ""),
    "CREATE VIEW v AS SELECT 1",
  );
  strictEqual(toSqlite("SELECT shop.a FROM t AS shop"), "SELECT shop.a FROM t AS shop");
});

Deno.test("a script yields one statement at a time and keeps trigger bodies intact", () => {
  const trigger =
    "CREATE TRIGGER a AFTER INSERT ON t BEGIN SELECT CASE 1 WHEN 1 THEN 2 END; DELETE FROM u; END";
  const script = new Script(`;SELECT ';';; ${trigger};/* c */ SELECT 2;`, FACTS);
  const texts = [];
  while (script.hasNext) texts.push(script.next()!.text.trim());
  deepStrictEqual(texts, ["SELECT ';' AS `;`", trigger, "SELECT 2"]);
});

Deno.test("a statement runs in the database that qualifies its tables", () => {
  strictEqual(
    toSqlite("SELECT a, `b` FROM other.t ORDER BY a DESC, b"),
    "other: SELECT a, `b` FROM main.t ORDER BY a DESC, `b`",
  );
  strictEqual(
    toSqlite("INSERT INTO other.t (a, b) VALUES (1, 2)"),
    "other: INSERT INTO main.t (a, b) VALUES (1, 2)",
  );
  strictEqual(
    toSqlite("CREATE TABLE `other`.`t` (a INT REFERENCES `other`.`u` (a) ON UPDATE CASCADE, b INT)"),
    'other: CREATE TABLE main.`t` (a INT REFERENCES `u` (a) ON UPDATE CASCADE,\nb INT,\nCONSTRAINT "walraft mysql 1" CHECK (1))',
  );
  // Names defined by WITH do not belong to a database.
  strictEqual(
    toSqlite("WITH n AS (SELECT 1 FROM other.t), `m` AS (SELECT 2) SELECT * FROM n, `m` JOIN other.u"),
    "other: WITH n AS (SELECT 1 FROM main.t), `m` AS (SELECT 2) SELECT * FROM n, `m` JOIN main.u",
  );
  for (
    const text of [
      "FROM other.t, u",
      "FROM u, other.t",
      "FROM other.t JOIN u",
      "FROM shop.u JOIN other.t",
      "FROM a.t, b.t",
    ]
  ) {
    throws(() => toSqlite(`SELECT * ${text}`), { number: 1235 });
  }
});

Deno.test("common MySQL functions in a view need only stock SQLite", () => {
  const cases = {
    "CONCAT('a', IF(1, UCASE('b'), 'c'))": "aB",
    "LEFT('abc', 2)": "ab",
    "RIGHT('abc', 2)": "bc",
    "1 + LOCATE(')', 'ab)')": 4,
    "CONVERT('12', UNSIGNED INTEGER)": 12,
    "CONVERT('é' USING utf8mb4)": "é",
    "LEFT(CAST('2020-01-02 03:04:05' AS DATE), 20)": "2020-01-02",
    "CAST(1.9 AS SIGNED) + CAST('1.9' AS SIGNED)": 3,
    "CAST(12345 AS CHAR(2))": "12",
    "CAST('1.239' AS DECIMAL(4, 1))": 1.2,
    "CONCAT(CONVERT(9007199254740993, DECIMAL(20, 0)))": "9007199254740993",
    "CAST('2020-01-02' AS DATETIME)": "2020-01-02 00:00:00",
    "UNIX_TIMESTAMP('1970-01-01 00:10:01') DIV 300 * 300": 600,
    "7.5 DIV 2 * 3 - 7 DIV 2": 6,
    "9 - 5 / 2 * 3 / 2": 5.25,
    "CONCAT(9007199254740993 DIV 1)": "9007199254740993",
    "YEAR('2020-01-02')": 2020,
    "QUARTER('2020-04-01')": 2,
    "DATE_SUB('2020-03-01', INTERVAL 1 DAY)": "2020-02-29",
    "DATE_ADD('2020-01-31', INTERVAL 1 MONTH)": "2020-02-29",
    "DATE_ADD('2020-01-31', INTERVAL 1 HOUR)": "2020-01-31 01:00:00",
    "GROUP_CONCAT('a' ORDER BY 1 SEPARATOR ', ')": "a",
    "GROUP_CONCAT(DISTINCT 'a' SEPARATOR ',')": "a",
    "'A' = 'a' COLLATE utf8mb4_0900_ai_ci": 1,
  };
  using database = new DatabaseSync(":memory:");
  for (const [call, value] of Object.entries(cases)) {
    database.exec(`DROP VIEW IF EXISTS w; ${toSqlite(`CREATE VIEW w AS SELECT ${call} AS v`)}`);
    deepStrictEqual({ ...database.prepare("SELECT v FROM w").get() }, { v: value }, call);
  }
});

Deno.test("result columns are named as the client wrote them", () => {
  using database = new DatabaseSync(":memory:");
  database.exec("CREATE TABLE t (a)");
  const names = (sql: string) => database.prepare(toSqlite(sql)).columns().map(({ name }) => name);
  deepStrictEqual(
    names(
      "SELECT YEAR(a), LENGTH( a ) , t.a, IF(a, 'it\\'s', \"`\") x, COUNT(*), YEAR(a) + 1 FROM t ORDER BY a, NOW()",
    ),
    ["YEAR(a)", "LENGTH( a )", "a", "x", "COUNT(*)", "YEAR(a) + 1"],
  );
  deepStrictEqual(names("SELECT DISTINCT CONCAT(a, '`é') FROM t UNION SELECT 1"), ["CONCAT(a, '`é')"]);
});

Deno.test("translation time and output size are bounded for any input", () => {
  const nested = (call: string, depth: number): string =>
    `SELECT ${`${call}(a,`.repeat(depth)}1${")".repeat(depth)}`;
  for (
    const text of [
      `CREATE VIEW v AS ${nested("RIGHT", 40)}`,
      nested("CONCAT", 100_000),
      `SELECT a${"+a".repeat(300_000)}`,
    ]
  ) {
    throws(() => toSqlite(text), /too long/);
  }
  throws(() => toSqlite(`SELECT ${"a".repeat(1_000)}`), { number: 1059 });
  const long = `'${" x".repeat(500_000)}${" ".repeat(500_000)}'`;
  for (
    const call of [`GROUP_CONCAT(${long} ORDER BY 1 SEPARATOR ',')`, `DATE_ADD(a, INTERVAL ${long} DAY)`]
  ) {
    ok(toSqlite(`SELECT ${call}`).length < 1_000);
  }
  ok(toSqlite(`CREATE TABLE t (a DEFAULT ${long})`).includes(long));
  const gap = " ".repeat(1_000_000);
  throws(() => shown(`SHOW TABLES '${gap}'`, "shop"), /not supported/);
  strictEqual(toSqlite(`SELECT CONVERT(a${gap}, CHAR)`), "SELECT CAST(a AS TEXT)");
  // A chain of conditions is flat, but a chain of additions nests.
  ok(toSqlite(`SELECT 1 WHERE a${" OR a".repeat(50_000)}`).endsWith("a OR a"));
  throws(() => toSqlite(`SELECT a${"+a".repeat(50_000)}`), /too long/);
  throws(() => toSqlite(`SELECT ${"(SELECT ".repeat(900)}1${")".repeat(900)}`), /too long/);
});

Deno.test("EXPLAIN describes a table, but not a query", () => {
  strictEqual(shown("EXPLAIN SELECT 1", "shop"), undefined);
  match(shown("EXPLAIN selected", "shop")!.text, /TABLE_NAME = 'selected'/);
});

Deno.test("DESC describes a table only at the start of a statement", () => {
  for (
    const order of [
      "`a`.`n` DESC, `a`.`id`",
      "a.t = 'x' DESC, a.id",
      "a.n + 1 DESC, a.id",
      "? DESC, a.id DESC",
    ]
  ) {
    const text = `SELECT a.id FROM a ORDER BY ${order}`;
    strictEqual(toSqlite(text).replace("?1", "?"), text);
  }
  strictEqual(toSqlite("DESC blog.post"), "blog: DESC main.post");
});

Deno.test("walraft-only functions are rejected in a schema with an explanation", () => {
  for (const call of ["SUBSTRING_INDEX(a, '.', 1)", "a REGEXP 'b'", "DATE_FORMAT(a, '%M')"]) {
    throws(
      () => toSqlite(`CREATE VIEW v AS SELECT ${call} FROM t`),
      /other programs that open the file would fail/,
    );
    toSqlite(`SELECT ${call} FROM t`);
  }
  toSqlite("CREATE VIEW v AS SELECT IF(a, 1, 2), DATEDIFF(a, b), FIELD(a, 'x'), HEX(a) FROM t");
});

Deno.test("an INTERVAL unit is not mistaken for a column alias", () => {
  match(toSqlite("SELECT NOW() - INTERVAL 1 HOUR"), / AS `NOW\(\) - INTERVAL 1 HOUR`$/);
});

Deno.test("nested operators and long definitions do not take quadratic time or memory", () => {
  const texts = {
    "!": ["!".repeat(200_000), "1"],
    "BINARY": ["BINARY ".repeat(200_000), "1"],
    "DIV": ["1 DIV ".repeat(20_000), "1"],
    "XOR": ["1 XOR ".repeat(20_000), "1"],
    "CASE": ["1 XOR CASE WHEN ".repeat(20_000), "1", " THEN 1 END".repeat(20_000)],
  };
  for (const [name, parts] of Object.entries(texts)) {
    throws(() => toSqlite(`SELECT ${parts.join("")}`), /too long/, name);
  }
  throws(() => toSqlite(`CREATE TABLE t (a INT${", KEY (a)".repeat(9_000)})`), /Too many columns/);
  throws(() => toSqlite(`ALTER TABLE t ADD a INT${", ADD KEY (a)".repeat(9_000)}`), /Too many columns/);
  const words = toSqlite(`SELECT MATCH (a) AGAINST ('${"word ".repeat(10_000)}')`);
  ok(words.length < 60_000);
});

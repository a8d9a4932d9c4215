import assert, { deepStrictEqual, strictEqual } from "node:assert/strict";
import * as fc from "fast-check";
import { DatabaseSync } from "node:sqlite";
import {
  keywordOf,
  type OpenPart,
  type StatementKind,
  StatementScanner,
  statementsOf,
  type StatementText,
  StatementTooLongError,
} from "./statements.ts";

const texts = (sql: string): string[] => [...statementsOf(sql)].map(({ text }) => text);
const kind = (sql: string): StatementKind | undefined => statementsOf(sql).next().value?.kind;
const count = (sql: string): number | undefined => statementsOf(sql).next().value?.parameterCount;

Deno.test("statementsOf() splits at semicolons outside strings, names, comments and triggers", () => {
  deepStrictEqual(texts("SELECT 1; SELECT 2"), ["SELECT 1", "SELECT 2"]);
  deepStrictEqual(texts(" ;; -- only; this\n /* and; that */ ; "), []);
  deepStrictEqual(texts(`SELECT ';''', ";", [;], \`;\`, x'00' -- ;\n, 2 /* ; */; SELECT 3`), [
    `SELECT ';''', ";", [;], \`;\`, x'00' -- ;\n, 2 /* ; */`,
    "SELECT 3",
  ]);
  const trigger =
    "CREATE TEMP TRIGGER r AFTER INSERT ON t BEGIN UPDATE t SET a = CASE WHEN 1 THEN 2 END; SELECT 1; END";
  deepStrictEqual(texts(`${trigger}; SELECT 2;`), [trigger, "SELECT 2"]);
  deepStrictEqual(texts("EXPLAIN " + trigger), ["EXPLAIN " + trigger]);
  deepStrictEqual(texts("CREATE TABLE trigger_begin (a); SELECT 1"), [
    "CREATE TABLE trigger_begin (a)",
    "SELECT 1",
  ]);
  deepStrictEqual([...statementsOf("SELECT 1 ; x")].map(({ end }) => end), [10, 12]);
});

Deno.test("keywordOf() returns the first token after any comments and semicolons", () => {
  deepStrictEqual(["; -- a\n/* b; */\uFEFF drop Table t", "(SELECT 1)", "/* SELECT", ""].map(keywordOf), [
    "DROP",
    "(",
    "",
    "",
  ]);
});

Deno.test("statementsOf() accepts unterminated input", () => {
  for (
    const sql of [
      "SELECT 'a",
      'SELECT "',
      "SELECT `",
      "SELECT [",
      "SELECT 1 /* ",
      "SELECT 1 --",
      "SELECT ?",
      "SELECT :",
    ]
  ) {
    strictEqual(texts(sql).length, 1, sql);
  }
});

Deno.test("statementsOf() classifies reads, writes and transaction control statements", () => {
  const expected: [StatementKind, string[]][] = [
    ["read", ["SELECT 1", "/* c */ select 1", "VALUES (1)", "EXPLAIN DELETE FROM t", "PRAGMA user_version"]],
    ["read", ["WITH x AS (DELETE) SELECT 1", "WITH RECURSIVE n(i) AS (VALUES (1)) VALUES (2)"]],
    ["write", [
      "INSERT INTO t SELECT 1",
      "WITH x AS (SELECT 1) INSERT INTO t SELECT * FROM x",
      "CREATE TABLE t (a)",
    ]],
    ["write", [
      "WITH x AS (SELECT 1) DELETE FROM t RETURNING a",
      "VACUUM",
      "ANALYZE",
      "nonsense",
    ]],
    ["begin", ["BEGIN", "begin deferred transaction", "BEGIN TRANSACTION"]],
    ["begin_immediate", ["BEGIN IMMEDIATE", "BEGIN EXCLUSIVE TRANSACTION"]],
    ["begin_read_only", ["BEGIN TRANSACTION READONLY", "begin/**/ readonly"]],
    ["commit", ["COMMIT", "END TRANSACTION", "COMMIT WORK", "COMMIT TRANSACTION vacuum"]],
    // A semicolon is missing, so SQLite must get these and reject them.
    ["write", ["BEGIN DELETE FROM t", "BEGIN TRANSACTION REPLACE INTO t VALUES (1)", "COMMIT BEGIN"]],
    ["write", ["ROLLBACK\nDROP TABLE t", "END WITH c (a, b, c, d, e, f) AS (SELECT 1) DELETE FROM t"]],
    ["rollback", ["ROLLBACK", "ROLLBACK TRANSACTION"]],
    ["write", ["SAVEPOINT s INSERT INTO t VALUES (1)", 'RELEASE "s" DROP TABLE t', "RELEASE s COMMIT"]],
    ["savepoint", ["SAVEPOINT start", "RELEASE start", "RELEASE SAVEPOINT start", 'RELEASE SAVEPOINT "s"']],
    ["savepoint", ["SAVEPOINT s", "RELEASE s", "ROLLBACK TO s", "ROLLBACK TRANSACTION TO SAVEPOINT s"]],
  ];
  for (const [wanted, statements] of expected) {
    for (const sql of statements) strictEqual(kind(sql), wanted, sql);
  }
});

Deno.test("statementsOf() counts parameters as SQLite numbers them", () => {
  const expected: [string, number][] = [
    ["SELECT 1", 0],
    ["SELECT ?, ?", 2],
    ["SELECT ?3, ?", 4],
    ["SELECT :a, :b, :a, @a, $a", 4],
    ["SELECT ?2, :a, ?1", 3],
    ["SELECT '?', \"?\", 1 -- ?\n", 0],
    ["SELECT a$b FROM t WHERE x=?", 1],
  ];
  for (const [sql, wanted] of expected) strictEqual(count(sql), wanted, sql);
});

Deno.test("statementsOf() agrees with SQLite on statement boundaries in random input", async () => {
  const chunk = fc.constantFrom(
    "SELECT",
    " ",
    "1",
    "'",
    '"',
    ";",
    "--",
    "/*",
    "*/",
    "\n",
    "[",
    "]",
    "a",
    ",",
    "x'00'",
  );
  const db = new DatabaseSync(":memory:");
  await fc.assert(
    fc.property(fc.array(chunk, { maxLength: 12 }), (chunks) => {
      const sql = chunks.join("");
      for (const { text } of statementsOf(sql)) {
        try {
          // Native SQLite compiles only the first statement and reports no error for empty input.
          db.prepare(text);
        } catch (error) {
          if (
            !/incomplete input|unrecognized token|syntax error|no such column|no tables specified/.test(
              String(error),
            )
          ) {
            throw error;
          }
        }
      }
      strictEqual([...statementsOf(sql)].map(({ text }) => text).join("").length <= sql.length, true);
    }),
    { seed: 1 },
  );
  db.close();
});

/** Scans a script that arrives as a single chunk. */
function scan(script: string): { statements: StatementText[]; open: OpenPart } {
  const scanner = new StatementScanner();
  const statements = scanner.push(script);
  const { last, open } = scanner.finish();
  if (last !== undefined && open === "nothing") statements.push(last);
  return { statements, open };
}

const scanned = (script: string): string[] => scan(script).statements.map(({ text }) => text);

Deno.test("StatementScanner splits at semicolons outside strings, names and comments", () => {
  assert.deepEqual(scanned("SELECT 1; SELECT 2"), ["SELECT 1", "SELECT 2"]);
  assert.deepEqual(scanned(`SELECT 'a;''b;'; SELECT "c;""d", [e;f], \`g;\`\`h\`;`), [
    "SELECT 'a;''b;'",
    `SELECT "c;""d", [e;f], \`g;\`\`h\``,
  ]);
  assert.deepEqual(scanned("-- one; two\nSELECT 1 /* ; */ - 2 -- ;\n; /* ; */ ;; "), [
    "SELECT 1 /* ; */ - 2 -- ;",
  ]);
  assert.deepEqual(scanned("SELECT 4/2; SELECT 3-1; SELECT 1-"), ["SELECT 4/2", "SELECT 3-1", "SELECT 1-"]);
  assert.deepEqual(scanned(" \n-- nothing\n/* at all */"), []);
});

Deno.test("StatementScanner keeps a trigger together", () => {
  const trigger = `CREATE TEMP TRIGGER IF NOT EXISTS t AFTER INSERT ON a WHEN new.x > 0 BEGIN
    UPDATE a SET x = CASE WHEN x = 1 THEN 2 ELSE 3 END; -- ; END ;
    SELECT 'END;' ;
  END`;
  assert.deepEqual(scanned(`${trigger};SELECT 1;`), [trigger, "SELECT 1"]);
  assert.deepEqual(scanned(`EXPLAIN QUERY PLAN ${trigger}`), [`EXPLAIN QUERY PLAN ${trigger}`]);
  assert.deepEqual(scanned("CREATE TRIGGER broken; SELECT 1;"), ["CREATE TRIGGER broken", "SELECT 1"]);
  assert.deepEqual(scanned("CREATE TABLE trigger_like (a); BEGIN; END;"), [
    "CREATE TABLE trigger_like (a)",
    "BEGIN",
    "END",
  ]);
  assert.deepEqual(scanned("SELECT CASE 1 WHEN 1 THEN 2 END; SELECT 3"), [
    "SELECT CASE 1 WHEN 1 THEN 2 END",
    "SELECT 3",
  ]);
});

Deno.test("StatementScanner reports each statement's keyword and line", () => {
  const { statements } = scan(
    "\n-- c\ninsert\ninto t values ('\n');\n\n(1); With x AS (SELECT 1) SELECT * FROM x",
  );
  assert.deepEqual(statements.map(({ keyword, line }) => [keyword, line]), [
    ["INSERT", 3],
    ["", 7],
    ["WITH", 7],
  ]);
});

Deno.test("StatementScanner reports an unterminated construct at the end of the input", () => {
  const open = (script: string) => scan(script).open;
  assert.equal(open("SELECT 1"), "nothing");
  assert.equal(open("SELECT 'a''"), "string");
  assert.equal(open("SELECT [a"), "string");
  assert.equal(open("SELECT 1 /* x"), "comment");
  assert.equal(open("SELECT 1 -- x"), "nothing");
  assert.equal(open("CREATE TRIGGER t AFTER INSERT ON a BEGIN SELECT 1;"), "trigger");
  assert.equal(open("CREATE TRIGGER t AFTER INSERT ON a BEGIN SELECT 1; END"), "nothing");
  assert.deepEqual(scanned("SELECT 1; SELECT 'a"), ["SELECT 1"], "an unterminated statement is not returned");
});

Deno.test("StatementScanner reports the open construct after each line", () => {
  const splitter = new StatementScanner();
  assert.deepEqual([splitter.push("SELECT\n").length, splitter.open], [0, "statement"]);
  assert.deepEqual([splitter.push("'a\n").length, splitter.open], [0, "string"]);
  assert.deepEqual(splitter.push("';").map((statement) => statement.text), ["SELECT\n'a\n'"]);
  assert.equal(splitter.open, "nothing");
  assert.deepEqual([splitter.push("/* x\n").length, splitter.open], [0, "comment"]);
  splitter.clear();
  assert.equal(splitter.open, "nothing");
});

Deno.test("StatementScanner bounds the length of a statement", () => {
  const splitter = new StatementScanner("", 100);
  splitter.push("SELECT 1;\n".repeat(100));
  assert.throws(() => splitter.push("'" + "x".repeat(101)), StatementTooLongError);
});

const CHUNKS = [
  "INSERT INTO t (a) VALUES ('x;''y')",
  'INSERT INTO t (a) VALUES ("a" || \'"\')'.replace('"a"', "'b'"),
  "INSERT INTO t (a) SELECT CASE WHEN count(*) > 2 THEN ';' ELSE 'END;' END FROM t",
  "UPDATE t SET a = a || '--' || 1-1 || 6/2 WHERE [a] <> `a` OR \"a\" = a",
  "CREATE TRIGGER IF NOT EXISTS g AFTER INSERT ON t BEGIN INSERT INTO log VALUES (CASE new.a WHEN ';' THEN 'END' END); DELETE FROM log WHERE a = 'none;'; END",
  "CREATE VIEW IF NOT EXISTS v AS SELECT a AS 'end; x' FROM t",
  "DELETE FROM t WHERE a = 'never /* ' /* ; ' */",
  "BEGIN",
  "COMMIT",
];
const SEPARATORS = [";", " ;\n", ";;", "; -- ; '\n", ";/* ' ; */", "\n;\t"];

const script = fc.array(fc.tuple(fc.constantFrom(...CHUNKS), fc.constantFrom(...SEPARATORS)), {
  maxLength: 12,
});

function openDatabase(): DatabaseSync {
  const db = new DatabaseSync(":memory:");
  db.exec("CREATE TABLE t (a); CREATE TABLE log (a)");
  return db;
}

function dump(db: DatabaseSync): unknown {
  return [
    db.prepare("SELECT * FROM t").all(),
    db.prepare("SELECT * FROM log").all(),
    db.prepare("SELECT sql FROM sqlite_schema").all(),
    db.isTransaction,
  ];
}

/**
 * Runs each statement and ignores transaction errors, such as a nested BEGIN, so that the comparison can
 * continue.
 */
function tryEach(db: DatabaseSync, statements: readonly string[]): void {
  for (const statement of statements) {
    try {
      db.prepare(statement).run();
    } catch (error) {
      assert.match(String(error), /transaction/, statement);
    }
  }
}

Deno.test("StatementScanner's statements have the same effect in SQLite as the original ones", async () => {
  await fc.assert(
    fc.property(script, (parts) => {
      const cut = scanned(parts.map(([text, separator]) => text + separator).join(""));
      assert.equal(cut.length, parts.length);
      const [whole, chunks] = [openDatabase(), openDatabase()];
      tryEach(whole, parts.map(([text]) => text));
      tryEach(chunks, cut);
      assert.deepEqual(dump(chunks), dump(whole));
      whole.close();
      chunks.close();
    }),
    { seed: 1, numRuns: 100 },
  );
});

Deno.test("StatementScanner returns the same statements however the input is chunked", async () => {
  const anyText = fc.array(
    fc.constantFrom(
      "'",
      '"',
      "`",
      "[",
      "]",
      ";",
      "--",
      "/*",
      "*/",
      "-",
      "/",
      "\n",
      " ",
      "a",
      "CREATE",
      "TRIGGER",
      "BEGIN",
      "END",
      "é",
    ),
    { maxLength: 60 },
  ).map((parts) => parts.join(""));
  await fc.assert(
    fc.property(anyText, fc.array(fc.integer({ min: 1, max: 5 })), (text, sizes) => {
      const splitter = new StatementScanner();
      const statements = [];
      let at = 0;
      for (const size of sizes) {
        statements.push(...splitter.push(text.slice(at, at + size)));
        at += size;
      }
      statements.push(...splitter.push(text.slice(at)));
      const end = splitter.finish();
      if (end.last !== undefined && end.open === "nothing") statements.push(end.last);
      assert.deepEqual({ statements, open: end.open }, scan(text));
    }),
    { seed: 1, numRuns: 2_000 },
  );
});

Deno.test("StatementScanner scans a long statement in linear time", () => {
  const scanner = new StatementScanner();
  const [row, count] = [`(1, '${"x".repeat(100)}'),\n`, 1_000];
  // The scanner slices its buffer on every push, so the longest sliced string shows how much it copies.
  const { slice } = String.prototype;
  let longest = 0;
  String.prototype.slice = function (this: string, start, end) {
    longest = Math.max(longest, this.length);
    return slice.call(this, start, end);
  };
  try {
    scanner.push("INSERT INTO t VALUES\n");
    for (let i = 0; i < count; i++) scanner.push(row);
  } finally {
    String.prototype.slice = slice;
  }
  assert.ok(longest >= row.length && longest < 2 * row.length, `the buffer grew to ${longest} characters`);
  const [statement] = scanner.push("(2, '');");
  strictEqual(statement?.text.length, 21 + count * row.length + 7);
});

Deno.test("StatementScanner splits an INSERT like any other statement, although it skips the values", () => {
  const piece = fc.constantFrom(..."'\"`[];?:@$#/*-,() \n1aé", "--", "/*", "*/", "a$b", "?2", "a".repeat(70));
  fc.assert(
    fc.property(fc.array(piece, { maxLength: 40, size: "max" }), fc.nat(40), (pieces, cut) => {
      const scan = (keyword: string): string => {
        const scanner = new StatementScanner();
        const chunks = [`${keyword} ${pieces.slice(0, cut).join("")}`, pieces.slice(cut).join("")];
        return JSON.stringify([chunks.map((chunk) => scanner.push(chunk)), scanner.finish()]).replaceAll(
          keyword,
          "",
        );
      };
      strictEqual(scan("INSERT"), scan("UPDATE"));
    }),
    { numRuns: 3_000, seed: 1 },
  );
});

Deno.test("a non-ASCII space between statements is skipped, because no statement starts with a name", () => {
  const script = "\u3000SELECT 1;\u00a0-- a comment\n\u00a0\u2003DROP TABLE \u00a0t;\u00a0\n";
  const expected = ["SELECT 1", "DROP TABLE \u00a0t"];
  deepStrictEqual(Array.from(statementsOf(script), ({ text }) => text), expected);
  const scanner = new StatementScanner();
  deepStrictEqual([...script].flatMap((each) => scanner.push(each)).map(({ text }) => text), expected);
  strictEqual(scanner.open, "nothing");
  strictEqual(keywordOf("\u00a0; \u3000"), "");
});

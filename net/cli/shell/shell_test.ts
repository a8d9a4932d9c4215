import assert from "node:assert/strict";
import { type CapturedContext, capturedContext } from "../../../tests/support/captured_context.ts";
import { shell } from "../../../tests/support/piped_shell.ts";
import { answer, silence } from "../../../tests/support/scripted_node.ts";
import { SqliteNode } from "../../../tests/support/sqlite_node.ts";
import { connect } from "../../client/mod.ts";
import type { LineEditor } from "./line_editor.ts";
import { converse } from "./run_shell.ts";
import { ShellSession } from "./shell_session.ts";

const SCRIPT = `
CREATE TABLE city (id INTEGER PRIMARY KEY, name TEXT); -- ; comment
INSERT INTO city (name) VALUES ('Oslo;'), ('Bergen') RETURNING id;
CREATE TRIGGER t AFTER DELETE ON city BEGIN
  INSERT INTO city (name) VALUES (CASE WHEN old.id = 1 THEN 'again' END);
END;
DELETE FROM city WHERE id = 1;
WITH n AS (SELECT 'Moss' AS name) INSERT INTO city (name) SELECT name FROM n;
SELECT * FROM city ORDER BY id`;

Deno.test("the shell runs piped statements and exits at the end of input", async () => {
  await using node = new SqliteNode();
  const result = await shell(node, SCRIPT);
  assert.deepEqual(result, {
    code: 0,
    out: "id\n1\n2\nid|name\n2|Bergen\n3|again\n4|Moss\n",
    err: "",
  });
});

Deno.test("--guard and .guard reject writes without a WHERE clause, even in a transaction", async () => {
  await using node = new SqliteNode();
  await shell(node, "CREATE TABLE t (a); INSERT INTO t VALUES (1), (2)");
  const rejected = await shell(
    node,
    "BEGIN; UPDATE t SET a = 3 WHERE a = 1; DELETE FROM t; COMMIT",
    { guard: true },
  );
  assert.match(rejected.err, /^Error: line 1: .*DELETE FROM t: it has no WHERE clause.*WHERE true/);
  assert.equal(rejected.code, 1);
  const { code, err } = await shell(
    node,
    ".guard on\n.guard off\nDELETE FROM t WHERE a = 1;\nDELETE FROM t;",
  );
  assert.deepEqual([code, err, node.rows("main", "SELECT * FROM t")], [0, "", []]);
});

Deno.test("a script runs VACUUM, and fails where it cannot", async () => {
  await using node = new SqliteNode();
  const hasFreePages = () =>
    node.rows("main", "SELECT 1 FROM pragma_freelist_count WHERE freelist_count > 0").length > 0;
  await shell(node, "CREATE TABLE t AS SELECT zeroblob(50000) AS a");
  const refused = await shell(node, "BEGIN; DELETE FROM t; VACUUM; COMMIT");
  assert.match(refused.err, /Cannot run VACUUM in a transaction/);
  assert.deepEqual([refused.code, hasFreePages()], [1, false]);
  const failed = await shell(node, "DELETE FROM t; VACUUM nowhere");
  assert.deepEqual([failed.code, hasFreePages()], [1, true]);
  assert.deepEqual(await shell(node, "", { command: ["VACUUM"] }), { code: 0, out: "", err: "" });
  assert.equal(hasFreePages(), false);
});

Deno.test("a script with Windows line endings preserves them inside strings", async () => {
  await using node = new SqliteNode();
  const { code, out, err } = await shell(
    node,
    "CREATE TABLE t (a);\r\n.mode json\r\nSELECT 'a\r\nb' AS t, -- c\r\n 1 AS n;\r\n",
  );
  assert.equal(err, "");
  assert.deepEqual([code, JSON.parse(out)], [0, [{ t: "a\r\nb", n: 1 }]]);
});

Deno.test("last_insert_rowid() works across a script's statements", async () => {
  await using node = new SqliteNode();
  const { code, out, err } = await shell(
    node,
    `CREATE TABLE a (id INTEGER PRIMARY KEY, n); CREATE TABLE b (a_id, n);
    INSERT INTO a VALUES (41, 'x');
    UPDATE a SET n = 'last_insert_rowid()';
    INSERT INTO b VALUES (last_insert_rowid(), 'last_insert_rowid()');
    INSERT INTO a VALUES (42, 'y');
    BEGIN; INSERT INTO b VALUES (last_insert_rowid(), 'z'); INSERT INTO a VALUES (50, 'z');
    INSERT INTO b VALUES (last_insert_rowid(), 'z'); COMMIT;
    INSERT INTO a VALUES (51, 'y');
    SELECT last_insert_rowid();`,
  );
  assert.deepEqual([code, out, err], [0, "last_insert_rowid()\n51\n", ""]);
  assert.deepEqual(node.rows("main", "SELECT * FROM b"), [
    { a_id: 41, n: "last_insert_rowid()" },
    { a_id: 42, n: "z" },
    { a_id: 50, n: "z" },
  ]);
});

Deno.test("changes() works across a script's statements", async () => {
  await using node = new SqliteNode();
  const { out, err } = await shell(
    node,
    `CREATE TABLE a (n); INSERT INTO a VALUES (1), (2), (3);
    CREATE TABLE b (n); SELECT changes(), 'changes()' AS text;
    INSERT INTO b SELECT changes(); UPDATE a SET n = 0 WHERE n > 1; SELECT Changes ( ) AS n;
    BEGIN; INSERT INTO b SELECT changes(); INSERT INTO b SELECT changes(); COMMIT;
    DELETE FROM a WHERE n = 9; WITH a AS (SELECT 1) SELECT changes() AS n FROM a; SELECT changes() AS n`,
  );
  assert.deepEqual([out, err], ["changes()|text\n3|changes()\nn\n2\nn\n0\nn\n0\n", ""]);
  assert.deepEqual(node.rows("main", "SELECT n FROM b"), [{ n: 3 }, { n: 2 }, { n: 1 }]);
});

Deno.test("-c runs statements and dot commands on the selected database", async () => {
  await using node = new SqliteNode();
  await shell(node, SCRIPT, { database: "other" });
  const counted = await shell(node, "not read", {
    command: ["SELECT count(*) AS n FROM city"],
    database: "other",
    mode: "table",
  });
  assert.deepEqual([counted.code, counted.out], [0, "n\n-\n3\n"]);
  assert.equal((await shell(node, "", { command: [".tables c%"], database: "other" })).out, "city\n");
});

Deno.test("several -c commands run in order in one session and stop at the first error", async () => {
  await using node = new SqliteNode();
  const run = (...command: string[]) => shell(node, "not read", { command });
  const { code, out, err } = await run(
    "CREATE TABLE t (a, b)",
    "BEGIN",
    "INSERT INTO t VALUES (1, 'x,y'), (2, NULL)",
    "COMMIT; -- the end",
    ".mode csv",
    "SELECT * FROM t;",
    ".headers off",
    "SELECT b FROM t",
  );
  assert.deepEqual([code, out, err], [0, 'a,b\n1,"x,y"\n2,\n"x,y"\n\n', ""]);
  const failed = await run("DELETE FROM t WHERE a = 1", "DELETE FROM nope", "DELETE FROM t");
  assert.deepEqual([failed.code, node.rows("main", "SELECT a FROM t")], [1, [{ a: 2 }]]);
  assert.match((await run("BEGIN", "DELETE FROM t")).err, /BEGIN has no COMMIT/);
  assert.match((await run("SELECT 'a", "SELECT 2")).err, /a string is not closed/);
  assert.deepEqual((await run(".quit", "DELETE FROM t")).code, 0);
  assert.deepEqual(node.rows("main", "SELECT a FROM t"), [{ a: 2 }]);
});

Deno.test(".backup respects .asof, and commands that ignore it print a note", async () => {
  await using node = new SqliteNode();
  await shell(node, "CREATE TABLE t (a)");
  const directory = await Deno.makeTempDir();
  const time = "2026-11-21T10:00:00+01:00";
  const { code, err } = await shell(
    node,
    [
      `.asof ${time}`,
      `.backup ${directory}/a.db`,
      ".databases",
      ".status",
      ".asof 12",
      `.backup ${directory}/a.db`,
      ".asof off",
      `.backup ${directory}/a.db`,
      ".databases",
    ].join("\n"),
  );
  await Deno.remove(directory, { recursive: true });
  assert.equal(code, 0, err);
  const asked = node.requests.filter(({ path }) => path.includes("/backup")).map(({ path }) =>
    new URL(path, node.url).searchParams.get("as_of")
  );
  assert.deepEqual(asked, [time, "12", null]);
  assert.deepEqual(err.replaceAll(directory, "DIR").split("\n"), [
    `DIR/a.db: 8.0 KiB, as of ${time}`,
    "Note: .databases uses the current state; .asof applies only to queries, .dump and .backup",
    "Note: .status uses the current state; .asof applies only to queries, .dump and .backup",
    "DIR/a.db: 8.0 KiB, as of 12",
    "DIR/a.db: 8.0 KiB",
    "",
  ]);
});

Deno.test("the shell distinguishes REAL from INTEGER, and escapes control characters in names and messages", async () => {
  await using node = new SqliteNode();
  const { out } = await shell(
    node,
    `CREATE TABLE t (a REAL, b); INSERT INTO t VALUES (3, 3) RETURNING a, b;
     SELECT a, b, a * 1e15, -0.5, sum(a), '3.0,3.0' AS s FROM t;
     BEGIN; INSERT INTO t VALUES (4, 4.0) RETURNING a, b; COMMIT;`,
    { mode: "csv" },
  );
  const expected = 'a,b\n3.0,3\na,b,a * 1e15,-0.5,sum(a),s\n3.0,3,3.0e+15,-0.5,3.0,"3.0,3.0"\na,b\n4.0,4.0\n';
  assert.equal(out, expected);
  const line = await shell(node, 'SELECT 1 AS "\u001b[31mred"; SELECT "\u001b[31m" FROM t', { mode: "line" });
  assert.deepEqual([line.code, line.out], [1, "␛[31mred = 1\n"]);
  assert.match(line.err, /␛\[31m/);
  assert.ok(!line.err.includes("\u001b"));
});

Deno.test("the first failing statement stops a script with exit code 1, a line number and a caret", async () => {
  await using node = new SqliteNode();
  const { code, out, err } = await shell(
    node,
    ".timer off\nSELECT 1 AS a;\nSELECT\n  1 AS b FORM x;\nSELECT 2;",
  );
  assert.deepEqual([code, out], [1, ""], "there is no database yet");
  assert.match(err, /^Error: line 2: .*\[database_not_found\]\n$/);
  await shell(node, "CREATE TABLE t (a)");
  const second = await shell(node, ".timer off\nSELECT 1 AS a;\nSELECT\n  1 AS b FORM x;\nSELECT 2;");
  assert.deepEqual([second.code, second.out], [1, "a\n1\n"]);
  assert.equal(
    second.err,
    'Error: line 3: near "FORM": syntax error [sql_error]\n    1 AS b FORM x\n           ^\n',
  );
});

Deno.test("a truncated script fails", async () => {
  await using node = new SqliteNode();
  await shell(node, "CREATE TABLE t (a)");
  assert.match((await shell(node, "SELECT 'abc")).err, /a string is not closed/);
  const open = await shell(node, "BEGIN; INSERT INTO t VALUES (1);");
  assert.deepEqual([open.code, open.err.includes("BEGIN has no COMMIT")], [1, true]);
  assert.deepEqual(node.rows("main", "SELECT * FROM t"), []);
});

Deno.test("BEGIN … COMMIT is sent as one batch, and ROLLBACK as a dry run", async () => {
  await using node = new SqliteNode();
  const { out, code } = await shell(
    node,
    `CREATE TABLE t (a PRIMARY KEY);
     BEGIN; INSERT INTO t VALUES (1); INSERT INTO t VALUES (2) RETURNING a; COMMIT;
     BEGIN; INSERT INTO t VALUES (3); ROLLBACK;
     SELECT count(*) AS n FROM t;`,
  );
  assert.deepEqual([code, out], [0, "a\n2\nn\n2\n"]);
  assert.deepEqual(node.seen("/v1/databases/main/batch").map(({ json }) => json?.dry_run), [undefined, true]);
  const failed = await shell(node, "BEGIN; INSERT INTO t VALUES (7); INSERT INTO t VALUES (1); COMMIT;");
  assert.equal(failed.code, 1);
  assert.match(
    failed.err,
    /in statement 2 of the transaction, which was rolled back: INSERT INTO t VALUES \(1\)/,
  );
  assert.equal(node.rows("main", "SELECT * FROM t").length, 2);
  for (
    const rejected of [
      "COMMIT;",
      "ROLLBACK;",
      "SAVEPOINT a;",
      "BEGIN; BEGIN;",
      "BEGIN; ROLLBACK TO a;",
      "BEGIN;\n.open x",
    ]
  ) {
    assert.equal((await shell(node, rejected)).code, 1, rejected);
  }
});

Deno.test("dot commands show and change settings", async () => {
  await using node = new SqliteNode();
  await shell(
    node,
    "CREATE TABLE a (x); CREATE VIEW b AS SELECT x FROM a; INSERT INTO a VALUES (1.5), (NULL);",
  );
  await shell(node, "CREATE TABLE c (y)", { database: "second" });
  const directory = await Deno.makeTempDir();
  try {
    await Deno.writeTextFile(`${directory}/in put.sql`, "SELECT 'from file' AS f;\nSELECT 2 AS g");
    const { code, out, err } = await shell(
      node,
      [
        ".tables",
        ".schema a",
        ".mode csv",
        ".headers off",
        "SELECT * FROM a;",
        ".headers on",
        ".mode line",
        `.read '${directory}/in put.sql'`,
        ".level stale",
        ".level",
        ".open second",
        ".tables",
        ".open main",
        `.backup ${directory}/copy.db`,
        ".mode list",
        ".timer on",
        "SELECT 3 AS h;",
        ".quit",
        "SELECT 'never';",
      ].join("\n"),
    );
    assert.equal(code, 0, err);
    assert.match(
      out,
      /^a\nb\nCREATE TABLE a \(x\);\n1\.5\n\nf = from file\ng = 2\nlevel stale\nc\nh\n3\ntime [\d.]+ ms \(0\.5 ms on the node\), index \d+\n$/,
    );
    assert.equal(node.requests.filter((request) => request.json?.level === "stale").length, 2);
    const { DatabaseSync } = await import("node:sqlite");
    const copy = new DatabaseSync(`${directory}/copy.db`);
    assert.deepEqual({ ...copy.prepare("SELECT count(*) AS n FROM a").get() }, { n: 2 });
    copy.close();
    assert.equal(
      (Deno.statSync(`${directory}/copy.db`).mode ?? 0) & 0o077,
      0,
      "only the owner can read the copy",
    );
    assert.deepEqual([...Deno.readDirSync(directory)].map((entry) => entry.name).sort(), [
      "copy.db",
      "in put.sql",
    ]);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

Deno.test("the shell reads earlier states and rejects writes to them", async () => {
  await using node = new SqliteNode();
  await shell(node, "CREATE TABLE t (a); INSERT INTO t VALUES (1);");
  const time = "2026-11-21T10:00:00+01:00";
  const { code, out, err } = await shell(
    node,
    [".asof 12", ".tables", `.asof ${time}`, ".asof", "SELECT a FROM t;", ".asof off", ".asof", "SELECT 2;"]
      .join("\n"),
    { level: "stale" },
  );
  assert.deepEqual([code, out, err], [0, `t\nasof ${time}\na\n1\nasof off\n2\n2\n`, ""]);
  const sent = node.seen("/v1/databases/main/query").map(({ json }) => [json?.level, json?.as_of]);
  assert.deepEqual(sent, [["as_of", 12], ["as_of", time], ["stale", undefined]]);
  const writes = ["DELETE FROM t;", "BEGIN;", "WITH n AS (SELECT 1) DELETE FROM t;"];
  for (const write of writes) {
    const rejected = await shell(node, `.asof 12\n${write}`);
    assert.deepEqual(
      [rejected.code, /Cannot write to an earlier state/.test(rejected.err)],
      [1, true],
      write,
    );
  }
  assert.match((await shell(node, "BEGIN;\n.asof 12")).err, /Cannot change \.asof in a transaction/);
  assert.deepEqual(node.rows("main", "SELECT a FROM t"), [{ a: 1 }]);
});

Deno.test(".checkpoint reports the checkpoint index", async () => {
  await using node = new SqliteNode();
  const serve = node.script;
  node.script = (request, self) =>
    request.path.includes("/checkpoint")
      ? answer({ checkpoint_index: 9, complete: request.path.includes("mode=full") })
      : serve(request, self);
  const { out, err } = await shell(node, ".checkpoint\n.checkpoint full");
  assert.equal(
    out,
    "main is checkpointed up to index 9; later entries are still needed in the log\n" +
      "main is checkpointed up to index 9; complete\n",
    err,
  );
});

Deno.test("dot commands explain invalid arguments", async () => {
  await using node = new SqliteNode();
  const errors: [string, RegExp][] = [
    [".nope", /Unknown command \.nope/],
    [".mode tabel", /"tabel" for \.mode: choose table, csv/],
    [".asof yesterday", /"yesterday" for \.asof: specify a log index, a time such as/],
    [".asof 10:00Z", /for \.asof: specify/],
    [".asof 2026-11-21T99:00:00Z", /for \.asof: specify/],
    [".checkpoint fast", /Unknown mode "fast": \.checkpoint \[full\]/],
    [".open", /Missing argument: \.open NAME/],
    [".tables a b", /Too many arguments/],
    [".read /nowhere/file", /No such file|not found/i],
    [".backup /nowhere/file", /No such file|not found/i],
  ];
  for (const [line, message] of errors) {
    const { code, err } = await shell(node, line);
    assert.equal(code, 1, line);
    assert.match(err, message);
  }
  const { out } = await shell(node, ".help\n.databases\n.status");
  for (
    const name of [
      "tables",
      "schema",
      "databases",
      "open",
      "mode",
      "headers",
      "read",
      "status",
      "level",
      "asof",
      "checkpoint",
      "timer",
      "backup",
      "help",
      "quit",
    ]
  ) {
    assert.match(out, new RegExp(`^\\.${name}\\b`, "m"));
  }
  assert.match(out, /no databases\ncluster c1 {2}leader node 1/);
});

Deno.test("a script that reads itself hits the nesting limit", async () => {
  await using node = new SqliteNode();
  const path = await Deno.makeTempFile();
  await Deno.writeTextFile(path, `.read ${path}\n`);
  const { code, err } = await shell(node, `.read ${path}`);
  await Deno.remove(path);
  assert.equal(code, 1);
  assert.match(err, /more than 16 deep/);
});

/** A line editor for tests. It yields each scripted line after the previous one has been processed. */
class TestKeyboard implements LineEditor {
  readonly prompts: string[] = [];
  #interrupt = () => {};
  #prompt = "";
  readonly #keys: AsyncIterable<string>;

  constructor(keys: (keyboard: TestKeyboard) => AsyncIterable<string>) {
    this.#keys = keys(this);
  }

  setPrompt(text: string): void {
    this.#prompt = text;
  }
  prompt(): void {
    this.prompts.push(this.#prompt);
  }
  lines(): AsyncIterable<string> {
    return this.#keys;
  }
  onInterrupt(handler: () => void): void {
    this.#interrupt = handler;
  }
  onComplete(): void {}
  hasTypeAhead(): boolean {
    return false;
  }
  pressInterrupt(): void {
    this.#interrupt();
  }
  clearLine(): boolean {
    return false;
  }
  history(): string[] {
    return [];
  }
  close(): void {}
}

function conversation(node: SqliteNode, context: CapturedContext): ShellSession {
  return new ShellSession(
    connect(node.url),
    "main",
    context.output,
    "list",
    true,
  );
}

Deno.test("the interactive shell continues after errors, and the prompt shows the input state", async () => {
  await using node = new SqliteNode();
  // Without the pipeline route, a typed transaction is buffered.
  const serve = node.script;
  node.script = (request, self) =>
    request.json?.requests ? new Response("Not Found", { status: 404 }) : serve(request, self);
  const context = capturedContext();
  const keyboard = new TestKeyboard(async function* () {
    yield "CREATE TABLE t (a);";
    yield "INSERT INTO t";
    yield "VALUES ('x";
    yield "y');";
    yield "SELECT nope FROM t;";
    yield "SELECT a FROM t;";
    yield "BEGIN;";
    yield "DELETE FROM t;";
    yield "COMMIT;";
    yield ".asof 12";
    yield ".quit";
    yield "SELECT 'never';";
  });
  await converse(conversation(node, context), keyboard, context.signal);
  assert.deepEqual(keyboard.prompts, [
    "main> ",
    "main> ",
    " ...> ",
    " '..> ",
    "main> ",
    "main> ",
    "main> ",
    "main*> ",
    "main*> ",
    "main> ",
    "main@12> ",
  ]);
  assert.match(context.output.out, /^0 rows changed\.\n1 row changed\.\na\nx\ny\nStatements are buffered/);
  assert.match(context.output.out, /1 buffered\.\n1 statement committed, 1 row changed\.\n$/);
  assert.equal(
    context.output.err,
    "Error: no such column: nope [sql_error]\n  SELECT nope FROM t\n         ^\n",
  );
});

Deno.test("Ctrl-C cancels the running statement, or otherwise discards the input", async () => {
  await using node = new SqliteNode();
  const context = capturedContext();
  const serve = node.script;
  node.script = (request, self) =>
    request.json?.sql === "SELECT 'slow'" ? silence(request) : serve(request, self);
  const keyboard = new TestKeyboard(async function* (self) {
    yield "CREATE TABLE t (a);";
    yield "SELECT 'dropped";
    self.pressInterrupt();
    self.pressInterrupt();
    const arrived = node.next("/v1/databases/main/query");
    arrived.then(() => self.pressInterrupt());
    yield "SELECT 'slow';";
    yield "SELECT 'after' AS a;";
  });
  await converse(conversation(node, context), keyboard, context.signal);
  assert.match(context.output.out, /\n\nPress Ctrl-D or type \.quit to exit\.\na\nafter\n\n$/);
  assert.match(context.output.err, /\[cancelled\]/);
});

/** Tests typed transactions and completion against in-process nodes with a manual clock. */
import assert from "node:assert/strict";
import golden from "../../../tests/formats/v1/shell_transaction.json" with { type: "json" };
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { ShellSession } from "./shell_session.ts";
import { complete } from "./tab_completion.ts";

/** Pastes the lines, and matches the output, the errors and the next prompt, in that order. */
type Enter = (lines: string, expected: RegExp) => Promise<void>;

function test(
  name: string,
  run: (enter: Enter, fixture: ClientCluster, session: ShellSession) => Promise<void>,
  size = 1,
): void {
  Deno.test(
    name,
    () =>
      ClientCluster.with(size, "CREATE TABLE t (a INTEGER PRIMARY KEY)", async (fixture) => {
        const { output, signal } = capturedContext();
        await using session = new ShellSession(
          fixture.client,
          "main",
          output,
          "list",
          true,
        );
        const enter: Enter = async (text, expected) => {
          const [out, err, lines] = [output.out.length, output.err.length, text.split("\n")];
          while (lines.length > 0) {
            await session.line(lines.shift()!, signal);
            session.resume(lines.length > 0);
          }
          assert.match(output.out.slice(out) + output.err.slice(err) + session.prompt, expected);
        };
        await run(enter, fixture, session);
      }),
  );
}

const INSERT = "INSERT INTO t VALUES (1);";
const COUNT = "SELECT count(*) AS n FROM t;";
const LOCKED = /main\*\(write lock\)> $/;
const ENDED = /main!\(needs ROLLBACK\)> $/;

async function assertEnded(enter: Enter, count: number): Promise<void> {
  for (const sql of ["INSERT INTO t VALUES (9);", "COMMIT;", "BEGIN;", "ROLLBACK TO s;", COUNT]) {
    await enter(sql, /^Error: .*until you run ROLLBACK\nmain!/);
  }
  await enter(`ROLLBACK; ${COUNT}`, new RegExp(`n\n${count}\nmain> $`));
}

test("a typed transaction sees its changes, has savepoints and survives SQL errors", async (enter) => {
  await enter(`BEGIN DEFERRED; ${COUNT}`, /n\n0\nmain\*> $/);
  await enter(INSERT + COUNT, /n\n1\nmain\*\(write lock\)> $/);
  await enter(`ROLLBACK; ${COUNT}`, /n\n0\nmain> $/);
  await enter("BEGIN EXCLUSIVE;", LOCKED);
  await enter(`${INSERT} SAVEPOINT s; DELETE FROM t; ROLLBACK TO s;`, LOCKED);
  for (const sql of [INSERT, "SELEC;", "BEGIN;", "VACUUM;"]) await enter(sql, /^Error[^]*lock\)> $/);
  await enter(`END; ${COUNT}`, /^Committed.\nn\n1\nmain> $/);
  await enter("BEGIN TRANSACTION READONLY; DELETE FROM t;", /read_only\]\nmain\*> $/);
  await enter("PRAGMA foreign_keys = OFF; DELETE FROM t;", /is read-only/);
});

test("a missing semicolon after BEGIN or COMMIT is an error", async (enter, { db }) => {
  await enter(`BEGIN\n${INSERT}`, /syntax error/);
  await assertEnded(enter, 0);
  await enter(`BEGIN; COMMIT\n${INSERT}`, /syntax error/);
  await enter("ROLLBACK;", /main> $/);
  await assert.rejects(db.migrate([`BEGIN TRANSACTION\n${INSERT}\nCOMMIT;`]), /syntax error/);
});

test("a pasted block that ends with ROLLBACK commits nothing, however it begins", async (enter) => {
  await enter(`SAVEPOINT a;\n${INSERT}\nROLLBACK TO a;\nRELEASE a;\n${COUNT}`, /Committed.\nn\n0\nmain> $/);
  for (
    const begin of [
      "START TRANSACTION;",
      "BEGIN NOW;",
      "SAVEPOINT;",
      "SELEC; BEGIN;",
      "DELETE FROM t\nBEGIN;",
    ]
  ) {
    await enter(`${begin}\n${INSERT}`, ENDED);
    await assertEnded(enter, 0);
  }
});

test("the name of a temporary table never reaches the permanent one", async (enter) => {
  await enter(INSERT, /changed/);
  for (const create of ["BEGIN; CREATE TEMP TABLE t (a); COMMIT;", "CREATE TEMP TABLE t (a);"]) {
    await enter(`${create}\nDELETE FROM t;`, /temporary table t was discarded/);
    await enter(`DROP TABLE t; ${COUNT}`, /n\n1\nmain> $/);
  }
});

test("a pasted COMMIT is rejected after an error", async (enter) => {
  await enter(`BEGIN;\nSELEC;\n${INSERT}\nCOMMIT;`, /Cannot COMMIT.*\nmain\*/);
  await enter("COMMIT;", /^Committed/);
  // A paste can arrive in parts, or lack its last newline.
  await enter("BEGIN;\nSELEC;\nDELETE FROM t;", LOCKED);
  await enter("COMMIT;\nCOMMIT;\nSELECT 1;", /Cannot COMMIT.*\n.*Cannot COMMIT/);
  await enter("COMMIT;", /^Committed/);
});

test("the prompt shows the lock that the server reports", async (enter, { db }) => {
  await enter(`${INSERT} BEGIN; SELECT last_insert_rowid(); PRAGMA foreign_keys = OFF;`, /main\*> $/);
  await enter(INSERT, /UNIQUE[^]*lock\)> $/);
  await db.execute("DELETE FROM t");
  await enter(".tables", /^t\nmain!/);
  await enter(COUNT, /it was idle/);
  await assertEnded(enter, 0);
});

test(
  "an idle transaction outlives a stream's idle limit, but yields to a writer",
  async (enter, { cluster, db }) => {
    await enter(`BEGIN; ${INSERT}`, LOCKED);
    await cluster.advance(90_000, 1_000);
    await enter("COMMIT; BEGIN; DELETE FROM t;", /^Committed/);
    await cluster.advance(21_000, 1_000);
    await db.execute("INSERT INTO t VALUES (2)", [], { timeoutMs: 2_000 });
    await enter("COMMIT;", /it was idle/);
    await assertEnded(enter, 2);
  },
);

test("OR ROLLBACK, a conflict and a failed BEGIN all require ROLLBACK", async (enter, fixture) => {
  await enter(`BEGIN; ${INSERT} INSERT OR ROLLBACK INTO t VALUES (1);`, ENDED);
  await assertEnded(enter, 0);
  await enter(`BEGIN; ${COUNT}`, /main\*> $/);
  await fixture.db.execute(INSERT);
  await enter("DELETE FROM t;", /transaction_conflict/);
  await assertEnded(enter, 1);
  await fixture.db.transaction(async (tx) => {
    await tx.run("UPDATE t SET a = 2");
    await enter("PRAGMA statement_timeout = 200; BEGIN IMMEDIATE;", /\[timeout\]/);
  });
  await assertEnded(enter, 1);
});

test("a lost COMMIT response is not reported as a rollback", async (enter, fixture) => {
  fixture.onResponse = (body) => {
    if (body.includes("COMMIT")) throw new TypeError("connection reset");
  };
  await enter(`BEGIN; ${INSERT} COMMIT;`, ENDED);
  await enter(`ROLLBACK; ${COUNT}`, /may or may not have committed.\nn\n1\n/);
});

test("the shell's protocol extensions match their golden file", async (_, fixture) => {
  const response = await fixture.fetch(1, "/v1/databases/main/v3/pipeline", {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ requests: golden.requests }),
  });
  assert.deepEqual((await response.json()).results, golden.results);
});

test("a server that does not report the lock gets a buffered transaction", async (enter, fixture) => {
  const hrana = fixture.serve(fixture.cluster.leader!);
  const handle = hrana.handle.bind(hrana);
  hrana.handle = (message, ...rest) =>
    handle(JSON.parse(JSON.stringify(message).replace("want_lock", "unknown")), ...rest);
  await enter(
    `PRAGMA statement_timeout = 500; BEGIN IMMEDIATE; ${INSERT} COMMIT;`,
    /1 buffered.\n1 statement committed/,
  );
});

test("losing the leader ends a typed transaction", async (enter, fixture) => {
  await enter(`BEGIN; ${INSERT}`, LOCKED);
  fixture.kill(fixture.cluster.leader!);
  await enter(COUNT, /^Error: Lost the connection .*\nmain!/);
  await assertEnded(enter, 0);
}, 3);

test("foreign key pragmas work before and inside a typed transaction", async (enter) => {
  await enter(
    `${INSERT} CREATE TABLE c (a REFERENCES t ON DELETE CASCADE); INSERT INTO c VALUES (1);`,
    /changed.\nmain> $/,
  );
  const rest = "DELETE FROM t; SELECT count(*) AS n FROM c; ROLLBACK;";
  await enter(`BEGIN; PRAGMA foreign_keys = OFF; ${rest}`, /n\n1\n/);
  await enter(`BEGIN; ${rest}`, /n\n1\n/);
  await enter(`BEGIN; PRAGMA foreign_keys = ON; ${rest}`, /n\n0\n/);
  await enter("PRAGMA defer_foreign_keys = ON; BEGIN; INSERT INTO c VALUES (2);", /changed.\nmain\*/);
  await enter("COMMIT;", /FOREIGN KEY[^]*lock\)> $/);
  await enter("INSERT INTO t VALUES (2); COMMIT;", /Committed/);
});

test("with foreign keys off, COMMIT rejects new orphans", async (enter) => {
  await enter(`${INSERT} CREATE TABLE c (a REFERENCES t); PRAGMA foreign_keys = OFF;`, /main> $/);
  await enter("INSERT INTO c VALUES (1), (7); BEGIN; PRAGMA foreign_keys;", /foreign_keys\n0\n/);
  await enter("CREATE TABLE u (a INTEGER PRIMARY KEY); DROP TABLE t; ALTER TABLE u RENAME TO t;", LOCKED);
  await enter("PRAGMA foreign_keys = ON; COMMIT;", /rows of c \(1\).* ROLLBACK[^]*lock\)> $/);
  await enter(`${INSERT} COMMIT;`, /Committed/);
});

test("a pasted script restores foreign keys even if its transaction ended", async (enter) => {
  const failing = "INSERT OR ROLLBACK INTO t VALUES (1), (1);";
  await enter(`PRAGMA foreign_keys = OFF; BEGIN; ${failing}\nCOMMIT;\nPRAGMA foreign_keys = ON;`, ENDED);
  await enter("ROLLBACK; BEGIN; PRAGMA foreign_keys; ROLLBACK;", /foreign_keys\n1\n/);
});

test(".import joins a typed transaction", async (enter) => {
  await using stack = new AsyncDisposableStack();
  const path = stack.adopt(await Deno.makeTempFile({ suffix: ".csv" }), Deno.remove);
  await Deno.writeTextFile(path, "a\n2\n1\n");
  const line = `.import --skip 1 ${path} t`;
  await enter(`BEGIN; ${INSERT}\n${line}`, /line 3: UNIQUE.*nothing was imported[^]*lock\)> $/);
  await enter(`.tables\n${COUNT}`, /^t\nn\n1\n/);
  await enter(`DELETE FROM t;\n${line}\nCOMMIT; ${COUNT}`, /2 rows into table t\nCommitted.\nn\n2\n/);
  await enter(`BEGIN;\n.import ${path} u\n.tables\nROLLBACK;\n.tables`, /\nt\nu\n.*rolled back.\nt\ncolumn/);
  await enter("BEGIN; INSERT OR ROLLBACK INTO t VALUES (1);", ENDED);
  await enter(`.import ${path} u`, /until you run ROLLBACK/);
});

test("dot commands and scripts commit nothing during a typed transaction", async (enter, _, session) => {
  const read = (sql: string) =>
    session.nestedScript(ReadableStream.from([sql]), new AbortController().signal);
  await enter("BEGIN; CREATE TABLE u (b);\n.tables", /\nt\nu\n/);
  for (const line of [".open other", ".asof 1"]) await enter(line, /ROLLBACK first/);
  for (const line of [".checkpoint", ".checkpoint full"]) await enter(line, /^main is checkpointed/);
  await read(`${INSERT} SELEC;`);
  await enter("COMMIT;", /Cannot COMMIT/);
  await enter(`${COUNT} ROLLBACK; ${COUNT}`, /^n\n1\n.*\nn\n0\n/);
  await read("BEGIN;");
  await enter(`${INSERT} ROLLBACK;`, /^1 buffered/);
  session.runner.dryRun = true;
  await enter(`BEGIN; ${INSERT} COMMIT; ${COUNT}`, /tried[^]*n\n0\n/);
});

test("Tab completes names, including uncommitted ones", async (enter, _, session) => {
  await enter(
    `BEGIN; CREATE TABLE "order" (amount, "unit price", "u\x1b[2J"); CREATE VIEW broken AS SELECT * FROM gone;`,
    LOCKED,
  );
  const cases: Record<string, string[]> = {
    ".tab|": [".tables"],
    ".schema b|": ["broken"],
    "SELECT * FROM OR|": ['"order"'],
    "SELECT a|": ["a", "amount"],
    "SELECT * FROM t\nWHERE a|": ["a"],
    "SELECT t.|": ["a"],
    'SELECT o.| FROM t, "order" AS o': ['"unit price"', "amount"],
    "SELECT [unit p|": ['"unit price"'],
    "SELECT broken.|": [],
    "SELECT 'am|": ["\t"],
    "SELECT\n |": ["\t"],
  };
  for (const [line, expected] of Object.entries(cases)) {
    const [before = "", after = ""] = line.split("|");
    assert.deepEqual((await complete(before, after, session.inspect.bind(session)))[0], expected, line);
  }
  await enter("COMMIT;", /^Committed/);
});

Deno.test("Tab keeps the typed prefix of names that differ in case, and shortens a long list", async () => {
  const candidates = async (names: string[]) =>
    (await complete("SELECT * FROM un", "", () => Promise.resolve(names.map((name) => [name]))))[0];
  assert.deepEqual(await candidates(["unit price", "Unit cost"]), ['"unit cost"', '"unit price"']);
  const many = await candidates(Array.from({ length: 5_000 }, (_, i) => `unit${i}`));
  assert.deepEqual([many.length, many.at(-1)], [201, "unit999 (4799 more)"]);
});

/** Covers what the generated scripts do not: dot commands and large input. */
import assert from "node:assert/strict";
import { runCommandLine } from "../../net/cli/command_line.ts";
import { WireNode } from "../dqlite/wire_node.ts";
import { capturedContext } from "../support/captured_context.ts";
import { ScriptNode } from "./script_node.ts";

const ROWS = "SELECT group_concat(a) FROM t";
/** Exceeds the size of one request. */
const LARGE = `INSERT INTO t SELECT 0 WHERE '${"x".repeat(1 << 20)}' = '';\n`.repeat(18);

/** Each case starts with the rows 1 and 2 in `t`, and gives the rows and the output that must result. */
const CASES:
  readonly (readonly [command: string, name: string, script: string, rows: string, output: RegExp])[] = [
    [
      "shell",
      "keeps the order and format of output",
      "BEGIN; SELECT 1, 2;\n.print a\n.mode csv\nSELECT 3, 4; CREATE TABLE u (a);\n.tables\nROLLBACK;",
      "1,2",
      /^1\|2\na\n3,4\nt\nu\n$/,
    ],
    [
      "shell",
      "prints nothing after a failure",
      "BEGIN;\n.print a\nDELETE FROM t; SELEC;\n.print b\nCOMMIT;",
      "1,2",
      /^a\nError: line 4: .*SELEC/,
    ],
    [
      "shell",
      "stops at an error in a transaction that is rolled back",
      "BEGIN; SELEC; ROLLBACK; DELETE FROM t;",
      "1,2",
      /syntax error/,
    ],
    [
      "shell",
      "reads SQL that a pending statement writes",
      "CREATE TEMP TABLE r AS SELECT 7 AS a;\n.once DIR/g.sql\nSELECT 'INSERT INTO t VALUES (' || a || ');' FROM r;\n.read DIR/g.sql",
      "1,2,7",
      /^$/,
    ],
    [
      "shell",
      "imports inside a transaction",
      "BEGIN; DELETE FROM t;\n.import DIR/rows.csv t\nCOMMIT;",
      "8,9",
      /^$/,
    ],
    [
      "shell",
      "imports with foreign keys off",
      "CREATE TABLE c (a REFERENCES t); PRAGMA foreign_keys = OFF;\n.import DIR/rows.csv c\nSELECT a FROM c;",
      "1,2",
      /^8\n9\n$/,
    ],
    [
      "shell",
      "does not import into another schema's table",
      ".import --schema temp DIR/rows.csv t\nDELETE FROM t;",
      "1,2",
      /main.t would receive/,
    ],
    [
      "shell",
      "imports into a temporary table that hides a permanent one",
      "CREATE TEMP TABLE t (b);\n.import --schema temp DIR/rows.csv T\nSELECT b FROM t;",
      "1,2",
      /^8\n9\n$/,
    ],
    ["shell --dry-run", "lists tables", "BEGIN; DELETE FROM t;\n.tables\nROLLBACK;", "1,2", /^t\n$/],
    ["shell", "rolls an import back", "BEGIN;\n.import DIR/rows.csv t\nROLLBACK;", "1,2", /^$/],
    [
      "shell",
      "imports into a temporary table",
      "CREATE TEMP TABLE s (a);\n.import DIR/rows.csv s\nINSERT INTO t SELECT a FROM s;\n.tables",
      "1,2,8,9",
      /^t\n$/,
    ],
    [
      "shell",
      "dumps earlier changes",
      "CREATE TEMP TABLE r (a); INSERT INTO t VALUES (3);\n.dump",
      "1,2,3",
      /VALUES ?\(3\)/,
    ],
    [
      "shell",
      "keeps temporary tables across a dump of unchanged data",
      "CREATE TEMP TABLE r AS SELECT 3;\n.dump\nINSERT INTO t SELECT * FROM r;",
      "1,2,3",
      /VALUES ?\(2\);\nCOMMIT;\n$/,
    ],
    [
      "shell",
      "keeps earlier changes when it quits in a transaction",
      "CREATE TEMP TABLE r (a); INSERT INTO t VALUES (3); BEGIN; DELETE FROM t;\n.quit",
      "1,2,3",
      /^$/,
    ],
    [
      "shell",
      "protects a permanent table after a failure",
      ".bail off\nCREATE TEMP TABLE t (a); SELEC;\n.asof off\nDELETE FROM t;",
      "1,2",
      /was discarded/,
    ],
    [
      "shell",
      "copies the counters into a new table",
      "INSERT INTO t VALUES (5); CREATE TEMP TABLE r AS SELECT last_insert_rowid() AS a; SELECT a FROM r;",
      "1,2,5",
      /^5\n$/,
    ],
    [
      "shell",
      "counts the changes of one transaction, and rejects total_changes() afterward",
      "BEGIN; INSERT INTO t VALUES (3), (4); SELECT total_changes(); COMMIT; INSERT INTO t VALUES (9 + total_changes());",
      "1,2,3,4",
      /^2\nError.*total_changes\(\) is unknown/,
    ],
    ["shell", "enforces a read-only transaction", "BEGIN READ ONLY; DELETE FROM t; COMMIT;", "1,2", /^Error/],
    [
      "shell",
      "commits a large transaction",
      `BEGIN; DELETE FROM t; SAVEPOINT s; INSERT INTO t VALUES (3); ${LARGE} ROLLBACK TO s; INSERT INTO t VALUES (4); COMMIT;`,
      "4",
      /^$/,
    ],
    [
      "shell",
      "commits no part of a failed large transaction",
      `.bail off\nBEGIN; DELETE FROM t; SELEC; ${LARGE} DELETE FROM t; COMMIT; INSERT INTO t VALUES (3);`,
      "1,2,3",
      /syntax error/,
    ],
    [
      "shell",
      "returns the results of a large transaction in a database without tables",
      `DROP TABLE t; BEGIN; CREATE TABLE t (a); ${LARGE} INSERT INTO t VALUES (6); SELECT a FROM t; COMMIT; SELECT last_insert_rowid();`,
      "6",
      /^6\n1\n$/,
    ],
    [
      "load",
      "holds back a truncated transaction of many batches",
      `BEGIN; DELETE FROM t; ${"INSERT INTO t VALUES (NULL);".repeat(9)}`,
      "1,2",
      /no COMMIT; nothing was loaded/,
    ],
    [
      "load",
      "checks a large file for truncation",
      `BEGIN; DELETE FROM t; ${LARGE}`,
      "1,2",
      /no COMMIT; nothing was loaded/,
    ],
    [
      "load",
      "rolls back across batches",
      `INSERT INTO t VALUES (3); BEGIN; ${"DELETE FROM t;".repeat(9)} ROLLBACK; INSERT INTO t VALUES (4);`,
      "1,2,3,4",
      /loaded into/,
    ],
    [
      "load",
      "rejects a rollback of committed batches",
      `BEGIN; ${LARGE} ROLLBACK;`,
      "1,2",
      /already committed/,
    ],
    [
      "load",
      "keeps a temporary table for more than one request",
      `CREATE TEMP TABLE r AS SELECT 3; ${LARGE} INSERT INTO t SELECT * FROM r;`,
      "1,2,3",
      /loaded into/,
    ],
    [
      "shell",
      "dumps an unchanged table in a transaction",
      "CREATE TABLE u (a); BEGIN; DELETE FROM t WHERE a = 1;\n.dump u\nCOMMIT;",
      "2",
      /CREATE TABLE u/,
    ],
    [
      "shell",
      "keeps the name of a copied counter",
      "CREATE TABLE u AS SELECT changes(); SELECT name FROM pragma_table_info('u');",
      "1,2",
      /^changes\(\)\n$/,
    ],
    [
      "shell",
      "keeps foreign keys off for a whole transaction",
      `CREATE TABLE c (a REFERENCES t ON DELETE CASCADE); INSERT INTO c VALUES (1); PRAGMA foreign_keys = OFF;
    BEGIN; PRAGMA foreign_keys = ON; REPLACE INTO t VALUES (1); COMMIT; SELECT count(*) FROM c;`,
      "1,2",
      /^1\n$/,
    ],
    ...["shell", "load"].flatMap((command) =>
      ["PRAGMA synchronous = OFF", "VACUUM", "CREATE TABLE sqlite_sequence(name,seq)"].map((skipped) =>
        [
          command,
          `notices a missing semicolon after ${skipped}`,
          `${skipped}\nINSERT INTO t VALUES (3); DELETE FROM t;`,
          "1,2",
          /Error|Cannot/,
        ] as const
      )
    ),
  ];

Deno.test("commands run scripts as one connection would", async (test) => {
  await using node = new ScriptNode(await WireNode.start());
  const path = `${node.directory}/script.sql`;
  await Deno.writeTextFile(`${node.directory}/rows.csv`, "8\n9\n");
  for (const [i, [command, name, script, rows, output]] of CASES.entries()) {
    await test.step(`${command} ${name}`, async () => {
      const db = node.client.database(`d${i}`);
      await db.batch(["CREATE TABLE t (a INTEGER PRIMARY KEY)", "INSERT INTO t VALUES (1), (2)"]);
      await Deno.writeTextFile(path, script);
      const context = capturedContext({ input: `.headers off\n${script.replaceAll("DIR", node.directory)}` });
      const words = command === "load"
        ? [db.name, path, "--batch-statements", "2"]
        : ["--database", db.name, "--mode", "list"];
      await runCommandLine([...command.split(" "), ...words, "--url", node.url], context);
      assert.match(context.output.out + context.output.err, output);
      assert.deepEqual((await db.query(ROWS, [], { rows: "arrays" })).rows, [[rows]]);
    });
  }
});

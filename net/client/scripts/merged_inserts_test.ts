import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { statementsOf } from "../../../core/sql_text/statements.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import type { Database } from "../database.ts";
import { WalraftError } from "../walraft_error.ts";
import { MergedInserts } from "./merged_inserts.ts";
import type { Request } from "./pending_statements.ts";
import { SCRIPT_RULES } from "./script_rules.ts";
import { ScriptConnection, ScriptRunner } from "./script_runner.ts";
import { ScriptFailure } from "./script_statement.ts";

const CONSTANTS = [
  "NULL",
  "-9223372036854775808",
  "9223372036854775808",
  "-0.0",
  "2.0",
  "1.0444416338175687e-299",
  "1e999",
  "'007'",
  "'it''s),(é'",
  "X'00fF'",
  "x''",
  String.raw`replace(replace('a\r\nb','\r',char(13)),'\n',char(10))`,
  String.raw`unistr('a\u000ab')`,
];
const OTHER_VALUES = [
  "(SELECT count(*) FROM t)",
  "last_insert_rowid()",
  "CAST('5' AS INTEGER)",
  "1, 2",
  "replace(1)",
];
const TABLES = [
  "(id INTEGER PRIMARY KEY, a)",
  "(id INTEGER PRIMARY KEY AUTOINCREMENT, a TEXT)",
  "(id UNIQUE ON CONFLICT IGNORE, a REAL)",
  "(id PRIMARY KEY, a NUMERIC) WITHOUT ROWID",
  "(id INT, a ANY CHECK (id <> 77)) STRICT",
  "(id INTEGER PRIMARY KEY, a, next AS (id + 1) STORED REFERENCES t)",
];
const logging = (value: string, prefix = ""): string =>
  `CREATE ${prefix} TRIGGER IF NOT EXISTS logged AFTER INSERT ON t BEGIN INSERT INTO log VALUES (${value}); END`;
const EXTRAS = [
  "INSERT INTO log VALUES (changes() || ' ' || last_insert_rowid() || ' ' || total_changes())",
  logging("quote(new.a) || (SELECT count(*) FROM t) || last_insert_rowid()"),
  logging("iif(new.id = 55, RAISE(ABORT, 'not 55'), 0)"),
  logging("total_changes()"),
  logging("total_changes()", "TEMP"),
  logging("(SELECT max(seq) FROM sqlite_sequence)"),
  "PRAGMA foreign_keys = OFF",
  "PRAGMA defer_foreign_keys = OFF",
];
const STARTS = [
  "INSERT INTO t VALUES",
  'INSERT OR IGNORE INTO "t"(id,"a") VALUES',
  "replace into t (id, a) values ",
];

/** Consecutive seeds pair every table with every extra statement. */
function randomScript(random: SeededRandom): string[] {
  const script = ["CREATE TABLE log (x)", "CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT)"];
  script.push(`CREATE TABLE t ${TABLES[random.seed % TABLES.length]}`);
  for (let run = 0, id = random.integer(0, 60); run < 2; run++) {
    script.push(
      run === 0 ? EXTRAS[Math.floor(random.seed / TABLES.length) % EXTRAS.length]! : random.pick(EXTRAS),
    );
    const start = random.pick(STARTS);
    for (let count = random.integer(15, 30); count > 0; count--) {
      if (!random.chance(0.02)) id++;
      script.push(`${start}(${id},${random.pick(random.chance(0.01) ? OTHER_VALUES : CONSTANTS)})`);
    }
    script.push(EXTRAS[0]!);
  }
  return script;
}

/** Returns everything that a load reports or stores. A caller that needs each result gets no merged statements. */
async function load(db: Database, script: readonly string[], isPlain: boolean): Promise<unknown[]> {
  const outcome: unknown[] = [];
  const runner = new ScriptRunner(
    new ScriptConnection(db),
    { ...SCRIPT_RULES.load, batchStatements: 50 },
    {
      onCommit: ({ count, changes, last }) => outcome.push(count, changes, last),
      ...isPlain && { onResult: () => {} },
    },
  );
  try {
    for (const statement of statementsOf(script.join(";\n"))) await runner.run(statement, {});
    await runner.finish({});
  } catch (error) {
    if (!(error instanceof ScriptFailure)) throw error;
    outcome.push(error.statement, error.message.replace(db.name, ""));
  }
  await runner.close();
  for (
    const sql of ["SELECT id, quote(a) FROM t", "SELECT rowid, x FROM log", "SELECT * FROM sqlite_sequence"]
  ) {
    outcome.push(await db.query(sql).then(({ rows }) => rows, ({ code }) => code));
  }
  return outcome;
}

Deno.test("merged inserts have the effects, counters and errors of separate ones", () =>
  ClientCluster.with(1, "CREATE TABLE unused (a)", async ({ client }) => {
    for (let seed = 1; seed <= 96; seed++) {
      const script = randomScript(new SeededRandom(seed));
      const merged = await load(client.database(`merged${seed}`), script, false);
      deepStrictEqual(merged, await load(client.database(`plain${seed}`), script, true), `seed ${seed}`);
    }
  }));

const requestsOf = (sqls: readonly string[]): Request[] => sqls.map((sql) => ({ sql, foreignKeys: "on" }));
const RESULT = { columns: [], rows: [], changes: 1, lastInsertRowid: 1 };
const run = (value: string): string[] => new Array(20).fill(`INSERT INTO t VALUES(${value})`);

async function sentCount(requests: readonly Request[]): Promise<number> {
  let count = 0;
  await new MergedInserts().send(requests, (sent) => {
    count = sent.length;
    return Promise.resolve({ results: sent.map(() => RESULT) });
  });
  return count;
}

Deno.test("only inserts of constants are merged, and not next to a statement that could notice", async () => {
  for (const value of CONSTANTS) strictEqual(await sentCount(requestsOf(run(value))), 3, value);
  for (const value of ["random()", "(1", "1) RETURNING (a", "?", `'${"a".repeat(20_000)}'`]) {
    strictEqual(await sentCount(requestsOf(run(value))), 20, value);
  }
  for (const sql of ["PRAGMA defer_foreign_keys = 0", logging("1", "TEMP")]) {
    strictEqual(await sentCount(requestsOf([sql, ...run("1")])), 21, sql);
  }
  strictEqual(await sentCount(requestsOf(run("1").with(10, "INSERT INTO u VALUES(1)"))), 20);
  strictEqual(await sentCount([{ sql: "SELECT 1", foreignKeys: "off" }, ...requestsOf(run("1"))]), 21);
  strictEqual(await sentCount(requestsOf(run("1")).map((each) => ({ ...each, params: [1] }))), 20);
});

Deno.test("a merged batch is sent again only if one of its statements failed without an effect", async () => {
  const details = { statement_index: 1 };
  for (
    const [fields, count] of [
      [{ code: "sql_error", mayHaveCommitted: false, details }, 2],
      [{ code: "sql_error", mayHaveCommitted: true, details }, 1],
      [{ code: "cancelled", mayHaveCommitted: false, details }, 1],
      [{ code: "timeout", mayHaveCommitted: false }, 1],
    ] as const
  ) {
    const sizes: number[] = [];
    const error = new WalraftError({ ...fields, message: "Failed", retry: "never" });
    await rejects(
      new MergedInserts().send(
        requestsOf(run("1")),
        ({ length }) => (sizes.push(length), Promise.reject(error)),
      ),
    );
    deepStrictEqual(sizes, [3, 20].slice(0, count));
  }
});

import { equal, match, throws } from "node:assert/strict";
import { batchJob, job, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { SCHEMA } from "../../../tests/support/rebuild_cases.ts";
import { REQUIRE_SETTLED, type StatementOptions } from "../../sql_text/statement_options.ts";
import { DropActions } from "./drop_actions.ts";

const DROP = "DROP TABLE author";
const CREATE = "CREATE TABLE author (id INTEGER PRIMARY KEY, name, email)";

/** The table `b` is an older copy of the authors. */
async function open(): Promise<SqlDatabase> {
  const database = await SqlDatabase.open();
  database.batch([...SCHEMA, "DELETE FROM note", "CREATE TABLE b AS SELECT * FROM author"]);
  return database;
}

Deno.test("removed rows are back only if each has the same values, apart from a lone key", async () => {
  const database = await open();
  database.execute("DELETE FROM book");
  const cases = [
    ["id INTEGER PRIMARY KEY, author", "(1, 1), (2, 1)", "(8, 1), (9, 1)", true],
    ["n, author, PRIMARY KEY (n, author)", "(1, 1)", "(1, 1)", true],
    ["n, author, PRIMARY KEY (n, author)", "(1, 1)", "(2, 1)", false],
    ["author PRIMARY KEY", "(1)", "(1)", true],
  ] as const;
  for (const [columns, before, after, areBack] of cases) {
    database.batch([
      "DROP TABLE IF EXISTS c",
      `CREATE TABLE c (${columns}, FOREIGN KEY (author) REFERENCES author ON DELETE CASCADE)`,
      `INSERT INTO c VALUES ${before}`,
    ]);
    const reload = batchJob([
      DROP,
      CREATE,
      "INSERT INTO author SELECT * FROM b",
      `INSERT INTO c VALUES ${after}`,
    ]);
    equal(database.runBatch([reload]).results[0]?.ok, areBack, after);
  }
});

// A real drop would need millions of rows.
Deno.test("removed rows that were too many to remember never count as back", () => {
  const actions = new DropActions({ isTable: () => true } as never, {} as never, {} as never);
  for (const mayBeGone of [false, true]) {
    equal(actions.areBack({ child: "c", rows: undefined }, mayBeGone), false);
  }
});

Deno.test("a lone DROP TABLE fails if its script made the copy", async () => {
  const database = await open();
  const drop = (options: StatementOptions) =>
    database.run({ ...job(DROP), statements: [{ sql: DROP, options, parameters: [] }] });
  for (
    const evidence of [{ filled: ["b"], copies: [] }, { filled: [], copies: ["b"] }, {
      filled: [],
      copies: [],
      hasFilledAll: true,
    }]
  ) {
    throws(() => drop({ evidence: [evidence] }), /not replaced/);
  }
  database.batch([`EXPLAIN ${DROP}`]);
  match(String(drop({ evidence: [{ filled: ["log"], copies: ["log", "book"] }] }).warnings), /3 rows/);
});

Deno.test("a drop whose actions ran early is settled only once the table has other rows", async () => {
  const database = await open();
  for (const id of [1, 9]) {
    throws(() => database.inside(DROP, CREATE, "SELECT * FROM book", REQUIRE_SETTLED), /later statements/);
    database.inside(`INSERT INTO author VALUES (${id}, 'Cy', '')`, REQUIRE_SETTLED);
    database.writer.rollBackTransaction();
  }
});

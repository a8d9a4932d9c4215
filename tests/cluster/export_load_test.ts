/** Tests `export` followed by `load`, with the SQLite build that a real node runs. */
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { LIMITS } from "../../core/base/limits.ts";
import { connect, type Database, type SqlValue } from "../../net/client/mod.ts";
import { runCommand } from "../support/run_command.ts";
import { sharedCluster } from "./shared_cluster.ts";

const SEED = 20_261_226;
/** Each run sends ten commands to a real node and takes about half a second. */
const RUNS = 12;

const integer = fc.oneof(
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
  fc.bigInt({ min: -2n, max: 2_030n }),
);
const real = fc.oneof(fc.double({ noNaN: true }), fc.constantFrom(1.234, 3, 0.1, 1e15, Infinity, -Infinity));
const blob = fc.uint8Array({ maxLength: 6 });
const MISLEADING = [
  ...["", " ", "0049", "12", "1.50", "1.234", "1,5", "1e5", "+47", "Inf", "true", "NULL", "x'00ff'", "\\x00"],
  ...[
    "31.12.2024",
    "01/02/2024",
    "2024-01-31",
    "2024.1.3",
    "192.168.100.200",
    "a|b",
    "a;b",
    "a, b",
    "a\tb",
    " a ",
  ],
  ...['"', "'", "=1+1", "a\r\nb", "a\n", "a\0b", "\ufeffa", "c0", "sep=;", '{"base64":"AP8="}', "[1, 2]"],
];
const text = fc.oneof(fc.string({ unit: "grapheme", maxLength: 6 }), fc.constantFrom(...MISLEADING));
const anything = fc.oneof(integer, real, text, blob);

/** Generators of values that suit each declared type. */
const VALUES: Readonly<Record<string, fc.Arbitrary<SqlValue>>> = {
  INTEGER: integer,
  REAL: real,
  TEXT: text,
  BLOB: blob,
  ANY: anything,
  "": anything,
  "VARCHAR(10)": text,
  "DECIMAL(10,2)": fc.oneof(integer, real),
  BOOLEAN: fc.constantFrom(0n, 1n),
  DATETIME: fc.constantFrom<SqlValue>("2024-01-31", "2024-01-31 10:00:00", 1_700_000_000n),
  JSON: fc.constantFrom<SqlValue>('{"a": [1, 2]}', '"x"', "true", 12n),
};
const STRICT_TYPES = ["INTEGER", "REAL", "TEXT", "BLOB", "ANY"];

interface Table {
  readonly definition: string;
  readonly rows: readonly (readonly SqlValue[])[];
}

/** @param isMismatched whether any column may hold any storage class */
const tables = (isMismatched: boolean): fc.Arbitrary<Table> =>
  fc.record({
    isStrict: fc.boolean().map((is) => is && !isMismatched),
    isKeyed: fc.boolean(),
    isComputed: fc.boolean(),
  })
    .chain(({ isStrict, isKeyed, isComputed }) => {
      const names = isStrict ? STRICT_TYPES : Object.keys(VALUES).filter((type) => type !== "ANY");
      return fc.array(fc.constantFrom(...names), { minLength: 1, maxLength: 4 }).chain((types) => {
        const columns = types.map((type, i) => `c${i} ${type}`);
        if (isKeyed) columns.push('"the key" INTEGER PRIMARY KEY');
        if (isComputed) columns.push("computed TEXT AS (typeof(c0))");
        const options = [...isStrict ? ["STRICT"] : [], ...isKeyed ? ["WITHOUT ROWID"] : []];
        const values = types.map((type) =>
          fc.option(isMismatched ? anything : VALUES[type] ?? anything, { freq: 4 })
        );
        return fc.array(fc.tuple(...values), { minLength: 1, maxLength: 6 }).map((rows) => ({
          definition: `(${columns.join(", ")}) ${options.join(", ")}`,
          rows: rows.map((row, i) => isKeyed ? [...row, BigInt(i)] : row),
        }));
      });
    });

const rowsOf = async (database: Database) =>
  (await database.query("SELECT * FROM t", [], { rows: "arrays", integers: "bigint" })).rows;

Deno.test("load reads back what export wrote", async (test) => {
  await using cluster = await sharedCluster(1);
  const url = cluster.nodes[0]?.url ?? "";
  const database = connect(url, { database: "shop", discover: false });

  /**
   * Exports the table in every format and checks that loading the file restores the same rows. A format is
   * skipped if `export` prints a warning for it. Returns the skipped formats.
   */
  async function roundTrip({ definition, rows }: Table): Promise<string[]> {
    const insert = (row: readonly SqlValue[]) => ({
      sql: `INSERT INTO t VALUES (${row.map(() => "?")})`,
      params: row.map((value) => typeof value === "number" ? { real: value } : value),
    });
    await database.batch(["DROP TABLE IF EXISTS t", `CREATE TABLE t ${definition}`, ...rows.map(insert)]);
    const expected = await rowsOf(database);
    const [exact, noted]: [string[], string[]] = [[], []];
    for (const format of ["csv", "tsv", "json", "jsonl", "sql"]) {
      const file = `${cluster.directory}/t.${format}`;
      const { code, err } = await runCommand(
        "export",
        "--url",
        url,
        "shop",
        file,
        "--table",
        "t",
        "--replace",
      );
      assert.equal(code, 0, err);
      (err.includes("Note:") ? noted : exact).push(format);
    }
    for (const format of exact) {
      const file = `${cluster.directory}/t.${format}`;
      await database.execute("DELETE FROM t");
      const { code, err } = await runCommand("load", "--url", url, "shop", file);
      assert.equal(code, 0, `${format}: ${err}`);
      assert.deepEqual({ format, rows: await rowsOf(database) }, { format, rows: expected });
    }
    return noted;
  }

  const settings = { seed: SEED, numRuns: RUNS, endOnFailure: true };

  await test.step("values that match their columns survive every format", async () => {
    await fc.assert(
      fc.property(tables(false), async (table) => assert.deepEqual(await roundTrip(table), [])),
      settings,
    );
  });

  await test.step("other values survive, or export reports them", async () => {
    await fc.assert(
      fc.property(tables(true), async (table) => !(await roundTrip(table)).includes("sql")),
      settings,
    );
  });

  await test.step("export reports what CSV does not preserve", async () => {
    const cases: readonly Table[] = [
      { definition: "(a TEXT)", rows: [[new Uint8Array(1)]] },
      { definition: "(a DATE)", rows: [["31.12.2024"]] },
      { definition: "(a INTEGER)", rows: [[1n], [""]] },
      { definition: "(a TEXT, b TEXT)", rows: [["a", "b"]] },
    ];
    for (const table of cases) assert.deepEqual(await roundTrip(table), ["csv", "tsv"], table.definition);
    await roundTrip({ definition: "(a TEXT, b)", rows: [["=1", 2n]] });
    assert.equal(await Deno.readTextFile(`${cluster.directory}/t.tsv`), "a\tb\n=1\t2\n");
    assert.match(
      (await runCommand("export", "--url", url, "shop", "--table", "t", "--spreadsheet")).err,
      /gets a '/,
    );
  });

  await test.step("load explains a long statement that it cannot split", async () => {
    const file = `${cluster.directory}/long.sql`;
    const rows = Array.from({ length: 10_000 }, (_, n) => `(${n}, '${"x".repeat(490)}')`);
    await Deno.writeTextFile(file, `SELECT 1;\nINSERT INTO t SELECT 0, 0 UNION VALUES ${rows.join(",")};\n`);
    const { err } = await runCommand("load", "--url", url, "shop", file);
    assert.match(err, /long\.sql:2: it is longer than \d+ bytes, and only an INSERT with plain VALUES/);
  });

  await test.step("ambiguous files load with the options that the errors name", async () => {
    const file = `${cluster.directory}/part.csv`;
    await Deno.writeTextFile(file, "size;n\n1.1;1 675\n# newer\n1.10;950\n");
    const load = (...options: string[]) => runCommand("load", "--url", url, "shop", file, ...options);
    assert.match((await load()).err, /may be a comment; use --comment '#'/);
    assert.match((await load("--comment", "#")).err, /--type '?size=text.*\nAlso: .*--type '?n=integer/);
    await load("--comment", "#", "--type", "size=text", "--type", "n=integer");
    const { rows } = await database.query("SELECT * FROM part", [], { rows: "arrays" });
    assert.deepEqual(rows, [["1.1", 1675], ["1.10", 950]]);
  });

  await test.step("a row that violates a constraint is named by its line", async () => {
    await database.batch([
      "CREATE TABLE parent (id INTEGER PRIMARY KEY)",
      "INSERT INTO parent VALUES (1)",
      "CREATE TABLE child (id INTEGER PRIMARY KEY, p INT REFERENCES parent, n INT CHECK (n > 0), s TEXT NOT NULL) STRICT",
    ]);
    const file = `${cluster.directory}/child.csv`;
    const cases = [
      ["1,1,1,x", "UNIQUE", 1],
      ["0,1,1,", "NOT NULL", 1],
      ["0,1,0,x", "CHECK", 1],
      ["0,2,1,x", "FOREIGN KEY", 1],
      ["0,1,1.5,x", "cannot store REAL", 1],
      ["0.5,1,1,x", "datatype mismatch", 1],
      // This case is large enough to need several requests.
      ["1,1,1,x", "UNIQUE", 200_000],
    ] as const;
    for (const [row, problem, length] of cases) {
      const good = Array.from({ length: 40 }, (_, i) => `${i + 1},1,1,"a\n${"b".repeat(length)}"\n`);
      await Deno.writeTextFile(
        file,
        `id,p,n,s\n${good.slice(0, 30).join("")}${row}\n${good.slice(30).join("")}`,
      );
      const { code, err } = await runCommand("load", "--url", url, "shop", file);
      assert.equal(code, 1);
      assert.match(err, new RegExp(`child\\.csv: line 62: ${problem}.*nothing was imported`));
    }
    const left = "SELECT id FROM child UNION ALL SELECT name FROM sqlite_schema WHERE name GLOB 'importing*'";
    assert.deepEqual((await database.query(left)).rows, []);
  });
});

const ANY_ROWS = { rows: "arrays" } as const;

/** Runs a test with a node, and a function that loads a script and returns what the command printed as errors. */
function withLoad(
  name: string,
  body: (url: string, load: (database: string, script: string) => Promise<string>) => Promise<void>,
): void {
  Deno.test(name, async () => {
    await using cluster = await sharedCluster(1);
    const { url } = cluster.nodes[0]!;
    const file = `${cluster.directory}/script.sql`;
    await body(url, async (database, script) => {
      await Deno.writeTextFile(file, script);
      return (await runCommand("load", "--url", url, database, file)).err;
    });
  });
}

/** SQLite 3.53 gives each of these scripts another result. */
const VERSION_DEPENDENT: readonly (readonly [name: string, script: string, query: string, rows: unknown])[] =
  [
    [
      "an upsert",
      `CREATE TABLE score (id INTEGER PRIMARY KEY, best INTEGER); INSERT INTO score VALUES (1, 10);
     INSERT INTO score VALUES (1, '9') ON CONFLICT DO UPDATE SET best = max(best, excluded.best);`,
      "SELECT best FROM score",
      [[10]],
    ],
    [
      "a cascade",
      `CREATE TABLE parent (id TEXT PRIMARY KEY); CREATE TABLE child (id REFERENCES parent ON DELETE CASCADE);
     INSERT INTO parent VALUES ('1'); INSERT INTO child VALUES (1); DELETE FROM parent;`,
      "SELECT count(*) FROM child",
      [[0]],
    ],
    [
      "an expression index in a large database",
      `CREATE TABLE m (id INTEGER PRIMARY KEY, v TEXT); CREATE INDEX m_v ON m (coalesce(CAST(v AS REAL), 0));
     INSERT INTO m VALUES (1, 'Inf'), (2, '3'); CREATE TABLE padding AS SELECT zeroblob(5000000) AS b;`,
      "SELECT id FROM m WHERE coalesce(CAST(v AS REAL), 0) > 100",
      [[1]],
    ],
  ];

for (const [name, script, query, rows] of VERSION_DEPENDENT) {
  withLoad(`a script with ${name} has one result in a new and in a used database`, async (url, load) => {
    await connect(url).database("used").execute("CREATE TABLE other (a)");
    for (const database of ["used", "new"]) {
      const err = await load(database, script);
      const result = await connect(url).database(database).query(query, [], ANY_ROWS);
      assert.deepEqual([database, result.rows, err], [database, rows, ""]);
    }
  });
}

withLoad("load rejects a double-quoted string outside a definition", async (url, load) => {
  await connect(url).database("used").execute("CREATE TABLE other (a)");
  const tables = `CREATE TABLE a (id CHECK (id <> "none")); CREATE TABLE b (id, code DEFAULT "x");
    CREATE TRIGGER copy AFTER INSERT ON a BEGIN INSERT INTO b VALUES (new.id, "y"); END;
    INSERT INTO a VALUES (1);`;
  for (const database of ["used", "new"]) {
    const err = await load(database, `${tables}\nINSERT INTO b ("id", "code") SELECT "id", "code" FROM a;`);
    assert.match(err, /script\.sql:4: no such column: "code"/, database);
    assert.equal(await load(database, tables), "");
    const { rows } = await connect(url).database(database).query("SELECT * FROM b", [], ANY_ROWS);
    assert.deepEqual(rows, [[1, "y"]]);
  }
});

withLoad("load accepts the export of a table with an index on pow()", async (url, load) => {
  await connect(url).database("source").batch([
    "CREATE TABLE t (x REAL)",
    "CREATE INDEX i ON t (pow(x, 1.5))",
    `WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 200)
     INSERT INTO t SELECT i / 7.0 FROM n`,
  ]);
  assert.equal(await load("copy", await exported(url, "source")), "");
  const { rows } = await connect(url).database("copy").query("PRAGMA integrity_check", [], ANY_ROWS);
  assert.deepEqual(rows, [["ok"]]);
});

withLoad("a query has one result, whether or not its export fits in a response", async (url, load) => {
  await load("shop", "CREATE TABLE tag (name); INSERT INTO tag VALUES ('a');");
  const firstRow = async (rowCount: number): Promise<string | undefined> => {
    const query = `WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${rowCount})
      SELECT iif(i = 1, json_array((SELECT json_group_array(name) FROM tag)), i) AS tags FROM n`;
    return (await exported(url, "shop", "--query", query)).split("\n", 2)[1];
  };
  assert.equal(await firstRow(LIMITS.resultRowsMax + 1), await firstRow(2));
});

async function exported(url: string, database: string, ...options: readonly string[]): Promise<string> {
  const file = await Deno.makeTempFile();
  try {
    const { code, err } = await runCommand("export", "--url", url, database, file, "--replace", ...options);
    assert.equal(code, 0, err);
    return await Deno.readTextFile(file);
  } finally {
    await Deno.remove(file);
  }
}

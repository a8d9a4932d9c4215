/** `tests/clients/vectors_test.ts` also compares the results and errors with libSQL's. */
import { deepStrictEqual, match, ok, rejects, strictEqual, throws } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { deployment } from "../../../tests/support/module_text.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { errorOf, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { ENGINE_NAMES, type EngineName } from "../engine.ts";
import { InstancePool } from "../instance_pool.ts";
import type { SqlParameters } from "../values.ts";
import { toVector } from "./vector_values.ts";

const blob = (elements: readonly number[]): Uint8Array => new Uint8Array(Float32Array.from(elements).buffer);

/** From `[1,0]`, the rows are ordered 1, 2, 3 by cosine distance and 2, 3, 1 by Euclidean distance. */
async function openDocs(engine?: EngineName, pool?: InstancePool): Promise<SqlDatabase> {
  const database = await SqlDatabase.open({ ...engine && { engine }, pool });
  database.batch([
    "CREATE TABLE doc (id INTEGER PRIMARY KEY, kind TEXT, e F32_BLOB(2))",
    "INSERT INTO doc VALUES (1, 'a', vector32('[9,0]')), (2, 'b', '[1,1]'), (3, 'a', vector('[0,1]')), (4, 'a', NULL)",
    "CREATE INDEX near ON doc (libsql_vector_idx(e))",
  ]);
  return database;
}

async function nearest(database: SqlDatabase, index: string, k = 9): Promise<unknown[]> {
  return (await database.rows(`SELECT * FROM vector_top_k('${index}', '[1,0]', ${k})`)).flat();
}

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine}: vector distances are correct for every length and alignment`, async () => {
    const database = await SqlDatabase.open({ engine });
    const random = new SeededRandom(1);
    database.execute("CREATE TABLE pair (padding, a, b)");
    for (const length of [1, 2, 3, 4, 5, 6, 7, 8, 9, 383, 384, 1537]) {
      const draw = () => Array.from(random.bytes(length), (byte) => (byte - 127.5) / 64);
      const [a, b] = [draw(), draw()];
      const dot = (x: number[], y: number[]) => x.reduce((sum, value, at) => sum + value * y[at]!, 0);
      database.execute("REPLACE INTO pair (rowid, padding, a, b) VALUES (1, zeroblob(?), ?, ?)", [
        length % 16,
        blob(a),
        blob(b),
      ]);
      const [row] = await database.rows(
        "SELECT vector_distance_cos(a, b), vector_distance_l2(a, b), vector_distance_cos(a, ?1), vector_distance_l2(?1, a) FROM pair",
        [JSON.stringify(b)],
      );
      const [cosine, l2, ...fromText] = row!.map((cell) => Number((cell as { real?: number }).real ?? cell));
      ok(Math.abs(cosine! - (1 - dot(a, b) / Math.sqrt(dot(a, a) * dot(b, b)))) < 1e-6, `cosine, ${length}`);
      ok(Math.abs(l2! / Math.hypot(...a.map((value, at) => value - b[at]!)) - 1) < 1e-5, `l2, ${length}`);
      deepStrictEqual(fromText, [cosine, l2]);
    }
  });

  Deno.test(`${engine}: invalid vectors and other vector types are rejected`, async () => {
    const database = await openDocs(engine);
    const cases: [string, RegExp][] = [
      ["vector_distance_cos(x'0000803f', e) FROM doc", /same length: 1 != 2/],
      ["vector_distance_l2(e, e) FROM doc", /got NULL/],
      ["vector_distance_l2('[1]', '[x]')", /invalid float at position 0: 'x'/],
      ["vector_distance_l2(x'000000000000f03f02', '[1,2]')", /float64 vectors are not supported/],
      ["vector_distance_l2(zeroblob(262148), zeroblob(262148))", /max size exceeded/],
      ["vector_extract(x'003c05')", /float16 vectors are not supported/],
      ["vector8('[1]')", /vector8\(\) is not supported; use vector32\(\)/],
      ["'a' < 'b' COLLATE vector32", /no such collation sequence/],
    ];
    for (const [sql, message] of cases) {
      await rejects(database.rows(`SELECT ${sql}`), { code: "sql_error", message });
    }
    deepStrictEqual(await nearest(database, "near"), [1, 2, 3]);
  });

  Deno.test(`${engine}: a schema cannot depend on a vector function`, async () => {
    const database = await openDocs(engine);
    for (const call of ["vector_extract(e)", "vector_distance_l2(e, e)"]) {
      for (
        const sql of [
          `CREATE INDEX other ON doc (${call})`,
          `CREATE INDEX other ON doc (id) WHERE ${call}`,
          `CREATE INDEX other ON doc (libsql_vector_idx(e)) WHERE ${call}`,
          `CREATE TABLE other (e CHECK (${call}))`,
          `CREATE TABLE other (e, f AS (${call}) STORED)`,
          `ALTER TABLE doc ADD f AS (${call})`,
          `ALTER TABLE doc ADD f CHECK (${call})`,
          `ALTER TABLE doc ADD CONSTRAINT c CHECK (${call})`,
        ]
      ) {
        // The functions are registered on first use, so try both before and after that.
        await database.reopenWriter();
        throws(() => database.execute(sql), /vector_/, sql);
        database.execute(`SELECT ${call} FROM doc WHERE id = 1`);
        throws(() => database.execute(sql), /unsafe use of vector_/, sql);
      }
    }
    database.batch([
      "CREATE TABLE vector (id PRIMARY KEY)",
      "ALTER TABLE doc ADD f vector(3) REFERENCES vector(id)",
      "ALTER TABLE doc ADD g AS (CAST(kind AS vector(3)))",
    ]);
  });

  Deno.test(`${engine}: vector_top_k() honors the metric, the condition and parameters`, async () => {
    const database = await openDocs(engine);
    database.batch([
      `create index "it's l2" on [doc] (LIBSQL_VECTOR_IDX("e", 'metric=L2', 'max_neighbors=20')); -- done`,
      "CREATE INDEX part ON doc (libsql_vector_idx(e)) WHERE kind = 'a' OR doc.kind = ')' -- only some",
      "CREATE INDEX IF NOT EXISTS near ON doc (libsql_vector_idx(e, 'metric=l2'))",
      "CREATE TABLE word (name TEXT PRIMARY KEY, e FLOAT32(1)) WITHOUT ROWID",
      "CREATE INDEX words ON word (libsql_vector_idx(e))",
      "INSERT INTO word VALUES ('zero', '[0]'), ('minus', '[-1]'), ('plus', '[1]')",
    ]);
    const cases: [string, SqlParameters, unknown[]][] = [
      ["SELECT id FROM vector_top_k('near', '[1,0]', 2)", [], [1, 2]],
      ["SELECT id FROM vector_top_k('near', '[1,0]', 0)", [], []],
      ["SELECT id FROM main.vector_top_k('main.NEAR', '[1,0]', 1.0)", [], [1]],
      ["SELECT id FROM vector_top_k('it''s l2', '[1,0]', 9)", [], [2, 3, 1]],
      ["SELECT id FROM vector_top_k('part', '[1,0]', 2)", [], [1, 3]],
      ["SELECT id FROM vector_top_k('words', '[1]', 9)", [], ["plus", "minus", "zero"]],
      [
        "SELECT ?, id FROM vector_top_k(?, ?, ?) WHERE id <> ?",
        ["x", "it's l2", blob([1, 0]), 2, 2],
        ["x", 3],
      ],
      ["SELECT id FROM vector_top_k(:i, vector32(:v), :k)", { i: "words", v: "[-2]", k: 1 }, ["minus"]],
      ["SELECT vector_top_k.id FROM vector_top_k('near', (SELECT e FROM doc WHERE id = 3), 2)", [], [3, 2]],
      ["SELECT kind FROM vector_top_k('near', '[1,0]', 2) t JOIN doc ON t.rowid = doc.rowid", [], ["a", "b"]],
      ["SELECT t.* FROM vector_top_k('near', '[0,1]', 9) AS t JOIN doc ON t.id = doc.rowid", [], [3, 2, 1]],
      ["SELECT id FROM doc WHERE rowid IN vector_top_k('near', '[0,1]', 1)", [], [3]],
      ["SELECT id FROM doc WHERE rowid IN (SELECT * FROM vector_top_k('near', '[0,1]', 1))", [], [3]],
      ["SELECT id FROM doc WHERE rowid IN (SELECT rowid FROM vector_top_k('near', '[0,1]', 1))", [], [3]],
      ["SELECT * FROM vector_top_k('near', '[0,1]', 1), vector_top_k('words', '[1]', 1) w", [], [3, "plus"]],
      [
        "SELECT * FROM vector_top_k('near', '[1,0]', (SELECT id FROM vector_top_k('near', '[1,1]', 1)))",
        [],
        [1, 2],
      ],
      [
        "SELECT 'vector_top_k(' /* vector_top_k( */ FROM vector_top_k('near', '[1,0]', 1)",
        [],
        ["vector_top_k("],
      ],
    ];
    for (const [sql, parameters, expected] of cases) {
      deepStrictEqual((await database.rows(sql, parameters)).flat(), expected, sql);
    }
  });
}

Deno.test("invalid vector indexes and searches are rejected", async () => {
  const database = await openDocs();
  database.batch([
    "CREATE TABLE other (a, b, e F32_BLOB(1), wide F64_BLOB(1), PRIMARY KEY (a, b)) WITHOUT ROWID",
    "CREATE INDEX plain ON doc (e)",
    "CREATE VIEW found AS SELECT * FROM vector_top_k('near', '[1,0]', 1)",
  ]);
  const cases: [string, RegExp][] = [
    ["CREATE INDEX near ON doc (libsql_vector_idx(e))", /index near already exists/],
    ["CREATE INDEX walraft_i ON doc (libsql_vector_idx(e))", /belongs to walraft/],
    ["CREATE INDEX i ON doc (libsql_vector_idx(e)); DROP TABLE doc", /several statements/],
    ["CREATE UNIQUE INDEX i ON doc (libsql_vector_idx(e))", /cannot be UNIQUE/],
    ["CREATE INDEX i ON doc (libsql_vector_idx(e), kind)", /write CREATE INDEX/],
    ["CREATE INDEX i ON doc (libsql_vector_idx())", /write CREATE INDEX/],
    ["CREATE INDEX i ON doc (e) WHERE libsql_vector_idx(e)", /write CREATE INDEX/],
    ["SELECT libsql_vector_idx(e) FROM doc", /write CREATE INDEX/],
    ["CREATE INDEX i ON doc (libsql_vector_idx(e, 'metric=dot'))", /parameter 'metric=dot'/],
    ["CREATE INDEX i ON doc (libsql_vector_idx(e)) WHERE missing", /no such column: missing/],
    ["CREATE INDEX i ON doc (libsql_vector_idx(missing))", /no such column: missing/],
    ["CREATE INDEX i ON other (libsql_vector_idx(wide))", /column type: F64_BLOB\(1\); use F32_BLOB/],
    ["CREATE INDEX i ON other (libsql_vector_idx(e))", /composite primary key/],
    [
      "INSERT INTO doc (e) VALUES (vector('[1,2,3]'))",
      /: vector index\(insert\): dimensions are different: 3 != 2$/,
    ],
    ["UPDATE doc SET e = iif(id = 3, '[1]', '[0,5]')", /dimensions are different: 1 != 2/],
    ["SELECT * FROM vector_top_k('plain', '[1,0]', 1)", /no such vector index: plain/],
    ["SELECT * FROM vector_top_k('pl' || 'ain', '[1,0]', 1)", /no such vector index: plain/],
    ["SELECT * FROM vector_top_k('near', '[1]', 1)", /dimensions are different: 1 != 2/],
    ["SELECT * FROM vector_top_k('near', '[1,0]', -1)", /non-negative integer/],
    ["SELECT * FROM vector_top_k('near', '[1,0]', NULL)", /non-negative integer/],
    ["SELECT * FROM vector_top_k('near', '[1,0]')", /expected 3 parameters/],
    ["SELECT * FROM found", /not in a view or trigger/],
  ];
  for (const [sql, message] of cases) match(errorOf(() => database.execute(sql)).message, message, sql);
  deepStrictEqual(await nearest(database, "near"), [1, 2, 3]);
});

Deno.test("a vector index follows renames, rollbacks and drops", async () => {
  const database = await openDocs();
  const search = "SELECT id FROM vector_top_k('near', '[1,0]', 1)";
  const replace = [
    "DROP INDEX near",
    "CREATE INDEX near ON doc (libsql_vector_idx(e, 'metric=l2')) WHERE kind > ''",
  ];
  throws(() => database.batch([...replace, search, "SELECT missing"]), /Statement 4/);
  const results = database.batch([search, ...replace, search]);
  deepStrictEqual([results[0]!.rows, results[3]!.rows], [[[1]], [[2]]]);
  database.batch([
    "ALTER TABLE doc RENAME TO note",
    "ALTER TABLE note RENAME e TO embedding",
    "ALTER TABLE note RENAME kind TO type",
    "UPDATE note SET type = '' WHERE id = 2",
  ]);
  database.execute("VACUUM");
  deepStrictEqual(await nearest(database, "near"), [3, 1]);
  throws(() => database.execute("ALTER TABLE note DROP embedding"), /error in index near/);
  database.execute("DROP TABLE note");
  await rejects(nearest(database, "near"), /no such vector index/);
});

Deno.test("ALTER COLUMN keeps a vector index, and cannot change its dimensions", async () => {
  const database = await openDocs();
  const alter = "ALTER TABLE doc ALTER COLUMN";
  database.batch([`${alter} kind TO kind BLOB`, `${alter} e TO e FLOAT32(2) DEFAULT '[1,2]'`]);
  for (const type of ["F32_BLOB(3)", "FLOAT32(3)"]) {
    throws(() => database.execute(`${alter} E TO E ${type}`), /index near requires 2 dimensions, not 3/);
  }
  deepStrictEqual(await nearest(database, "near"), [1, 2, 3]);
  throws(() => database.execute("UPDATE doc SET e = '[1,2,3]'"), /dimensions are different: 3 != 2/);
  database.batch([
    "DROP INDEX near",
    `${alter} e TO e F32_BLOB(3)`,
    "UPDATE doc SET e = '[1,2,3]'",
    "CREATE INDEX near ON doc (libsql_vector_idx(e))",
  ]);
});

Deno.test("stock SQLite can write a table that has a vector index", async () => {
  const database = await openDocs();
  const directory = await Deno.makeTempDir();
  try {
    await Deno.writeFile(`${directory}/docs.db`, database.pages.toFile(database.pages.tip));
    using stock = new DatabaseSync(`${directory}/docs.db`);
    stock.exec(
      "PRAGMA trusted_schema = OFF; INSERT INTO doc (e) SELECT e FROM doc; DELETE FROM doc WHERE id = 1; VACUUM",
    );
    throws(() => stock.exec("UPDATE doc SET e = '[1,null]'"), /integer overflow/);
    strictEqual(stock.prepare("PRAGMA integrity_check").get()?.integrity_check, "ok");
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

Deno.test("an index created by 0.4.0 still works, and a search names its invalid row", async () => {
  const database = await openDocs();
  const length =
    `CASE typeof("e") WHEN 'blob' THEN length("e") / 4.0 ELSE length("e") - length(replace("e", ',', '')) + 1 END`;
  database.batch([
    "DROP INDEX near",
    `CREATE INDEX near ON doc ("e") WHERE /* vector index v1: cosine, 2 dimensions */ CASE WHEN (1) AND ${length} <> 2 ` +
    `THEN json_extract('0', printf('vector index(insert): dimensions are different: %g != 2', ${length})) END`,
  ]);
  deepStrictEqual(await nearest(database, "near"), [1, 2, 3]);
  throws(
    () => database.execute("UPDATE doc SET e = '[1]'"),
    /: vector index\(insert\): dimensions are different/,
  );
  database.execute("INSERT INTO doc VALUES (77, 'a', '[1,null]')");
  await rejects(
    nearest(database, "near"),
    /invalid float at position 1: 'null', in doc.e where _rowid_ = 77;/,
  );
  throws(
    () => database.execute("CREATE INDEX newer ON doc (libsql_vector_idx(e))"),
    /invalid vector '\[1,null\]'/,
  );
});

Deno.test("a new vector index matches v18/vector_index.sql", async () => {
  const golden = await Deno.readTextFile(
    new URL("../../../tests/formats/v18/vector_index.sql", import.meta.url),
  );
  const database = await openDocs();
  deepStrictEqual(await database.rows("SELECT sql FROM sqlite_schema WHERE name = 'near'"), [[
    golden.trim(),
  ]]);
});

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine}: a vector index accepts exactly the text that a search can read`, async () => {
    const database = await openDocs(engine);
    const random = new SeededRandom(3);
    const alphabet = "01234567891111....eeE+-- \n\v[],xé";
    const number = (length: number) =>
      Array.from(random.bytes(length), (byte) => alphabet[byte % alphabet.length]).join("");
    const texts = [
      ...[
        "[1,null]",
        "1,2",
        "{1,2}",
        "[1,2",
        "[1,2]]",
        " [ 1 2,\t.5 ]\r\n",
        "[,]",
        "[1,1e1e1]",
        "[1,1e-1.1]",
        "[1\0,2]",
      ],
      ...[1_024, 1_025].map((length) => `[1,${"0".repeat(length)}]`),
      ...Array.from({ length: 600 }, (_, at) => at % 2 ? `[1,${number(at % 7)}]` : `[${number(at % 7)},1]`),
    ];
    const succeeds = (run: () => unknown) => Promise.try(run).then(() => true, () => false);
    for (const text of texts) {
      strictEqual(
        await succeeds(() => database.execute("UPDATE doc SET e = ? WHERE id = 4", [text])),
        await succeeds(() => strictEqual(toVector(text).length, 8)),
        JSON.stringify(text),
      );
    }
    throws(() => database.execute("INSERT OR IGNORE INTO doc (e) VALUES ('1,2')"), /invalid vector '1,2'/);
  });
}

Deno.test("vector search works while sessions move between pooled instances", async () => {
  const pool = new InstancePool(2);
  const databases: SqlDatabase[] = [];
  for (let count = 0; count < 3; count++) databases.push(await openDocs("sqlite-wasm", pool));
  const random = new SeededRandom(2);
  for (const [round, byte] of random.bytes(40).entries()) {
    const database = databases[byte % databases.length]!;
    database.execute("UPDATE doc SET e = vector(?) WHERE id = 4", [`[${3 * round},${4 * round}]`]);
    const sql = "SELECT CAST(vector_distance_l2(e, '[0,0]') AS INTEGER) FROM doc WHERE id = 4";
    deepStrictEqual([await database.rows(sql), database.execute(sql).rows], [[[5 * round]], [[5 * round]]]);
  }
});

Deno.test("a procedure can store and search vectors", async () => {
  const database = await openDocs();
  await database.writer.prepareCalls();
  const add = `add: (vector) => {
    ask("INSERT INTO doc (e) VALUES (vector32(?))", JSON.stringify(vector));
    return ask("SELECT id FROM vector_top_k('near', ?, 2)", JSON.stringify(vector));
  }`;
  database.execute("CALL modules.deploy(?)", [deployment("docs", add)]);
  strictEqual(database.execute("CALL docs.add('[-1,1]')").rows![0]![0], '[{"id":5},{"id":3}]');
});

Deno.test("the examples in docs/vectors.md return the documented rows", async () => {
  const page = await Deno.readTextFile(new URL("../../../docs/vectors.md", import.meta.url));
  const examples = [...page.matchAll(/```sql\n([^`]*);\n-- (.*)\n```/g)];
  strictEqual(examples.length, 4);
  const database = await SqlDatabase.open();
  for (const [, sql, expected] of examples) {
    deepStrictEqual(database.batch(sql!.split(";")).at(-1)!.rows, [[expected]]);
  }
});

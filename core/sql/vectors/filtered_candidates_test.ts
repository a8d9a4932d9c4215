/** Compares filtered searches with the same searches in a session that always scans. */
import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { decodeJson, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { ENGINE_NAMES, type EngineName } from "../engine.ts";
import type { ReaderSession } from "../reader_session.ts";
import { VectorCopies } from "./copy/vector_copies.ts";

/**
 * A JSON value in braces becomes a literal or a parameter of a random style. After `?`, it is always a parameter.
 * `{V}` is the query vector.
 */
const COS = "vector_distance_cos(e, {V})";
const JOB = { deadlineMs: 1e15, format: "json", rowShape: "arrays" } as const;
const ROWS = 4_500;
const NEAREST = "ORDER BY vector_distance_cos(e, '[1,2,3]') LIMIT 5";

const COMMON = [
  "deleted IS NULL",
  'type = {"A"}',
  "d.id % {2}",
  'type IN ({"b"}, {"a"})',
  'type = {"a"} AND id % 3',
  'type IN ({"a"}, {"c"}) OR deleted > {1.5}',
  "+year BETWEEN {1} AND {7} AND NOT(rowid%5=0)",
  "CASE WHEN deleted AND year THEN 0 ELSE 1 END -- comment\n",
  "+type LIKE {\"a\"} || '%' ESCAPE '!'",
  "meta ->> 'n' <> {1}",
  "json_extract(d.meta, '$.n') >= 1 AND meta -> 'o' ->> 0 IS NULL",
  "date(year, 'unixepoch') < date('now')",
  "twice > {4}",
  "far < {0.001}",
  `1 - ${COS} >= {0.99} AND deleted IS NULL`,
  "far > {0.0001}",
  'year >= {"3"}',
  "year IN (9, 1, 2, 3, 4, 5, {6}, 7) AND deleted IS NULL",
  "id > {1000}",
  "year < 8",
  "year > {0} AND year % 4 <> {1}",
  'type = {"a"} AND id > {500}',
  "id BETWEEN {500} AND {4000} AND deleted IS NULL",
];
/** These filters must not even read the copy. */
const RARE_OR_UNSAFE = [
  "id % 1000 = {7}",
  "meta ->> 'n' = {77}",
  "year = {3}",
  "year = 4",
  "year > {0} AND year % 100 = {77}",
  'type = {"b"}',
  "id < {100}",
  "id > {null}",
  "id = {5}",
  "e IS NULL",
  "random() IS NOT NULL",
  "abs(-9223372036854775807 - (id = 77))",
  "meta ->> '$.o[' IS NULL",
  "type || meta ->> 'n'",
  "id <> 77 OR type LIKE 'a' ESCAPE 'ab'",
  `id <> 77 OR type LIKE {"${"a".repeat(50_001)}"}`,
  'id <> 77 OR vector_distance_cos(e, {"[1]"})',
  'vector_distance_cos(e, {"[9,9,1]"}) < 0.1',
  "id NOT IN (SELECT rowid FROM sqlite_walraft_keys)",
];
const CORRELATED = [
  "x < 0",
  "x > 0",
  "far > {0.5}",
  "far < 0.1 = 0",
  "far <> 0",
  "vector_distance_l2(e, {V}) < {2}",
];
const RESULTS = [
  "id",
  "*",
  "id, meta ->> '$.n', {7}",
  "id, -id AS deleted",
  "id, replace(type, 'a', {\"b\"})",
];
const ORDERS = ["far", COS, `1 - ${COS} DESC`, "far NULLS LAST, type DESC", "1, id % {3}"];
const LIMITS = ["{1}", "{10}", "{5} OFFSET {12}", "{3}, {8}"];

function withValues(
  random: SeededRandom,
  template: string,
): { sql: string; parameters: (string | number)[] } {
  const parameters: (string | number)[] = [];
  const sql = template.replace(/(\??)\{(.*?)\}/g, (_, mark: string, json: string) => {
    if (mark === "" && random.next() < 0.3) return json.replaceAll('"', "'");
    const number = parameters.push(JSON.parse(json));
    return random.pick(["?", `?${number}`, `:p${number}`, `@p${number}`, `$p${number}`]);
  });
  return { sql, parameters };
}

async function openSearches(engine: EngineName, seed: number) {
  const random = new SeededRandom(seed);
  // So few distinct vectors produce many ties.
  const draw = (): number[] => [0, 1, 2].map(() => random.pick([-4, -3, -2, -1, 1, 2, 3, 5]));
  const rows = Array.from(
    { length: ROWS },
    () => [random.pick([..."aAb"]), random.pick([null, null, 1]), random.integer(0, 9), {
      n: random.integer(0, 3),
      o: [],
    }, draw()],
  );
  const database = await SqlDatabase.open({ engine });
  database.batch([
    "CREATE TABLE doc (id INTEGER PRIMARY KEY, type TEXT COLLATE NOCASE, deleted, year INT, meta, x, e F32_BLOB(3))",
    `INSERT INTO doc SELECT key, value ->> 0, value ->> 1, value ->> 2, value ->> 3, value -> 4 ->> 0, vector(value ->> 4)
      FROM json_each('${JSON.stringify(rows)}')`,
    "CREATE INDEX near ON doc (libsql_vector_idx(e))",
    "CREATE INDEX by_type ON doc (type DESC)",
    "CREATE INDEX by_year ON doc (year DESC, x)",
  ]);
  const scanner = await database.openReader();
  const searcher = await database.openSearcher(
    new VectorCopies({ clock: database.clock, bytesMax: Infinity, leavesMin: 0 }),
  );
  const session = searcher.inspect(database.pages.tip);
  const copy = session.vectorCandidates!;
  const run = (reader: ReaderSession, statement: ReturnType<typeof withValues>): unknown => {
    try {
      return decodeJson(reader.query({ ...JOB, ...statement, viewIndex: database.pages.tip }).fields.bytes)
        .rows;
    } catch (error) {
      if (reader.isDead) throw error;
      return String(error);
    }
  };

  /** Returns whether the copy was read, and whether it determined the rows. */
  const compare = (
    filter: string,
    limit = random.pick(LIMITS),
    outer = "#",
    results = random.pick(RESULTS),
  ): "unused" | "read" | "narrowed" => {
    const search = `SELECT ${COS} AS far, year + year twice, ${results} FROM doc d ` +
      `WHERE ${filter} ORDER BY ${random.pick(ORDERS)} LIMIT ${limit}`;
    const statement = withValues(
      random,
      outer.replace("#", () => search).replaceAll("{V}", `{"[${draw()}]"}`),
    );
    let isRead = false;
    session.vectorCandidates = {
      find(...search) {
        isRead = true;
        return copy.find(...search);
      },
    };
    deepStrictEqual([statement, run(searcher, statement)], [statement, run(scanner, statement)]);
    if (!isRead) return "unused";
    // A search that depends on its candidates returns nothing without them.
    session.vectorCandidates.find = (...search) => {
      const found = copy.find(...search);
      return found && { ...found, rowids: [] };
    };
    return String(run(searcher, statement)) === "" ? "narrowed" : "read";
  };
  const query = (sql: string, reader = searcher): string => String(run(reader, { sql, parameters: [] }));
  return { random, database, compare, query, scanner, session, copy };
}

for (const [seed, engine] of ENGINE_NAMES.entries()) {
  Deno.test(`${engine}: a filter that many rows pass uses the copy, and any other does not`, async () => {
    const { compare } = await openSearches(engine, seed);
    for (const filter of COMMON) {
      strictEqual(compare(filter), "narrowed", filter);
      strictEqual(
        compare(filter, "9", "WITH n AS (#) SELECT {1}, * FROM n WHERE id <> {0}"),
        "narrowed",
        filter,
      );
    }
    for (const filter of RARE_OR_UNSAFE) strictEqual(compare(filter), "unused", filter);
    for (const limit of ["{0}", "{-1}", '{"3"}', "{1.5}", "{null}", "2 OFFSET {-1}", "{2} OFFSET {4000}"]) {
      compare("deleted IS NULL", limit);
    }
  });

  Deno.test(`${engine}: a filter whose plan depends on a parameter does not use the copy`, async () => {
    const { database, compare } = await openSearches(engine, seed);
    database.batch([
      "ALTER TABLE doc ADD COLUMN path TEXT",
      "UPDATE doc SET path = 'docs/' || -id",
      "DROP INDEX by_type",
    ]);
    for (
      const [filter, index] of [
        ['path GLOB ?{"docs/*"}', "by_path ON doc (path)"],
        ['type LIKE ?{"a%"}', "by_type ON doc (type, x)"],
        ["deleted = ?{1}", "trash ON doc (x) WHERE deleted = 1"],
      ] as const
    ) {
      strictEqual(compare(filter), "narrowed", filter);
      database.execute(`CREATE INDEX ${index}`);
      strictEqual(compare(filter), "unused", filter);
    }
    strictEqual(compare('path LIKE ?{"docs/%"} AND id % ?{2}'), "narrowed");
  });

  Deno.test(`${engine}: an index that ends with the primary key does not prevent using the copy`, async () => {
    const { database, compare } = await openSearches(engine, seed);
    for (const columns of ["type, id", "type, id DESC"]) {
      database.batch(["DROP INDEX by_type", `CREATE INDEX by_type ON doc (${columns})`]);
      strictEqual(compare('type = {"a"}'), "narrowed", columns);
      strictEqual(compare('type = {"a"} AND id > {500}'), "narrowed", columns);
    }
  });

  Deno.test(`${engine}: a search of an index range has a Bloom filter and reads the range once`, async () => {
    const { query } = await openSearches(engine, seed);
    const programOf = (filter: string): string =>
      query(`EXPLAIN SELECT id FROM doc WHERE ${filter} ${NEAREST}`);
    ok(programOf("year < 8").includes(",Filter,"));
    // Counting the range's entries must ignore a term that only filters them, even if it uses the index's column.
    const [indexed, plain] = ["year", "deleted"].map((column) =>
      programOf(`year > 0 AND ${column} % 9`).split(",Remainder,").length
    );
    strictEqual(indexed, plain);
  });

  Deno.test(`${engine}: searches of index ranges stay exact if they interleave or lose the copy`, async () => {
    const { query, scanner, session, copy } = await openSearches(engine, seed);
    const [a, b] = ["year < 8", "year > 2"].map((filter) => `SELECT id FROM doc WHERE ${filter} ${NEAREST}`);
    for (
      const sql of [
        `SELECT * FROM (${a}), (${b})`,
        `WITH n AS NOT MATERIALIZED (${a}) SELECT * FROM n, n AS m`,
        `SELECT (SELECT sum(id + o.id) FROM (${a})), walraft_vector_hold('[1]') FROM (${b}) o`,
      ]
    ) {
      const expected = query(sql, scanner);
      for (let lostAt = 0; lostAt < 5; lostAt++) {
        let calls = 0;
        session.vectorCandidates = {
          find: (...search) => calls++ === lostAt ? undefined : copy.find(...search),
        };
        strictEqual(query(sql), expected, sql);
        ok(calls > 0, sql);
      }
    }
  });

  Deno.test(`${engine}: gaps between rowids do not distort the sample`, async () => {
    const { database, compare } = await openSearches(engine, seed);
    for (const id of ["1000000000", "2000000000", "-1000000", "9223372036854775807"]) {
      database.execute(`INSERT INTO doc (id, deleted, e) VALUES (${id}, 7, vector('[1,1,1]'))`);
      strictEqual(compare("deleted IS NULL"), "narrowed", id);
      strictEqual(compare("deleted = 7"), "unused", id);
    }
    database.execute("UPDATE doc SET id = id + 1000000000, deleted = 2 WHERE id BETWEEN 2500 AND 4500");
    for (const filter of ["deleted IS NULL", "deleted = 2"]) strictEqual(compare(filter), "narrowed", filter);
  });

  Deno.test(`${engine}: a virtual column fails in a filtered search only as it does in a scan`, async () => {
    const { database, compare } = await openSearches(engine, seed);
    database.batch([
      "UPDATE doc SET meta = '{' WHERE id < 900",
      "ALTER TABLE doc ADD COLUMN lang AS (meta ->> 'n')",
    ]);
    compare("lang = 1 AND id > 1000");
    database.execute(`UPDATE doc SET meta = '{"n":1}' WHERE id < 900 AND id <> 1`);
    compare("lang = 1");
    for (const results of ["*", "d.*", "lang"]) strictEqual(compare("id % 2", "5", "#", results), "unused");
    strictEqual(compare("id % 2", "5", "#", "id"), "narrowed");
    database.execute("UPDATE doc SET meta = '{}' WHERE id = 1");
    strictEqual(compare("e IS NOT NULL", "5", "#", "*"), "narrowed");
    database.execute("CREATE INDEX by_lang ON doc (lang)");
    strictEqual(compare("lang <> 1"), "narrowed");
  });

  Deno.test(`${engine}: random filters return the rows and errors of a scan`, async () => {
    const { random, database, compare } = await openSearches(engine, seed);
    const changes = [
      "UPDATE doc SET e = zeroblob(12) WHERE id % 900 = 5",
      "CREATE INDEX part ON doc (libsql_vector_idx(e)) WHERE deleted IS NULL",
      "ANALYZE",
      "UPDATE doc SET meta = '{', deleted = NULL WHERE id = 2077",
      "UPDATE doc SET e = NULL WHERE id IN (0, 2077)",
    ];
    const term = (): string => random.pick(random.pick([COMMON, COMMON, CORRELATED, ["e IS NOT NULL"]]));
    let narrowedCount = 0;
    for (const change of changes) {
      database.execute(change);
      compare("e IS NOT NULL AND meta ->> 'n'");
      compare("far < 1 AND e IS NOT NULL");
      for (let round = 0; round < 20; round++) {
        if (compare(`${term()} ${random.pick(["AND", "AND", "OR"])} (${term()})`) === "narrowed") {
          narrowedCount++;
        }
      }
    }
    ok(narrowedCount > 40, `${narrowedCount} searches used candidates`);
  });
}

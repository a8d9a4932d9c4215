/** Compares vector search with libSQL's, and runs unmodified clients and a framework against three nodes. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { type Client, createClient } from "@libsql/client/http";
import { createClient as createSocketClient } from "@libsql/client/ws";
import { LibSQLVector } from "@mastra/libsql";
import Libsql from "libsql";
import { createConnection } from "mysql2/promise";
import { ENGINE_NAMES } from "../../core/sql/engine.ts";
import { connect, sql } from "../../net/client/mod.ts";
import { eventually, ProcessCluster, STABLE_LEADER } from "../cluster/process_cluster.ts";
import { CORRELATED_SEARCHES, CORRELATED_SETUP, formatResult } from "../support/correlated_searches.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { hasProgram } from "./foreign_programs.ts";
import { startProxy } from "./haproxy.ts";

/** Runs a statement and returns its rows. */
type Run = (sql: string) => Promise<unknown[][]>;

const ADMIN_TOKEN = "the-first-admin-0123456789";
/** SQL expressions that are passed to each function. */
const VALUES = [
  ...[
    "[1,2,3]",
    " [ 1 2 ,\n+.5, 5., 1E2 ] ",
    "[]",
    "[0,0,0]",
    "[-0,1e10,1e-7,0.0001,0.00001234567,100000,999999.5,100000.5,16777217,3e38]",
    "[1e999,-1e999,1e-999]",
    "[1e30,1e30,1e-30]",
    ...["", "1,2", "[", "[1,2", "[1,", "[x,1", "[1,2,]", "[,]", "[1]x", "[[1]]", '["1"]'],
    ...["[0x10]", "[NaN]", "[Inf]", "[1e]", "[1.5e]", "[1.5x]", "[.]", "[-]"],
  ].map((text) => `'${text}'`),
  ...["", "00", "01", "000001", "0000803f01", "0000803f07", "0000c07f0000807f01000000"].map((hex) =>
    `x'${hex}'`
  ),
  ...["NULL", "1", "1.5", "'[1]' || char(0) || 'x'", "zeroblob(65537 * 4)"],
  "'[' || replace(hex(zeroblob(65536)), '00', '1,') || '1]'",
];

/** Returns the rows as JSON, or the error message. */
async function outcome(run: () => unknown): Promise<string> {
  try {
    return JSON.stringify(await run());
  } catch (error) {
    return (error as Error).message.replace("Cannot run the statement: ", "");
  }
}

function randomVector(random: SeededRandom, dimensions: number): string {
  return JSON.stringify(
    Array.from(new Int16Array(random.bytes(2 * dimensions).slice().buffer), (n) => n / 3e4),
  );
}

async function compareFunctions(ours: Run, theirs: Run): Promise<void> {
  const random = new SeededRandom(1);
  const short = [1, 2, 3, 4].map((dimensions) => [0, 1].map(() => `'${randomVector(random, dimensions)}'`));
  const calls = [
    ...VALUES.flatMap((value) => [
      `hex(vector(${value})) || typeof(vector32(${value}))`,
      `vector_extract(${value})`,
      `printf('%.12e', vector_distance_cos(vector(${value}), '[3,1,2.5]'))`,
      `printf('%.12e', vector_distance_l2('[3,1,2.5]', vector(${value})))`,
      `typeof(vector_distance_cos(${value}, ${value}))`,
    ]),
    ...short.map((pair) =>
      `printf('%.12e %.12e', vector_distance_cos(${pair}), vector_distance_l2(${pair}))`
    ),
    `hex(vector32('${randomVector(random, 2_000)}'))`,
    `vector_extract(x'${random.bytes(20_000).toHex()}')`,
    ...["vector()", "vector32(1, 2)", "vector_extract()", "vector_distance_cos('[1]')"],
  ];
  for (const call of calls) {
    const select = `SELECT ${call}`;
    strictEqual(await outcome(() => ours(select)), await outcome(() => theirs(select)), call.slice(0, 100));
  }
}

async function compareSearches(ours: Run, theirs: Run): Promise<void> {
  const random = new SeededRandom(2);
  for (
    const statement of [
      "CREATE TABLE doc (kind INTEGER, e F32_BLOB(385))",
      "CREATE INDEX by_cosine ON doc (libsql_vector_idx(e))",
      "CREATE INDEX by_l2 ON doc (libsql_vector_idx(e, 'metric=l2')) WHERE kind = 1",
      // libSQL's index is approximate, but it visits every row of a table this small.
      ...Array.from(
        { length: 30 },
        (_, at) => `INSERT INTO doc VALUES (${at % 2}, vector('${randomVector(random, 385)}'))`,
      ),
    ]
  ) {
    await ours(statement);
    await theirs(statement);
  }
  const target = `'${randomVector(random, 385)}'`;
  for (const index of ["by_cosine", "by_l2"]) {
    const search = `SELECT id, vector_distance_cos(e, ${target}), vector_distance_l2(e, ${target})
      FROM vector_top_k('${index}', ${target}, 10) JOIN doc ON doc.rowid = id`;
    const expected = (await theirs(search)).flat() as number[];
    const actual = (await ours(search)).flat() as number[];
    deepStrictEqual([actual.length, expected.length], [30, 30]);
    ok(actual.every((value, at) => Math.abs(value / expected[at]! - 1) < 1e-6), `${actual}\n${expected}`);
  }
}

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine}: vector results, bytes and errors are libSQL's`, async () => {
    await using cluster = await ProcessCluster.start(1, ["--exit-with-parent", "--engine", engine]);
    const ours: Run = async (text) => {
      const { body } = await cluster.nodes[0]!.execute(text);
      if (body.error !== undefined) throw new Error(body.error.message);
      return body.rows;
    };
    const libsql = new Libsql(":memory:");
    const theirs: Run = (text) => {
      if (text.startsWith("SELECT")) return Promise.resolve(libsql.prepare(text).raw().all() as unknown[][]);
      libsql.exec(text);
      return Promise.resolve([]);
    };
    await compareFunctions(ours, theirs);
    await compareSearches(ours, theirs);
    libsql.close();
  });
}

Deno.test("the expected results of correlated searches are libSQL's", () => {
  const libsql = new Libsql(":memory:");
  for (const text of CORRELATED_SETUP) libsql.exec(text);
  for (const [text, expected] of CORRELATED_SEARCHES) {
    // libSQL can plan a lateral call only if the join order is fixed, and the call comes after its table.
    if (/^SELECT \S+ FROM vector_top_k/.test(text)) continue;
    const statement = libsql.prepare(text.replace(/(?:,|(?<= s) JOIN) (?=vector_top_k)/g, " CROSS JOIN "));
    const columns = statement.columns().map(({ name }) => name);
    strictEqual(formatResult({ columns, rows: statement.raw().all() }), expected, text);
  }
  libsql.close();
});

async function useMastra(url: string, authToken: string): Promise<void> {
  const store = new LibSQLVector({ id: "test", url, authToken });
  // If `vector_top_k` fails, the store logs a warning and uses another query, which would hide the failure.
  const warnings: unknown[] = [];
  const logger = { debug: () => {}, warn: (...parts: unknown[]) => warnings.push(parts) };
  store.__setLogger(logger as unknown as Parameters<LibSQLVector["__setLogger"]>[0]);
  const indexName = "memory";
  const search = async (filter?: Parameters<LibSQLVector["query"]>[0]["filter"]) =>
    (await store.query({ indexName, queryVector: [1, 0, 0], topK: 2, filter })).map(({ id }) => id);
  for (let run = 0; run < 2; run++) await store.createIndex({ indexName, dimension: 3 });
  await store.upsert({
    indexName,
    ids: ["cat", "dog", "oak"],
    vectors: [[1, 0, 0], [1, 1, 0], [1, 0, 5]],
    metadata: [{ kind: "animal", age: 3 }, { kind: "animal", age: 7 }, { kind: "tree", age: 90 }],
  });
  deepStrictEqual(await store.listIndexes(), [indexName]);
  deepStrictEqual(await store.describeIndex({ indexName }), { dimension: 3, count: 3, metric: "cosine" });
  deepStrictEqual(await search(), ["cat", "dog"]);
  deepStrictEqual(await search({ age: { $gt: 5 } }), ["dog", "oak"]);
  const [tree] = await store.query({
    indexName,
    queryVector: [1, 0, 5],
    filter: { kind: "tree" },
    includeVector: true,
  });
  deepStrictEqual([tree?.score, tree?.vector], [1, [1, 0, 5]]);
  await rejects(store.upsert({ indexName, vectors: [[1, 2]] }), /dimension/);
  await store.deleteVector({ indexName, id: "cat" });
  await store.deleteVectors({ indexName, filter: { kind: "tree" } });
  deepStrictEqual(await search(), ["dog"]);
  await store.deleteIndex({ indexName });
  deepStrictEqual([await store.listIndexes(), warnings], [[], []]);
  await store.close();
}

async function nearest(client: Client): Promise<unknown[]> {
  const { rows } = await client.execute({
    sql: "SELECT title FROM vector_top_k(?, ?, ?) JOIN doc ON doc.rowid = id",
    args: ["near", Float32Array.of(1, 0).buffer, 2],
  });
  return rows.map(({ title }) => title);
}

Deno.test("clients search vectors on three nodes with tokens", async (test) => {
  await using cluster = await ProcessCluster.serving("mysql", 3, [
    "--exit-with-parent",
    "--token",
    ADMIN_TOKEN,
    STABLE_LEADER,
  ]);
  const [follower] = await cluster.followers();
  const admin = connect(follower!.url, { token: ADMIN_TOKEN });
  const { id, token } = await admin.createToken({
    role: "client",
    grants: [{ database: "main", right: "schema" }],
  });
  const database = connect(follower!.url, { token }).database("main");
  const path = "/v1/databases/main/";

  await test.step("Mastra's vector store", () => useMastra(follower!.url + path, token));

  await test.step("the typed client", async () => {
    await database.execute("CREATE TABLE doc (title TEXT, e F32_BLOB(2))");
    await database.execute("CREATE INDEX near ON doc (libsql_vector_idx(e))");
    await database.execute(
      sql`INSERT INTO doc VALUES ('far', ${Float32Array.of(0, 1)}), ('close', ${Float32Array.of(2, 1.5)})`,
    );
    const { rows } = await database.query("SELECT vector_extract(e) AS e FROM doc");
    deepStrictEqual(rows.map(({ e }) => e), ["[0,1]", "[2,1.5]"]);
  });

  await test.step("mysql2", async () => {
    const connection = await createConnection({
      port: follower!.protocolPort,
      user: id,
      password: token,
      database: "main",
    });
    const [rows] = await connection.execute(
      "SELECT title, vector_extract(e) AS e, vector_distance_l2(e, vector32(?)) AS d FROM doc ORDER BY vector_distance_cos(e, '[1,0]') LIMIT 1",
      ["[2,1]"],
    );
    deepStrictEqual(rows, [{ title: "close", e: "[2,1.5]", d: 0.5 }]);
    await connection.query("CREATE INDEX by_l2 ON doc ((libsql_vector_idx(e, 'metric=l2')))");
    const [found] = await connection.execute("SELECT id FROM vector_top_k('doc.by_l2', ?, 1)", ["[0.5,0]"]);
    deepStrictEqual(found, [{ id: 1 }]);
    await connection.end();
  });

  await test.step({
    name: "@libsql/client through a failover",
    ignore: !await hasProgram("haproxy", "haproxy"),
    fn: async () => {
      await using proxy = await startProxy(cluster);
      const url = `://127.0.0.1:${proxy.httpPort}${path}`;
      const overHttp = createClient({ url: `http${url}`, authToken: token });
      const overSocket = createSocketClient({ url: `ws${url}`, authToken: token });
      for (const client of [overHttp, overSocket]) deepStrictEqual(await nearest(client), ["close", "far"]);
      await overHttp.execute("INSERT INTO doc VALUES ('closest', vector32('[1,0]'))");
      await (await cluster.leader()).kill();
      for (const client of [overHttp, overSocket]) {
        // A request that is in flight to the killed node may fail, but a result must never be outdated.
        let titles: unknown[] = [];
        await eventually("a search succeeds", async () => (titles = await nearest(client)).length > 0);
        deepStrictEqual(titles, ["closest", "close"]);
        client.close();
      }
    },
  });
});

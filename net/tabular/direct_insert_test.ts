/** Compares an import that inserts directly into its table with one that stages the rows. */
import { deepStrictEqual, ok, rejects } from "node:assert/strict";
import { replacing } from "../../core/base/replacing.ts";
import { ClientCluster } from "../../tests/support/client_cluster.ts";
import { memoryFile } from "../../tests/support/memory_file.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { type Database, WalraftError } from "../client/mod.ts";
import { type ImportDatabase, type ImportOptions, importRows } from "./import_rows.ts";
import { inspectFile } from "./inspect_file.ts";
import { readTable } from "./target_table.ts";

/** Each column's definition, valid cells and rejected cells. */
const COLUMNS: readonly (readonly [string, readonly string[], readonly string[]])[] = [
  ["INTEGER CHECK (c0 <> 13)", ["1", "-9223372036854775808", "9007199254740993", ""], ["13", "x"]],
  ["REAL NOT NULL DEFAULT 2", ["1.5", "-0.0", "1.5e-300", "Inf", "3", ""], ["x"]],
  ["TEXT NOT NULL", ['"a""\\\n😀"', "[1]", "0049", '""', "é"], [""]],
  ["BLOB", ["x'00ff'", "x''", "text", "7"], [""]],
  ["", ["3", "2.5", '"3"', "x'01'", '"{""a"":1}"'], [""]],
  ["BOOLEAN", ["true", "no", "1"], ["maybe"]],
  ["DATE", ["2026-01-31", "31.12.2024"], ["soon"]],
  ["INT REFERENCES parent", ["1", "1", "1", "2"], ["3", "99"]],
  ["INT REFERENCES t", ["", "30"], ["31"]],
];
const SCHEMA = [
  "CREATE TABLE parent (id INTEGER PRIMARY KEY)",
  "INSERT INTO parent VALUES (1), (2), (99)",
  `CREATE TABLE t (id INTEGER PRIMARY KEY, ${
    COLUMNS.map(([type], at) => `c${at} ${type}`)
  }, twice AS (id * 2))`,
  "CREATE TABLE log (value)",
  `CREATE TRIGGER checked BEFORE INSERT ON t BEGIN
     SELECT RAISE(IGNORE) WHERE new.c7 = 2 AND new.id <> 30;
     SELECT RAISE(ROLLBACK, 'not 99') WHERE new.c7 = 99;
     INSERT INTO log VALUES (json_array(new.id, new.c2, quote(new.c4)));
   END`,
];

function randomFile(random: SeededRandom): string {
  const rows = Array.from(
    { length: 30 },
    (_, at) => [String(at + 1), ...COLUMNS.map(([, valid]) => random.pick(valid))],
  );
  const column = random.integer(0, COLUMNS.length - 1);
  if (random.chance(0.6)) random.pick(rows)[column + 1] = random.pick(COLUMNS[column]![2]);
  if (random.chance(0.1)) rows[20]![0] = "1";
  return [["id", ...COLUMNS.map((_, at) => `c${at}`)], ...rows].join("\n");
}

/** @param bytes the file's reported size, which selects the path */
async function load(database: ImportDatabase, text: string, bytes: number, options: ImportOptions = {}) {
  const file = { ...memoryFile(text, "t.csv", 65_536), bytes };
  const plan = await inspectFile(file, { header: true, target: await readTable(database, "t", {}) });
  const { rows, notes } = await importRows(database, "t", file, plan, options);
  return { rows, notes };
}

const rowsOf = async (database: Database, sql: string) =>
  (await database.query(sql, [], { rows: "arrays" })).rows;

Deno.test("a direct insert has the same rows, triggers, notes and errors as a staged import", () =>
  ClientCluster.with(1, "CREATE TABLE unused (a)", async ({ client }) => {
    const random = new SeededRandom(1);
    const [direct, staged] = [client.database("direct"), client.database("staged")];
    for (const database of [direct, staged]) await database.batch(SCHEMA);
    const outcomeOf = async (database: Database, text: string, bytes: number, replace: boolean) => [
      await load(database, text, bytes, { replace }).catch((error: Error) => error.message),
      await rowsOf(database, `SELECT id, ${COLUMNS.map((_, at) => `quote(c${at})`)} FROM t`),
      await rowsOf(database, "SELECT * FROM log"),
      await rowsOf(database, "SELECT name FROM sqlite_schema"),
    ];
    const version = async () => Number(await rowsOf(direct, "PRAGMA schema_version"));
    const errors = new Set<unknown>();
    let [successCount, directCount] = [0, 0];
    for (let round = 0; round < 40; round++) {
      const [text, replace] = [randomFile(random), random.chance(0.8)];
      const expected = await outcomeOf(staged, text, 1, replace);
      const before = await version();
      deepStrictEqual(await outcomeOf(direct, text, 1e9, replace), expected, text);
      if (typeof expected[0] === "string") errors.add(expected[0]);
      else [successCount, directCount] = [successCount + 1, directCount + Number(await version() === before)];
    }
    ok(errors.size > 5 && errors.size < 30, [...errors].join("\n"));
    ok(
      [...errors].some((error) => /line \d+: CHECK|line \d+: NOT NULL/.test(String(error))),
      [...errors].join("\n"),
    );
    // A busy machine can make an import give way.
    ok(directCount > successCount / 2, `only ${directCount} of ${successCount} imports were direct`);
  }));

/** Needs three requests. */
const LARGE = `id,text\n${Array.from({ length: 2_500 }, (_, at) => `${at},${"x".repeat(1_000)}\n`).join("")}`;
const TABLE = "CREATE TABLE t (id INTEGER, text TEXT)";

Deno.test("a direct insert that is too slow releases the write lock, and the rows are staged", () =>
  ClientCluster.with(1, TABLE, async ({ client }) => {
    const database = client.database("main");
    const { now } = performance;
    let [extraMs, tables] = [0, 0];
    performance.now = () => now.call(performance) + extraMs;
    try {
      await load(database, LARGE, LARGE.length, {
        onProgress: ({ rows }) => extraMs = Math.max(extraMs, rows > 1_500 ? 5_000 : 0),
        beforeEnd: async () =>
          void (tables =
            (await rowsOf(database, "SELECT 1 FROM sqlite_schema WHERE name LIKE 'importing%'")).length),
      });
    } finally {
      performance.now = now;
    }
    deepStrictEqual(
      [tables, await rowsOf(database, "SELECT count(*), sum(id) FROM t")],
      [1, [[
        2_500,
        3_123_750,
      ]]],
    );
  }));

Deno.test("a direct insert whose commit has an unknown outcome is not repeated", () =>
  ClientCluster.with(1, TABLE, async ({ client }) => {
    const database = client.database("main");
    const losing = replacing<ImportDatabase>(database, {
      async transaction(work, options) {
        await database.transaction(work, options);
        throw new WalraftError({
          code: "timeout",
          message: "no response",
          retry: "with_key",
          mayHaveCommitted: true,
        });
      },
    });
    await rejects(load(losing, "id\n1\n", 1e9), /the rows may have been imported/);
    deepStrictEqual(await rowsOf(database, "SELECT id FROM t"), [[1]]);
  }));

Deno.test("an import inside the user's transaction is never direct", () =>
  ClientCluster.with(1, TABLE, async ({ client }) => {
    const inside = replacing<ImportDatabase>(client.database("main"), {
      isInTransaction: true,
      transaction: () => Promise.reject(new Error("direct")),
    });
    deepStrictEqual((await load(inside, "id\n1\n", 1e9)).rows, 1);
  }));

Deno.test("an error names the right line if the failed statement keeps its earlier rows", () =>
  ClientCluster.with(1, "CREATE TABLE t (id UNIQUE ON CONFLICT FAIL)", async ({ db }) => {
    for (const bytes of [1, 1e9]) await rejects(load(db, "id\n1\n2\n3\n2\n4\n", bytes), /line 5: UNIQUE/);
    deepStrictEqual(await rowsOf(db, "SELECT id FROM t"), []);
  }));

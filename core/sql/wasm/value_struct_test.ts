import assert from "node:assert/strict";
import { bareConnection, execute } from "../../../tests/support/bare_connection.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { ENGINE_NAMES, type EngineStatement, StorageClass, UTF16_ENGINE } from "../engine.ts";
import type { SqliteModule } from "./sqlite_module.ts";
import { checkRowLayout, VALUE_BYTES } from "./value_struct.ts";

const LITERALS = [
  ...["NULL", "0", "-1", "2147483648", "-4294967297", "9007199254740991", "9007199254740992"],
  ...["-9007199254740993", "9223372036854775807", "-9223372036854775808", "-0.0", "3.0", "0.1", "9e999"],
  ...["''", "'12'", "'1.5'", "'plain'", "'é€𝄞'", "'a' || char(0) || 'b'", "CAST(x'61ff' AS TEXT)"],
  ...[
    "x''",
    "x'00ff'",
    "zeroblob(0)",
    "zeroblob(9)",
    "printf('%.9000c', 'x')",
    "json('[1]')",
    "jsonb('[1]')",
  ],
];
const TYPES = ["INTEGER", "REAL", "TEXT", "BLOB", "NUMERIC"];
const COLUMNS = TYPES.map((type) => `"${type}"`);
const ENDINGS = ["", "ORDER BY 1", "GROUP BY 1", `ORDER BY "REAL"`, `WHERE "TEXT" = ?1 OR "REAL" > ?1`];

/** Functions, casts and comparisons leave values with several representations. */
function expression(random: SeededRandom, depth: number): string {
  if (depth === 0) return random.pick(random.pick([LITERALS, COLUMNS, ["?1"]]));
  const inner = (): string => `(${expression(random, random.integer(0, depth - 1))})`;
  return random.pick([
    inner,
    () => `CAST(${inner()} AS ${random.pick(TYPES)})`,
    () => `${inner()} ${random.pick(["||", "+", "*", "<"])} ${inner()}`,
    () => `${random.pick(["coalesce", "nullif", "max", "substr"])}(${inner()}, ${inner()})`,
    () => `${random.pick(["length", "hex", "upper"])}(${inner()})`,
    () => `zeroblob(length(${inner()}) % 5)`,
  ])();
}

type Value = readonly [type: number, value?: unknown];

function throughApi(row: EngineStatement, column: number): Value {
  const type = row.columnType(column);
  if (type === StorageClass.null) return [type];
  if (type === StorageClass.integer) return [type, row.columnInteger(column)];
  if (type === StorageClass.real) return [type, row.columnReal(column)];
  return [type, (type === StorageClass.text ? row.columnText(column) : row.columnBlob(column)).toHex()];
}

function throughSink(row: EngineStatement, column: number): Value {
  const seen: Value[] = [];
  row.writeColumn(column, {
    null: () => seen.push([StorageClass.null]),
    integer: (value) => seen.push([StorageClass.integer, value]),
    real: (value) => seen.push([StorageClass.real, value]),
    text: (bytes) => seen.push([StorageClass.text, bytes.toHex()]),
    blob: (bytes) => seen.push([StorageClass.blob, bytes.toHex()]),
  });
  assert.equal(seen.length, 1);
  return seen[0]!;
}

function rowsOf(statement: EngineStatement, parameter: number | string, read: typeof throughApi): Value[][] {
  if (statement.parameterCount > 0) {
    if (typeof parameter === "number") statement.bindInteger(0, parameter);
    else statement.bindText(0, parameter);
  }
  const rows: Value[][] = [];
  while (statement.step()) {
    rows.push(Array.from({ length: statement.columnCount() }, (_, column) => read(statement, column)));
  }
  statement.reset();
  return rows;
}

const SETUPS = [...ENGINE_NAMES.map((name) => [name, "UTF-8"] as const), [UTF16_ENGINE, "UTF-16le"] as const];

for (const [name, encoding] of SETUPS) {
  Deno.test(`${name}, ${encoding}: writeColumn() gives the same values as SQLite's API`, async () => {
    const random = new SeededRandom(84);
    const connection = await bareConnection(name);
    execute(connection, `PRAGMA encoding = '${encoding}'`);
    execute(connection, `CREATE TABLE t(${TYPES.map((type) => `"${type}" ${type}`).join()})`);
    execute(connection, `CREATE INDEX reals ON t("REAL")`);
    for (const literal of LITERALS) execute(connection, `INSERT INTO t VALUES (${TYPES.map(() => literal)})`);
    for (let round = 0; round < 200; round += 1) {
      const list = Array.from(
        { length: random.integer(1, 6) },
        () => expression(random, random.integer(0, 2)),
      );
      const source = random.chance(0.1)
        ? `UPDATE t SET "REAL" = "REAL" RETURNING ${list}`
        : `SELECT ${list} FROM t ${random.pick(ENDINGS)}`;
      const [expected, actual] = [0, 1].map(() => connection.prepare(source, false).statement!);
      for (const parameter of [7, "8"]) {
        // A changed schema recompiles the statements, which moves their rows.
        if (random.chance(0.1)) execute(connection, `CREATE TABLE t${round}_${parameter}(a)`);
        assert.deepEqual(
          rowsOf(actual!, parameter, throughSink),
          rowsOf(expected!, parameter, throughApi),
          source,
        );
      }
      for (const statement of [expected!, actual!]) statement.finalize();
    }
    connection.close();
  });
}

Deno.test("a build with another layout is rejected", () => {
  const build = (valueBytes: number, integer: number): SqliteModule =>
    ({
      HEAP32: new Int32Array(32).fill(4),
      _sqlite3_column_count: () => 2,
      _sqlite3_column_value: (_: number, column: number) => 8 + column * valueBytes,
      _sqlite3_value_type: () => StorageClass.integer,
      _sqlite3_value_double: () => integer,
    }) as unknown as SqliteModule;
  const stored = 4 * 2 ** 32 + 4;
  checkRowLayout(build(VALUE_BYTES, stored), 0);
  assert.throws(() => checkRowLayout(build(VALUE_BYTES + 8, stored), 0), /unknown layout/);
  assert.throws(() => checkRowLayout(build(VALUE_BYTES, 4), 0), /unknown layout/);
});

/**
 * One table of values, and the script that sends it through a driver.
 *
 * A script has one step per line, with tabs between the action, the SQL and the parameters. The actions are `execute`,
 * `query`, `begin`, `commit` and `rollback`. A value is `KIND:CONTENT`, with text, blobs and the bits of a float in
 * hexadecimal. A program takes the script's path, a URL and a mode, and prints one line per step: `ok`, the query's
 * only value, or `error: MESSAGE`.
 */
import { deepStrictEqual } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { DatabaseSync } from "node:sqlite";
import type { NodeProcess } from "../../cluster/process_cluster.ts";
import { SeededRandom } from "../../support/seeded_random.ts";

export type Value = null | boolean | bigint | number | string | Uint8Array;

export function encode(value: Value): string {
  if (value === null) return "null:";
  if (typeof value === "boolean") return `boolean:${value}`;
  if (typeof value === "bigint") return `integer:${value}`;
  if (typeof value === "number") {
    return `real:${Buffer.from(Float64Array.of(value).buffer).reverse().toString("hex")}`;
  }
  return `${typeof value === "string" ? "text" : "blob"}:${Buffer.from(value).toString("hex")}`;
}

export function decode(text: string): Value {
  const [kind, content = ""] = text.split(":");
  if (kind === "null") return null;
  if (kind === "boolean") return content === "true";
  if (kind === "integer") return BigInt(content);
  const bytes = Buffer.from(content, "hex");
  return kind === "real" ? bytes.readDoubleBE() : kind === "text" ? bytes.toString() : bytes;
}

const random = new SeededRandom(1);

const VALUES: Readonly<Record<string, Value>> = {
  "NULL": null,
  "zero": 0n,
  "2^53 + 1": 2n ** 53n + 1n,
  "the largest integer": 2n ** 63n - 1n,
  "the smallest integer": -(2n ** 63n),
  "a whole float": 1,
  "negative zero": -0,
  "a fraction": 0.1 + 0.2,
  "1e20": 1e20,
  "the largest float": Number.MAX_VALUE,
  "the smallest float": Number.MIN_VALUE,
  "empty text": "",
  "text with NUL": "a\0b",
  "text with line separators": "a\u2028b\u0085c\nd\r\x1c",
  "text with quotes": `'"\\ %s ? 😀`,
  "text with a byte order mark": "\ufeffa",
  "text like a blob": '{"type":"blob","base64":"/w=="}',
  "long text": "é€😀".repeat(20_000),
  ...Object.fromEntries(
    [0, 1, 2, 3, 16, 32, 200_000].map((length) => [`${length} bytes`, random.bytes(length)]),
  ),
  "bytes like text": new TextEncoder().encode("text"),
};

/** Booleans are a type of their own only for MySQL's drivers. */
const BOOLEANS: Readonly<Record<string, Value>> = { true: true, false: false };

/** A DOUBLE's negative zero is read as zero. The manual lists that difference. */
const STORED_FOR_MYSQL: Readonly<Record<string, Value>> = { true: 1n, false: 0n, "negative zero": 0 };

/** Each value goes into the column that is named after its kind. SQLite's columns have no affinity. */
const TABLES = {
  sqlite: "CREATE TABLE v (id INTEGER PRIMARY KEY, `null`, `integer`, `real`, `text`, `blob`, `boolean`)",
  mysql:
    "CREATE TABLE v (id INT PRIMARY KEY, `null` INT, `integer` BIGINT, `real` DOUBLE, `text` LONGTEXT, " +
    "`blob` LONGBLOB, `boolean` BOOLEAN)",
};

export interface Driver {
  readonly dialect: keyof typeof TABLES;
  /** Returns the output of the script at this path. */
  run(path: string): Promise<string>;
  /** What the driver itself stores instead of a value, by the value's name. Its original server gets the same. */
  readonly stores?: Readonly<Record<string, Value>>;
  /** The names of the values that the driver cannot send or read. */
  readonly omits?: readonly string[];
  /** The driver's own type for a value that it reads. */
  readonly returns?: (value: Value) => Value;
  /** Set for an embedded replica, which needs an existing database. */
  readonly isReplica?: boolean;
}

interface Step {
  readonly label: string;
  readonly line: string;
  readonly expected: string | RegExp;
}

function step(
  action: string,
  sql: string,
  expected: string | RegExp = "ok",
  label = sql,
  ...values: Value[]
): Step {
  return { label, line: [action, sql, ...values.map(encode)].join("\t"), expected };
}

interface Row {
  readonly id: number;
  readonly name: string;
  readonly column: string;
  readonly sent: Value;
  readonly stored: Value;
}

function rowsOf({ dialect, stores, omits = [] }: Driver, firstId: number): Row[] {
  const values = Object.entries({ ...VALUES, ...dialect === "mysql" && BOOLEANS });
  const changed: Readonly<Record<string, Value>> = { ...dialect === "mysql" && STORED_FOR_MYSQL, ...stores };
  return values.filter(([name]) => !omits.includes(name)).map(([name, sent], at) => {
    const stored = changed[name] ?? sent;
    return { id: firstId + at, name, column: `\`${encode(sent).split(":")[0]}\``, sent, stored };
  });
}

function roundTrip({ id, name, column, sent, stored }: Row, { returns = (same) => same }: Driver): Step[] {
  const read = returns(typeof sent === "boolean" ? sent : stored);
  return [
    step("execute", `INSERT INTO v (id, ${column}) VALUES (${id}, ?)`, "ok", `store ${name}`, sent),
    step("query", `SELECT ${column} FROM v WHERE id = ${id}`, encode(read), `read ${name}`),
  ];
}

/** After the driver's rollback, the connection must read and write again. MySQL has no `OR ROLLBACK`. */
function abortedTransaction({ dialect, returns = (same) => same }: Driver): Step[] {
  const insert = "INSERT INTO v (id, `text`) VALUES (-1, 'aborted')";
  return [
    step("begin", "BEGIN"),
    step("execute", insert),
    step(
      "execute",
      dialect === "mysql" ? insert : insert.replace("INSERT", "INSERT OR ROLLBACK"),
      /UNIQUE|Duplicate/,
    ),
    // As with SQLite, a driver may report that no transaction is active.
    step("rollback", "ROLLBACK", /^ok$|no transaction is active|closed/i),
    step("query", "SELECT count(*) FROM v WHERE id < 0", encode(returns(0n))),
  ];
}

/** Shortens a long value, but keeps what tells two of them apart. */
function shown(text: string): string {
  return text.length < 300
    ? text
    : `${text.slice(0, 60)}… ${createHash("sha256").update(text).digest("hex")}`;
}

/** Runs a first start, every value, an aborted transaction, and every value in a transaction. */
export async function checkDriver(node: NodeProcess, database: string, driver: Driver): Promise<void> {
  if (driver.dialect === "mysql" || driver.isReplica) {
    await node.request("POST", "/v1/databases", { name: database });
  }
  const [alone, inTransaction] = [rowsOf(driver, 1), rowsOf(driver, 101)];
  const steps = [
    step("query", "SELECT count(*) FROM v", /no such table: v/),
    step("execute", TABLES[driver.dialect]),
    ...alone.flatMap((row) => roundTrip(row, driver)),
    ...abortedTransaction(driver),
    step("begin", "BEGIN"),
    ...inTransaction.flatMap((row) => roundTrip(row, driver)),
    step("commit", "COMMIT"),
  ];
  const path = `${node.dataDirectory}-${database}`;
  await Deno.writeTextFile(`${path}.txt`, steps.map(({ line }) => line).join("\n"));
  const output = (await driver.run(`${path}.txt`)).split("\n");
  const wrong = steps.flatMap(({ label, expected }, at) => {
    const actual = output[at] ?? "nothing";
    const isRight = typeof expected === "string" ? actual === expected : expected.test(actual);
    return isRight ? [] : [`${label}: expected ${shown(`${expected}`)}, got ${shown(actual)}`];
  });

  // Native SQLite reads the file, so that an error in writing cannot hide one in reading.
  await Deno.writeFile(`${path}.db`, await node.backup(database));
  using file = new DatabaseSync(`${path}.db`, { readOnly: true, readBigInts: true });
  for (const { id, name, column, stored } of [...alone, ...inTransaction]) {
    const sql = `SELECT ${column} AS value, hex(${column}) AS hex FROM v WHERE id = ${id}`;
    const { value = "no row", hex } = file.prepare(sql).get() ?? {};
    // The file keeps the sign of zero only for the MySQL drivers that send a float.
    const kept = driver.dialect === "mysql" && value === 0 ? 0 : value;
    const actual = typeof kept === "string" ? `text:${`${hex}`.toLowerCase()}` : encode(kept);
    if (actual !== encode(stored)) {
      wrong.push(`stored ${name}: expected ${shown(encode(stored))}, got ${shown(actual)}`);
    }
  }
  deepStrictEqual(wrong, []);
}

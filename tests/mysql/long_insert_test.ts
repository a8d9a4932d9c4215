/** Compares long INSERT statements of literals with the same values in parentheses, which take the ordinary path. */
import { deepStrictEqual, ok, throws } from "node:assert/strict";
import { LIMITS } from "../../core/base/limits.ts";
import { readStatement } from "../../net/protocols/mysql/sql/grammar/statement.ts";
import { LiteralRow } from "../../net/protocols/mysql/sql/grammar/literal_rows.ts";
import { MysqlTokens } from "../../net/protocols/mysql/sql/mysql_tokens.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import type { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

/** Each column's type, values that fit, and values that do not. */
const COLUMNS: readonly (readonly [type: string, valid: readonly string[], invalid: readonly string[]])[] = [
  [
    "TINYINT NOT NULL DEFAULT 7 CHECK (c0 <> 13)",
    ["1", "-128", "+5", "TRUE", "'3'", "2.5"],
    ["128", "13", "NULL", "'x'"],
  ],
  ["BIGINT UNSIGNED", ["9223372036854775807", "0", "0x10"], ["-1", "18446744073709551615"]],
  ["DECIMAL(8,2)", ["4.35", "-0.005", ".5", "'1e2'"], ["1000000", "'1,5'"]],
  ["DOUBLE", ["1e-5", "-2.5E+3", "7"], ["'1x'", "1e", "1 2"]],
  [
    "VARCHAR(6)",
    ["'é''\\''", '"a\\0\\n"', "'),('", "'a' 'b'", "12", "/* ) */ '😀'", "/*!50000 'v' */"],
    ["'too long'", "0xff"],
  ],
  ["VARBINARY(3)", ["0x00ff", "x''", "_binary 'a\\\\'", "'é'"], ["0x01020304"]],
  ["DATETIME(3)", ["'2026-01-31 03:04:05.0006'", "20260102"], ["'2026-02-30'", "'0000-00-00'"]],
  ["TIMESTAMP NULL", ["'2026-01-02 03:04:05'"], ["'1969-01-01'"]],
  ["DATE", ["'2026-1-2'"], ["'soon'"]],
  ["TIME", ["'-100:00:00'", "1234"], ["'10:61'"]],
  ["YEAR", ["26", "'1999'"], ["1800"]],
  ["BIT(4)", ["b'101'", "3"], ["16"]],
  ["ENUM('a', 'b')", ["'B'", "1"], ["'c'"]],
  ["SET('a', 'b')", ["'b,a'", "''"], ["'c'"]],
  ["JSON", [`'{"b":1,"a":[1.50]}'`], ["'{'", "5"]],
  [
    "INT, FOREIGN KEY (c15) REFERENCES parent (id)",
    ["1", "1 + 0", "DEFAULT", ...Array(60).fill("1")],
    ["2", "99"],
  ],
];
const SCHEMA = [
  "CREATE TABLE parent (id INT PRIMARY KEY)",
  "INSERT INTO parent VALUES (1), (99)",
  `CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(9) UNIQUE, ${
    COLUMNS.map(([type], at) => `c${at} ${type}`).join(", ")
  }, twice INT AS (c0 * 2))`,
  "CREATE TABLE log (id INT, price DECIMAL(8,2))",
  "CREATE TRIGGER logged AFTER INSERT ON t FOR EACH ROW BEGIN INSERT INTO log VALUES (NEW.id, NEW.c2); " +
  "IF NEW.c15 = 99 THEN SIGNAL SQLSTATE '45000'; END IF; END",
];
const ROWS = 45;

function rowsOf(random: SeededRandom): string[][] {
  const rows = Array.from({ length: ROWS }, (_, at) => [
    random.pick(["NULL", String(1_000 * (at + 1))]),
    `'é${at}'`,
    ...COLUMNS.map(([, valid], column) => column > 0 && random.chance(0.1) ? "NULL" : random.pick(valid)),
  ]);
  // The first rows keep their tokens, so the fault is in a later one.
  const row = rows[random.integer(ROWS - 10, ROWS - 1)]!;
  const column = random.integer(0, COLUMNS.length - 1);
  random.pick([
    () => {},
    () => row.pop(),
    () => row[1] = random.pick(["'é0'", "'É0'"]),
    ...Array(4).fill(() => row[column + 2] = random.pick(COLUMNS[column]![2])),
  ])();
  return rows;
}

async function outcomeOf(client: PacketClient, database: string, sql: string): Promise<readonly unknown[]> {
  await client.run(`USE ${database}`, "DELETE FROM t", "DELETE FROM log");
  const outcome: unknown[] = [await client.query(sql)];
  for (const query of ["SHOW WARNINGS", "SELECT *, HEX(c5) FROM t", "SELECT * FROM log"]) {
    outcome.push(await client.rows(query));
  }
  return JSON.parse(JSON.stringify(outcome).replaceAll(`\`${database}\``, ""));
}

Deno.test("a long INSERT of literals has the same rows, triggers, warnings and errors as any other", () =>
  withClient(async (client) => {
    const random = new SeededRandom(1);
    for (const name of ["literal", "plain"]) {
      await client.run(`CREATE DATABASE ${name}`, `USE ${name}`, ...SCHEMA);
    }
    const errors = new Set<number | undefined>();
    for (let round = 0; round < Number(Deno.env.get("INSERT_ROUNDS") ?? 40); round++) {
      const rows = rowsOf(random);
      const verb = random.pick(["INSERT", "INSERT", "INSERT IGNORE", "REPLACE"]);
      const end = verb === "INSERT" && random.chance(0.3) ? " ON DUPLICATE KEY UPDATE c0 = VALUES(c0)" : "";
      const [literal, plain] = [
        rows,
        rows.map((row) => row.map((value) => value === "DEFAULT" ? value : `(${value})`)),
      ]
        .map((own) => `${verb} INTO t VALUES ${own.map((row) => `(${row})`)}${end}`) as [string, string];
      await client.run(
        `SET sql_mode = ${random.pick(["DEFAULT", "''"])}, time_zone = '+0${random.integer(0, 1)}:00'`,
      );
      const expected = await outcomeOf(client, "plain", plain);
      deepStrictEqual(await outcomeOf(client, "literal", literal), expected, literal);
      errors.add((expected[0] as { error?: number }).error);
    }
    ok(errors.has(undefined) && errors.size > 5, [...errors].join());
  }));

Deno.test("only the literal rows of a long INSERT drop their tokens, and they read the same ones again", () => {
  const rest = `INTO t VALUES ${
    "(1), ".repeat(300)
  }(-1, 'a', 0x00), (a), ((1)), (?), /*!50000 (1 */ , NULL), (DEFAULT)`;
  const [dropped, kept] = ["INSERT", "SELECT"]
    .map((verb) =>
      readStatement(new MysqlTokens(`${verb} ${rest}`), true).tokens.filter(({ kind }) => kind === "group")
    );
  deepStrictEqual(dropped!.map(({ inner }) => inner), kept!.map(({ inner }) => inner));
  deepStrictEqual(
    [dropped![0], ...dropped!.slice(-6), kept!.at(-6)].map((row) => row instanceof LiteralRow),
    [false, true, false, false, false, true, false, false],
  );
});

const PLAIN_VALUES = [
  "1",
  "-2.50",
  "NULL",
  "''",
  "'a''),('",
  String.raw`'\\'`,
  String.raw`'\',\n'`,
  " 7",
  "'\xe9\n'",
];
const OTHER_PARTS = [
  "'",
  "\\",
  "(",
  ")",
  ",",
  ";",
  "-",
  "--",
  "/*",
  "*/",
  ".",
  "e5",
  "x",
  "?",
  " ",
  "9".repeat(300),
];

Deno.test("skipping a row of plain literals gives the same tokens and errors as reading it", () => {
  const random = new SeededRandom(1);
  const valueOf = (): string =>
    random.pick(PLAIN_VALUES) + (random.chance(0.1) ? random.pick(OTHER_PARTS) : "");
  const outcomeOf = (sql: string): unknown => {
    try {
      return readStatement(new MysqlTokens(sql), false).tokens.slice(500)
        .map(({ kind, text, gap, start, end, inner }) => ({ kind, text, gap, start, end, inner }));
    } catch (error) {
      return String(error);
    }
  };
  for (let round = 0; round < 1_000; round++) {
    const rows = Array.from(
      { length: 3 },
      () => `(${Array.from({ length: random.integer(0, 3) }, valueOf)})`,
    );
    const rest = `INTO t VALUES ${"(1),".repeat(250)}${rows}`;
    deepStrictEqual(outcomeOf(`INSERT ${rest}`), outcomeOf(`SELECT ${rest}`), rows.join());
  }
});

Deno.test("skipped rows count toward a statement's token limit", () => {
  const read = (rows: number) =>
    readStatement(new MysqlTokens(`INSERT t VALUES ${"(1, -1),".repeat(rows)}`), false);
  const rowsMax = Math.floor((LIMITS.requestValuesMax - 3) / 7);
  read(rowsMax);
  throws(() => read(rowsMax + 1));
});

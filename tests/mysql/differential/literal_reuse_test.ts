/**
 * Runs seeded statements in two identical databases, with and without the reuse of translations. A leading comment
 * prevents the reuse.
 */
import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { LiteralStatements } from "../../../net/protocols/mysql/session/literal_statements.ts";
import { valuesOf, withValues } from "../../../net/protocols/mysql/sql/parameter_sources.ts";
import { Script } from "../../../net/protocols/mysql/sql/script.ts";
import { blob, toBinary } from "../../../net/protocols/mysql/sql/literals.ts";
import type { ServerFacts, Translated } from "../../../net/protocols/mysql/sql/translate.ts";
import { KnownTables } from "../../../net/protocols/mysql/tables/known_tables.ts";
import { AS_ROWS, toRows } from "../../../core/base/settings.ts";
import type { SqlParameter, SqlValue } from "../../../core/sql/values.ts";
import type { WireNode } from "../../dqlite/wire_node.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import { PacketClient } from "../packet_client.ts";
import { withServer } from "../with_server.ts";

/** For a longer search, set REUSE_SEEDS. */
const SEEDS = Number(Deno.env.get("REUSE_SEEDS") ?? 1);
const STEPS = 300;

const INTEGERS = ["0", "1", "2", "3", "5", "7", "12", "100", "'4'", "'1'"];
const DECIMALS = ["0.00", "1.0", "2.5", "12.34", "0.1", "3", "7", "-4.25"];
const STRINGS = ["'a'", "'A'", "'b'", "'ab '", "''", "'it''s'", "'\\'?\\n'", "'1'", "'12'", "'é'", "'É'"];
const DATES = ["'2026-01-02'", "'2026-01-02 03:04:05'", "'2026-03-01 00:00:00.5'", "'2025-12-31'"];
/** Values that any column can receive. */
const UNUSUAL = [
  ...["-1", "-0", "-0.0", "-7", "007", "255", "256", "2147483647", "2147483648", "1e2", "2.", ".5", "0x41"],
  ...["9007199254740993", "999999999999999999", "9223372036854775807", "18446744073709551616", "20260102"],
  ...["1.005", "0.000000001", "123456789012.34", "0.12345678901234567", "NULL", "TRUE", "DEFAULT", "?"],
  ...["'0'", "'-0'", "' 5'", "'5x'", "'2.50'", "'1e400'", "'2026-02-30'", "'0000-00-00'", "'2026-00-01'"],
  ...["'2026-1-2'", "'25:00:00'", "'\\0'", "'a' 'b'", '"a"', "x'41'", "'😀'", "'LIMIT 5'", "'a", "'`'"],
  ...[`'${"long".repeat(20)}'`, "5 -- 6", "5 /* 'x' */", "'\\\\'", "'{'", "5; SELECT 2"],
];
/** Each column's definition and usual values. */
const COLUMNS: Readonly<Record<string, readonly [definition: string, values: readonly string[]]>> = {
  id: ["BIGINT PRIMARY KEY AUTO_INCREMENT", INTEGERS],
  a: ["INT NOT NULL DEFAULT 3", INTEGERS],
  b: ["INT", INTEGERS],
  tiny: ["TINYINT UNSIGNED DEFAULT 2", INTEGERS],
  big: ["BIGINT DEFAULT 5", INTEGERS],
  parent: ["INT", INTEGERS],
  price: ["DECIMAL(6, 2) DEFAULT 2.5", DECIMALS],
  ratio: ["DOUBLE DEFAULT 0.1", DECIMALS],
  rough: ["FLOAT", DECIMALS],
  name: ["VARCHAR(5) DEFAULT 'a'", STRINGS],
  code: ["CHAR(3)", STRINGS],
  exact: ["VARCHAR(100) COLLATE utf8mb4_bin", STRINGS],
  choice: ["ENUM('a', 'b', '12')", STRINGS],
  bytes: ["VARBINARY(4)", STRINGS],
  day: ["DATE DEFAULT '2026-01-02'", DATES],
  at: ["DATETIME(1)", DATES],
  stamp: ["TIMESTAMP NULL", DATES],
  span: ["TIME", ["'03:04:05'", "'03:04:05.6'"]],
  document: ["JSON", [`'{"b": 1.0, "a": []}'`, "'[1]'", "'1.0'"]],
};
const SETUP = [
  "CREATE TABLE p (id INT PRIMARY KEY, label VARCHAR(3))",
  "INSERT INTO p (id) VALUES (0), (1), (2), (3), (4), (5)",
  `CREATE TABLE t (${Object.entries(COLUMNS).map(([name, [definition]]) => `${name} ${definition}`)},
    KEY (a, b), KEY (b), KEY (name), KEY (day), KEY (stamp), KEY (price), UNIQUE (code), CHECK (b <> 100),
    FOREIGN KEY (parent) REFERENCES p (id))`,
  `INSERT INTO t (a, b) VALUES ${Array.from({ length: 30 }, (_, at) => `(${at % 3}, ${at % 8})`)}`,
];
/** Changes that a kept translation must follow. */
const CHANGES = [
  ...["''", "DEFAULT", "'TRADITIONAL'", "'NO_AUTO_VALUE_ON_ZERO'"].map((mode) => `SET sql_mode = ${mode}`),
  ...["SET time_zone = '+02:00'", "SET time_zone = DEFAULT", "SET sql_select_limit = 9"],
  ...["SET NAMES utf8mb4 COLLATE utf8mb4_bin", "SET character_set_connection = latin1", "SET NAMES utf8mb4"],
  ...["BEGIN", "ROLLBACK", "COMMIT", "ANALYZE TABLE t", "CREATE INDEX twice ON t ((b * 2))"],
  ...["ALTER TABLE t MODIFY big VARCHAR(30)", "ALTER TABLE t MODIFY tiny INT"],
  "CREATE TRIGGER copy BEFORE UPDATE ON t FOR EACH ROW SET NEW.exact = CONCAT(NEW.price, NEW.ratio)",
];

/** Returns a function that generates statements of one shape. */
function shapeOf(random: SeededRandom): () => string {
  const names = (count: number): string[] =>
    Array.from({ length: random.integer(1, count) }, () => random.pick(Object.keys(COLUMNS)));
  // A column name in braces stands for one of its values.
  const test = (name: string): string =>
    `${name} ${
      random.pick(["= $", "= $", "=$", "<> $", "> $", "<= $", "IN ($)", "IN ($, $, $)", "BETWEEN $ AND $"])
        .replaceAll("$", `{${name}}`)
    }`;
  const where = `WHERE ${
    [random.pick(["id", "a", "b", "name"]), ...names(2).slice(1)].map(test).join(" AND ")
  }`;
  const order = random.pick(["", "", " ORDER BY b DESC", " ORDER BY id LIMIT 2", " LIMIT 1"]);
  const set = names(2).map((name) =>
    `${name} = ${random.pick(["", "", `${name} + `, `${name} -`, ""])}{${name}}`
  );
  const inserted = names(4);
  const row = `(${inserted.map((name) => `{${name}}`).join(", ")})`;
  const shape = random.pick([
    `SELECT ${
      random.pick(["*", "1 AS one", "COUNT(*), SUM(price)", "`t`.`id` AS n"])
    } FROM t ${where}${order}`,
    `SELECT id FROM t WHERE ${names(3).map(test).join(" AND ")}${order}`,
    `UPDATE t SET ${set.join(", ")} ${where}${order}`,
    `UPDATE t SET ${set.join(", ")} WHERE id > {id} LIMIT 3`,
    `DELETE FROM t ${where} LIMIT 1`,
    `INSERT INTO t (${inserted}) VALUES ${random.pick([row, row, `${row}, ${row}`])}`,
    `INSERT INTO ${random.pick(["p VALUES ({id}, {code})", `\`t\` (${inserted}) VALUES ${row};`])}`,
  ]);
  return () =>
    shape.replace(/\{(\w+)\}/g, (_, name) => random.pick(random.chance(0.85) ? COLUMNS[name]![1] : UNUSUAL));
}

async function connect(port: number, database: string): Promise<PacketClient> {
  const client = await PacketClient.connect(port);
  strictEqual(await client.logIn("anyone"), 0);
  await client.run(`CREATE DATABASE ${database}`, `USE ${database}`, ...SETUP);
  return client;
}

/** Returns everything that the client can observe about a statement, without the database's name. */
async function outcomeOf(client: PacketClient, sql: string): Promise<string> {
  const outcome = [await client.query(sql), await client.query("SHOW WARNINGS")];
  if (!sql.includes("SELECT")) {
    outcome.push(
      await client.query("SELECT LAST_INSERT_ID(), t.*, typeof(price), typeof(ratio) FROM t LIMIT 999"),
    );
  }
  return JSON.stringify(outcome).replace(/(?:reused|plain)_\d+/g, "");
}

Deno.test("a reused translation gives the same rows, columns, errors and warnings", async () => {
  await withServer(undefined, async (port) => {
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const random = new SeededRandom(seed);
      const [reused, plain] = [await connect(port, `reused_${seed}`), await connect(port, `plain_${seed}`)];
      const shapes = Array.from({ length: 40 }, () => shapeOf(random));
      for (let step = 0; step < STEPS; step += 1) {
        const sql = random.chance(0.93) ? random.pick(shapes)() : random.pick(CHANGES);
        const [actual, expected] = await Promise.all([
          outcomeOf(reused, sql),
          outcomeOf(plain, `/**/${sql}`),
        ]);
        strictEqual(
          actual,
          expected,
          `seed ${seed}, step ${step}: ${sql}\n${actual.slice(0, 600)}\n${expected.slice(0, 600)}`,
        );
      }
      reused.close();
      plain.close();
    }
  });
});

/** Translates statements for the database `shop`, with and without reuse. */
function translatorOf(node: WireNode["node"], variables: Map<string, string>) {
  const tables = new KnownTables(node);
  const facts: ServerFacts = {
    database: "shop",
    countsFound: false,
    variable: (name) => variables.get(name),
    fact: () => undefined,
    own: () => null,
    lock: () => null,
    table: (database, name) => tables.get(database, name),
  };
  const statements = new LiteralStatements(facts);
  const bound = (statement: Translated, values: readonly SqlValue[]): Bound => ({
    sql: statement.text,
    parameters: valuesOf(statement.sources, values, facts),
    warnings: statement.warnings,
  });
  return {
    async reused(sql: string): Promise<Bound | undefined> {
      const found = await tables.withTables(() => statements.translate(toBinary(sql)));
      return found && bound(found.plan.statement, found.values);
    },
    async plain(sql: string): Promise<Bound> {
      return bound(await tables.withTables(() => new Script(toBinary(sql), facts).next()!), []);
    },
  };
}

interface Bound extends Pick<Translated, "warnings"> {
  readonly sql: string;
  readonly parameters: readonly SqlParameter[];
}

/** Returns the SQL with its parameters as literals, and each number in its shortest form without parentheses. */
function inlined({ sql, parameters }: Bound): string {
  return sql.replace(/\?(\d+)/g, (_, number) => {
    const value = parameters[number - 1];
    return value instanceof Uint8Array ? blob(value) : withValues("?1", [value!]);
  }).replace(/'[^']*'|\d+\.\d+/g, (part) => part.startsWith("'") ? part : String(Number(part)))
    .replace(/\(*(-[\d.]+)\)*/g, "$1");
}

Deno.test("a reused translation with its values is the SQL of an ordinary translation", async () => {
  await withServer(undefined, async (port, _access, _events, node) => {
    (await connect(port, "shop")).close();
    const variables = new Map<string, string>();
    const { reused, plain } = translatorOf(node, variables);
    const statements = Object.entries(COLUMNS).flatMap(([name, [, usual]]) =>
      [...usual, ...UNUSUAL].flatMap((value) => [
        `SELECT * FROM t WHERE ${name} = ${value}`,
        `DELETE FROM t WHERE ${name} BETWEEN ${usual[2] ?? usual[0]} AND ${value}`,
        `UPDATE t SET ${name} = ${value} WHERE id = 5`,
        `UPDATE t SET ${name} = ${name} + ${value} WHERE id = 5`,
        `INSERT INTO t (${name}) VALUES (${value})`,
      ])
    );
    for (
      const [name, value] of [
        ["sql_mode", "TRADITIONAL"],
        ["sql_mode", ""],
        ["time_zone", "Europe/Berlin"],
        ["character_set_connection", "latin1"],
      ] as const
    ) {
      variables.set(name, value);
      let reusedCount = 0;
      for (const sql of statements) {
        const actual = await reused(sql);
        if (actual === undefined) continue;
        reusedCount += 1;
        const expected = await plain(sql);
        deepStrictEqual([sql, inlined(actual), actual.warnings], [sql, inlined(expected), expected.warnings]);
      }
      ok(reusedCount > statements.length / 10, `Only ${reusedCount} statements were reused`);
    }
  });
});

Deno.test("statements that differ in their literals share one translation, which has the same plan", async () => {
  await withServer(undefined, async (port, _access, _events, node) => {
    const client = await connect(port, "shop");
    const { reused, plain } = translatorOf(node, new Map([["sql_mode", "STRICT_TRANS_TABLES"]]));
    const request = { ...AS_ROWS, database: "shop", timeoutMs: 10_000 };
    const planOf = async ({ sql, parameters }: Bound): Promise<unknown> => {
      const { fields } = await node.query({
        ...request,
        sql: `EXPLAIN QUERY PLAN ${sql}`,
        parameters,
        level: "linearizable",
      });
      // The first two columns are addresses in the bytecode.
      return toRows<SqlValue[]>(fields.bytes).map((step) => step.slice(2));
    };
    for (
      const shape of [
        "SELECT id, price FROM t WHERE id IN (#, 20, 30) ORDER BY id",
        "UPDATE t SET a = a - # WHERE id = 1# AND a > 0",
        "INSERT INTO t (id, name, price, at) VALUES (#, 'é#', #.50, '2026-01-0#')",
        "DELETE FROM shop.t WHERE name = 'a#' AND day < '2026-01-0#'",
      ]
    ) {
      const [first, second] = [
        await reused(shape.replaceAll("#", "2")),
        await reused(shape.replaceAll("#", "9")),
      ];
      ok(first !== undefined && first.sql === second?.sql, shape);
    }

    // The planner's estimate for an unindexed column decides whether sorting is cheaper than an ordered scan.
    await client.run(
      "CREATE TABLE s (id INT PRIMARY KEY AUTO_INCREMENT, a INT, b INT, c INT, d VARCHAR(200), KEY (a, b))",
    );
    const sorted = ["0", "1", "-1", "'1'", "5"].map((value) =>
      `SELECT * FROM s WHERE c = ${value} ORDER BY a LIMIT 2`
    );
    const random = new SeededRandom(7);
    for (const before of ["DO 1", "ANALYZE TABLE t"]) {
      await client.run(before);
      for (const sql of [...sorted, ...Array.from({ length: STEPS * SEEDS }, () => shapeOf(random)())]) {
        const actual = await reused(sql);
        if (actual !== undefined) deepStrictEqual(await planOf(actual), await planOf(await plain(sql)), sql);
      }
    }

    const partial = { sql: "CREATE INDEX partial ON t (big) WHERE b = 7", parameters: [] };
    await node.write({ ...request, kind: "execute", statements: [partial] });
    strictEqual(await reused("SELECT * FROM t WHERE b = 7 AND big = 5"), undefined);
    client.close();
  });
});

/** Evaluates generated expressions in a view, trigger, generated column and check, and compares each row with MySQL's. */
import { SeededRandom } from "../../support/seeded_random.ts";
import type { Result } from "../packet_client.ts";
import type { Connection } from "./servers.ts";
import { render, StatementGenerator } from "./statement.ts";
import { createSql, generateTable, type Table } from "./tables.ts";
import { describe } from "./verdict.ts";

const IDS = [1, 2, 3, 4, 5];
const ROUND_EXPRESSIONS = 40;
const REFUSAL = /trigger, check or generated column|is not supported/;
/** Invalid literals are a documented corner case. */
const MALFORMED = /'(?:2026-(?:13|00|02-30)|0000|10:61)/;
/** The column types that receive each kind of expression. */
const TARGETS: Readonly<Record<string, readonly string[]>> = {
  int: ["BIGINT", "SMALLINT UNSIGNED"],
  dec: ["DECIMAL(14,4)", "DECIMAL(6,2)", "INT"],
  dbl: ["DOUBLE", "DECIMAL(10,2)", "INT"],
  text: ["TEXT", "VARCHAR(4)", "CHAR(40)"],
  bin: ["BLOB"],
  date: ["DATE"],
  datetime: ["DATETIME", "DATETIME(6)"],
  time: ["TIME"],
  bool: ["INT"],
};

/** The statements that define an object, and those that evaluate it for one row. The last one returns the value. */
interface Placement {
  readonly setup: readonly string[];
  row(id: number): readonly string[];
}

function placementsOf(table: Table, sql: string, type: string): Readonly<Record<string, Placement>> {
  const names = table.columns.map(({ name }) => name).join(", ");
  const own = sql.replaceAll(/\bt\./g, "");
  const copy = (definition: string, result: string): Placement => ({
    setup: ["DROP TABLE IF EXISTS p", createSql({ ...table, name: "p", keys: [definition] })],
    row: (id) => [
      `INSERT INTO p (${names}) SELECT ${names} FROM t WHERE id = ${id}`,
      `SELECT ${result} FROM p WHERE id = ${id}`,
    ],
  });
  return {
    view: {
      setup: [`CREATE OR REPLACE VIEW w AS SELECT id, ${sql} AS v FROM t`],
      row: (id) => [`SELECT v FROM w WHERE id = ${id}`],
    },
    trigger: {
      setup: [
        "DROP TABLE IF EXISTS p, q",
        "CREATE TABLE p (k INT)",
        `CREATE TABLE q (k INT, v ${type})`,
        `CREATE TRIGGER g AFTER INSERT ON p FOR EACH ROW INSERT INTO q SELECT id, ${sql} FROM t WHERE id = NEW.k`,
      ],
      row: (id) => [`INSERT INTO p VALUES (${id})`, `SELECT v FROM q WHERE k = ${id}`],
    },
    "generated column": copy(`v ${type} AS (${own}) STORED`, "v"),
    check: copy(`CHECK (${type === "INT" ? `(${own}) <> 0` : `(${own}) IS NOT NULL`})`, "id"),
  };
}

/** Returns the first error, or else the last result. */
async function resultOf(server: Connection, statements: readonly string[]): Promise<Result> {
  let result: Result | undefined;
  for (const sql of statements) if ("error" in (result = await server.query(sql))) break;
  return result!;
}

function agree(expected: Result, actual: Result): boolean {
  if (!("rows" in expected && "rows" in actual)) return "error" in expected && "error" in actual;
  // A schema prints JSON without spaces.
  const compact = ({ rows }: typeof expected): string => JSON.stringify(rows).replace(/([,:]) /g, "$1");
  return compact(expected) === compact(actual);
}

/** Fills both servers with the same random rows, and returns the table `t`. */
async function filled(random: SeededRandom, servers: readonly Connection[]): Promise<Table> {
  const tables = (["u", "t"] as const).map((name) => ({ ...generateTable(random, name), triggers: [] }))
    .map((table) => ({ ...table, keys: table.keys.filter((key) => key.startsWith("KEY")) }));
  const generator = new StatementGenerator(random, tables[1]!);
  const rows = tables.flatMap((table) => IDS.map((id) => render(generator.fill(table, id).tree)));
  for (const server of servers) {
    await server.run("DROP TABLE IF EXISTS t, u", ...tables.map(createSql));
    for (const sql of rows) await server.query(sql);
  }
  return tables[1]!;
}

/** Yields a verdict for each row of each placement. The tables `t` and `u` are replaced. */
export async function* comparePlacements(
  walraft: Connection,
  mysql: Connection,
  seed: number,
  expressions: number,
): AsyncIterable<readonly [verdict: "equal" | "unsupported" | "failed", reason: string]> {
  const random = new SeededRandom(seed);
  const both = (statements: readonly string[]): Promise<[Result, Result]> =>
    Promise.all([resultOf(mysql, statements), resultOf(walraft, statements)]);
  let table: Table | undefined;
  for (let at = 0; at < expressions; at++) {
    if (at % ROUND_EXPRESSIONS === 0) table = await filled(random, [mysql, walraft]);
    const kind = random.pick([...Object.keys(TARGETS), "bool", "bool", "dec", "dec", "int", "text"]);
    const sql = render(new StatementGenerator(random, table!).expression(kind));
    const type = random.pick(TARGETS[kind]!);
    if (MALFORMED.test(sql)) continue;
    // The other modes examine the differences in a plain query.
    const [plain, own] = await both([`SELECT ${sql} FROM t ORDER BY id`]);
    if ("error" in plain || !agree(plain, own)) continue;
    for (const [place, { setup, row }] of Object.entries(placementsOf(table!, sql, type))) {
      const created = await resultOf(walraft, setup);
      if ("error" in created) yield ["unsupported", `the definition of a ${place}`];
      if ("error" in created || "error" in await resultOf(mysql, setup)) continue;
      for (const id of IDS) {
        const [expected, actual] = await both(row(id));
        if (agree(expected, actual)) yield ["equal", ""];
        else if ("error" in actual && REFUSAL.test(actual.message)) yield ["unsupported", actual.message];
        else {
          const used = table!.columns.filter(({ name }) => new RegExp(`\\b${name}\\b`).test(sql));
          const values = await mysql.query(
            `SELECT ${["id", ...used.map(({ name }) => name)]} FROM t WHERE id = ${id}`,
          );
          yield [
            "failed",
            `${place} of type ${type}: ${sql}\n  -- ${
              used.map(({ name, type }) => `${name} ${type}`).join(", ")
            }: ${describe({ result: values })}\n  -- walraft: ${describe({ result: actual })}; MySQL: ${
              describe({ result: expected })
            }`,
          ];
          break;
        }
      }
    }
  }
}

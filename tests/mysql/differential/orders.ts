/** Generates a table of keys with punctuation under a declared collation, and queries that depend on their order. */
import type { SeededRandom } from "../../support/seeded_random.ts";
import type { Connection } from "./servers.ts";

export interface OrderCase {
  readonly setup: readonly string[];
  readonly queries: readonly string[];
}

const ASCII = [..."aAbBeyzZ019 !#$%&(*+,-./:;<=>?@[\\]^_`{|}~'"];
const LATIN1 = [...ASCII, ..."éÉüåÄöøßñ€£×"];
const UNICODE = [...LATIN1, ..."łЖжёйΩά東😀"];

/** Each entry has a character set, a collation that is not its default, and the characters of the keys. */
const COLLATIONS: readonly (readonly [string, string | undefined, readonly string[]])[] = [
  ["ascii", undefined, ASCII],
  ["ascii", "ascii_general_ci", ASCII],
  ["latin1", undefined, LATIN1],
  ["latin1", "latin1_swedish_ci", LATIN1],
  ["latin1", "latin1_general_ci", ASCII],
  ["utf8mb3", undefined, LATIN1],
  ["utf8mb4", "utf8mb4_general_ci", UNICODE],
  ["utf8mb4", "utf8mb4_general_ci", ASCII],
  ["utf8mb4", undefined, [...ASCII, ..."éÉüñЖж"]],
  ["utf8mb4", "utf8mb4_0900_ai_ci", ASCII],
];
const PREFIXES = ["", "", "web", "Web", "web-", "a_b", "/registry/pods/", "/registry/pods/x"];
const QUERIES_PER_TABLE = 25;

export const RESET_ORDERS = ["DROP TABLE IF EXISTS sorted", "ALTER DATABASE CHARACTER SET utf8mb4"];

/** Returns literals that MySQL considers distinct, because walraft's equality also depends on accents and trailing spaces. */
async function distinctLiterals(
  mysql: Connection,
  options: string,
  keys: readonly string[],
): Promise<string[]> {
  const literals = keys.map((key) => `'${key.trimEnd().replace(/['\\]/g, "$&$&")}'`);
  await mysql.run(
    ...RESET_ORDERS,
    `CREATE TABLE sorted (id INT, k VARCHAR(40) ${options} UNIQUE)`,
    `INSERT IGNORE INTO sorted VALUES ${literals.map((literal, at) => `(${at}, ${literal})`)}`,
  );
  const result = await mysql.query("SELECT id FROM sorted ORDER BY id");
  if (!("rows" in result)) throw new Error(`MySQL returned no keys: ${JSON.stringify(result)}`);
  return result.rows.map(([at]) => literals[Number(at)]!);
}

export async function generateOrders(random: SeededRandom, mysql: Connection): Promise<OrderCase> {
  const [charset, collation, characters] = random.pick(COLLATIONS);
  const options = `CHARACTER SET ${charset}${collation === undefined ? "" : ` COLLATE ${collation}`}`;
  const newKey = (): string =>
    random.pick(PREFIXES) +
    Array.from({ length: random.integer(0, 3) }, () => random.pick(characters)).join("");
  const literals = await distinctLiterals(mysql, options, Array.from({ length: 120 }, newKey));
  const level = random.pick(["column", "table", "database", "conversion", "expression"]);
  const at = (wanted: string): string => level === wanted ? options : "";
  const stored = (): string => random.chance(0.04) ? "NULL" : random.pick(literals);
  const rows = Array.from({ length: 100 }, (_, id) => `(${id}, ${id % 2}, ${id % 3}, ${stored()})`);
  const key = random.pick(["", ", KEY (k)", ", KEY (k)", ", KEY (k, n)", ", KEY (part, k)"]);
  const setup = [
    ...RESET_ORDERS,
    ...level === "database" ? [`ALTER DATABASE ${options}`] : [],
    `CREATE TABLE sorted (id INT PRIMARY KEY, part INT, n INT, k VARCHAR(40) ${at("column")}${key}) ${
      at("table")
    }`,
    `INSERT INTO sorted VALUES ${rows.join(", ")}`,
    ...level === "conversion" ? [`ALTER TABLE sorted CONVERT TO ${options}`] : [],
  ];
  const k = level !== "expression"
    ? "k"
    : `CONVERT(k USING ${charset})${collation ? ` COLLATE ${collation}` : ""}`;
  return {
    setup,
    queries: Array.from({ length: QUERIES_PER_TABLE }, () => generateQuery(random, k, literals)),
  };
}

function generateQuery(random: SeededRandom, k: string, literals: readonly string[]): string {
  const bound = (): string => random.pick(literals);
  const tests = [
    ...random.pick([
      [],
      [`${k} ${random.pick(["<", "<=", ">", ">="])} ${bound()}`],
      [`${bound()} ${random.pick(["<", ">="])} ${k}`],
      [`${k} BETWEEN ${bound()} AND ${bound()}`],
      [`${k} > ${bound()}`, `${k} <= ${bound()}`],
    ]),
    ...["part = 1", "n <> 1"].filter(() => random.chance(0.3)),
  ];
  const from = `FROM sorted${tests.length === 0 ? "" : ` WHERE ${tests.join(" AND ")}`}`;
  const order = `${k}${random.pick(["", " DESC"])}, id${random.pick(["", " DESC"])}`;
  return random.pick([
    `SELECT id, k ${from} ORDER BY ${order}`,
    `SELECT id, k ${from} ORDER BY ${order} LIMIT ${random.integer(1, 9)}`,
    `SELECT * ${from} ORDER BY ${order} LIMIT ${random.integer(0, 30)}, 4`,
    `SELECT ${random.pick(["MIN", "MAX"])}(${k}) ${from}`,
  ]);
}

/** Checks with EXPLAIN that the conversions in a translated condition do not keep SQLite from using an index. */
import { deepStrictEqual } from "node:assert/strict";
import type { PacketClient, Parameter } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

/** Each column of the table `t`, with its type and two values in ascending order. Row 1 has the first value. */
const COLUMNS: readonly (readonly [name: string, type: string, low: Parameter, high: Parameter])[] = [
  ["n", "INT", 5n, 7n],
  ["big", "BIGINT UNSIGNED", 9007199254740993n, 9007199254740995n],
  ["price", "DECIMAL(10,2)", 19.99, 20.5],
  ["name", "VARCHAR(20)", "anna", "zoe"],
  ["code", "VARCHAR(20) COLLATE utf8mb4_bin", "anna", "zoe"],
  ["bytes", "VARBINARY(20)", "anna", "zoe"],
  ["day", "DATE", "2026-01-02", "2026-03-04"],
  ["at", "DATETIME", "2026-01-02 03:04:05", "2026-03-04 00:00:00"],
];

/** `$` is the column, `1` and `2` are its two values, and each condition holds for row 1. */
const CONDITIONS = ["$ = 1", "1 = $", "$ <=> 1", "$ IN (1, 2)", "$ >= 1", "$ < 2", "$ BETWEEN 1 AND 2"];

/** Collects the statements that scan the table `t` or miss its row 1. */
class Lookups {
  readonly failures: string[] = [];

  constructor(readonly client: PacketClient) {}

  async check(from: string, values: readonly Parameter[] = [], isIndexed = true): Promise<void> {
    const sql = `SELECT t.id FROM ${from}`;
    const [plan, found] = [
      await this.client.execute(`EXPLAIN ${sql}`, values),
      await this.client.execute(sql, values),
    ];
    const steps = "rows" in plan ? plan.rows.filter((step) => /^(?:main\.)?t$/.test(step[2] ?? "")) : [];
    const isSearch = steps.length > 0 &&
      steps.every((step) => /ref|range/.test(step[4]!) && step[6] !== null);
    if (isIndexed && !isSearch) this.failures.push(`scans: ${sql} with ${values}: ${JSON.stringify(steps)}`);
    if (!("rows" in found && found.rows.some(([id]) => id === "1"))) {
      this.failures.push(`misses the row: ${sql} with ${values}: ${JSON.stringify(found)}`);
    }
  }
}

async function checkColumns(lookups: Lookups): Promise<void> {
  const columns = COLUMNS.map(([name, type]) => `${name} ${type}, KEY (${name})`).join(", ");
  const row = COLUMNS.map(([name, , low]) => `${name === "bytes" ? "_binary" : ""}'${low}'`).join(", ");
  for (const table of ["t", "u"]) {
    await lookups.client.run(
      `CREATE TABLE ${table} (id INT PRIMARY KEY, ${columns})`,
      `INSERT INTO ${table} VALUES (1, ${row})`,
    );
  }
  for (const [name, , ...values] of COLUMNS) {
    for (const condition of CONDITIONS) {
      const text = (write: (value: Parameter) => string): string =>
        `t WHERE ${condition.replace(/\d/g, (at) => write(values[Number(at) - 1]!)).replace("$", name)}`;
      const used = condition.match(/\d/g)!.map((at) => values[Number(at) - 1]!);
      await lookups.check(text((value) => `'${value}'`));
      await lookups.check(text(() => "?"), used);
      if (typeof values[0] === "string") continue;
      await lookups.check(text(String));
      await lookups.check(text(() => "?"), used.map(String));
    }
    await lookups.check(`u LEFT JOIN t ON t.${name} = u.${name}`);
  }
  await lookups.check("t WHERE id = ?", ["1"]);
  await lookups.check("t WHERE name LIKE 'AN%'");
  await lookups.check("t WHERE code LIKE ?", ["an%"]);
  await lookups.check("t WHERE code LIKE BINARY ?", ["a_n%"]);
  await lookups.check("t WHERE BINARY code LIKE 'an%'");
  await lookups.check("t WHERE bytes LIKE ?", ["an%"]);
  await lookups.check("t WHERE name LIKE CONCAT(LOWER(?), '%')", ["AN"]);
  await lookups.check("t WHERE name = LOWER(TRIM(?))", [" ANNA"]);
  await lookups.check("t WHERE name = CONCAT(?, ?)", ["AN", "NA"]);
  await lookups.check("t WHERE price = ROUND(?, 2)", [19.991]);
  await lookups.client.run("UPDATE t SET name = 'Émile'");
  await lookups.check("t WHERE name = CONCAT(?, ?)", ["é", "mile"], false);
  await lookups.client.run("UPDATE t SET name = 'Mélanie'");
  await lookups.check("t WHERE name < ?", ["Mia"]);
  await lookups.check("t WHERE name BETWEEN 'Ma' AND 'Mia'");
  await lookups.client.run("UPDATE t SET name = 'Anna-Maria Müller'");
  await lookups.check("t WHERE name <= 'Anna-Maria Myers'");
  await lookups.client.run("DROP TABLE t, u");
}

/** Each key, with conditions that hold for row 1. */
const KEYS: readonly (readonly [key: string, ...conditions: string[]])[] = [
  ["LOWER(email)", "LOWER(email) = 'ZOE@x.org'", "'zoe@x.org' = LCASE(t.`email`)", "LOWER(email) > 'Y'"],
  ["UPPER(email)", "UPPER(email) IN ('a', 'zoe@x.org')", "n = 3 AND (UPPER(email) = 'zoe@x.org')"],
  ["LEFT(email, 3)", "LEFT(email, 3) = 'zOE'", "SUBSTRING(email, 1, 3) IN ('zoe', 'anna')"],
  ["CONCAT(email, '-', n)", "CONCAT(email, '-', n) = 'zoe@x.org-3'"],
  ["price * n", "price * n = 0.30", "price * n <= '0.3'", "price * n BETWEEN 0.3 AND 0.3"],
  ["n + 1", "n + 1 = '4'"],
  ["CHAR_LENGTH(email)", "CHAR_LENGTH(email) = 9"],
  ["YEAR(at)", "YEAR(at) = 2026"],
  ["DATE(at)", "DATE(at) = '2026-01-02'", "DATE(at) < CURDATE() + INTERVAL 100 YEAR"],
  ["CAST(j->>'$.s' AS CHAR(20))", "CAST(j->>'$.s' AS CHAR(20)) = 'a'"],
  ["CAST(j->>'$.n' AS UNSIGNED)", "CAST(j->>'$.n' AS UNSIGNED) > 4"],
  ["j->>'$.n'", "j->>'$.n' = '5'", "j->>'$.n' = 5"],
];

/** Keys as earlier releases and SQLite programs store them, each with a condition that holds for row 1. */
const SQLITE_KEYS: readonly (readonly [key: string, condition: string])[] = [
  ["Lower(`email`)", "LOWER(email) = 'ZOE@x.org'"],
  ["substr(email, 1,  3)", "LEFT(email, 3) IN ('anna', 'zOE')"],
  ["n, trim(email)", "n = 3 AND TRIM(email) = 'ZOE@x.org'"],
  ["price*n", "price * n = 0.3"],
  ["floor(price * 0.7 * 100)", "FLOOR(price * 0.7 * 100) = 7"],
  ["n * 1.0 / 2", "n / 2 = 1.5"],
  ["iif(n > CAST(1 AS NUMERIC), n, NULL)", "IF(n > 1, n, NULL) = 3"],
  ["date(at)", "DATE(at) = '2026-01-02'"],
  ["json_extract(j, '$.n')", "JSON_EXTRACT(j, '$.n') = 5"],
  ["j ->> '$.n'", "j->>'$.n' = '5'"],
];

async function checkFunctionalKeys(lookups: Lookups): Promise<void> {
  await lookups.client.run(
    "CREATE TABLE t (id INT PRIMARY KEY, email VARCHAR(40), n INT, price DECIMAL(10,2), at DATETIME, j JSON)",
    `INSERT INTO t VALUES (1, 'Zoe@X.org', 3, 0.10, '2026-01-02 03:04:05', '{"s": "a", "n": 5}')`,
  );
  for (const [key, ...conditions] of KEYS) {
    await lookups.client.run(`CREATE INDEX k ON t ((${key}))`);
    for (const condition of conditions) await lookups.check(`t WHERE ${condition}`);
    await lookups.client.run("DROP INDEX k ON t");
  }
  for (const [key, condition] of SQLITE_KEYS) {
    await lookups.client.run(
      "SET walraft_dialect = sqlite",
      `CREATE INDEX k ON t (${key})`,
      "SET walraft_dialect = mysql",
    );
    await lookups.check(`t WHERE ${condition}`);
    await lookups.client.run("DROP INDEX k ON t");
  }
  await lookups.client.run("CREATE INDEX k ON t ((LOWER(email)))");
  await lookups.check("t WHERE LOWER(email) = LOWER(?)", ["ZOE@x.org"]);
  await lookups.check("t u LEFT JOIN t ON LOWER(t.email) = LOWER(u.email)");
  await lookups.client.run("UPDATE t SET email = 'Émile@x.org'");
  await lookups.check("t u LEFT JOIN t ON LOWER(t.email) = LOWER(u.email)");
  await lookups.check("t WHERE LOWER(email) = ?", ["émile@x.org"], false);
}

Deno.test("lookups by a column or a functional key use the index", async () => {
  await withClient(async (client) => {
    const lookups = new Lookups(client);
    await checkColumns(lookups);
    await checkFunctionalKeys(lookups);
    deepStrictEqual(lookups.failures, []);
  });
});

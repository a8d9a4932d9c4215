/** Tests that text sorts by its declared collation. The expected orders come from MySQL 8. */
import { deepStrictEqual, match, ok, strictEqual, throws } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { SeededRandom } from "../support/seeded_random.ts";
import type { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

const GOLDEN = new URL("ordered_schema_1.sql", import.meta.url);
const ROWS = "('web'), ('web#'), ('web-1'), ('web1'), ('webz'), ('web_'), ('webä')";
const ORDERS = {
  unicode: "web web_ web-1 web# web1 webä webz",
  general: "web web# web-1 web1 webä webz web_",
  latin1: "web web# web-1 web1 webz webä web_",
};

async function sorted(client: PacketClient, table: string, key = "k", condition = "true"): Promise<string> {
  return (await client.rows(`SELECT k FROM ${table} WHERE ${condition} ORDER BY ${key}`)).join(" ");
}

Deno.test("a column, table or database declares the order of ranges, ORDER BY and MAX", async () => {
  await withClient(async (client) => {
    await client.run("CREATE DATABASE main");
    const cases = [
      ["utf8mb4", "", "", ORDERS.unicode],
      ["utf8mb4", "COLLATE utf8mb4_general_ci", "", ORDERS.general],
      ["utf8mb4", "", "DEFAULT CHARSET=latin1", ORDERS.latin1],
      ["utf8", "", "", ORDERS.general],
      ["latin1", "CHARACTER SET utf8mb4", "", ORDERS.unicode],
      ["latin1", "CHARACTER SET utf8", "COLLATE utf8mb4_bin", ORDERS.general],
      ["utf8mb4", "COLLATE utf8mb4_unicode_ci", "COLLATE utf8mb4_bin", ORDERS.unicode],
    ];
    for (const [database, column, table, expected] of cases) {
      await client.run(
        `ALTER DATABASE CHARACTER SET ${database}`,
        `CREATE TABLE t (k VARCHAR(9) ${column} PRIMARY KEY) ${table}`,
        `INSERT INTO t VALUES ${ROWS}`,
        "ALTER DATABASE CHARACTER SET utf8mb4",
      );
      const keys = expected!.split(" ");
      strictEqual(await client.value("SELECT MAX(k) FROM t"), keys.at(-1));
      for (const bound of ["web#", "webz"]) {
        strictEqual(
          await sorted(client, "t", "k", `k >= '${bound}'`),
          keys.slice(keys.indexOf(bound)).join(" "),
        );
      }
      strictEqual(
        await sorted(client, "t", "k", "k < 'web_'"),
        keys.slice(0, keys.indexOf("web_")).join(" "),
      );
      // Dumps, copies and views keep the order.
      const dump = (await client.rows("SHOW CREATE TABLE t"))[0]![1]!;
      await client.run(
        dump.replace("`t`", "dumped"),
        "INSERT INTO dumped SELECT * FROM t",
        "CREATE TABLE copied SELECT * FROM t",
        "CREATE VIEW v AS SELECT k FROM t",
      );
      for (const name of ["t", "dumped", "copied", "v"]) {
        strictEqual(await sorted(client, name), expected, name);
      }
      await client.run("DROP VIEW v", "DROP TABLE t, dumped, copied");
    }
    await client.run("CREATE DATABASE other CHARACTER SET latin1");
    match((await client.rows("SHOW CREATE DATABASE other"))[0]![1]!, /COLLATE latin1_swedish_ci$/);
  });
});

Deno.test("an expression or ALTER TABLE changes the order, but not equality", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE t (k VARCHAR(9), UNIQUE (k(5)))", `INSERT INTO t VALUES ${ROWS}`);
    strictEqual(await sorted(client, "t", "k COLLATE utf8mb4_general_ci"), ORDERS.general);
    strictEqual(await sorted(client, "t", "CAST(k AS CHAR CHARACTER SET latin1)"), ORDERS.latin1);
    strictEqual(await sorted(client, "t", "k", "k > 'webz' COLLATE utf8mb4_general_ci"), "web_");
    await client.run("ALTER TABLE t CONVERT TO CHARACTER SET latin1", "ALTER TABLE t MODIFY k VARCHAR(20)");
    strictEqual(await sorted(client, "t", "LOWER(k)"), ORDERS.latin1);
    strictEqual(await sorted(client, "t", "CONVERT(k USING utf8mb4)"), ORDERS.unicode);
    strictEqual(await sorted(client, "t", "k", "k IN ('WEBÄ', 'web\\\\')"), "webä");
    await client.run("ALTER TABLE t MODIFY k VARCHAR(20) COLLATE utf8mb4_general_ci", "RENAME TABLE t TO u");
    strictEqual(await sorted(client, "u"), ORDERS.general);
    const duplicate = await client.query("INSERT INTO u VALUES ('WEB-1x')");
    strictEqual("error" in duplicate && duplicate.error, 1062);
  });
});

Deno.test("the recorded order has a fixed format that stock SQLite accepts", async () => {
  const golden = Deno.readTextFileSync(GOLDEN);
  await withClient(async (client) => {
    await client.run(
      "CREATE DATABASE main CHARACTER SET latin1",
      "CREATE TABLE t (a VARCHAR(9), b VARCHAR(9) CHARACTER SET ascii)",
    );
    const schema = await client.rows("SELECT sql FROM sqlite_schema ORDER BY name");
    strictEqual(schema.map(([sql]) => `${sql};\n`).join(""), golden);
    deepStrictEqual(await client.rows("SHOW TABLES"), [["t"]]);
  });
  using database = new DatabaseSync(":memory:");
  database.exec(`${golden} INSERT INTO t VALUES ('a', 'b')`);
  strictEqual(database.prepare("SELECT b FROM t WHERE a = 'A'").get()!.b, "b");
});

Deno.test("an accent-sensitive collation has a fixed format, and survives SHOW CREATE TABLE", async () => {
  const golden = Deno.readTextFileSync(new URL("accents_schema_1.sql", import.meta.url));
  await withClient(async (client) => {
    await client.run("CREATE TABLE t (a VARCHAR(9)) COLLATE utf8mb4_0900_as_ci");
    strictEqual(`${await client.rows("SELECT sql FROM sqlite_schema")};\n`, golden);
    await client.run("DROP TABLE t", (await client.rows("SHOW CREATE TABLE t"))[0]![1]!);
    await client.run("INSERT INTO t VALUES ('é')");
    deepStrictEqual(await client.rows("SELECT a LIKE '%e', a LIKE '%É' FROM t"), [["0", "1"]]);
  });
});

Deno.test("stock SQLite evaluates the guards of a generated column", () =>
  withClient(async (client) => {
    await client.run("CREATE TABLE t (p DECIMAL(9,2), half DECIMAL(4,2) AS (p * 0.5))");
    using database = new DatabaseSync(":memory:");
    database.exec(`${await client.rows("SELECT sql FROM sqlite_schema")}; INSERT INTO t VALUES (4.35)`);
    strictEqual(database.prepare("SELECT half FROM t").get()!.half, 2.18);
    throws(() => database.exec("INSERT INTO t VALUES (200)"), /MySQL error 1264 \(22003\): Out of range/);
  }));

Deno.test("an index serves the first rows and the extremes, and returns what a sort returns for any text", async () => {
  const random = new SeededRandom(1);
  const pieces = [..."aAzZ09 -_#@[`{~\t\0\x7féÉßæ\u0301ж😀", "a-b"];
  const newKey = (): string =>
    Array.from({ length: random.integer(0, 3) }, () => random.pick(pieces)).join("");
  await withClient(async (client) => {
    for (const charset of ["utf8mb4", "utf8mb3", "latin1"]) {
      await client.run(
        `CREATE TABLE t (id INT PRIMARY KEY, type INT, k VARCHAR(9), KEY (k), KEY (type, k)) CHARSET ${charset}`,
        "CREATE TABLE plain LIKE t",
        "ALTER TABLE plain DROP KEY k, DROP KEY type",
      );
      const keys = Array.from({ length: 150 }, (_, id) => id < 3 ? null : newKey());
      await client.execute(`INSERT INTO t VALUES ${keys.map((_, id) => `(${id}, ${id % 2}, ?)`)}`, keys);
      await client.run("INSERT INTO plain SELECT * FROM t");
      for (
        const form of [
          "SELECT * FROM $ ORDER BY k LIMIT ? OFFSET 2",
          "SELECT id, k AS name FROM $ x WHERE x.k > ? ORDER BY name, id DESC LIMIT ?",
          "SELECT id FROM $ WHERE type = 1 AND ? >= k ORDER BY k DESC, id LIMIT ?",
          "SELECT (SELECT b.id FROM $ b WHERE a.k > ? ORDER BY b.k, b.id LIMIT 1) FROM $ a WHERE id < 9 ORDER BY id",
          "SELECT LOWER((SELECT MAX(k) FROM $ WHERE k BETWEEN ? AND ?))",
        ]
      ) {
        for (let round = 0; round < 12; round++) {
          const values = [...form.matchAll(/(LIMIT )?\?/g)].map(([, limit]) =>
            limit ? BigInt(random.integer(0, 40)) : newKey()
          );
          const [indexed, sorted] = [form.replaceAll("$", "t"), form.replaceAll("$", "plain")];
          const expected = await client.execute(sorted, values);
          ok("rows" in expected);
          const actual = await client.execute(indexed, values);
          deepStrictEqual(
            "rows" in actual && actual.rows,
            expected.rows,
            `${indexed} ${JSON.stringify(values.map(String))}`,
          );
        }
      }
      for (
        const sql of [
          "SELECT * FROM t WHERE k > 'a-b' ORDER BY k LIMIT 10",
          "SELECT MIN(k) FROM t WHERE type = 1",
        ]
      ) {
        // The statement itself reads only the candidates.
        const [[, , , , type, , key] = []] = (await client.rows(`EXPLAIN ${sql}`)).filter((row) =>
          row[2] === "t"
        );
        strictEqual(key, "PRIMARY", `${sql}: ${type}`);
      }
      await client.run("DROP TABLE t, plain");
    }
  });
});

import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { NO_TABLE } from "../sql/table_facts.ts";
import { Buffer } from "node:buffer";
import * as fc from "fast-check";
import type { SessionLimits } from "../../../../core/sql/session_limits.ts";
import type { SqlParameters } from "../../../../core/sql/values.ts";
import { SqlDatabase } from "../../../../tests/support/sql_database.ts";
import type { Session } from "../../../server/sessions/session.ts";
import type { StatementText } from "../../../../core/sql_text/statements.ts";
import { alterTables } from "./alter_tables.ts";
import { MysqlFailure } from "../failure.ts";
import { Script } from "../sql/script.ts";
import type { ServerFacts } from "../sql/translate.ts";

const FACTS: ServerFacts = {
  database: "main",
  variable: () => undefined,
  fact: () => undefined,
  own: () => null,
  lock: () => null,
  table: () => NO_TABLE,
  countsFound: false,
};

/** Runs MySQL statements against a database without a node. */
class Shop {
  readonly database: SqlDatabase;
  #number = 1_000_000;

  constructor(database: SqlDatabase) {
    this.database = database;
  }

  static async open(limits: Partial<SessionLimits> = {}): Promise<Shop> {
    return new Shop(await SqlDatabase.open({ limits }));
  }

  async run(text: string): Promise<void> {
    const script = new Script(Buffer.from(text).toString("latin1"), FACTS);
    while (script.hasNext) {
      const statement = script.next()!;
      const { text: sql, more, alterations } = statement;
      if (alterations.length > 0) {
        await alterTables(this.#session(), statement, "main", new AbortController().signal, FACTS);
      } else this.database.batch([sql, ...more.map((each) => each.text)]);
    }
  }

  #session(): Session {
    const { writer, pages } = this.database;
    const run = ({ text, kind }: StatementText, parameters: SqlParameters): unknown => {
      if (kind === "begin_immediate") return writer.beginTransaction();
      if (kind === "rollback") return writer.rollBackTransaction();
      if (kind === "commit") {
        const changed = writer.commitTransaction(++this.#number);
        if (changed.pages.length > 0) pages.append(pages.tip + 1, changed.pages, changed.pageCount);
        return writer.pagesLocated(this.#number);
      }
      const statement = { sql: text, parameters };
      return writer.runInTransaction({
        statement,
        format: "json",
        rowShape: "arrays",
        runMsMax: 60_000,
      });
    };
    const session = {
      format: "json",
      run: (statement: StatementText, parameters: SqlParameters) =>
        new Promise((resolve) => resolve(run(statement, parameters))),
      get transaction() {
        return { isBegun: writer.hasTransaction };
      },
    };
    return session as unknown as Session;
  }
}

const failsWith = (number: number, words: RegExp) => (error: unknown) =>
  error instanceof MysqlFailure && error.number === number && words.test(error.message);

Deno.test("an error identifies the transaction size limit", async () => {
  const shop = await Shop.open({ transactionBytesMax: 1_000_000 });
  await shop.run(
    "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, a TEXT, KEY k (a(9))); CREATE TABLE u (a INT)",
  );
  for (let part = 0; part < 6; part += 1) {
    shop.database.execute(
      `INSERT INTO t (a) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 500)
      SELECT printf('%0200d', i) FROM n`,
    );
  }
  await rejects(
    shop.run("ALTER TABLE t MODIFY id INT FIRST, ADD b INT FIRST"),
    failsWith(1197, /1000000 bytes.*in batches/),
  );
  // This change does not copy the rows.
  await shop.run("ALTER TABLE t ADD b INT NOT NULL DEFAULT 7, ADD CHECK (b > 6)");
  deepStrictEqual(await shop.database.rows("SELECT count(*), min(b) FROM t"), [[3000, 7]]);
});

const NAMES = ["a", "B c", "it's", "`d`", "é"];
const TYPES = [
  "INT",
  "BIGINT NOT NULL DEFAULT 1",
  "VARCHAR(9)",
  "TEXT COLLATE utf8mb4_bin",
  "DOUBLE",
  "ENUM('1','2')",
];
const name = fc.constantFrom(...NAMES).map((text) => `\`${text.replaceAll("`", "``")}\``);
const type = fc.constantFrom(...TYPES);
const place = fc.oneof(fc.constant(""), fc.constant(" FIRST"), name.map((column) => ` AFTER ${column}`));
const change = fc.oneof(
  fc.tuple(name, type, place).map((parts) => `ADD ${parts[0]} ${parts[1]}${parts[2]}`),
  fc.tuple(name, type, place).map((parts) => `MODIFY ${parts[0]} ${parts[1]}${parts[2]}`),
  fc.tuple(name, name, type).map((parts) => `CHANGE ${parts.join(" ")}`),
  fc.tuple(name, name).map((parts) => `RENAME COLUMN ${parts.join(" TO ")}`),
  name.map((column) => `DROP ${column}`),
  fc.tuple(name, name).map(([key, column]) => `ADD KEY ${key} (${column}, id)`),
  name.map((column) => `ADD UNIQUE (id, ${column})`),
  name.map((key) => `DROP KEY ${key}`),
  fc.tuple(name, name).map((parts) => `RENAME INDEX ${parts.join(" TO ")}`),
  name.map((column) => `ADD FOREIGN KEY (${column}) REFERENCES parent (id)`),
  fc.constantFrom(
    "DROP FOREIGN KEY t_ibfk_1",
    "DROP FOREIGN KEY t_ibfk_2",
    "CONVERT TO CHARACTER SET utf8mb4",
  ),
  fc.tuple(name, fc.constantFrom("SET DEFAULT 2", "DROP DEFAULT")).map((parts) => `ALTER ${parts.join(" ")}`),
);

/**
 * Returns the rows keyed by column name. Values are converted to numbers because a type change may alter
 * their formatting.
 */
async function rowsOf({ database }: Shop): Promise<Record<string, unknown>[]> {
  const { columns, rows } = await database.query("SELECT * FROM t ORDER BY id");
  return rows!.map((row) =>
    Object.fromEntries(row.map((value, at) => [columns![at]!, value === null ? null : Number(value)]))
  );
}

Deno.test("any ALTER TABLE preserves row values and dependent objects", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.array(change, { minLength: 1, maxLength: 2 }), { minLength: 4, maxLength: 8 }),
      async (all) => {
        const shop = await Shop.open();
        await shop.run(`CREATE TABLE parent (id INT PRIMARY KEY); INSERT INTO parent VALUES (1), (2);
        CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, a INT, \`B c\` VARCHAR(9), \`it's\` DOUBLE, KEY a (a), KEY é (\`it's\`, a));
        INSERT INTO t (a, \`B c\`) VALUES (1, '2'), (2, NULL), (NULL, '1'); DELETE FROM t WHERE id = 3;
        CREATE TABLE child (t_id INT, FOREIGN KEY (t_id) REFERENCES t (id) ON DELETE CASCADE); INSERT INTO child VALUES (2);
        CREATE TRIGGER changed AFTER UPDATE ON t FOR EACH ROW BEGIN DELETE FROM parent WHERE id = 99; END;
        CREATE VIEW ids AS SELECT id FROM t`);
        let changed = 0;
        for (const changes of all) {
          const before = await rowsOf(shop);
          try {
            await shop.run(`ALTER TABLE t ${changes.join(", ")}`);
            changed += 1;
          } catch (error) {
            ok((error as { code?: string }).code !== "engine_failed", String(error));
            deepStrictEqual(await rowsOf(shop), before);
          }
          const after = await rowsOf(shop);
          strictEqual(after.length, 2);
          // After a rename or drop, the name may belong to a different column.
          const isSame = !/CHANGE|RENAME COLUMN|DROP/.test(changes.join());
          for (const [at, row] of before.entries()) {
            for (const [column, value] of Object.entries(row)) {
              if (isSame || column === "id") strictEqual(after[at]![column], value, `${changes}: ${column}`);
            }
          }
          deepStrictEqual(await shop.database.rows("PRAGMA integrity_check"), [["ok"]], changes.join());
          deepStrictEqual(await shop.database.rows("PRAGMA foreign_key_check"), [], changes.join());
          const objects =
            "SELECT name FROM sqlite_schema WHERE type IN ('table', 'trigger', 'view') AND name NOT LIKE 'sqlite%' ORDER BY 1";
          deepStrictEqual(await shop.database.rows(objects), [
            ["changed"],
            ["child"],
            ["ids"],
            ["parent"],
            ["t"],
          ]);
        }
        await shop.run("INSERT INTO t () VALUES ()").catch(() => undefined);
        const [[last]] = await shop.database.rows("SELECT max(id) FROM t") as [[number]];
        ok(last === 2 || last === 4, `the id ${last} was reused`);
        shop.database.close();
        fc.pre(changed > 0);
      },
    ),
    { numRuns: 25, seed: 7 },
  );
});

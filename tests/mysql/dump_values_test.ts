/** Dumps tables that another protocol created, with the statements that `mysqldump` sends, and loads them again. */
import { deepStrictEqual, equal, match, ok } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { AS_ROWS, toRows } from "../../core/base/settings.ts";
import { ColumnFlag, ColumnType } from "../../net/protocols/mysql/packets/protocol.ts";
import { sized } from "../support/rotation.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { type Column, PacketClient } from "./packet_client.ts";
import { withServer } from "./with_server.ts";

const TYPES = [
  ..."INTEGER INT TINYINT BIGINT BOOLEAN BIT(4) YEAR NUMERIC TEXT TINYTEXT".split(" "),
  ..."VARCHAR(5) CHAR(5) DATE DATETIME TIMESTAMP TIME JSON UUID".split(" "),
  "INT UNSIGNED",
  "TEXT COLLATE NOCASE",
];
/** In these types, a result can print different values alike, such as 1 and '1'. A dump may then fail. */
const AMBIGUOUS_TYPES = [
  "REAL",
  "FLOAT",
  "DOUBLE(5,2)",
  "DECIMAL(10,2)",
  "DATETIME(3)",
  "TIME(3)",
  "BLOB",
  "",
];
const TEMPORALS = [
  ..."2026-01-02 2026-02-30 0000-00-00 03:04:05 24:00:00 3:04 03:04:05.5 2026-01-02T03:04:05Z".split(" "),
  ...["", ".000", ".120", ".5", ".123456", ".120000", " +00:00"].map((end) => `2026-01-02 03:04:05${end}`),
  "2040-01-01 00:00:00",
  "2026-01-02 24:00:00",
];
const STRINGS = [
  "",
  "ab ",
  "Alexandra",
  "007",
  "1e3",
  "it''s \\",
  "\ufeffé😀",
  '{"b": 1,"a":1.0}',
  "x".repeat(300),
];
const NUMBERS: ReadonlySet<number> = new Set([
  ColumnType.tiny,
  ColumnType.short,
  ColumnType.middle,
  ColumnType.long,
  ColumnType.longLong,
  ColumnType.double,
  ColumnType.decimal,
]);

/** Returns a generator of SQL literals for each kind of value. */
function generators(random: SeededRandom): Readonly<Record<string, () => string>> {
  const pick = (list: readonly string[]): string => list[random.bytes(1)[0]! % list.length]!;
  const bits = (): DataView => new DataView(random.bytes(8).slice().buffer);
  const double = (): number => [bits().getFloat64(0)].find(Number.isFinite) ?? 0.5;
  return {
    small: () => String(bits().getInt8(0)),
    integer: () =>
      pick([String(bits().getBigInt64(0)), "1799498777000", "1799498777", "-9223372036854775808"]),
    price: () => (bits().getInt16(0) / 100).toFixed(2),
    real: () => pick([double().toExponential(), "0.30000000000000004", "1e18", "5.0"]),
    temporal: () => `'${pick(TEMPORALS)}'`,
    text: () => pick([`'${pick(STRINGS)}'`, `'${pick(STRINGS)}'`, "'a' || char(0) || 'bcdefg'"]),
    // The test's client decodes results as UTF-8.
    blob: () => `x'${Buffer.from(pick(STRINGS)).toString("hex")}'`,
  };
}

class Dumps {
  constructor(
    readonly client: PacketClient,
    readonly sqlite: (sql: string) => Promise<unknown[][]>,
  ) {}

  /** Copies the rows as a dump does. Returns the table's definition, or the error. */
  async reload(table: string, copy: string, createsTable = true): Promise<string> {
    const created = await this.client.query(`SHOW CREATE TABLE ${table}`);
    if (!("rows" in created)) return JSON.stringify(created);
    const definition = created.rows[0]![1]!;
    const result = await this.client.query(`SELECT * FROM ${table}`);
    ok("rows" in result);
    const rows = result.rows.map((row) => `(${row.map((value, at) => literal(value, result.columns[at]!))})`);
    await this.client.run(
      "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO'",
      ...createsTable ? [`DROP TABLE IF EXISTS ${copy}`, definition.replace(`\`${table}\``, copy)] : [],
      `INSERT INTO ${copy} VALUES ${rows}`,
    );
    return definition;
  }

  /** Returns each value's storage class and exact content. */
  values(table: string, columns: readonly string[]): Promise<unknown[][]> {
    const exact = columns.map((c) =>
      `typeof(${c}) || iif(typeof(${c}) = 'real', quote(${c} + 0), hex(${c}))`
    );
    return this.sqlite(`SELECT ${exact} FROM ${table} ORDER BY rowid`);
  }
}

function literal(value: string | null, { type, flags }: Column): string {
  if (value === null || NUMBERS.has(type)) return value ?? "NULL";
  const prefix = type === ColumnType.blob && (flags & ColumnFlag.binary) !== 0 ? "_binary " : "";
  return `${prefix}'${value.replace(/['\\]/g, "\\$&").replaceAll("\0", "\\0")}'`;
}

/** With a declared precision, a fraction's trailing zeros are not part of a time. The value is in hexadecimal. */
function significant(value: string, type: string): string {
  return type.endsWith("TIME(3)") ? value.replace(/(2E(?:3\d)*?)(?:30)*$/, "$1").replace(/2E$/, "") : value;
}

function withDumps(use: (dumps: Dumps) => Promise<void>): Promise<void> {
  return withServer(undefined, async (port, _access, _events, node) => {
    const client = await PacketClient.connect(port);
    equal(await client.logIn("anyone"), 0);
    const request = { database: "main", timeoutMs: 30_000, ...AS_ROWS } as const;
    const sqlite = async (sql: string): Promise<unknown[][]> => {
      const statement = { sql, parameters: [] };
      if (sql.startsWith("SELECT")) {
        return toRows((await node.query({ ...request, ...statement, level: "linearizable" })).fields.bytes);
      }
      await node.write({ ...request, kind: "execute", statements: [statement] });
      return [];
    };
    await use(new Dumps(client, sqlite));
    client.close();
  });
}

Deno.test("a dump of an ordinary table keeps its values, and information_schema keeps its types", () =>
  withDumps(async (dumps) => {
    const columns = ["id", "at", "name", "seen", "made", "price", "fits"];
    const definition = `(id INTEGER PRIMARY KEY, at INTEGER, name VARCHAR(5), seen TIMESTAMP,
      made TIMESTAMP DEFAULT CURRENT_TIMESTAMP, price NUMERIC, fits VARCHAR(5))`;
    await dumps.sqlite(`CREATE TABLE event ${definition}`);
    await dumps.sqlite(
      `INSERT INTO event VALUES (0, 1799498777000, 'Alexandra', 1799498777, 1799498777, 5, 'a'),
      (1 << 40, NULL, 'Al', NULL, '2026-01-02 03:04:05', 5.25, NULL)`,
    );
    const types = (await dumps.reload("event", "copy")).matchAll(/^ {2}`\w+` (\S+)/gm).map(([, type]) =>
      type
    );
    equal([...types].join(" "), "bigint bigint varchar(255) bigint any decimal(25,6) varchar(5)");
    await dumps.reload("copy", "second");
    await dumps.sqlite(`CREATE TABLE existing ${definition}`);
    await dumps.reload("event", "existing", false);
    const expected = await dumps.values("event", columns);
    for (const table of ["copy", "second", "existing"]) {
      deepStrictEqual(await dumps.values(table, columns), expected);
    }
    const declared = "SELECT COLUMN_TYPE FROM information_schema.COLUMNS WHERE TABLE_NAME = 'event'";
    equal(
      (await dumps.client.rows(declared)).join(" "),
      "int int varchar(5) timestamp timestamp double varchar(5)",
    );
  }));

Deno.test("SHOW CREATE TABLE reads the rows of the dump's snapshot", () =>
  withDumps(async ({ client, sqlite }) => {
    await sqlite("CREATE TABLE u (name VARCHAR(5))");
    await sqlite("INSERT INTO u VALUES ('Alexandra')");
    await client.run("START TRANSACTION WITH CONSISTENT SNAPSHOT");
    await sqlite("DELETE FROM u");
    match(String(await client.rows("SHOW CREATE TABLE u")), /varchar\(255\)/);
    await client.run("COMMIT");
    match(String(await client.rows("SHOW CREATE TABLE u")), /varchar\(5\)/);
  }));

Deno.test("a dump fails if no type keeps a column's values", () =>
  withDumps(async (dumps) => {
    const cases = [
      ["", "(1), ('1')"],
      ["", "(1), (2.0)"],
      ["BLOB", "('a'), (x'61')"],
      ["REAL", "(9e999)"],
      ["TEXT", "(CAST(x'61ff' AS TEXT))"],
      ["TEXT PRIMARY KEY", "('a'), (NULL)"],
    ];
    for (const [at, [type, rows]] of cases.entries()) {
      await dumps.sqlite(`CREATE TABLE t${at} (a ${type})`);
      await dumps.sqlite(`INSERT INTO t${at} VALUES ${rows}`);
      match(
        await dumps.reload(`t${at}`, "copy"),
        new RegExp(`1235.*column t${at}\\.a.*walraft backup`),
        rows,
      );
    }
  }));

Deno.test("a dump keeps random values of each storage class in each declared type, or fails", () =>
  withDumps(async (dumps) => {
    const kinds = generators(new SeededRandom(7));
    const singles = Object.keys(kinds).map((kind) => [kind]);
    const mixes = ["small price", "integer real", "integer temporal", "real text", "text blob"];
    const groups = [TYPES, ...AMBIGUOUS_TYPES.map((type) => [type])];
    let count = 0;
    for (const mix of [...singles, ...mixes.map((each) => each.split(" "))]) {
      for (const types of groups) {
        // Each type has several columns, because one unusual value decides a column's type.
        const all = types.flatMap((type) => Array<string>(sized(2, 12)).fill(type));
        const columns = all.map((_, at) => `c${at}`);
        const table = `t${count++}`;
        await dumps.sqlite(`CREATE TABLE ${table} (${all.map((type, at) => `c${at} ${type}`)})`);
        const rows = [...mix, mix[0]!].map((kind) => `(${columns.map(kinds[kind]!)})`);
        await dumps.sqlite(`INSERT INTO ${table} VALUES ${rows}`);
        const definition = await dumps.reload(table, "copy");
        const label = `${mix} in ${types}: ${definition}`;
        if (!definition.startsWith("CREATE")) {
          ok(definition.includes("1235") && /real|text|temporal|,/.test(mix.join()), label);
          ok(types !== TYPES || mix.includes("blob"), label);
          continue;
        }
        const [before, after] = await Promise.all([table, "copy"].map((name) => dumps.values(name, columns)));
        const changed = rows.flatMap((_, row) =>
          all.flatMap((type, at) => {
            const [old, kept] = [before!, after!].map((values) =>
              significant(String(values[row]![at]), type)
            );
            return old === kept ? [] : `c${at} ${type}: ${old} became ${kept}`;
          })
        );
        deepStrictEqual(changed, [], label);
      }
    }
  }));

Deno.test("a bound negative zero becomes 0 in an integer or decimal column", () =>
  withDumps(async ({ client, sqlite }) => {
    await client.run("CREATE TABLE n (a INT, d DECIMAL(4,1), u BIGINT UNSIGNED, s VARCHAR(9), f DOUBLE)");
    await sqlite("CREATE TABLE m (a INTEGER)");
    await client.execute("INSERT INTO n VALUES (?, ?, ?, ?, ?)", [-0, -0, -0, -0, 1]);
    await client.execute("INSERT INTO n (a, d, u) VALUES (1, 1, 1)", []);
    await client.execute("UPDATE n SET a = a * ?, d = ?, u = COALESCE(?, u) WHERE a = 1", [-0, -0, -0]);
    await client.execute("INSERT INTO m VALUES (?)", [-0]);
    const stored = await sqlite(
      "SELECT quote(a), quote(d), quote(u), s FROM n UNION ALL SELECT quote(a), 0, 0, 0 FROM m",
    );
    equal(stored.join(";"), "0,0,0,-0;0,0,0,;0,0,0,0");
    const result = await client.execute("SELECT LPAD(a, 4, '0') FROM n WHERE a = ? LIMIT 1 OFFSET ?", [
      -0,
      -0,
    ]);
    deepStrictEqual("rows" in result ? result.rows : result, [["0000"]]);
  }));

/** Generates the tables of a round. `t` and `u` have the same column names but different types. */
import type { SeededRandom } from "../../support/seeded_random.ts";

export type Row = readonly (string | null)[];

export interface Column {
  readonly name: string;
  readonly type: string;
  /** Literals at the limits of the type. */
  readonly edges: readonly string[];
}

export interface Table {
  readonly name: string;
  readonly columns: readonly Column[];
  readonly keys: readonly string[];
  /** Trigger definitions, from BEFORE or AFTER on. */
  readonly triggers?: readonly string[];
  readonly rows: readonly Row[];
}

/** The column names for each kind of value. */
export const COLUMNS: Readonly<Record<string, readonly string[]>> = {
  int: ["id", "n", "qty", "parent"],
  dec: ["price"],
  dbl: ["ratio"],
  text: ["name", "code"],
  bin: ["data"],
  date: ["day"],
  datetime: ["at"],
  time: ["clock"],
  enum: ["state"],
  json: ["doc"],
};

const list = (text: string): string[] => text === "" ? [] : text.split(/\s*;\s*/);

/** Literals that fit every type of their kind. */
export const LITERALS: Readonly<Record<string, readonly string[]>> = {
  int: list("0; 1; 1; 2; 2; 3; 4; 5; 7; 10; 12; 100"),
  dec: list("0.00; 0.10; 0.20; 0.30; 0.5; 1.00; 1.15; 1.005; 2.5; 2.675; 10.00; 19.99; 100"),
  dbl: list("0e0; 1e0; 0.1e0; 0.5e0; 1.5e0; 2.5e0; 0.25e0; 19.99e0; 1e2; -3.5e0"),
  text: list(
    "''; 'a'; 'A'; 'abc'; 'ABC'; 'abcd'; 'abce'; 'Zoe'; 'zoe'; 'anna'; 'Émile'; 'émile'; 'Иван'; 'иван'; " +
      "'a b'; ' a '; '5'; '10'; '007'; '1.5'; '12abc'; 'it''s'; '50%'; 'a_b'; 'a,b'",
  ),
  bin: list("''; 'abc'; x'616263'; 'ABC'; 0x414243; 'a'; x'00'; x'c3a9'; 'é'; x'ff01'; '10'"),
  date: list("'2026-01-31'; '2026-02-01'; '2024-02-29'; '2025-12-31'; '1999-01-01'; '2026-2-1'"),
  datetime: list(
    "'2026-01-31 00:00:00'; '2026-01-31 23:59:59'; '2026-01-31 23:59:59.4'; '2026-01-31 23:59:59.5'; " +
      "'2026-02-01'; '2026-02-01T09:05:00'; '2024-02-29 12:30:45.123456'; '2025-12-31 18:00:00.120'",
  ),
  time: list("'00:00:00'; '9:05'; '09:05:00'; '10:00:00'; '23:59:59'; '12:30:45.6'"),
  enum: list("'low'; 'medium'; 'high'; 'HIGH'"),
  json: list(
    `'{}'; '[]'; '[1, 2, 3]'; '{"a": 1, "s": "5"}'; '{"a": 2.5, "k": [1, 2], "z": null}'; '"abc"'; '5'; ` +
      `'{"a": true, "s": "Zoe"}'; '{"a": {"b": 7}, "k": ["a", "B"]}'; '{"s":"é","a":10}'; 'null'`,
  ),
};

/** Literals that some or all types of their kind must convert or reject. */
export const ODD_LITERALS: Readonly<Record<string, readonly string[]>> = {
  int: list("-1; -7; 128; 256; 2026; 2147483648"),
  dec: list("-0.5; -2.5; -19.995; 999.995; 12345.678"),
  dbl: list("-0.5e0; 1e-7; 1e10"),
  text: list("'müller@x'; 'MÜLLER@x'; 'Hello World'; '😀'; 'a\\\\b'; '2026-01-31'"),
  bin: list("'abcdefghij'"),
  date: list("'2026-01-31 10:00:00'; '2026-02-30'; '20260131'; '0000-00-00'; '2026-00-10'"),
  datetime: list("'2026-02-01 09:05'; '2026-13-01 00:00:00'"),
  time: list("'-01:30:00'; '100:00:00'; '10:61:00'"),
  enum: list("'none'; 2"),
  json: list(`'{"a": 1, "a": 2}'; '{a: 1}'`),
};

/** Each entry is a type, followed by the literals at its limits. */
const TYPES: Readonly<Record<string, readonly string[]>> = {
  int: [
    "INT; -1; -7; 2147483647; -2147483648",
    "INT NOT NULL DEFAULT 0; -3",
    "INT UNSIGNED; 0; 4294967295",
    "TINYINT; -128; 127",
    "SMALLINT UNSIGNED; 65535",
    "BIGINT; -5; 9007199254740993; 9223372036854775807",
    "BIGINT UNSIGNED; 0; 4294967296",
  ],
  dec: [
    "DECIMAL(10,2); -0.10; 99999999.99",
    "DECIMAL(5,2); -999.99",
    "DECIMAL(12,4); -0.0001",
    "DECIMAL(6,0); -3",
  ],
  dbl: ["DOUBLE; -0.1e0; 123456.789e0"],
  text: [
    "VARCHAR(5); 'ÄRGER'",
    "VARCHAR(40); 'müller@x'; 'MÜLLER@x'; '😀'",
    "VARCHAR(40) NOT NULL DEFAULT ''; 'Hello World'",
    "VARCHAR(40) COLLATE utf8mb4_0900_bin; 'müller@x'; 'MÜLLER@x'",
    "CHAR(8); 'abc  '",
    "TEXT; 'Hello World'",
    "TEXT COLLATE utf8mb4_0900_bin; 'Hello World'",
  ],
  bin: ["VARBINARY(8); 'abcdefgh'", "BLOB; x'000102'"],
  date: ["DATE; '1000-01-01'; '9999-12-31'"],
  datetime: [
    "DATETIME; '1970-01-01 00:00:01'",
    "DATETIME(3); '2038-01-19 03:14:08'",
    "DATETIME(6); '1969-12-31'",
    "TIMESTAMP NULL; '1970-01-02'; '2038-01-18'",
  ],
  time: ["TIME; '-01:30:00'; '838:59:59'", "TIME(3); '100:00:00'"],
  enum: ["ENUM('low','medium','high'); 3", "ENUM('low','medium','high') NOT NULL DEFAULT 'medium'; 1"],
  json: ["JSON; '[[1], {\"a\": false}]'"],
};

const UNIQUE_KEYS = list("(n); (code(3)); (code); (day); (n, state); (data(4)); (at)");
const PLAIN_KEYS = list(
  "(qty); (price); (name); (name(2)); (at); (day, qty); (state); (clock); (data(4)); (qty, name)",
);

const ACTIONS = list("CASCADE; CASCADE; SET NULL; RESTRICT; NO ACTION");

/** `$` stands for the table's name. */
const TRIGGERS: readonly string[] = [
  ...["BEFORE", "AFTER"].flatMap((timing) =>
    [["INSERT", "NEW"], ["UPDATE", "OLD"], ["UPDATE", "NEW"], ["DELETE", "OLD"]].map(([event, row]) =>
      `${timing} ${event} ON $ FOR EACH ROW INSERT INTO log VALUES (${row}.id, '${timing} ${event} $', ${row}.qty)`
    )
  ),
  "AFTER UPDATE ON $ FOR EACH ROW IF NEW.price <> OLD.price THEN INSERT INTO log VALUES (NEW.id, NEW.price, 0); END IF",
  "AFTER DELETE ON $ FOR EACH ROW UPDATE log SET qty = 0 WHERE id = OLD.id",
  "BEFORE INSERT ON $ FOR EACH ROW SET NEW.price = COALESCE(NEW.price, 1.5)",
  "AFTER UPDATE ON $ FOR EACH ROW IF NEW.at <> OLD.at THEN INSERT INTO log VALUES (NEW.id, 'moved', 0); END IF",
  "BEFORE UPDATE ON $ FOR EACH ROW SET NEW.ratio = OLD.ratio + 1",
  "BEFORE DELETE ON $ FOR EACH ROW IF OLD.id = 2 THEN SIGNAL SQLSTATE '45000'; END IF",
];

function plainTable(name: string, types: Readonly<Record<string, string>>): Table {
  const columns = Object.entries(types).map(([name, type]) => ({ name, type, edges: [] }));
  return { name, columns, keys: [], rows: [] };
}

/** Tables that are empty before each statement. Triggers write to `log`. */
export const EMPTY_TABLES: readonly Table[] = [
  plainTable("log", { id: "INT", name: "VARCHAR(40)", qty: "BIGINT" }),
  plainTable("tickets", { id: "INT PRIMARY KEY AUTO_INCREMENT", n: "INT UNIQUE" }),
];

export function kindOf(column: string): string {
  return Object.keys(COLUMNS).find((kind) => COLUMNS[kind]!.includes(column))!;
}

export function generateTable(random: SeededRandom, name: "t" | "u"): Table {
  const columns = Object.values(COLUMNS).flat().map((column): Column => {
    const fixed = { id: "INT PRIMARY KEY", parent: "INT; 1; 2" }[column];
    const [type, ...edges] = list(fixed ?? random.pick(TYPES[kindOf(column)]!));
    return { name: column, type: type!, edges };
  });
  const actions = ["DELETE", "UPDATE"].filter(() => random.chance(0.8))
    .map((event) => ` ON ${event} ${random.pick(ACTIONS)}`);
  const triggers = (random.chance(0.35) ? TRIGGERS : []).filter(() => random.chance(0.25))
    .map((trigger) => trigger.replaceAll("$", name));
  const keys = [
    ...UNIQUE_KEYS.filter(() => random.chance(0.12)).map((key) => `UNIQUE ${key}`),
    ...PLAIN_KEYS.filter(() => random.chance(0.25)).map((key) => `KEY ${key}`),
    ...(name === "t" && random.chance(0.4)
      ? [`FOREIGN KEY (parent) REFERENCES u (id)${actions.join("")}`]
      : []),
  ];
  // MySQL can index only a prefix of a TEXT column.
  const isValid = (key: string): boolean =>
    !columns.some(({ name, type }) => type.startsWith("TEXT") && key.endsWith(`${name})`));
  return { name, columns, keys: keys.filter(isValid), triggers, rows: [] };
}

export function createSql({ name, columns, keys }: Table): string {
  const definitions = [...columns.map(({ name, type }) => `${name} ${type}`), ...keys];
  return `CREATE TABLE ${name} (${definitions.join(", ")}) COLLATE utf8mb4_0900_as_ci`;
}

export function triggerSql({ name, triggers = [] }: Table): string[] {
  return triggers.map((trigger, at) => `CREATE TRIGGER ${name}${at} ${trigger}`);
}

/** Reads the stored rows in the form that `insertSql` expects. */
export function selectSql({ name, columns }: Table): string {
  const values = columns.map(({ name }) => name === "data" ? "IF(data IS NULL, NULL, HEX(data))" : name);
  return `SELECT ${values.join(", ")} FROM ${name} ORDER BY ${name === "log" ? "id, name, qty" : "id"}`;
}

/** Returns the statement that inserts the table's rows, or no statement if the table is empty. */
export function insertSql({ name, columns, rows }: Table): string[] {
  const literal = (value: string | null, at: number): string => {
    const kind = kindOf(columns[at]!.name);
    if (value === null) return "NULL";
    if (kind === "bin") return `x'${value}'`;
    return ["int", "dec", "dbl"].includes(kind) ? value : `'${value.replace(/['\\]/g, "$&$&")}'`;
  };
  const tuples = rows.map((row) => `(${row.map(literal).join(", ")})`);
  return rows.length === 0 ? [] : [`INSERT INTO ${name} VALUES ${tuples.join(", ")}`];
}

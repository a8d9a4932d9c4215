import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { DatabaseSync } from "node:sqlite";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { MemoryPages } from "../../tests/support/memory_pages.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { SqlDatabase } from "../../tests/support/sql_database.ts";
import { MemoryTemporaryDisk } from "../../tests/support/temporary_disk.ts";
import type { Disk, DiskFile, TemporaryDisk } from "../base/ports.ts";
import { sqliteVersionOf } from "../pages/database_header.ts";
import { addMark } from "../pages/external_mark.ts";
import { checkDatabaseFile } from "./check_file.ts";
import { ENGINE_NAMES, type EngineName } from "./engine.ts";
import type { SessionLimits } from "./session_limits.ts";
import { enginesOf } from "./wasm/load_engine.ts";

/** The schema that SQLite builds, and a replacement of equal length that turns it into an application's. */
type Case = readonly [schema: string, from: string, to: string, warning: RegExp];

const TABLE = "CREATE TABLE t (x, y)";
const INDEX = `${TABLE}; CREATE UNIQUE INDEX i ON t`;
const KEYED = "CREATE TABLE t (x COLLATE binary PRIMARY KEY, y UNIQUE) WITHOUT ROWID";
const SEARCH =
  `${TABLE}; CREATE VIRTUAL TABLE v USING fts5(a, tokenize = ascii); INSERT INTO v VALUES ('word')`;
const CASES = {
  check: ["CREATE TABLE t (x CHECK (upper(x) <> ''), y)", "upper", "owner", /^$/],
  trigger: [`${TABLE}; CREATE TRIGGER g INSERT ON t BEGIN SELECT upper(1); END`, "upper", "owner", /^$/],
  column: [
    "CREATE TABLE t (x, y, z TEXT AS (upper(x)) NOT NULL UNIQUE)",
    "upper",
    "owner",
    /^the table t .* function owner$/,
  ],
  indexedColumn: [
    "CREATE TABLE t (x, y, z AS (upper(x)) UNIQUE)",
    "upper",
    "owner",
    /^the table t .* owner$/,
  ],
  partial: [`${INDEX} (x) WHERE upper(x) IS NOT x`, "upper", "owner", /^the index i .* owner$/],
  function: [`${INDEX} (upper(x), y)`, "upper", "owner", /^the index i .* function owner$/],
  regexp: [`${INDEX} (x) WHERE x GLOB   'a*'`, "GLOB  ", "REGEXP", /^the index i .* function REGEXP$/],
  collation: [`${INDEX} (x COLLATE binary, y)`, "binary", '"de-1"', /^the index i .* collation de-1$/],
  condition: [
    `${INDEX} (x) WHERE x < 'a' COLLATE binary`,
    "binary",
    "german",
    /^the index i .* collation german$/,
  ],
  key: [KEYED, "binary", "german", /^the table t .* collation german$/],
  module: [SEARCH, "fts5", "vec0", /^the virtual table v .* no such module: vec0$/],
  tokenizer: [SEARCH, "ascii", "jieba", /^the virtual table v .* no such tokenizer: jieba$/],
  replacedLower: [`${INDEX} (upper(x), y)`, "upper", "lower", /^the index i of t .* REINDEX "i"$/],
  replacedNocase: [
    `${INDEX} (x COLLATE binary, y) WHERE y IS NOT NULL`,
    "binary",
    "nocase",
    /^the index i of t .* REINDEX "i"$/,
  ],
  replacedKey: [KEYED, "binary", "nocase", /^the index sqlite_autoindex_t_1 of t /],
} as const satisfies Record<string, Case>;

const ROWS =
  "INSERT INTO t (x, y) VALUES ('a', 'first'), ('B', 'second'), ('c', 'third'), ('D', 'fourth'), ('E', 'fifth')";

/** wa-sqlite has SQLite 3.53, which casts the text `inf` to 0, and stores a negative zero as an integer. */
async function build(schema: string, rows = ROWS): Promise<Buffer> {
  const database = await SqlDatabase.open({ engine: "wa-sqlite" });
  database.batch([
    ...schema.split(/; (?!END)/),
    rows,
    "CREATE TABLE plain (a UNIQUE)",
    "INSERT INTO plain VALUES ('ordinary')",
  ]);
  database.close();
  return Buffer.from(database.pages.toFile(database.pages.tip));
}

function replaced(file: Buffer, from: string, to: string, at = file.indexOf(from)): Buffer {
  ok(at >= 0, from);
  const copy = Buffer.from(file);
  copy.write(to, at);
  return copy;
}

interface CheckOptions {
  readonly engine?: EngineName;
  readonly limits?: Partial<SessionLimits>;
  readonly temporaryDisk?: TemporaryDisk;
}

/** Returns the warnings as lines, the file that would be restored, and the number of reads. */
async function check(
  file: Buffer,
  { engine = "sqlite-wasm", ...options }: CheckOptions = {},
): Promise<{ warnings: string; restored: Buffer; reads: number }> {
  const pages = MemoryPages.fromFile(file, 1);
  const changed: { pageNumber: number; bytes: Uint8Array }[] = [];
  let reads = 0;
  const opened: Pick<DiskFile, "readAt" | "size" | "close"> = {
    readAt: (into, offset) => (reads++, file.copy(into, 0, offset)),
    size: () => file.length,
    close: () => {},
  };
  const { warnings, pageCount } = await checkDatabaseFile("upload.db", {
    ...options,
    engineFor: enginesOf(engine),
    disk: { openFile: () => opened } as unknown as Disk,
    clock: new ManualClock(),
    random: new SeededRandom(1),
    runMsMax: 1_000,
    onPages: (part) => changed.push(...part),
  });
  pages.append(2, changed, pageCount);
  return { warnings: warnings.join("\n"), restored: Buffer.from(pages.toFile(2)), reads };
}

async function requireRejected(file: Buffer, what: string): Promise<void> {
  await rejects(check(file), { code: "database_file_invalid", message: /reported: |malformed/ }, what);
}

/** Corrupts a file of `build` in several ways, each of which must be found. */
async function requireCorruptionFound(file: Buffer): Promise<void> {
  await requireRejected(replaced(file, "ordinary", "x"), "another table");
  await requireRejected(replaced(file, "", "\x7f", 2 * 4_096 + 8), "a cell pointer");
  await requireRejected(replaced(file, "", "\x01", 35), "the list of free pages");
  if (file.indexOf("third") === file.lastIndexOf("third")) return;
  await requireRejected(replaced(file, "third", "x"), "a value in the table");
  await requireRejected(replaced(file, "third", "x", file.lastIndexOf("third")), "a value in the index");
}

async function rowsOf(file: Buffer, sql: string): Promise<unknown> {
  const database = new SqlDatabase({ pages: MemoryPages.fromFile(file, 1) });
  return (await database.query(sql)).rows;
}

for (const [name, [schema, from, to, warning]] of Object.entries(CASES)) {
  Deno.test(`an upload's check names what it cannot check, and still finds corruption: ${name}`, async () => {
    const file = replaced(await build(schema), from, to);
    for (const engine of ENGINE_NAMES) {
      const { warnings, restored } = await check(file, { engine });
      match(warnings, warning);
      ok(restored.equals(file));
    }
    await requireCorruptionFound(file);
  });
}

/** More rows than SQLite reports findings for, followed by the usual ones. */
const INFINITE =
  `INSERT INTO t (x, y) WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 120)
  SELECT 'inf', i FROM n UNION ALL VALUES ('1', 'first'), ('2', 'second'), ('3', 'third')`;
const ANY_INDEX = `${TABLE}; CREATE INDEX i ON t`;
const REBUILT = /^the index \S+ of t was rebuilt, [^\n]*$/;
const NAMED = /^the index i of t differs .* unless your application replaces .* run REINDEX "i"$/;
const UNREADABLE = "the virtual column t.z cannot be read in some rows";

/** Schemas with a value that SQLite 3.55 computes differently for the rows of `INFINITE`. */
const COMPUTED = {
  expression: [`${ANY_INDEX} (x * 1, y)`, REBUILT],
  cast: [`${ANY_INDEX} (CAST(x AS REAL) DESC, y) /* lower(x) COLLATE nocase */`, REBUILT],
  misleadingText: [`${ANY_INDEX} ((x + 0) || 'NOCASE-8 upper(x)', y)`, REBUILT],
  moreRows: [`${ANY_INDEX} (y) WHERE x + 0 > 1 AND y NOT IN ("a", 'b', 'c')`, REBUILT],
  fewerRows: [`${ANY_INDEX} (y) WHERE x + 0 < 9`, REBUILT],
  virtualColumn: ["CREATE TABLE t (x, y, z AS (x + 0), UNIQUE (z, y))", REBUILT],
  withoutRowid: [
    "CREATE TABLE t (x, y PRIMARY KEY DESC) WITHOUT ROWID; CREATE INDEX nocase ON t (x + 0)",
    REBUILT,
  ],
  shadowedRowid: [
    "CREATE TABLE t (x, y, rowid, r REAL DEFAULT 2); CREATE INDEX i ON t (x + 0, y, r)",
    REBUILT,
  ],
  call: [`${ANY_INDEX} (abs(x + 0), y)`, NAMED],
  compiledCall: [`${ANY_INDEX} (coalesce(x, 0) + 0, y)`, NAMED],
  hint: [`${ANY_INDEX} (y) WHERE likely(x + 0 > 1)`, NAMED],
  operator: [`${ANY_INDEX} (y) WHERE x + 0 > 1 AND y NOT LIKE 'z'`, NAMED],
  callInColumn: ["CREATE TABLE t (x, y, z AS (abs(x + 0))); CREATE INDEX i ON t (z + 1, y)", NAMED],
  keyCollation: [`${ANY_INDEX} (x + 0, y COLLATE nocase)`, NAMED],
  columnCollation: ["CREATE TABLE t (x, y COLLATE rtrim); CREATE INDEX i ON t (x + 0, y > 'a')", NAMED],
  listCollation: [`${ANY_INDEX} (x + 0, y) WHERE y COLLATE nocase IN ('first', 'other', 1)`, NAMED],
  duplicates: [
    `${INDEX} (x + 0 + CAST(y AS INTEGER) * 9, y > 'a')`,
    /^the index i of t could not be rebuilt \(UNIQUE constraint failed: .* run REINDEX "i"$/,
  ],
  failingIndex: [
    `${ANY_INDEX} (json(iif(x + 0 > 9, '{', '1')), y)`,
    /^the index i of t could not be rebuilt \(malformed JSON\)/,
  ],
  strictColumn: [
    "CREATE TABLE t (x TEXT, y ANY UNIQUE, w INT AS (1), z INTEGER AS (0 * -2.5)) STRICT",
    RegExp(`^${UNREADABLE} \\(cannot store REAL value in INTEGER column t.z\\)[^\\n]*$`),
  ],
  indexedStrictColumn: [
    "CREATE TABLE t (x TEXT, y ANY, z INTEGER AS (x + 0)) STRICT; CREATE INDEX i ON t (z, y)",
    RegExp(`^${UNREADABLE}.*\\nthe index i of t could not be rebuilt \\(cannot store REAL`),
  ],
  nullColumn: [
    "CREATE TABLE t (x, y UNIQUE, z REAL AS (CAST(x AS REAL) * 0) NOT NULL)",
    RegExp(`^${UNREADABLE} \\(it is NULL despite NOT NULL\\)[^\\n]*$`),
  ],
  untypedColumn: [
    "CREATE TABLE t (x, y UNIQUE, z AS (json(iif(x + 0 > 9, '{', '1'))))",
    RegExp(`^${UNREADABLE} \\(malformed JSON\\)[^\\n]*$`),
  ],
  check: ["CREATE TABLE t (x CHECK (x + 0 < 9), y UNIQUE, z AS (x + 0) STORED NOT NULL)", /^$/],
  affinity: ["CREATE TABLE t (x NUMERIC, y UNIQUE); CREATE INDEX i ON t (x)", /^$/],
} as const satisfies Record<string, readonly [schema: string, warnings: RegExp]>;

for (const [name, [schema, warning]] of Object.entries(COMPUTED)) {
  Deno.test(`an upload's check accepts a value that SQLite computes differently, but no corruption: ${name}`, async () => {
    const file = await build(schema, INFINITE);
    const { warnings, restored } = await check(file);
    match(warnings, warning);
    equal(restored.equals(file), warning !== REBUILT);
    if (warning === REBUILT) {
      deepEqual(await rowsOf(restored, "PRAGMA integrity_check"), [["ok"]]);
      deepEqual(
        await rowsOf(restored, "SELECT * FROM sqlite_schema"),
        await rowsOf(file, "SELECT * FROM sqlite_schema"),
      );
      equal(sqliteVersionOf(restored), sqliteVersionOf(file));
    }
    await requireCorruptionFound(file);
  });
}

Deno.test("an upload's check rebuilds an index whose real numbers differ in their last digit", async () => {
  const file = await build(`${ANY_INDEX} (y * 1.0000000000000002)`, INFINITE);
  const changed = replaced(file, "0002", "0004");
  match(String(await rowsOf(changed, "PRAGMA integrity_check(1)")), /imprecise floating-point value/);
  match((await check(changed)).warnings, REBUILT);
});

Deno.test("an upload's check treats each index of a table separately, and changes no marked database", async () => {
  const indexes = ["(abs(x + 0))", "(x + 0)", "(y + 0)", "(lower(y))", "(y) WHERE x + 0 > 1", "(x, y)"];
  const schema = [TABLE, ...indexes.map((key, at) => `CREATE INDEX i${at} ON t ${key}`)].join("; ");
  const file = await build(schema, INFINITE);
  const outcomes = (warnings: string): unknown => warnings.match(/i\d of t (?:differs|was rebuilt)/g)?.sort();
  const { warnings, restored } = await check(file);
  deepEqual(outcomes(warnings), ["i0 of t differs", "i1 of t was rebuilt", "i4 of t was rebuilt"]);
  deepEqual(outcomes((await check(restored)).warnings), ["i0 of t differs"]);

  addMark(file);
  const marked = await check(file);
  deepEqual(outcomes(marked.warnings), ["i0 of t differs", "i1 of t differs", "i4 of t differs"]);
  match(marked.warnings, /rows; run REINDEX "i1" in the application that mounts the database/);
  ok(marked.restored.equals(file));
});

Deno.test("an upload's check finds invalid stored values and keys behind a virtual column's error", async () => {
  const column = "z AS (json(iif(x + 0 > 9, '{', '1'))) NOT NULL";
  const last = `${INFINITE}, ('4', '5'), ('5', NULL), ('6', 'thirt')`;
  const cases = [
    [`CREATE TABLE t (x, ${column}, y     NULL)`, "    NULL)", "NOT NULL)"],
    [`CREATE TABLE t (x, ${column}, y BLOB)`, "BLOB", "TEXT"],
    [`CREATE TABLE t (x, ${column}, y TEXT)`, "TEXT", "REAL"],
    ["CREATE TABLE t (x TEXT, z INT AS (x + 0), y ANY) STRICT", "ANY", "INT"],
    [`CREATE TABLE t (x, ${column}, y); CREATE INDEX i ON t (y DESC)`, "DESC", "ASC "],
    [
      `CREATE TABLE t (x, ${column}, y); CREATE INDEX i /* . */ ON t (x)`,
      "INDEX i /* . */",
      "UNIQUE INDEX i ",
    ],
    [`CREATE TABLE t (${column}, x PRIMARY KEY DESC ON CONFLICT IGNORE, y) WITHOUT ROWID`, "DESC", "ASC "],
  ] as const;
  for (const [schema, from, to] of cases) {
    const file = await build(schema, last);
    match((await check(file)).warnings, RegExp(`^${UNREADABLE}[^\\n]*$`), schema);
    await requireRejected(replaced(file, from, to), schema);
  }
});

Deno.test("an upload's check excuses no problem that a computed value cannot explain", async () => {
  for (const schema of [`${INDEX} (x DESC)`, "CREATE TABLE t (x PRIMARY KEY DESC, y) WITHOUT ROWID"]) {
    await requireRejected(replaced(await build(schema), "DESC", "ASC "), schema);
  }
  const siblings = await build(`${INDEX} (y DESC); CREATE INDEX j ON t (upper(x))`);
  await requireRejected(
    replaced(replaced(siblings, "upper", "owner"), "DESC", "ASC "),
    "another index's order",
  );
  const both = await build(
    `${SEARCH}; CREATE VIRTUAL TABLE w USING fts5(a, tokenize = porter); INSERT INTO w VALUES ('term')`,
  );
  for (const [tokenizer, word] of [["ascii", "term"], ["porter", "word"]] as const) {
    const file = replaced(both, tokenizer, "x");
    await requireRejected(replaced(file, word, "x", file.lastIndexOf(word)), "the other virtual table");
  }
});

/** Builds a file with native SQLite, which can write to the schema and to a virtual table's own tables. */
function buildNatively(sql: string): Buffer {
  const directory = Deno.makeTempDirSync();
  try {
    const database = new DatabaseSync(`${directory}/a.db`, { defensive: false } as object);
    database.exec(sql);
    database.close();
    return Buffer.from(Deno.readFileSync(`${directory}/a.db`));
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
}

Deno.test("an upload's check rebuilds an index in every kind of file, although the file grows or shrinks", async () => {
  for (const setting of ["auto_vacuum = FULL", "encoding = 'UTF-16be'", "journal_mode = WAL"]) {
    for (const [before, after] of [["y < 9", "y > 9"], ["y > 9", "y < 9"]]) {
      // The CHECK constraint ends up calling a function that only an application has.
      const file = buildNatively(`PRAGMA page_size = 512; PRAGMA ${setting};
        CREATE TABLE t (x CHECK (lower(x) <> ''), y); CREATE INDEX i ON t (x, y) WHERE ${before}; ${INFINITE};
        PRAGMA writable_schema = ON;
        UPDATE sqlite_schema SET sql = replace(replace(sql, '${before}', '${after}'), 'lower(x)', 'lower(x, 1)')`);
      const { warnings, restored } = await check(file);
      match(warnings, REBUILT, setting);
      equal((await check(restored)).warnings, "", setting);
    }
  }
});

Deno.test("an upload's check names a full-text index whose real numbers had other digits", async () => {
  const withContent = (value: string): Buffer =>
    buildNatively(`CREATE VIRTUAL TABLE v USING fts5(a, b); INSERT INTO v VALUES ('word', '0.3');
      UPDATE v_content SET c1 = ${value}`);
  match((await check(withContent("0.1 + 0.2"))).warnings, /^the full-text index v .* VALUES \('rebuild'\)$/);
  await requireRejected(withContent("0.4"), "a number that every SQLite prints alike");
  await requireRejected(withContent("'0.30000000000000004'"), "text");
});

const MANY = INFINITE.replace("120", "30000");

Deno.test("an upload's check does not scan an index once for each row", async () => {
  const file = await build(`${ANY_INDEX} (x + 0); CREATE INDEX j ON t (upper(x), y)`, MANY);
  for (const name of ["owner", "lower"]) {
    const { warnings, reads } = await check(replaced(file, "upper", name), {
      limits: { heapBytesMax: 2 ** 22 },
    });
    match(warnings, /index i of t was rebuilt/);
    ok(reads < 20 * file.length / 4_096, `${reads} page reads`);
  }
});

Deno.test("an upload's check rebuilds an index that does not fit in memory, or names it if the disk is full", async () => {
  const file = await build(`${ANY_INDEX} (x + 0, y || '${"-".repeat(300)}'); CREATE INDEX j ON t (y)`, MANY);
  const limits = { temporaryBytesMax: 2 ** 20, spillAfterBytes: 2 ** 18, transactionBytesMax: 2 ** 20 };
  const temporaryDisk = new MemoryTemporaryDisk();
  const { warnings, restored } = await check(file, { limits, temporaryDisk });
  match(warnings, REBUILT);
  deepEqual(await rowsOf(restored, "PRAGMA integrity_check"), [["ok"]]);
  equal(temporaryDisk.files.size, 0);

  // The disk fills during the comparison, and then during the rebuild.
  for (const share of [0, 0.9]) {
    const full = new MemoryTemporaryDisk();
    full.failsWrite = () => full.writtenBytes >= share * temporaryDisk.writtenBytes;
    const failed = await check(file, { limits, temporaryDisk: full });
    match(failed.warnings, /the index i of t could not be rebuilt \(it needs more than .* run REINDEX "i"/);
    ok(failed.restored.equals(file));
  }
});

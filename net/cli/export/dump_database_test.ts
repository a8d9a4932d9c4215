/** Dumps seeded databases, and loads each dump with walraft and with the `sqlite3` shell. */
import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { isMissing } from "../../../tests/support/installed_program.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { sqlLiteral } from "../../common/value_text.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { buildFile } from "../load/load_script.ts";
import { openSource } from "../backup/source.ts";
import { FileSession } from "../engine/file_session.ts";
import { dumpDatabase } from "./dump_database.ts";

const ENCODINGS = ["UTF-8", "UTF-16le", "UTF-16be"] as const;
const SEEDS = Number(Deno.env.get("DUMP_SEEDS") ?? 6);
const LACKS_SHELL = await isMissing("sqlite3", {
  command: "apt-get install sqlite3",
  version: /^3/,
});

const NAMES = [
  "a",
  "rowid",
  "select",
  "dump_parts",
  "two words",
  'q"q',
  "it's",
  "a;b",
  "--",
  "/*",
  "東京",
  "x\ny",
];
const ENDINGS = ["", " -- note", " -- note;\n", " /* note */", " /* unclosed;", " /* a */ -- it's"];
const PIECES = [
  "a",
  "'",
  "\\r",
  "\\0",
  "\\",
  "0",
  "\r",
  "\r\n",
  "\0",
  "\x01",
  ";\n",
  "é",
  "東",
  "😀",
  "\ufeff",
  "\ufffd",
];
const SCALARS = [
  "NULL",
  "0",
  "-9223372036854775808",
  "9223372036854775807",
  "-0.0",
  "1e999",
  "2.0",
  "''",
  "x''",
];

function valueOf(random: SeededRandom, encoding: string): string {
  const length = random.pick([1, 3, 8, 300]);
  const codes = (): string =>
    [...random.pick(PIECES) + random.pick(PIECES)].map((character) => character.codePointAt(0)).join();
  return random.pick([
    (): string => random.pick(SCALARS),
    (): string => String(random.integer(-1e6, 1e6) / random.pick([3, 100, 7e20, 3e305])),
    // sqlite3 3.40 misreads the shortest form of these numbers.
    (): string => random.pick(["366.332414", "-8.429e-16", "1.0444416338175687e-299"]),
    (): string => `x'${random.bytes(length).toHex()}'`,
    (): string => `replace(hex(zeroblob(${length})), '00', 'a')`,
    (): string => `char(${Array.from({ length: Math.min(length, 20) }, codes)})`,
    (): string => encoding === "UTF-8" ? `CAST(x'${random.bytes(length).toHex()}' AS TEXT)` : "'Alice'",
  ])();
}

function scriptOf(seed: number): string[] {
  const random = new SeededRandom(seed);
  const encoding = ENCODINGS[seed % ENCODINGS.length]!;
  const script = [`PRAGMA encoding = '${encoding}'`, `PRAGMA user_version = ${seed}`];
  const names = NAMES.filter(() => random.chance(0.3));
  for (const [at, name] of [...names, "last"].entries()) {
    const table = quoteName(name);
    const width = at === 0 ? [2, 500, 3, 1_999][seed % 4]! : random.integer(1, 4);
    const columns = Array.from({ length: width }, (_, i) => quoteName(names[i] ?? `c${i}`));
    const [key, options] = random.pick([
      ["", ""],
      ["INTEGER PRIMARY KEY AUTOINCREMENT", ""],
      ["INTEGER PRIMARY KEY DESC", ""],
      ["PRIMARY KEY", " WITHOUT ROWID"],
    ]);
    const generated = width < 10 && random.chance(0.5) ? ", twice AS (id * 2) STORED" : "";
    script.push(
      `CREATE TABLE ${table} (id ${key}, -- key\n ${columns}${generated})${options}${random.pick(ENDINGS)}`,
      `CREATE INDEX i${at} ON ${table} (id DESC${width < 10 ? `, ${columns}` : ""})${random.pick(ENDINGS)}`,
      `CREATE VIEW v${at} AS SELECT id FROM ${table}${random.pick(ENDINGS)}`,
      `CREATE TRIGGER t${at} AFTER UPDATE ON ${table} BEGIN SELECT ';'; -- END;\n END${random.pick(ENDINGS)}`,
    );
    for (let id = 1; id <= 3; id++) {
      script.push(`INSERT INTO ${table} VALUES (${id}, ${columns.map(() => valueOf(random, encoding))})`);
    }
    script.push(`DELETE FROM ${table} WHERE id = ${random.integer(1, 4)}`);
  }
  return [...script, "CREATE VIRTUAL TABLE search USING fts5(body)", "INSERT INTO search VALUES ('Müller')"];
}

/** Reads a file's schema, rowids and values in a form that does not depend on its encoding. */
function contentOf(path: string): unknown[] {
  using native = new DatabaseSync(path);
  const all = (sql: string): unknown[][] => {
    const statement = native.prepare(sql);
    statement.setReadBigInts(true);
    statement.setReturnArrays(true);
    return statement.all() as unknown as unknown[][];
  };
  const encoding = String(all("PRAGMA encoding")[0]![0]);
  const decoder = new TextDecoder(encoding, { ignoreBOM: true });
  const hexOf = (bytes: Uint8Array): string =>
    (encoding === "UTF-8" ? bytes : new TextEncoder().encode(decoder.decode(bytes))).toHex();
  const tables = all("SELECT name, wr FROM pragma_table_list WHERE type IN ('table', 'shadow')")
    .filter(([name]) => !String(name).endsWith("_schema")).sort();
  return [
    all("PRAGMA user_version"),
    all("SELECT rowid FROM search('müller')"),
    // A dump closes a comment at the end of a definition, and SQLite trims it.
    ...all("SELECT sql FROM sqlite_schema WHERE sql NOT NULL")
      .map(([sql]) => String(sql).replace(/(?:\*\/|[;\s])+$/, "")).sort(),
    ...tables.flatMap(([name, hasNoRowid]) => {
      const columns = all(`SELECT name FROM pragma_table_xinfo(${sqlLiteral(String(name))})`)
        .map(([column]) => quoteName(String(column)));
      const select = (list: readonly string[]): unknown[][] =>
        all(`SELECT ${list} FROM ${quoteName(String(name))} ORDER BY ${hasNoRowid ? columns[0] : "_rowid_"}`);
      const bytes = select(columns.map((column) => `CAST(${column} AS BLOB)`));
      const values = select(columns).map((row, y) =>
        row.map((value, x) => typeof value === "string" ? hexOf(bytes[y]![x] as Uint8Array) : value)
      );
      return [name, ...values.flat(), hasNoRowid ? [] : select(["_rowid_"])];
    }),
  ];
}

/** Dumps the database that the statements create. Returns its path, and the paths of the two loaded copies. */
async function roundTrip(
  base: string,
  script: readonly string[],
  rowCharactersMax?: number,
): Promise<string[]> {
  const paths = ["original", "walraft", "sqlite3"].map((name) => `${base}-${name}.db`);
  {
    using original = new DatabaseSync(paths[0]!);
    for (const sql of ["PRAGMA synchronous = OFF", ...script]) original.exec(sql);
  }
  {
    using copy = await FileSession.openReadOnly(paths[0]!);
    Deno.writeTextFileSync(`${base}.sql`, [...dumpDatabase(copy, [], rowCharactersMax)].join(""));
  }
  const context = capturedContext();
  await buildFile(await openSource(`${base}.sql`, context), {}, paths[1]!, context);
  const args = ["-bail", paths[2]!, "PRAGMA synchronous = OFF", `.read '${base}.sql'`];
  equal(new TextDecoder().decode((await new Deno.Command("sqlite3", { args }).output()).stderr), "");
  return paths;
}

function inDirectory(name: string, body: (directory: string) => Promise<void> | void): void {
  Deno.test(name, { ignore: LACKS_SHELL }, async () => {
    const directory = await Deno.makeTempDir({ prefix: "walraft-dump-test-" });
    await Promise.try(body, directory).finally(() => Deno.remove(directory, { recursive: true }));
  });
}

inDirectory("a dump loads to an equal database, in walraft and in sqlite3", async (directory) => {
  for (let seed = 0; seed < SEEDS; seed++) {
    // With the low limit, some rows of narrow tables are written in parts.
    const paths = await roundTrip(`${directory}/${seed}`, scriptOf(seed), seed % 2 === 0 ? 100 : undefined);
    const [original, ...copies] = paths.map(contentOf);
    for (const [loader, copy] of copies.entries()) {
      equal(copy.length, original!.length);
      for (const [at, value] of copy.entries()) {
        deepEqual([seed, loader, value], [seed, loader, original![at]]);
      }
    }
  }
});

inDirectory("a dump keeps a UTF-16 surrogate that has no partner", async (directory) => {
  const script = [
    "PRAGMA encoding = 'UTF-16be'",
    "CREATE TABLE t AS SELECT CAST(x'0061d83d0062' AS TEXT) AS a",
  ];
  for (const path of (await roundTrip(`${directory}/t`, script)).slice(1)) {
    using db = new DatabaseSync(path);
    equal(db.prepare("SELECT hex(a) = hex(char(97, 0xd83d, 98)) AS same FROM t").get()?.same, 1);
  }
});

inDirectory("a dump fails if a row cannot be read", async (directory) => {
  const path = `${directory}/t.db`;
  {
    using db = new DatabaseSync(path);
    db.exec("PRAGMA page_size = 512; CREATE TABLE t (a); INSERT INTO t VALUES (1), (zeroblob(2000))");
  }
  // Page 3 is the first overflow page, and begins with the number of the next one.
  Deno.writeFileSync(path, Deno.readFileSync(path).fill(0xff, 2 * 512, 2 * 512 + 4));
  using copy = await FileSession.openReadOnly(path);
  throws(() => [...dumpDatabase(copy)], /Cannot dump table t: database disk image is malformed/);
});

Deno.test("sqlLiteral() gives the same text in every encoding", () => {
  for (const encoding of ENCODINGS) {
    using db = new DatabaseSync(":memory:");
    db.exec(`PRAGMA encoding = '${encoding}'`);
    for (const text of PIECES.flatMap((first) => PIECES.map((second) => `\r${first}${second}\0`))) {
      const codes = [...text].map((character) => character.codePointAt(0));
      ok(db.prepare(`SELECT ${sqlLiteral(text)} = char(${codes}) AS same`).get()?.same, JSON.stringify(text));
    }
  }
});

Deno.test("the dump of a whole database keeps the query planner's statistics", async () => {
  const path = Deno.makeTempFileSync();
  using source = new DatabaseSync(path);
  source.exec(`CREATE TABLE "it's" (a, b UNIQUE); CREATE INDEX by_a ON "it's" (a); CREATE TABLE u AS SELECT 1;
    INSERT INTO "it's" VALUES (1, 1), (1, 2); ANALYZE; DELETE FROM u`);
  using db = await FileSession.openReadOnly(path);
  using target = new DatabaseSync(":memory:");
  target.exec([...dumpDatabase(db)].join(""));
  const statistics = "SELECT * FROM sqlite_stat1 ORDER BY 1, 2";
  deepEqual(target.prepare(statistics).all(), source.prepare(statistics).all());
  ok(![...dumpDatabase(db, ["u"])].join("").includes("sqlite_stat1"));
  Deno.removeSync(path);
});

import { deepEqual, match, notDeepEqual, ok } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { MemoryPages } from "../../tests/support/memory_pages.ts";
import { SqlDatabase } from "../../tests/support/sql_database.ts";
import { ENGINE_NAMES, type EngineName } from "./engine.ts";
import { type Integrity, IntegrityCheck } from "./integrity_check.ts";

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
  replacedLower: [`${INDEX} (upper(x), y)`, "upper", "lower", /^the index i of t .* REINDEX$/],
  replacedNocase: [
    `${INDEX} (x COLLATE binary, y) WHERE y IS NOT NULL`,
    "binary",
    "nocase",
    /^the index i of t .* REINDEX$/,
  ],
  replacedKey: [KEYED, "binary", "nocase", /^the index sqlite_autoindex_t_1 of t /],
} as const satisfies Record<string, Case>;

async function build(schema: string): Promise<Buffer> {
  const database = await SqlDatabase.open();
  database.batch([
    ...schema.split(/; (?!END)/),
    "INSERT INTO t VALUES ('a', 'first'), ('B', 'second'), ('c', 'third'), ('D', 'fourth'), ('E', 'fifth')",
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

async function check(file: Buffer, engine: EngineName = "sqlite-wasm"): Promise<Integrity> {
  const reader = await new SqlDatabase({ engine, pages: MemoryPages.fromFile(file, 1) }).openReader();
  const session = reader.inspect(1);
  try {
    return session.guard(() => new IntegrityCheck(session).run());
  } finally {
    reader.close();
  }
}

async function requireRejected(file: Buffer, what: string): Promise<void> {
  const problems = await check(file).then(({ problems }) => problems, (error) => {
    match(error.message, /malformed/, what);
    return [error];
  });
  notDeepEqual(problems, [], what);
}

for (const [name, [schema, from, to, warning]] of Object.entries(CASES)) {
  Deno.test(`IntegrityCheck names what it cannot check, and still finds corruption: ${name}`, async () => {
    const file = replaced(await build(schema), from, to);
    for (const engine of ENGINE_NAMES) {
      const { problems, warnings } = await check(file, engine);
      deepEqual(problems, []);
      match(warnings.join("\n"), warning);
    }
    await requireRejected(replaced(file, "ordinary", "x"), "another table");
    await requireRejected(replaced(file, "", "\x7f", 2 * 4_096 + 8), "a cell pointer");
    await requireRejected(replaced(file, "", "\x01", 35), "the list of free pages");
    if (file.indexOf("third") === file.lastIndexOf("third")) return;
    await requireRejected(replaced(file, "third", "x"), "a value in the table");
    await requireRejected(replaced(file, "third", "x", file.lastIndexOf("third")), "a value in the index");
  });
}

Deno.test("IntegrityCheck excuses no problem that functions and collations cannot explain", async () => {
  const cases = [
    [`${INDEX} (x || 'one')`, "one", "two"],
    [`${INDEX} (x DESC)`, "DESC", "ASC "],
    [`${INDEX} (upper(x)) WHERE y IN ('first', 'other')`, "other", "third"],
    ["CREATE TABLE t (x PRIMARY KEY DESC, y) WITHOUT ROWID", "DESC", "ASC "],
    ["CREATE TABLE t (x, y, z AS (NULL)     NULL)", "    NULL", "NOT NULL"],
  ] as const;
  for (const [schema, from, to] of cases) {
    await requireRejected(replaced(await build(schema), from, to), schema);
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

Deno.test("IntegrityCheck does not scan an index once for each row", async () => {
  const fill =
    "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 3000) INSERT INTO t SELECT 'x' || i, i FROM n";
  const file = await build(`${INDEX} (y + 0) WHERE y; CREATE INDEX j ON t (upper(x), y); ${fill}`);
  for (const name of ["owner", "lower"]) {
    const pages = MemoryPages.fromFile(replaced(file, "upper", name), 1);
    const reader = await new SqlDatabase({ pages, limits: { cacheKib: 8 } }).openReader();
    match(String(new IntegrityCheck(reader.inspect(1)).run().warnings), /index i of t .* at another index/);
    ok(pages.reads < 1_000, `${pages.reads} page reads`);
    reader.close();
  }
});

import { deepStrictEqual, ok, strictEqual, throws } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { messageOf } from "../../../../core/base/thrown.ts";
import { memoryFile } from "../../../../tests/support/memory_file.ts";
import { sized } from "../../../../tests/support/rotation.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import type { SqlStatement } from "../../../client/mod.ts";
import { importIntoNew } from "../../../tabular/import_rows.ts";
import { inspectFile } from "../../../tabular/inspect_file.ts";
import type { FileSource, Inspection, ReadOptions } from "../../../tabular/tabular_types.ts";
import { FileWriter } from "../../engine/file_writer.ts";
import { TableDraft } from "./table_draft.ts";

/** Returns the schema and all rows. Integers are bigints, so that they differ from REALs. */
function contentOf(path: string): unknown[] {
  using db = new DatabaseSync(path, { readOnly: true });
  const rows = db.prepare("SELECT rowid, * FROM t");
  rows.setReadBigInts(true);
  return [...db.prepare("SELECT * FROM sqlite_schema").all(), ...rows.all()];
}

/** Imports in a second pass. The rows are sent as JSON, so SQLite parses every number. */
async function secondPass(file: FileSource, inspection: Inspection): Promise<unknown[]> {
  const path = await Deno.makeTempFile();
  try {
    using db = new FileWriter(path);
    const batch = (statements: readonly SqlStatement[]) => {
      for (const statement of statements) db.run(statement);
      return Promise.resolve({ index: 0 });
    };
    const { rows } = await importIntoNew({ batch }, "t", file, inspection);
    strictEqual(rows, inspection.rows);
    db.finish();
    return contentOf(path);
  } finally {
    await Deno.remove(path);
  }
}

/** Checks that a draft changes no outcome. Returns whether the draft was kept. */
async function isKept(
  content: string | Uint8Array,
  options: ReadOptions = {},
  name = "t.csv",
): Promise<boolean> {
  const file = memoryFile(content, name, 64);
  using draft = new TableDraft("t", 200);
  const inspection = await inspectFile(file, options, { observer: draft }).catch(messageOf);
  deepStrictEqual(inspection, await inspectFile(file, options).catch(messageOf));
  if (typeof inspection === "string" || draft.path === undefined) return false;
  deepStrictEqual(contentOf(draft.path), await secondPass(file, inspection));
  return true;
}

/** Each list holds cells of one kind. */
const KINDS: readonly (readonly string[])[] = [
  ["0", "7", "-12", "999999999999999"],
  ["9007199254740993", "-9223372036854775808"],
  ["1.5", "-0.0", "2.0", "0.1234567890123456", "1.5e300"],
  ["1.234", "12.500"],
  ['"1,5"', '"1.234,5"'],
  ['"1,234"'],
  ["2024-01-31", "2024-02-29 10:00", "31 Jan 2024"],
  ["01/02/2024", "03/04/2024"],
  ["31/01/2024"],
  ["01/31/2024"],
  ["0049", "1e5", "NA"],
  ["Ann", "Zoë", '"two\nlines"', '"a ""b"" \\ c"', "a\tb\0c", "😀"],
  ["", '""', " "],
  [""],
];
const ODD_LINES = ["", "1", "1,2,3,4,5,6", '"open', '"a"b,c'];
const OPTIONS: readonly ReadOptions[] = [
  { decimal: "." },
  { decimal: "," },
  { dates: "mdy" },
  { uneven: "fit" },
  { uneven: "skip" },
  { empty: "text" },
  { blank: "keep" },
  { nullText: "NA" },
  { types: { c0: "integer" } },
  { types: { c0: "real" } },
  { types: { c0: "blob" } },
];

/** Returns a file in which a column may change its kind at any row, often the last. */
function randomFile(random: SeededRandom): string {
  const count = random.integer(1, 80);
  const columns = Array.from({ length: random.integer(1, 4) }, () => ({
    early: random.pick(KINDS),
    late: random.pick(KINDS),
    changesAt: random.pick([count, count, count - 1, random.integer(0, count)]),
  }));
  const lines = Array.from(
    { length: count },
    (_, i) => columns.map(({ early, late, changesAt }) => random.pick(i < changesAt ? early : late)).join(),
  );
  const header = columns.map((_, i) => i === 3 ? "" : `c${i}`).join();
  if (random.chance(0.3)) lines.splice(random.integer(0, count), 0, random.pick([...ODD_LINES, header]));
  return [header, ...lines].join(random.pick(["\n", "\r\n"])) + random.pick(["", "\n"]);
}

Deno.test("a draft is either discarded or equal to the result of a second pass", async () => {
  const seeds = sized(150, 2_000);
  let kept = 0;
  for (let seed = 1; seed <= seeds; seed++) {
    const random = new SeededRandom(seed);
    const text = randomFile(random);
    const options: ReadOptions = Object.assign(
      { header: true },
      ...OPTIONS.filter(() => random.chance(0.15)),
    );
    try {
      if (await isKept(text, options)) kept++;
    } catch (cause) {
      throw new Error(`Seed ${seed} failed`, { cause });
    }
  }
  ok(kept > seeds / 4 && kept < seeds * 3 / 4, `${kept} drafts were kept`);
});

const JSON_KINDS: readonly (readonly string[])[] = [
  ["0", "-9223372036854775808", "true", '{"int64": "9007199254740993"}'],
  ["1.5", "2.0", "-0.0", "Infinity", "NaN"],
  ['"NaN, }"', String.raw`"\u00e9\"\\"`, '[1, {"a": "]"}]', "99999999999999999999"],
  ['{ "base64": "AP8=" }', "null"],
];

Deno.test("a draft of a JSON file is either discarded or equal to the result of a second pass", async () => {
  let kept = 0;
  for (let seed = 1; seed <= 60; seed++) {
    const random = new SeededRandom(seed);
    const kinds = [random.pick(JSON_KINDS), random.pick(JSON_KINDS), JSON_KINDS.flat()];
    const rows = Array.from({ length: 40 }, () => {
      const members = kinds.map((kind, at) => `"c${at}" : ${random.pick(kind)}`).filter(() =>
        random.chance(0.9)
      );
      if (random.chance(0.01)) members.push(random.pick(['"late": 1', '"c0": "late"']));
      return `{${random.chance(0.2) ? members.reverse() : members}}`;
    });
    if (await isKept(rows.join("\n"), {}, "t.ndjson")) kept++;
  }
  ok(kept > 10 && kept < 60, `${kept} drafts were kept`);
});

const repeated = (row: string): string => `name,value\n${`Ann,${row}\n`.repeat(100)}`;

Deno.test("a draft is discarded if the last row changes how a column is stored", async () => {
  for (
    const [early, last] of [["1", "1.5"], ["1", "0049"], ["", "1"], ["02/02/2024", "01/31/2024"]] as const
  ) {
    ok(await isKept(repeated(early)), early);
    strictEqual(await isKept(`${repeated(early)}Bob,${last}`), false, last);
  }
});

Deno.test("a draft with an uneven row is kept only if an option decides what happens to the row", async () => {
  const text = `${repeated("1")}Bob\n`;
  strictEqual(await isKept(text), false);
  for (const uneven of ["fit", "skip"] as const) ok(await isKept(text, { uneven }), uneven);
});

Deno.test("a draft stores short numbers as SQLite parses them", async () => {
  const random = new SeededRandom(1);
  const numbers = Array.from({ length: sized(2_000, 50_000) }, () => {
    const value = (random.next() - 0.5) * 10 ** random.integer(0, 12);
    return value.toFixed(13).slice(0, 15);
  });
  // Without a type, this many numbers with trailing zeros would be ambiguous.
  ok(await isKept(`value\n${numbers.join("\n")}`, { types: { value: "real" } }));
});

Deno.test("a draft removes its directory", async () => {
  const draft = new TableDraft("t");
  await inspectFile(memoryFile(repeated("1")), {}, { observer: draft });
  const directory = (draft.path as string).replace(/\/[^/]+$/, "");
  ok(Deno.statSync(directory).isDirectory);
  draft[Symbol.dispose]();
  throws(() => Deno.statSync(directory), Deno.errors.NotFound);
});

Deno.test("a draft is discarded if SQLite rejects the table name", async () => {
  using draft = new TableDraft("sqlite_stat1");
  await inspectFile(memoryFile(repeated("1")), {}, { observer: draft });
  strictEqual(draft.path, undefined);
});

/** Tests that every command decodes its files by the same rule. */
import { deepEqual, equal, match } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { DatabaseSync } from "node:sqlite";
import { gzipSync } from "node:zlib";
import { capturedContext } from "../../tests/support/captured_context.ts";
import { latin1, utf16 } from "../../tests/support/memory_file.ts";
import { SqliteNode } from "../../tests/support/sqlite_node.ts";
import { runCommandLine } from "./command_line.ts";
import { readScript } from "./schema/migration_files.ts";

/** Runs a command with `bytes` both in FILE and on standard input. The database has an empty table `t`. */
async function run(words: readonly string[], bytes: Uint8Array) {
  await using node = new SqliteNode();
  const db = new DatabaseSync(":memory:");
  db.exec("CREATE TABLE t (name TEXT)");
  node.databases.set("main", db);
  const file = await Deno.makeTempFile({ prefix: "walraft-test-" });
  try {
    await Deno.writeFile(file, bytes);
    const context = capturedContext({
      input: Uint8Array.from(bytes),
      environment: { WALRAFT_URL: node.url },
    });
    const code = await runCommandLine(words.map((word) => word.replace("FILE", file)), context);
    const names = db.prepare("SELECT name FROM t").all().map(({ name }) => name);
    return { code, err: context.output.err, names };
  } finally {
    await Deno.remove(file);
  }
}

const script = (names: readonly string[]): string =>
  names.map((name) => `INSERT INTO t VALUES ('${name}');\n`).join("");
const table = (names: readonly string[]): string => `name\n${names.join("\n")}\n`;

interface Reader {
  readonly words: readonly string[];
  readonly text: (names: readonly string[]) => string;
  readonly pack?: (bytes: Uint8Array) => Uint8Array;
}

const READERS: readonly Reader[] = [
  { words: ["load", "main", "FILE", "--batch-statements=1"], text: script },
  { words: ["load", "main", "-", "--batch-statements=1"], text: script },
  { words: ["load", "main", "FILE", "--table=t"], text: table },
  { words: ["load", "main", "-", "--table=t"], text: table, pack: gzipSync },
  { words: ["shell"], text: script },
  { words: ["shell", "-c", ".read FILE"], text: script },
  { words: ["shell", "-c", ".read /dev/stdin"], text: script },
  { words: ["shell", "-c", ".import --csv --skip 1 FILE t"], text: table },
  { words: ["migrate", "FILE", "--database=main"], text: script },
];

/** Longer than a chunk of a file, and than the sample of a table. */
const LONG_NAMES = ["a", "b", "c", "d"].map((letter) => letter.repeat(100_000));

for (const { words, text, pack = (bytes: Uint8Array) => bytes } of READERS) {
  Deno.test(`${words.join(" ")} decodes strictly`, async () => {
    const czech = pack(latin1(text(["Dvo\xf8\xe1k"])));
    deepEqual((await run([...words, "--encoding=windows-1250"], czech)).names, ["Dvořák"]);
    const marked = pack(utf16(`\ufeff${text(["Dvořák"])}`));
    deepEqual((await run(words, marked)).names, ["Dvořák"]);
    const rejected: [bytes: Uint8Array, message: RegExp, ...flags: string[]][] = [
      [pack(latin1(text([...LONG_NAMES, "Ren\xe9e"]))), /not UTF-8 text \(line [56]\); .*--encoding/],
      [pack(utf16(text(["Smith"]))), /UTF-16 without a byte order mark; .*--encoding/],
      [marked, /declares UTF-16LE, which contradicts --encoding utf-8/, "--encoding=utf-8"],
      [czech, /Cannot use "czech" for --encoding/, "--encoding=czech"],
    ];
    for (const [bytes, message, ...flags] of rejected) {
      const { code, err, names } = await run([...words, ...flags], bytes);
      match(err, message);
      deepEqual([code !== 0, names.length], [true, 0], err);
    }
  });
}

Deno.test("an option file is decoded by its byte order mark, and is otherwise strict UTF-8", async () => {
  const config = JSON.stringify({ command: script(["é"]) });
  for (const bytes of [utf16(`\ufeff${config}\r\n`), Buffer.from(`\ufeff${config}`)]) {
    deepEqual((await run(["shell", "--config=FILE"], bytes)).names, ["é"]);
  }
  const { code, err } = await run(["shell", "--config=FILE"], latin1(config));
  match(err, /config file .*: it is not UTF-8 text \(line 1\); save it as UTF-8\n$/);
  equal(code, 2);
});

Deno.test("a migration has the same text in every encoding, so its checksum does not change", async () => {
  const file = await Deno.makeTempFile({ prefix: "walraft-test-" });
  const sql = "-- é\r\nSELECT 1;\r\n";
  const saved: [bytes: Uint8Array, encoding?: string][] = [
    [Buffer.from(`\ufeff${sql}`)],
    [utf16(`\ufeff${sql}`, false)],
    [utf16(sql), "utf-16le"],
    [latin1(sql), "windows-1252"],
  ];
  try {
    for (const [bytes, encoding] of saved) {
      await Deno.writeFile(file, bytes);
      equal(await readScript(file, { encoding }), "-- é\nSELECT 1;\n");
    }
  } finally {
    await Deno.remove(file);
  }
});

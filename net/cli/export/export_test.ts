import { deepEqual, equal, match } from "node:assert/strict";
import { runCommand } from "../../../tests/support/run_command.ts";
import { clusterResponse, ScriptedNode } from "../../../tests/support/scripted_node.ts";
import { SqliteNode } from "../../../tests/support/sqlite_node.ts";
import { connect } from "../../client/mod.ts";
import { CopiedDatabase } from "./copied_database.ts";

Deno.test("export overwrites only regular files, and only with --replace", async () => {
  await using node = new SqliteNode();
  await connect(node.url).database("shop").batch(["CREATE TABLE t (a)", "INSERT INTO t VALUES ('ä')"]);
  const directory = await Deno.makeTempDir({ prefix: "walraft-export-test-" });
  const write = (name: string, ...options: string[]) =>
    runCommand("export", "--url", node.url, "shop", `${directory}/${name}`, "--table", "t", ...options);
  try {
    equal((await write("t.csv")).code, 0);
    match((await write("t.csv")).err, /it already exists; use --replace/);
    equal((await write("t.csv", "--replace", "--spreadsheet")).code, 0);
    deepEqual(await Deno.readFile(`${directory}/t.csv`), new TextEncoder().encode("\ufeffa\nä\n"));
    // Use a FIFO instead of a device such as /dev/null, because a test that runs as root could overwrite the
    // real device.
    await new Deno.Command("mkfifo", { args: [`${directory}/pipe`] }).output();
    match((await write("pipe", "--replace")).err, /it is not a file; use - to write/);
    equal((await Deno.stat(`${directory}/pipe`)).isFifo, true);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

Deno.test("a dump preserves text that is not valid UTF-8", async () => {
  await using node = new SqliteNode();
  const insert = "INSERT INTO t VALUES (CAST(x'4df86c' AS TEXT), 'é', CAST(x'610062' AS TEXT))";
  await connect(node.url).database("shop").batch(["CREATE TABLE t (a, b, c)", insert]);
  const file = await Deno.makeTempFile({ suffix: ".sql" });
  await runCommand("export", "--url", node.url, "shop", file, "--replace");
  const out = await Deno.readTextFile(file);
  await Deno.remove(file);
  match(out, /VALUES\(CAST\(x'4DF86C' AS TEXT\),'é',replace\('a\\0b','\\0',char\(0\)\)\)/);
});

/** A node that responds to successive queries with these bodies. */
function nodeWith(...bodies: readonly BodyInit[]): ScriptedNode {
  let count = 0;
  return new ScriptedNode(({ path }, node) =>
    path === "/v1/cluster" ? clusterResponse([node], node) : new Response(bodies[count++])
  );
}

/** The start of a response that is large enough for a temporary file. */
const startOfRows = (text: string): string => `{"columns":["a"],"rows":[${`["${text}"],`.repeat(300_000)}`;

Deno.test("export discards a broken response and writes only the rows of the retry", async () => {
  const broken = ReadableStream.from((async function* () {
    yield new TextEncoder().encode(startOfRows("old"));
    yield new Uint8Array(await Promise.reject(new Error("scripted disconnection")));
  })());
  await using node = nodeWith(broken, `${startOfRows("new")}[1]]}`);
  const { code, err } = await withFile(async (file) => {
    const result = await runCommand(
      "export",
      "--url",
      node.url,
      "shop",
      file,
      "--replace",
      "--query",
      "SELECT 1",
    );
    equal(await Deno.readTextFile(file), `a\n${"new\n".repeat(300_000)}1\n`);
    return result;
  });
  equal(code, 0, err);
  equal(node.seen("/v1/databases/shop/query").length, 2);
});

Deno.test("export keeps the old file if a response ends after some of its rows", async () => {
  await using node = nodeWith(`${startOfRows("new")}[1]`);
  await withFile(async (file) => {
    const { code, err } = await runCommand(
      "export",
      "--url",
      node.url,
      "shop",
      file,
      "--replace",
      "--query",
      "SELECT 1",
    );
    equal(code, 1);
    match(err, /not a complete query result/);
    equal(await Deno.readTextFile(file), "before");
  });
});

/** Calls `use` with an existing file, and checks that no other file is left next to it. */
async function withFile<T>(use: (file: string) => Promise<T>): Promise<T> {
  const directory = await Deno.makeTempDir({ prefix: "walraft-export-test-" });
  try {
    await Deno.writeTextFile(`${directory}/t.csv`, "before");
    const result = await use(`${directory}/t.csv`);
    deepEqual(Array.from(Deno.readDirSync(directory), ({ name }) => name), ["t.csv"]);
    return result;
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

Deno.test("a query on a local copy preserves NUL in text, the row order and the column names", () => {
  using copy = new CopiedDatabase(":memory:");
  const { columns, rows } = copy.exactQuery(
    `WITH t(a) AS (VALUES (CAST(x'610062' AS TEXT)), (char(1) || '"x"'), (x'00'), (2), (3.0), (NULL))
     SELECT a, a, json_array(1) FROM t ORDER BY a DESC -- comment
     ; -- another`,
  );
  deepEqual(columns, ["a", "a", "json_array(1)"]);
  const values = [new Uint8Array(1), "a\0b", '\x01"x"', 3, 2n, null];
  deepEqual([...rows].flat(), values.map((value) => [value, value, "[1]"]));
  deepEqual([...copy.exactQuery("PRAGMA user_version").rows], [[[0n]]]);
});

Deno.test("a query on a local copy returns large rows one at a time", () => {
  using copy = new CopiedDatabase(":memory:");
  const { rows } = copy.exactQuery("SELECT zeroblob(100000) FROM json_each('[1, 2, 3]')");
  deepEqual(Array.from(rows, ({ length }) => length), [1, 1, 1]);
});

Deno.test("a compound query on a local copy keeps the type of each value", () => {
  using copy = new CopiedDatabase(":memory:");
  copy.all("CREATE TEMP TABLE t AS SELECT CAST(1.5 AS REAL) AS a");
  const { rows } = copy.exactQuery(
    `SELECT a, char(97, 0, 98) FROM t UNION ALL SELECT 9007199254740993, 'c' ORDER BY a DESC`,
  );
  deepEqual([...rows].flat(), [[9007199254740993n, "c"], [1.5, "a\0b"]]);
});

Deno.test("a query on a local copy may end in an unterminated comment", () => {
  using copy = new CopiedDatabase(":memory:");
  deepEqual([...copy.exactQuery("SELECT 1 /* comment").rows], [[[1n]]]);
});

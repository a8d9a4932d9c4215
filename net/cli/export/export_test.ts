import { deepEqual, equal, match } from "node:assert/strict";
import { runCommand } from "../../../tests/support/run_command.ts";
import { clusterResponse, ScriptedNode } from "../../../tests/support/scripted_node.ts";
import { SqliteNode } from "../../../tests/support/sqlite_node.ts";
import { connect } from "../../client/mod.ts";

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

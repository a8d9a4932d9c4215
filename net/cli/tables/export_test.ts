import { deepEqual, equal, match } from "node:assert/strict";
import { runCommand } from "../../../tests/support/run_command.ts";
import { SqliteNode } from "../../../tests/support/sqlite_node.ts";
import { connect } from "../../client/mod.ts";

Deno.test("export overwrites only regular files, and only with --replace", async () => {
  await using node = new SqliteNode();
  await connect(node.url).database("shop").batch(["CREATE TABLE t (a)", "INSERT INTO t VALUES ('ä')"]);
  const directory = await Deno.makeTempDir({ prefix: "walraft-export-test-" });
  const write = (name: string, ...options: string[]) =>
    runCommand("export", node.url, "shop", `${directory}/${name}`, "--table", "t", ...options);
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
  await runCommand("export", node.url, "shop", file, "--replace");
  const out = await Deno.readTextFile(file);
  await Deno.remove(file);
  match(out, /VALUES\(CAST\(x'4DF86C' AS TEXT\),'é',CAST\(x'610062' AS TEXT\)\)/);
});

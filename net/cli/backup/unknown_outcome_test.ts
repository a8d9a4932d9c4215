import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { runCommand } from "../../../tests/support/run_command.ts";
import { SqliteNode } from "../../../tests/support/sqlite_node.ts";

Deno.test("load and restore report that data may have been loaded when the response is lost", async () => {
  await using node = new SqliteNode();
  const respond = node.script;
  node.script = async (request) => {
    const response = await respond(request, node);
    if (request.method !== "PUT" && !/\/(?:batch|restore)\b/.test(request.path)) return response;
    const error = { code: "internal", message: "Lost", retry: "never", may_have_committed: true };
    return Response.json({ error }, { status: 500 });
  };
  const directory = await Deno.makeTempDir();
  try {
    {
      using db = new DatabaseSync(`${directory}/a.db`);
      db.exec("CREATE TABLE t (a)");
    }
    await Deno.writeTextFile(`${directory}/a.sql`, "CREATE TABLE t (a);");
    await Deno.writeTextFile(`${directory}/t.csv`, "a\n1\n");
    const whole = /may have been loaded into \w+ .*walraft shell --database \w+ -c \.tables/;
    const cases = [
      [["load", "a", `${directory}/a.db`], whole],
      [["load", "b", `${directory}/a.sql`], whole],
      [["restore", "c", `${directory}/a.db`], whole],
      [["restore", "c", "--as-of", "10m", "--replace"], whole],
      [["load", "d", `${directory}/t.csv`], /rows may have been imported.*SELECT count\(\*\) FROM "t"/],
    ] as const;
    for (const [[command, ...words], message] of cases) {
      const { code, err } = await runCommand(command, "--url", node.url, ...words);
      assert.equal(code, 1);
      assert.match(err, message);
    }
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

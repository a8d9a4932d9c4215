import assert from "node:assert/strict";
import denoJson from "../../deno.json" with { type: "json" };
import { type CapturedContext, capturedContext } from "../../tests/support/captured_context.ts";
import { silence } from "../../tests/support/scripted_node.ts";
import { SqliteNode } from "../../tests/support/sqlite_node.ts";
import { runCommandLine } from "./command_line.ts";
import { selfCommand } from "./self_command.ts";

async function run(line: string, context: CapturedContext = capturedContext()) {
  const code = await runCommandLine(line.split(" ").filter((word) => word !== ""), context);
  return { code, out: context.output.out, err: context.output.err };
}

Deno.test("runCommandLine() returns 0 and prints to standard output", async () => {
  assert.deepEqual(await run("--version"), { code: 0, out: "walraft 0.0.1\n", err: "" });
  assert.match((await run("help serve")).out, /^Usage: walraft serve/);
  assert.match((await run("alerts")).out, /^groups:/m);
});

Deno.test("runCommandLine() returns 2 for a usage error", async () => {
  assert.deepEqual(await run("serve"), {
    code: 2,
    out: "",
    err: 'walraft: Missing option --data DIR (or WALRAFT_DATA, or "data" in the config file)\n',
  });
});

Deno.test("runCommandLine() returns 1 for a failure and names the command", async () => {
  await using node = new SqliteNode();
  const { code, err } = await run(`load --url ${node.url} main /nowhere.sql`);
  assert.equal(code, 1);
  assert.match(err, /^walraft load: Cannot load \/nowhere\.sql: /);
});

Deno.test("runCommandLine() returns 130 when a signal interrupts the command", async () => {
  await using node = new SqliteNode();
  node.script = silence;
  const context = capturedContext();
  const arrived = node.next("/v1/cluster");
  const running = run(`status --url ${node.url}`, context);
  await arrived;
  context.interrupt();
  assert.deepEqual(await running, { code: 130, out: "", err: "" });
});

Deno.test("the Deno tasks and selfCommand() use the same limited permissions", () => {
  const { walraft, demo, cluster, dev } = denoJson.tasks;
  const command = selfCommand({}, "deno", "main.ts").join(" ");
  assert.doesNotMatch(command, / (-A|--allow-all) /);
  assert.deepEqual(
    [walraft, demo, cluster, dev],
    [command, `${command} demo`, `${command} cluster`, `${command} cluster --data data/dev`],
  );
});

Deno.test("selfCommand() runs the source unless WALRAFT_SELF_COMMAND is set", () => {
  const fromSource = selfCommand({}, "/bin/deno", "file:///a%20b/main.ts");
  assert.deepEqual([fromSource[0], fromSource.at(-1)], ["/bin/deno", "/a b/main.ts"]);
  assert.deepEqual(selfCommand({ WALRAFT_SELF_COMMAND: '["a","b"]' }, "/bin/deno", "file:///x"), [
    "a",
    "b",
  ]);
  for (const wrong of ["a", "[]", "[1]", '{"a":1}']) {
    assert.throws(
      () => selfCommand({ WALRAFT_SELF_COMMAND: wrong }, "d", "file:///x"),
      /JSON array of strings/,
    );
  }
});

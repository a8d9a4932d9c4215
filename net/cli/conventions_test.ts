/** Tests the conventions that all commands share. */
import assert from "node:assert/strict";
import { capturedContext } from "../../tests/support/captured_context.ts";
import { assertRejected, options, parse } from "../../tests/support/parsed_line.ts";
import { runCommand } from "../../tests/support/run_command.ts";
import { answer, clusterResponse, ScriptedNode } from "../../tests/support/scripted_node.ts";
import { MEMBER } from "./admin/member.ts";
import { STATUS } from "./admin/status.ts";
import { parseCommandLine, type ParsedCommand } from "./arguments.ts";
import { runCommandLine } from "./command_line.ts";
import { COMMANDS } from "./commands.ts";
import { SERVE } from "./node/serve.ts";
import { splitArguments } from "./shell/dot_commands.ts";
import { formatJson } from "./terminal/json_output.ts";

const URL = "http://127.0.0.1:1";
const CONFIGURED = { WALRAFT_URL: URL, WALRAFT_TOKEN: "secret" };

const optionsOf = (...line: Parameters<typeof parse>) =>
  (parse(...line) as ParsedCommand).options as Record<string, unknown>;

Deno.test("-h and version are accepted", async () => {
  assert.equal(parse("-h"), parse("--help"));
  assert.equal(parse("drop -h"), parse("help drop"));
  assert.deepEqual(await runCommand("version"), await runCommand("--version"));
});

Deno.test("the overview lists names and summaries under headings, and is the only page with the conventions", () => {
  const overview = String(parse("--help"));
  assert.match(overview, /^Running nodes:\n {2}serve +run a node$/m);
  assert.match(overview, /^Exit codes: /m);
  for (const { name, summary } of COMMANDS) {
    assert.ok(overview.replace(/ +/g, " ").includes(`\n ${name} ${summary}\n`), name);
    const help = String(parse(`${name} --help`));
    assert.doesNotMatch(help, /\[url\]|\[true\|false\]|Exit codes:/, name);
    for (const line of help.split("\n")) assert.ok(line.length <= 120, `${name}: ${line}`);
  }
});

Deno.test("the serve options are grouped under headings", () => {
  const help = String(parse("serve --help"));
  const [, ungrouped = ""] = /^Options:\n([^]*?)\n\n/m.exec(help) ?? [];
  assert.deepEqual(ungrouped.match(/--[\w-]+/g), ["--exit-with-parent", "--config", "--help"]);
  assert.match(help, /Run a node\.\n\nMain options:\n {2}--data /);
  assert.match(help, /^Archive options:\n {2}--archive-every /m);
});

Deno.test("every command has an example, and every example parses", () => {
  const readFile = (path: string): string => {
    if (path.endsWith("token")) return "secret";
    throw new Error("No such file");
  };
  for (const command of COMMANDS) {
    assert.ok(command.examples.length > 0, command.name);
    for (const example of command.examples) {
      assert.ok(String(parse(`help ${command.name}`)).includes(example), example);
      const line = example.replace(/^.*?walraft /, "").replace(/ > .*|\)$/, "");
      const parsed = parseCommandLine(splitArguments(line), {}, readFile, "1.2.3");
      assert.equal((parsed as ParsedCommand).command, command, example);
    }
  }
});

Deno.test("--database replaces the database argument of every command", () => {
  const lines = [
    "activity %",
    "backup % a.db",
    "branch % copy",
    "diff % copy",
    "drop %",
    "export % a.sql",
    "jobs % 7",
    "load % a.sql",
    "modules % orders",
    "quota % --size 1GiB",
    "restore % a.db",
    "rollback % --to copy",
    "shell %",
    "types %",
  ];
  for (const line of lines) {
    const expected = optionsOf(line.replace("%", "shop"), CONFIGURED);
    assert.deepEqual(optionsOf(line.replace("%", "--database shop"), CONFIGURED), expected, line);
  }
  assertRejected(/too many arguments: "other"/, "drop other --database shop");
});

Deno.test("WALRAFT_DATABASE fills in only a missing required database, and never for drop", () => {
  const environment = { WALRAFT_DATABASE: "shop" };
  const lines = ["activity", "load a.sql", "load other a.sql", "quota --size 1GiB", "backup --all d"];
  assert.deepEqual(
    lines.map((line) => optionsOf(line, environment).database),
    ["shop", "shop", "other", undefined, undefined],
  );
  assertRejected(/missing required argument 'database'/, "drop", environment);
});

Deno.test("millisecond options have duration aliases, and standby is a role", () => {
  const timeout = (...line: Parameters<typeof parse>) => options(STATUS, ...line).timeoutMs;
  assert.equal(timeout("status --timeout 5s", { WALRAFT_TIMEOUT_MS: "7" }), 5_000);
  assert.equal(timeout("status", { WALRAFT_TIMEOUT: "2m" }), 120_000);
  assert.equal(timeout("status --config c", {}, { c: '{"timeout":"1s"}' }), 1_000);
  assertRejected(/"30" for --timeout: it must be a duration/, "status --timeout 30");
  assertRejected(/--timeout-ms with --timeout: specify only one/, "status --timeout 1s --timeout-ms 5");
  assert.equal(options(SERVE, "serve --data d --election-timeout 2s").electionTimeoutMs, 2_000);
  assert.deepEqual(options(MEMBER, "member 3 --role standby").change, { role: "stand_by" });
});

Deno.test("--json prints one object with snake_case fields", async () => {
  const quota = { database: "*", size_bytes: 4_096, writes_per_second: null, executor_percent: null };
  const listings = { databases: [], quotas: [quota], tokens: [] };
  await using node = new ScriptedNode(({ path }, self) =>
    path === "/v1/cluster" ? clusterResponse([self], self) : answer(listings)
  );
  const json = async (...words: string[]) =>
    JSON.parse((await runCommand(...words, "--url", node.url, "--json")).out);
  const { cluster, ...rest } = await json("status");
  assert.deepEqual([cluster.leader_id, cluster.members[0].http_address], [1, node.address]);
  assert.deepEqual(rest, { trouble: [], databases: [], databases_error: null, truncated: false });
  assert.deepEqual(await json("quota"), { quotas: [quota] });
  assert.deepEqual(await json("token", "list"), { tokens: [] });
  for (const line of ["activity shop", "jobs shop", "modules shop"]) {
    assert.equal(optionsOf(`${line} --json`).json, true, line);
  }
});

Deno.test("formatJson() keeps the keys of job data, and encodes dates, large integers and blobs", () => {
  const job = {
    dueAt: new Date(0),
    lastError: undefined,
    data: { userId: 7n, photo: new Uint8Array([255]) },
  };
  assert.deepEqual(JSON.parse(formatJson(job)), {
    due_at: "1970-01-01T00:00:00.000Z",
    last_error: null,
    data: { userId: { int64: "7" }, photo: { base64: "/w==" } },
  });
});

Deno.test("drop asks for confirmation on a terminal, unless --yes is given", async () => {
  const drop = async (input: string, isTerminal: boolean, ...flags: string[]) => {
    await using node = new ScriptedNode(({ path }, self) =>
      path === "/v1/cluster" ? clusterResponse([self], self) : answer({ index: 3 })
    );
    const context = capturedContext({ input, columns: 80 });
    const words = ["drop", "shop", "--url", node.url, ...flags];
    const code = await runCommandLine(words, { ...context, input: { ...context.input, isTerminal } });
    const isDropped = node.requests.some(({ method }) => method === "DELETE");
    return { code, isAsked: context.output.err.includes("[y/N]"), isDropped };
  };
  assert.deepEqual(await drop("y\n", true), { code: 0, isAsked: true, isDropped: true });
  for (const input of ["n\n", "\n", ""]) {
    assert.deepEqual(await drop(input, true), { code: 1, isAsked: true, isDropped: false });
  }
  assert.deepEqual(await drop("", true, "--yes"), { code: 0, isAsked: false, isDropped: true });
  assert.deepEqual(await drop("", false), { code: 0, isAsked: false, isDropped: true });
});

Deno.test("bash completes commands, flags and choices", async () => {
  const { out: script } = await runCommand("completion", "bash");
  const complete = async (...words: string[]): Promise<string> => {
    const call = 'COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _walraft; echo "${COMPREPLY[*]}"';
    const args = ["-c", `${script}${call}`, "bash", "walraft", ...words];
    return new TextDecoder().decode((await new Deno.Command("bash", { args }).output()).stdout).trim();
  };
  assert.equal(await complete("se"), "serve service");
  assert.equal(await complete("drop", "shop", "--y"), "--yes");
  assert.equal(await complete("member", "3", "--role", "s"), "standby spare");
  assert.equal(await complete("token", ""), "create list revoke");
  assert.equal(await complete("load", "shop", ""), "");
});

Deno.test("the zsh and fish completion scripts cover every command", async () => {
  const [zsh, fish] = [await runCommand("completion", "zsh"), await runCommand("completion", "fish")];
  for (const name of COMMANDS.map((command) => command.name.split(" ")[0])) {
    assert.ok(zsh.out.includes(` ${name}:*:-*) `) && fish.out.includes(` -a ${name} -d `), name);
  }
  assertRejected(/specify bash, zsh or fish/, "completion csh");
});

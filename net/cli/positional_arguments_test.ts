import assert from "node:assert/strict";
import { assertRejected, options } from "../../tests/support/parsed_line.ts";
import { runCommand } from "../../tests/support/run_command.ts";
import { answer, ScriptedNode } from "../../tests/support/scripted_node.ts";
import { CERTS } from "./certs/certs.ts";
import { COMMANDS } from "./commands.ts";
import { LOAD } from "./load/load.ts";
import { MOUNT } from "./mount/mount.ts";
import { SHELL } from "./shell/shell.ts";

Deno.test("every command rejects a surplus word", () => {
  for (const { name, args } of COMMANDS.filter(({ args }) => !args.at(-1)?.name.endsWith("...]"))) {
    assertRejected(/too many arguments: "extra"/, [name, ...args.map(() => "a"), "extra"].join(" "));
  }
  assertRejected(/"db1" is not expected; use walraft status \[--url URL\]$/, "status db1");
  assertRejected(/"db1" is not expected with --database/, "shell db1 --database shop");
});

Deno.test("a URL in the place of any argument is rejected with a pointer to --url", () => {
  const clients = COMMANDS.filter(({ options, runsProgram }) =>
    !runsProgram && options.some(({ name }) => name === "url")
  );
  for (const { name, args } of clients) {
    const fixed = args.filter((each) => !each.name.endsWith("...]"));
    for (const url of ["http://db1", "HTTPS://db1:4001/", "db1:4001", "[::1]:4001", "a:1,b:2"]) {
      for (let at = 0; at < Math.max(fixed.length, 1); at++) {
        assertRejected(/as an argument: .* pass --url /, [name, ...Array(at).fill("a"), url].join(" "));
      }
    }
  }
});

Deno.test("a path, and an argument of a mounted program, may contain a URL or a port", () => {
  assert.equal(options(LOAD, "load shop ./dump-10:30").file, "./dump-10:30");
  options(CERTS, "certs dir:1 node");
  options(MOUNT, "mount data --files shop -- curl http://127.0.0.1:1");
});

Deno.test("a surplus word never receives a request", async () => {
  await using node = new ScriptedNode(() => answer({ index: 3 }));
  const { code } = await runCommand("drop", node.address, "shop", "--token", "secret", "--url", node.url);
  assert.deepEqual([code, node.requests], [2, []]);
});

Deno.test("the argument of shell is a database", () => {
  const { urls, database } = options(SHELL, "shell shop");
  assert.deepEqual([urls, database], [["http://127.0.0.1:4001"], "shop"]);
  assert.equal(options(SHELL, "shell shop", { WALRAFT_DATABASE: "other" }).database, "shop");
  assert.equal(options(SHELL, "shell", { WALRAFT_DATABASE: "other" }).database, "other");
});

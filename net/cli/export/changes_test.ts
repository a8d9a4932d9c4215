import assert from "node:assert/strict";
import { runCommand } from "../../../tests/support/run_command.ts";
import { answer } from "../../../tests/support/scripted_node.ts";
import { SqliteNode } from "../../../tests/support/sqlite_node.ts";

const KEY = { id: { int64: "9007199254740993" } };
const CHANGES = [
  {
    op: "insert",
    table: "my log",
    key: { rowid: 4 },
    old: null,
    new: { v: { base64: "AP8=" } },
    position: "a",
  },
  {
    op: "update",
    table: "t",
    key: KEY,
    old: { ...KEY, v: 1, w: 2 },
    new: { ...KEY, v: { real: 1 }, w: 2 },
    position: "b",
  },
];

async function run(...words: readonly string[]) {
  await using node = new SqliteNode();
  const responses = [
    { changes: CHANGES, position: "b", index: 9, more: true },
    { changes: [], position: "12", index: 12, more: false, reset: "replaced" },
  ];
  const { script } = node;
  node.script = (request, self) =>
    request.path.includes("/changes") ? answer(responses.shift()!) : script(request, self);
  return await runCommand("changes", "--url", node.url, "shop", ...words);
}

Deno.test("walraft changes prints one line per change, and the next position", async () => {
  assert.deepEqual(await run("--after", "7"), {
    code: 0,
    out: `"my log" + rowid=4 v=x'00ff'
t ~ id=9007199254740993  v: 1 → 1.0
reset at index 12: the database was created, restored or rolled back
`,
    err: "To continue, pass --after 12\n",
  });
});

Deno.test("walraft changes --json keeps the types of values", async () => {
  const { out } = await run("--after", "7", "--json");
  const reset = { op: "reset", reason: "replaced", index: 12, position: "12" };
  assert.deepEqual(out.trimEnd().split("\n").map((line) => JSON.parse(line)), [...CHANGES, reset]);
});

Deno.test("walraft changes needs --after or --follow", async () => {
  assert.equal((await run()).code, 2);
});

Deno.test("walraft changes sends and prints the history ID", async () => {
  await using node = new SqliteNode();
  const { script } = node;
  const reset = { changes: [], position: "7", history: "new", index: 7, more: false, reset: "replaced" };
  node.script = (request, self) =>
    request.path.includes("history=old") ? answer(reset) : script(request, self);
  const { out, err } = await runCommand(
    "changes",
    "--url",
    node.url,
    "shop",
    "--after",
    "7",
    "--history",
    "old",
  );
  assert.match(out, /^reset at index 7/);
  assert.match(err, /^To continue, pass --after 7@new\n$/);
});

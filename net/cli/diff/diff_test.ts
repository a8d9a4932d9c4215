import assert from "node:assert/strict";
import { runCommand } from "../../../tests/support/run_command.ts";
import { answer } from "../../../tests/support/scripted_node.ts";
import { SqliteNode } from "../../../tests/support/sqlite_node.ts";

const SIDES = {
  from: { time: "2026-12-20T09:48:12.004Z", index: 37, source: "archive", damaged_files: [] },
  to: { time: null, index: 41, source: "log", damaged_files: [] },
};
const LONG = "x".repeat(100);
const ROWS = [
  { change: "changed", before: [1, 1, `${LONG}a`], after: [1, { real: 1 }, `${LONG}b`], differs: [1, 2] },
  {
    change: "removed",
    before: [{ int64: "9007199254740993" }, null, "it's\n\x1b[2J"],
    after: null,
    differs: [],
  },
  {
    change: "added",
    before: null,
    after: [3, { base64: "AP8=" }, { begins: "ab", bytes: 5_120 }],
    differs: [],
  },
];
const TABLE = {
  table: "my orders",
  columns: ["id", "v", "note"],
  key: [0],
  added: 1_200,
  changed: 1,
  removed: 1,
};
const SCHEMA = [{
  type: "view",
  name: "v",
  before: "CREATE VIEW v AS\nSELECT 1",
  after: "CREATE VIEW v AS\nSELECT 2",
}];
const DIFFERENT = { ...SIDES, schema: SCHEMA, tables: [{ ...TABLE, rows: ROWS }] };

/** Runs `diff` against a node that responds with these JSON lines. */
async function run(words: readonly string[], ...lines: readonly object[]) {
  await using node = new SqliteNode();
  const asked: unknown[] = [];
  const whole = node.script;
  node.script = (request, self) => {
    if (!request.path.includes("/diff")) return whole(request, self);
    const { timeout_ms: _timeout, ...body } = request.json!;
    asked.push(request.path, body);
    if (request.path.endsWith("/diff")) return answer(lines[0]!);
    return new Response(lines.map((line) => `${JSON.stringify(line)}\n`).join(""));
  };
  return { ...await runCommand("diff", ...words, "--url", node.url), asked };
}

Deno.test("diff prints one line per row, distinguishes types, and escapes control characters", async () => {
  const { code, out, asked } = await run(["shop@37", "test"], DIFFERENT);
  assert.deepEqual(
    [code, ...asked],
    [0, "/v1/databases/test/diff", {
      from: "shop",
      from_as_of: 37,
      limit: 20,
    }],
  );
  assert.deepEqual(out.split("\n"), [
    "--- shop  last change at 2026-12-20T09:48:12.004Z, index 37, from the archive",
    "+++ test  index 41",
    "",
    "view v: changed",
    "  CREATE VIEW v AS",
    "- SELECT 1",
    "+ SELECT 2",
    "",
    'rows of "my orders": 1,200 added, 1 changed, 1 removed',
    `~ id=1  v: 1 → 1.0, note: '…${"x".repeat(20)}a' → '…${"x".repeat(20)}b'`,
    "- id=9007199254740993 v=NULL note='it''s␊␛[2J'",
    "+ id=3 v=x'00ff' note='ab…' (5.0 KiB)",
    "… and 1,199 more; use --all-rows to show them",
    "",
  ]);
});

Deno.test("diff --json --all-rows prints values by column name and fails if rows are missing", async () => {
  const head = (added: number) => ({ ...SIDES, schema: [], tables: [{ ...TABLE, added, rows: [] }] });
  const chunks = [ROWS.slice(0, 2), ROWS.slice(2)].map((rows) => ({ table: TABLE.table, rows }));
  const { code, out } = await run(["a", "b", "--json", "--all-rows"], head(1), ...chunks);
  const lines = out.trimEnd().split("\n").map((line) => JSON.parse(line));
  assert.deepEqual([code, ...lines.map(({ kind }) => kind)], [0, "sides", "table", "row", "row", "row"]);
  assert.deepEqual([lines[1].key, lines[2].after.v, lines[2].differs], [["id"], { real: 1 }, ["v", "note"]]);
  assert.deepEqual(lines[4].after, { id: 3, v: { base64: "AP8=" }, note: { begins: "ab", bytes: 5_120 } });
  const broken = await run(["a", "b", "--all-rows"], head(2), ...chunks);
  assert.equal(broken.code, 1);
  assert.match(broken.err, /the response ended early/);
});

Deno.test("diff --exit-code distinguishes differences from failures, and DATABASE@TIME is compared with the present", async () => {
  assert.equal((await run(["a", "b", "--exit-code"], DIFFERENT)).code, 3);
  const { code, out, asked } = await run(["shop@10:00", "--exit-code"], { ...SIDES, schema: [], tables: [] });
  assert.deepEqual([code, asked[0]], [0, "/v1/databases/shop/diff"]);
  assert.match(out, /\nNo differences\.\n$/);
  for (const words of [["shop"], ["shop@soon"], ["@10m", "shop"], ["a", "b", "--limit", "-1"]]) {
    const rejected = await run(words);
    assert.deepEqual([rejected.code, rejected.asked], [2, []], words.join(" "));
  }
});

Deno.test("diff starts at the database's creation if the time is earlier, and reports that", async () => {
  await using node = new SqliteNode();
  const whole = node.script;
  const error = { code: "view_expired", message: "Too early", retry: "never", created_index: 5 };
  node.script = (request, self) => {
    if (!request.path.endsWith("/diff")) return whole(request, self);
    return request.json!.from_as_of === 5 ? answer(DIFFERENT) : Response.json({ error }, { status: 410 });
  };
  const { code, out, err } = await runCommand("diff", "shop@10m", "--url", node.url);
  assert.deepEqual(
    [code, err],
    [0, "shop did not exist at that time; the comparison starts at its creation.\n"],
  );
  assert.match(out, /1,200 added/);
});

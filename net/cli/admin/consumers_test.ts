import assert from "node:assert/strict";
import { runCommand } from "../../../tests/support/run_command.ts";
import { answer, failure, ScriptedNode } from "../../../tests/support/scripted_node.ts";

const SEARCH = {
  name: "search",
  position: 9,
  updated: "2026-01-31T12:00:00.500Z",
  lag_bytes: 2_048,
  lag_ms: 1_500,
};

/** Returns the command's result, and its requests without their timeouts. */
async function run(command: string, ...words: readonly string[]) {
  const sent: string[] = [];
  await using node = new ScriptedNode(({ method, path }) => {
    if (!path.startsWith("/v1/databases/shop/")) return failure("no_leader");
    sent.push(`${method} ${path.slice("/v1/databases/shop/".length).replace(/.timeout_ms=\d+/, "")}`);
    if (path.includes("/changes")) return answer({ changes: [], position: "9", index: 9, more: false });
    if (method === "GET") return answer({ consumers: [{ ...SEARCH, name: "old", expired: true }, SEARCH] });
    return answer(method === "PUT" ? SEARCH : { deleted: path.includes("search") });
  });
  return { ...await runCommand(command, "--url", node.url, "shop", ...words), sent };
}

Deno.test("walraft consumers moves a consumer and lists the lag of each", async () => {
  const { out, sent } = await run("consumers", "--set", "search", "--position", "9");
  assert.deepEqual(sent, ["PUT consumers/search?position=9", "GET consumers"]);
  assert.deepEqual(out.trimEnd().split("\n").slice(2).map((line) => line.split(/ {2,}/)), [
    ["old", "9", "expired", "2026-01-31T12:00:00Z"],
    ["search", "9", "1.5 s, 2.0 KiB", "2026-01-31T12:00:00Z"],
  ]);
});

Deno.test("walraft consumers fails for an unknown consumer and for conflicting options", async () => {
  assert.equal((await run("consumers", "--delete", "search")).code, 0);
  assert.equal((await run("consumers", "--delete", "other")).code, 1);
  for (
    const words of [["--position", "9"], ["--set", "a", "--delete", "a"], ["--set", "a", "--position", "x"]]
  ) {
    assert.equal((await run("consumers", ...words)).code, 2);
  }
});

Deno.test("walraft changes --consumer acknowledges the last position before it exits", async () => {
  const { code, sent } = await run("changes", "--consumer", "search");
  assert.match(sent[0]!, /consumer=search/);
  assert.deepEqual([code, sent.at(-1)], [0, "PUT consumers/search?position=9"]);
});

import assert from "node:assert/strict";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { answer, failure } from "../../../tests/support/scripted_node.ts";
import { SqliteNode } from "../../../tests/support/sqlite_node.ts";
import { runCommandLine } from "../command_line.ts";

interface Asked {
  readonly path: string;
  readonly body: Record<string, unknown>;
}

/** Runs a command line against a node that has the database `shop` and accepts restore requests. */
async function run(words: readonly string[], corruptFiles: readonly string[] = []) {
  await using node = new SqliteNode();
  const asked: Asked[] = [];
  const whole = node.script;
  node.script = (request, self) => {
    if (!request.path.endsWith("/restore")) return whole(request, self);
    asked.push({ path: request.path, body: request.json as Asked["body"] });
    if (request.path.includes("/shop/") && request.json?.replace !== true) {
      return failure("database_exists", {}, 409);
    }
    const shows = { time: "2025-12-20T09:59:58.120Z", index: 7, source: "archive" };
    return answer({ index: 12, pages: 3, page_size: 4096, shows, damaged_files: corruptFiles });
  };
  const context = capturedContext({});
  const code = await runCommandLine(["restore", "--url", node.url, ...words], context);
  return { code, asked, out: context.output.out, err: context.output.err };
}

Deno.test("restore --as-of needs no file and reports the state it found", async () => {
  const { code, asked, out, err } = await run(["shop", "--as-of", "2025-12-20T10:00Z", "--replace"]);
  assert.deepEqual([code, err], [0, ""]);
  assert.equal(
    out,
    "shop: restored from the archive, with its last change at 2025-12-20T09:59:58.120Z; 3 pages, index 12\n",
  );
  assert.deepEqual(asked, [{
    path: "/v1/databases/shop/restore",
    body: { as_of: "2025-12-20T10:00:00.000Z", replace: true, timeout_ms: 600_000 },
  }]);
});

Deno.test("restore --as-of overwrites only with --replace, and suggests an alternative", async () => {
  const rejected = await run(["shop", "--as-of", "7"]);
  assert.equal(rejected.code, 1);
  assert.match(
    rejected.err,
    /it already exists; use --replace .* walraft restore shop-before --from shop --as-of …/,
  );
  const other = await run(["shop-before", "--from", "shop", "--as-of", "7"], ["shop/0000/x.ltx"]);
  assert.equal(other.code, 0);
  assert.deepEqual(other.asked[0]?.body, { as_of: 7, from: "shop", replace: false, timeout_ms: 600_000 });
  assert.match(other.err, /^Note: later changes may be missing .* corrupt or missing: shop\/0000\/x\.ltx\n$/);
});

Deno.test("restore takes a time or a file, not both", async () => {
  for (
    const line of [
      "shop a.db --as-of 7",
      "--all DIR --as-of 7",
      "shop --from other",
      "shop a.db --from other --as-of 10m",
      "shop a.db --as-of 10m",
      "--as-of 10m",
      "shop --as-of soon",
      "shop",
    ]
  ) {
    const { code, asked } = await run(line.split(" "));
    assert.deepEqual([code, asked], [2, []], line);
  }
});

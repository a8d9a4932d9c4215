import assert from "node:assert/strict";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { answer } from "../../../tests/support/scripted_node.ts";
import { SqliteNode } from "../../../tests/support/sqlite_node.ts";
import { runCommandLine } from "../command_line.ts";

/** Runs a command against a node that accepts every request. */
async function run(command: string, line: string, usesConfig = false) {
  await using node = new SqliteNode();
  const asked: unknown[] = [];
  const whole = node.script;
  node.script = (request, self) => {
    if (!request.path.startsWith("/v1/databases/shop")) return whole(request, self);
    if (request.path.endsWith("/query")) {
      return answer({ columns: ["result"], types: [null], rows: [["[]"]], index: 12 });
    }
    asked.push(request.json ?? request.method);
    const shows = request.json?.to ? null : { time: "2025-12-20T09:59:58.120Z", index: 7, source: "log" };
    return answer({
      index: 12,
      kept_as: request.json?.keep_as ?? "shop-undone",
      shows,
      damaged_files: [],
      ...request.json?.to === "paused" && { paused: true },
    });
  };
  const context = { ...capturedContext({}), readFile: () => JSON.stringify({ url: node.url }) };
  const cluster = usesConfig ? ["--config", "my cluster.json"] : ["--url", node.url];
  const code = await runCommandLine([command, ...cluster, ...line.split(" ")], context);
  const { out, err } = context.output;
  return { code, asked, out: out.replaceAll(node.url, "URL"), ...err.includes("is paused") && { err } };
}

Deno.test("rollback reports the result and how to compare, undo and discard", async () => {
  assert.deepEqual(await run("rollback", "shop --as-of 2025-12-20T10:00Z"), {
    code: 0,
    asked: [{ as_of: "2025-12-20T10:00:00.000Z", timeout_ms: 600_000 }],
    out:
      `Rolled back: shop is as it was after the change at 2025-12-20T09:59:58.120Z (from the log; index 12).
The previous state of shop is kept as the database shop-undone.
  To compare: walraft diff shop shop-undone --url URL
  To undo:    walraft rollback shop --to shop-undone --url URL
  To discard: walraft drop shop-undone --url URL
`,
  });
  const { asked, out } = await run("rollback", "shop --to shop-undone --keep-as attempt");
  assert.deepEqual(asked, [{ to: "shop-undone", keep_as: "attempt", timeout_ms: 600_000 }]);
  assert.match(out, /^Rolled back: shop is the database previously named shop-undone \(index 12\)/);
  assert.partialDeepStrictEqual((await run("rollback", "shop --as-of 7 --paused")).asked, [{ paused: true }]);
  assert.deepEqual(await run("drop", "shop"), {
    code: 0,
    asked: ["DELETE"],
    out: "shop: dropped, index 12\n",
  });
});

Deno.test("rollback needs a time or a database, not both", async () => {
  for (const line of ["shop", "shop --as-of 7 --to other", "shop --as-of soon"]) {
    assert.deepEqual(await run("rollback", line), { code: 2, asked: [], out: "" }, line);
  }
});

Deno.test("a future time is rejected, because nodes would treat it as the present", async () => {
  const inAnHour = new Date(Date.now() + 3_600_000).toISOString();
  for (
    const [command, line] of [["rollback", `shop --as-of ${inAnHour}`], ["diff", `shop@${inAnHour}`]] as const
  ) {
    assert.deepEqual(await run(command, line), { code: 2, asked: [], out: "" });
  }
});

Deno.test("rollback says that the database is still paused, and how to resume it", async () => {
  assert.match(
    (await run("rollback", "shop --to paused")).err!,
    /shop is paused.*\n.*walraft resume shop --url/,
  );
});

Deno.test("suggested commands name the config file instead of its URLs", async () => {
  const { out, err } = await run("rollback", "shop --to paused", true);
  assert.equal(`${out}${err}`.match(/ --config 'my cluster\.json'$/gm)?.length, 4);
  assert.doesNotMatch(`${out}${err}`, /--url/);
});

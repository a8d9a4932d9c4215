import assert from "node:assert/strict";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { options } from "../../../tests/support/parsed_line.ts";
import { answer, failure, ScriptedNode } from "../../../tests/support/scripted_node.ts";
import type { QuotaChange } from "../../client/mod.ts";
import { QUOTA } from "./quota.ts";
import { UsageError } from "../../common/usage_error.ts";

const parse = (...words: string[]) => options(QUOTA, ["quota", ...words].join(" "));

/** Converts a value to its JSON form, which omits undefined fields. */
const toJson = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

Deno.test("quota parses limits with and without units", () => {
  const table: [words: string[], database: string | undefined, change: QuotaChange | undefined][] = [
    [[], undefined, undefined],
    [["shop"], "shop", undefined],
    [["shop", "--size", "1GiB"], "shop", { sizeBytes: 2 ** 30 }],
    [["--writes", "100/s", "--share", "25%"], undefined, { writesPerSecond: 100, executorPercent: 25 }],
    [["shop", "--writes", "7", "--share", "5"], "shop", { writesPerSecond: 7, executorPercent: 5 }],
    [["shop", "--size", "none"], "shop", { sizeBytes: 0 }],
    [["shop", "--remove"], "shop", { sizeBytes: null, writesPerSecond: null, executorPercent: null }],
  ];
  for (const [words, database, change] of table) {
    const read = parse(...words);
    assert.deepEqual(toJson([read.database, read.change]), toJson([database, change]), words.join(" "));
  }
});

Deno.test("quota rejects an invalid limit and shows the expected format", () => {
  for (
    const words of [
      ["--size", "much"],
      ["--size", "0"],
      ["--size", "5"],
      ["--writes", "9/m"],
      ["--share", "101%"],
      ["--share", "0%"],
    ]
  ) {
    assert.throws(() => parse(...words), (error: Error) => {
      return error instanceof UsageError && error.message.includes(words[0]!) &&
        error.message.includes("or none");
    });
  }
  assert.throws(() => parse("shop", "--remove", "--size", "1GiB"), UsageError);
});

Deno.test("quota sends only the changed limits and lists the effective ones", async () => {
  const sent: unknown[] = [];
  await using node = new ScriptedNode((request) => {
    if (request.path === "/v1/fleet") return answer({ fleet: null });
    if (!request.path.startsWith("/v1/quotas")) return failure("no_leader");
    if (request.method === "POST") {
      const { timeout_ms: _, ...body } = request.json as { timeout_ms: number };
      sent.push(body);
      return answer({ index: 3 });
    }
    const quotas = [
      { database: "*", size_bytes: 2 ** 30, writes_per_second: 100, executor_percent: null },
      { database: "other", size_bytes: 2 ** 30, writes_per_second: null, executor_percent: null },
      { database: "shop", size_bytes: 0, writes_per_second: null, executor_percent: 50 },
    ];
    return answer({ quotas });
  });
  const context = capturedContext();
  assert.equal(await QUOTA.run(parse("--url", node.url, "shop", "--size", "none"), context), 0);
  assert.equal(await QUOTA.run(parse("--url", node.url), context), 0);
  assert.deepEqual(sent, [{ database: "shop", size_bytes: 0 }]);
  const lines = context.output.out.trimEnd().split("\n").map((line) => line.trim().split(/\s+/).join(" "));
  assert.deepEqual(lines.filter((line) => !line.startsWith("-")), [
    "database size writes share",
    "* 1GiB 100/s -",
    "shop none (100/s) 50%",
    "database size writes share",
    "* 1GiB 100/s -",
    "other 1GiB (100/s) -",
    "shop none (100/s) 50%",
  ]);
});

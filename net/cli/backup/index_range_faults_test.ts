/** A new index range discards history, so every doubt must prevent it. */
import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { CallScript } from "../../../tests/support/call_script.ts";
import { failing, returning, stubContext } from "../../../tests/support/stub_client.ts";
import { RangeChange } from "./index_range.ts";

interface Scene {
  readonly listed?: object;
  readonly row?: object;
  readonly restore?: Partial<ConstructorParameters<typeof RangeChange>[0]>;
  /** The call that fails, and its failure. */
  readonly fault?: readonly [string, () => Promise<never>];
}

/** By default, the cluster's only database has always been empty. */
function start({ listed, row, restore, fault }: Scene = {}) {
  const script = new CallScript();
  if (fault !== undefined) script.before(...fault);
  const call = (name: string, result?: unknown) => () => script.call(name).then(() => result);
  const context = stubContext({
    cluster: call("cluster", { clusterId: "own", retainMs: 1 }),
    databases: returning([{ name: "_walraft", undone: true }, { name: "shop", id: 1, index: 2, ...listed }]),
    describeDatabase: returning({ bytes: 1 }),
    database: () => ({
      query: call("query", { rows: [{ schema_version: 0, count: 0, ...row }] }),
      consumers: { list: call("consumers", []) },
      restore: (_: unknown, { dryRun }: { dryRun?: boolean }) => script.call(dryRun ? "check" : "upload"),
    }),
    beginIndexRange: call("begin"),
  });
  const options = { includes: () => false, replace: false, origin: "other", timeoutMs: 1, ...restore };
  const range = new RangeChange({ ...options, onChange: () => script.call("onChange") }, context);
  return { script, context, range };
}

Deno.test("RangeChange keeps the range if a database has history that it needs, or may have", async () => {
  const uploaded = { listed: { uploadedIndex: 2 }, restore: { includes: () => true } };
  const cases: [Scene, boolean][] = [
    [{}, true],
    [{ restore: { origin: "own" } }, false],
    [{ restore: { origin: undefined }, fault: ["cluster", failing("forbidden")] }, true],
    [{ row: { schema_version: 1 }, fault: ["cluster", failing("forbidden")] }, false],
    [{ listed: { uploadedIndex: 2 }, restore: { replace: true } }, false],
    [{ listed: { undone: true } }, false],
    [{ fault: ["query", failing("view_expired")] }, false],
    [{ fault: ["consumers", failing("no_leader")] }, false],
    [uploaded, true],
    [{ ...uploaded, row: { count: 1 } }, false],
    [{ ...uploaded, fault: ["query", failing("timeout")] }, false],
    [{ ...uploaded, row: { count: 1 }, restore: { includes: () => true, replace: true } }, true],
  ];
  for (const [scene, begins] of cases) {
    const { range, script } = start(scene);
    await range.before("shop", "file");
    strictEqual(script.take().includes("begin"), begins, JSON.stringify(scene));
  }
});

Deno.test("RangeChange begins one range, after the first file that passes its check", async () => {
  const { range, script } = start({ fault: ["check", failing("bad_request")] });
  const outcomes = await Promise.allSettled(["a", "b", "c"].map((name) => range.before(name, "file")));
  deepStrictEqual(outcomes.map(({ status }) => status), ["rejected", "fulfilled", "fulfilled"]);
  deepStrictEqual(script.take(/check|upload|onChange|begin/), ["check", "check", "onChange", "begin"]);
});

Deno.test("RangeChange fails with any step, unless the token lacks a permission", async () => {
  for (const step of ["cluster", "check", "onChange", "begin"]) {
    const { range, script } = start({ fault: [step, failing("commit_unknown")] });
    await rejects(range.before("shop", "file"), { code: "commit_unknown" });
    strictEqual(script.take().at(-1), step);
  }
  const { range, context } = start({ fault: ["begin", failing("forbidden")] });
  await range.before("shop", "file");
  match(context.output.err, /keeps its log indexes/);
});

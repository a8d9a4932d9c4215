import { strictEqual } from "node:assert/strict";
import { WalraftError } from "../../client/mod.ts";
import { describeError } from "./describe_error.ts";

Deno.test("describeError() says once that a write may have taken effect", () => {
  const describe = (message: string, mayHaveCommitted: boolean) =>
    describeError(new WalraftError({ code: "network_error", message, retry: "with_key", mayHaveCommitted }));
  strictEqual(describe("a stopped responding", false), "a stopped responding [network_error]");
  strictEqual(
    describe("a stopped responding", true),
    "a stopped responding; the change may have taken effect, so check before you retry [network_error]",
  );
  strictEqual(describe("the outcome is unknown", true), "the outcome is unknown [network_error]");
});

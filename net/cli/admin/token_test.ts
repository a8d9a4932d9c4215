import assert from "node:assert/strict";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { options } from "../../../tests/support/parsed_line.ts";
import { answer, failure, ScriptedNode } from "../../../tests/support/scripted_node.ts";
import { TOKEN } from "./token.ts";

Deno.test("token create warns if the cluster accepts requests without a token", async () => {
  await using node = new ScriptedNode((request) =>
    request.path.startsWith("/v1/tokens") ? answer({ id: "5e43", token: "wr_5e43_x" }) : failure("no_leader")
  );
  for (const [words, isOpen] of [[[], true], [["--token", "first"], false]] as const) {
    const line = ["token create", "--url", node.url, "--database shop", ...words].join(" ");
    const context = capturedContext();
    assert.equal(await TOKEN.run(options(TOKEN, line), context), 0);
    assert.equal(context.output.out, "wr_5e43_x\n");
    assert.equal(
      /accepts requests without a token; start its nodes with --token-file/.test(context.output.err),
      isOpen,
    );
  }
});

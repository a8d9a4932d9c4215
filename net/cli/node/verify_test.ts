import assert from "node:assert/strict";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { printFindings } from "./verify.ts";

const FINDINGS = [
  { what: "node.json", state: "ok", text: "node 1" },
  { what: "db/main.db", state: "damaged", text: "page 3" },
] as const;

Deno.test("printFindings() prints one line per finding and fails on corruption", () => {
  const context = capturedContext();
  assert.equal(printFindings(FINDINGS, false, context), 1);
  assert.equal(printFindings(FINDINGS.slice(0, 1), false, context), 0);
  assert.equal(
    context.output.out,
    "ok       node.json: node 1\ndamaged  db/main.db: page 3\nThe data directory is corrupt.\n" +
      "ok       node.json: node 1\nThe data directory is intact.\n",
  );
});

Deno.test("printFindings() prints JSON", () => {
  const context = capturedContext();
  assert.equal(printFindings(FINDINGS, true, context), 1);
  assert.deepEqual(JSON.parse(context.output.out), { sound: false, findings: FINDINGS });
});

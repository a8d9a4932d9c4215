import assert from "node:assert/strict";
import { customWorkload } from "./custom_workload.ts";

Deno.test("a benchmark script with CR line endings runs the same statements as one with LF", () => {
  const lines = ["-- one read", "SELECT 'a\rb'; -- and one write", "DELETE FROM t WHERE id = :random;", ""];
  const [cr, lf] = ["\r", "\n"].map((ending) => customWorkload([lines.join(ending)], 10)[0]!);
  assert.deepEqual([cr!.route, cr!.fields], ["batch", lf!.fields]);
});

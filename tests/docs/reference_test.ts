import { equal } from "node:assert/strict";
import { REFERENCE, referencePages } from "./reference.ts";

Deno.test("docs/reference matches the code", async () => {
  for (const [name, text] of Object.entries(await referencePages())) {
    equal(await Deno.readTextFile(new URL(name, REFERENCE)), text, `${name} is stale; run deno task docs`);
  }
});

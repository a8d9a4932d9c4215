import { ok } from "node:assert/strict";
import { RUNTIME_FLAGS } from "./compile_executable.ts";

Deno.test("the compiled binary loads no code cache from the shared temporary directory", () => {
  ok(RUNTIME_FLAGS.includes("--no-code-cache"));
});

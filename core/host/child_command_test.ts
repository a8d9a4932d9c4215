import assert from "node:assert/strict";
import { FIRST_TO_END } from "./child_command.ts";

Deno.test("FIRST_TO_END raises the OOM score above a high inherited one", {
  ignore: Deno.build.os !== "linux",
}, () => {
  const file = "/proc/self/oom_score_adj";
  const args = ["-c", `echo 938 >${file}; exec "$0" "$@"`, ...FIRST_TO_END, "cat", file];
  assert.equal(new TextDecoder().decode(new Deno.Command("sh", { args }).outputSync().stdout), "1000\n");
});

import assert from "node:assert/strict";
import { isMissing } from "../support/installed_program.ts";

const ignore = await isMissing("actionlint", {
  command: "micromamba install -c conda-forge actionlint",
  version: /\d+\.\d+/,
});

Deno.test("actionlint accepts the GitHub Actions workflows", { ignore }, async () => {
  const { code, stdout, stderr } = await new Deno.Command("actionlint", {
    args: [".github/workflows/ci.yml", ".github/workflows/soak.yml"],
    cwd: new URL("../../", import.meta.url),
  }).output();
  assert.equal(code, 0, [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join(""));
});

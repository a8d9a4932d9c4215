import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { isMissing } from "../support/installed_program.ts";

const ROOT = new URL("../../", import.meta.url);

async function testLinter(program: string, subject: string, args: readonly string[]): Promise<void> {
  const ignore = await isMissing(program, {
    command: `micromamba install -c conda-forge ${program}`,
    version: /\d+\.\d+/,
  });
  Deno.test(`${program} accepts ${subject}`, { ignore }, async () => {
    const { code, stdout, stderr } = await new Deno.Command(program, {
      args: [...args],
      cwd: ROOT,
    }).output();
    assert.equal(code, 0, [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join(""));
  });
}

const scripts = readdirSync(new URL(".ci", ROOT), { recursive: true, withFileTypes: true })
  .filter((entry) => entry.isFile()).map(({ parentPath, name }) => `${parentPath}/${name}`);
/** These notes flag commands that are meant for another shell or machine, and arguments that equal an output file's name. */
const INTENDED = ["SC2009", "SC2016", "SC2029", "SC2094"];

await testLinter("actionlint", "the GitHub Actions workflows", [
  ".github/workflows/ci.yml",
  ".github/workflows/soak.yml",
]);
await testLinter("shellcheck", "the scripts in .ci", [
  "--external-sources",
  `--exclude=${INTENDED}`,
  ...scripts,
]);

/** Compiles TypeScript that was written for earlier releases against the current npm package. */
import { ok } from "node:assert/strict";
import { TSC } from "../../net/cli/packaging/build_package.ts";
import { sharedPackage } from "./shared_builds.ts";

const PROGRAMS = new URL("../formats/types/", import.meta.url);
/** Programs that follow this line in a file are compiled only without `noUncheckedIndexedAccess`. */
const DIVIDER = "// The rest requires that noUncheckedIndexedAccess is off.";
/** Marks a call that was a mistake in its release, and is now correct. */
const NOW_CORRECT = "// @ts-expect-error the options come third";
const OPTIONS = "--ignoreConfig --strict --target es2022 --module nodenext --declaration --outDir out".split(
  " ",
);

async function run(program: string, args: string[], cwd: string): Promise<void> {
  const { success, stdout, stderr } = await new Deno.Command(program, { args, cwd }).output();
  ok(success, new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr));
}

Deno.test("programs for earlier releases still compile", async (test) => {
  const directory = await Deno.makeTempDir({ prefix: "walraft-types-" });
  try {
    await Deno.writeTextFile(`${directory}/package.json`, `{ "private": true, "type": "module" }`);
    const installed = `${directory}/node_modules/walraft`;
    await Deno.mkdir(installed, { recursive: true });
    await run("tar", ["-xzf", await sharedPackage(), "--strip-components=1"], installed);
    for (const isChecked of [false, true]) {
      await test.step(`with noUncheckedIndexedAccess ${isChecked}`, async () => {
        const files: string[] = [];
        for await (const { name } of Deno.readDir(PROGRAMS)) {
          const text = (await Deno.readTextFile(new URL(name, PROGRAMS))).replace(NOW_CORRECT, "");
          const file = name.replace(/\.txt$/, "");
          await Deno.writeTextFile(`${directory}/${file}`, isChecked ? text.split(DIVIDER)[0]! : text);
          files.push(file);
        }
        const flags = [...OPTIONS, "--noUncheckedIndexedAccess", String(isChecked)];
        await run(Deno.execPath(), [...TSC, ...flags, ...files], directory);
      });
    }
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

/** Runs `deno compile` on the real bundle. The result is inspected, but not run. */
import { deepEqual, match, ok } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { embeddedFiles } from "../../net/cli/packaging/compile_executable.ts";
import { runDeno } from "../../net/cli/packaging/run_deno.ts";
import { ownTarget } from "../../net/cli/packaging/targets.ts";
import { sharedDirectory } from "../support/shared_directory.ts";

const DOWNLOAD_MS_MAX = 60_000;

/** Any executable can stand in for Deno's base binary, because the compiler only adds a section to it. */
async function chooseBase(directory: string): Promise<void> {
  await Deno.writeTextFile(`${directory}/empty.js`, "");
  const args = ["compile", "--no-config", `--output=${directory}/empty`, `${directory}/empty.js`];
  if ((await runDeno(args, DOWNLOAD_MS_MAX)).success) return;
  console.error("SKIPPED: Deno's base binary cannot be downloaded, so a placeholder is used");
  Deno.env.set("DENORT_BIN", "/usr/bin/true");
}

Deno.test("deno task compile embeds the program, its assets and its options", async () => {
  await sharedDirectory("compiled", async (directory) => {
    await chooseBase(directory);
    const { success, output } = await runDeno(["task", "compile", "--output", `${directory}/compiled`]);
    ok(success, output);
    const binary = Buffer.from(await Deno.readFile(`${directory}/compiled`));

    const { programName, assetNames } = await embeddedFiles(ownTarget(), directory);
    ok(assetNames.some((name) => name.endsWith(".wasm")), assetNames.join());
    const isEmbedded = (name: string) =>
      binary.includes(`"n":"${name}"`) && binary.includes(Deno.readFileSync(`${directory}/${name}`));
    deepEqual([programName, ...assetNames].filter((name) => !isEmbedded(name)), []);
    match(Deno.readTextFileSync(`${directory}/compiled.licenses.txt`), /^deno \d[^]*^esbuild \d[^]*^zod \d/m);
    for (
      const option of [
        `"entrypoint_key":"${programName}"`,
        '"allow_ffi":[]',
        '"prompt":false',
        '"v8_flags":["',
      ]
    ) {
      ok(binary.includes(option), option);
    }
  });
});

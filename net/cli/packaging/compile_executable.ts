/**
 * `deno task compile`: creates `dist/walraft-compiled` with `deno compile`, which downloads Deno's base binary
 * for the target. It accepts `--target` and `--output`.
 */
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { EXECUTOR_BUNDLE } from "../../../core/host/executor/program_files.ts";
import { PERMISSIONS, SHARED_PORT_FLAG, V8_FLAGS } from "../self_command.ts";
import { type BundledProgram, bundleProgram } from "./bundle_program.ts";
import { LICENSES, writeLicenses } from "./licenses.ts";
import { runDeno } from "./run_deno.ts";
import { compileTarget, esbuildBinary, ownTarget, toolInputs } from "./targets.ts";

const ENTRY = fileURLToPath(new URL("../../../main.ts", import.meta.url));

/** The options that are fixed in the binary at build time. */
export const RUNTIME_FLAGS: readonly string[] = [
  ...PERMISSIONS,
  // `main.ts` revokes it at startup for every command except `mount`.
  "--allow-ffi",
  V8_FLAGS,
  SHARED_PORT_FLAG,
  // The binary would load its code cache from the shared temporary directory, without checking the owner.
  "--no-code-cache",
  ...["--no-prompt", "--no-config", "--no-lock", "--no-remote", "--no-npm", "--no-check"],
];

/** Writes every file that the binary embeds to `directory`. */
export async function embeddedFiles(target: string, directory: string): Promise<BundledProgram> {
  const program = await bundleProgram(ENTRY, directory);
  const esbuild = await esbuildBinary(target);
  await Deno.writeFile(`${directory}/${esbuild.name}`, esbuild.bytes);
  await writeLicenses(directory, [...program.inputs, ...await toolInputs()]);
  // A compiled binary can start only its main module, so its executors have no use for their own bundle.
  const assetNames = program.assetNames.filter((name) => name !== EXECUTOR_BUNDLE);
  return { ...program, assetNames: [...assetNames, esbuild.name, LICENSES] };
}

export async function compileExecutable(target: string, outputPath: string): Promise<void> {
  const targetFlag = `--target=${compileTarget(target)}`;
  const directory = await Deno.makeTempDir({ prefix: "walraft-compile-" });
  try {
    const { programName, assetNames } = await embeddedFiles(target, directory);
    const { success, output } = await runDeno([
      "compile",
      ...RUNTIME_FLAGS,
      targetFlag,
      ...assetNames.map((name) => `--include=${directory}/${name}`),
      `--output=${resolve(outputPath)}`,
      `${directory}/${programName}`,
    ]);
    // The binary unpacks nothing, so its users need a copy that they can read.
    if (success) return await Deno.copyFile(`${directory}/${LICENSES}`, `${outputPath}.${LICENSES}`);
    throw new Error(
      `Cannot compile for ${target}. If Deno's base binary cannot be downloaded, set DENORT_BIN to its path, or ` +
        `use \`deno task build\`, which needs only npm.\n${output}`,
    );
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

async function main(): Promise<void> {
  const { values: { target, output } } = parseArgs({
    args: Deno.args,
    options: { target: { type: "string" }, output: { type: "string" } },
  });
  const outputPath = output ?? `dist/walraft-compiled${target === undefined ? "" : `-${target}`}`;
  await compileExecutable(target ?? ownTarget(), outputPath);
  console.log(`${outputPath}: ${((await Deno.stat(outputPath)).size / 1_000_000).toFixed(1)} MB`);
}

if (import.meta.main) {
  await main().catch((error: Error) => {
    console.error(error.message);
    Deno.exit(1);
  });
}

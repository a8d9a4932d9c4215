/**
 * `deno task build`: creates `dist/walraft`, a single executable that does not need Deno installed.
 * `--target` selects another platform.
 *
 * Usage: `deno run -A net/cli/packaging/build_executable.ts [--target
 * linux-x64|linux-arm64|macos-x64|macos-arm64] [--output PATH]`
 */
import { parseArgs } from "node:util";
import { fileURLToPath } from "node:url";
import { bundleProgram } from "./bundle_program.ts";
import { LICENSES, writeLicenses } from "./licenses.ts";
import { selfExtracting } from "./self_extracting.ts";
import { denoBinary, esbuildBinary, ownTarget, toolInputs } from "./targets.ts";

interface BuildOptions {
  readonly entryPath: string;
  readonly outputPath: string;
  /** The platform, such as `linux-x64`. */
  readonly target: string;
  /** The gzip level. Level 6 takes 5 s and produces 42 MB; level 1 takes 2 s and produces 45 MB. */
  readonly compressionLevel: number;
}

/** Builds the executable and replaces the output file atomically, so a running copy is not affected. */
export async function buildExecutable(options: BuildOptions): Promise<void> {
  const directory = await Deno.makeTempDir({ prefix: "walraft-build-" });
  try {
    const { programName, assetNames, inputs } = await bundleProgram(options.entryPath, directory);
    await writeLicenses(directory, [...inputs, ...await toolInputs()]);
    const read = async (name: string) => ({ name, bytes: await Deno.readFile(`${directory}/${name}`) });
    const executable = await selfExtracting({
      target: options.target,
      runtime: await denoBinary(options.target),
      program: await read(programName),
      assets: [
        ...await Promise.all([...assetNames, LICENSES].map(read)),
        await esbuildBinary(options.target),
      ],
      stub: await Deno.readTextFile(new URL("./stub.sh", import.meta.url)),
    }, options.compressionLevel);
    await place(executable, options.outputPath);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

async function place(executable: Uint8Array, path: string): Promise<void> {
  await Deno.mkdir(path.replace(/[^/]*$/, "") || ".", { recursive: true });
  const siblingPath = `${path}.${Deno.pid}.tmp`;
  await Deno.writeFile(siblingPath, executable);
  await Deno.chmod(siblingPath, 0o755);
  await Deno.rename(siblingPath, path);
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    args: Deno.args,
    options: {
      target: { type: "string" },
      output: { type: "string" },
      entry: { type: "string", default: fileURLToPath(new URL("../../../main.ts", import.meta.url)) },
    },
  });
  const { target = ownTarget(), entry: entryPath } = values;
  const outputPath = values.output ??
    (values.target === undefined ? "dist/walraft" : `dist/walraft-${target}`);
  await buildExecutable({ entryPath, outputPath, target, compressionLevel: 6 });
  const { size } = await Deno.stat(outputPath);
  console.log(
    `${outputPath}: ${(size / 1_000_000).toFixed(1)} MB for ${target}; it unpacks itself on first run`,
  );
}

if (import.meta.main) await main();

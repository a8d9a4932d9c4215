import { runDeno } from "./run_deno.ts";
import type { NamedFile } from "./self_extracting.ts";

/** Maps each build target to the npm package with its Deno binary. `stub.sh` uses the same target names. */
const DENO_PACKAGES: Readonly<Record<string, string>> = {
  "linux-x64": "@deno/linux-x64-glibc",
  "linux-arm64": "@deno/linux-arm64-glibc",
  "macos-x64": "@deno/darwin-x64",
  "macos-arm64": "@deno/darwin-arm64",
};

/** Returns the name of the current platform, which may not be a supported target. */
export function ownTarget(): string {
  const { os, arch } = Deno.build;
  return `${os === "darwin" ? "macos" : os}-${arch === "x86_64" ? "x64" : "arm64"}`;
}

/**
 * Returns a target's Deno binary, at the version that is currently running. The binary is always downloaded
 * from npm, and Deno verifies the package's hash. The running binary is not reused, because a Linux
 * distribution's build may need libraries that other machines lack.
 */
export async function denoBinary(target: string): Promise<Uint8Array> {
  const denoPackage = DENO_PACKAGES[target];
  if (denoPackage === undefined) {
    throw new Error(
      `Cannot build for ${target}: --target must be one of ${Object.keys(DENO_PACKAGES).join(", ")}`,
    );
  }
  return await fileOfPackage(`${denoPackage}@${Deno.version.deno}`, "deno");
}

/**
 * Returns the esbuild binary for a target, so that `walraft deploy` works offline. The file has the same name
 * as in the `deno bundle` cache.
 */
export async function esbuildBinary(target: string): Promise<NamedFile> {
  const { success, output } = await runDeno(["info", "--json", "--no-config"]);
  if (!success) throw new Error(`Cannot find Deno's cache directory: ${output}`);
  const kept = [...Deno.readDirSync(`${JSON.parse(output).denoDir}/dl`)].map(({ name }) => name);
  // esbuild is in the cache, because the build has just used it to bundle the program.
  const name = kept.filter((each) => each.startsWith("esbuild-")).sort().at(-1)!;
  const version = name.split("-")[1];
  const platform = target.replace("macos", "darwin");
  return { name, bytes: await fileOfPackage(`@esbuild/${platform}@${version}`, "bin/esbuild") };
}

async function fileOfPackage(packageName: string, path: string): Promise<Uint8Array> {
  const name = `npm:${packageName}`;
  const code =
    `import "${name}/package.json" with { type: "json" }; console.log(import.meta.resolve("${name}/${path}"));`;
  const { success, output } = await runDeno(["eval", "--quiet", "--no-config", "--no-lock", code]);
  if (!success) throw new Error(`Cannot get ${path} from ${name}: ${output}`);
  return await Deno.readFile(new URL(output));
}

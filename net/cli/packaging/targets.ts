import { fileURLToPath } from "node:url";
import { denoCache, runDeno } from "./run_deno.ts";
import type { NamedFile } from "./self_extracting.ts";

interface Target {
  /** The npm package that contains the target's Deno binary. */
  readonly denoPackage: string;
  /** The target's name in `deno compile`. */
  readonly triple: string;
}

/** The build targets. `stub.sh` uses the same names. */
const TARGETS: Readonly<Record<string, Target>> = {
  "linux-x64": { denoPackage: "@deno/linux-x64-glibc", triple: "x86_64-unknown-linux-gnu" },
  "linux-arm64": { denoPackage: "@deno/linux-arm64-glibc", triple: "aarch64-unknown-linux-gnu" },
  "macos-x64": { denoPackage: "@deno/darwin-x64", triple: "x86_64-apple-darwin" },
  "macos-arm64": { denoPackage: "@deno/darwin-arm64", triple: "aarch64-apple-darwin" },
};

function targetNamed(name: string): Target {
  if (Object.hasOwn(TARGETS, name)) return TARGETS[name]!;
  throw new Error(`Cannot build for ${name}: --target must be one of ${Object.keys(TARGETS).join(", ")}`);
}

export function compileTarget(target: string): string {
  return targetNamed(target).triple;
}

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
  return await Deno.readFile(
    await pathInPackage(`${targetNamed(target).denoPackage}@${Deno.version.deno}`, "deno"),
  );
}

/**
 * Returns the esbuild binary for a target, so that `walraft deploy` works offline. The file has the same name
 * as in the `deno bundle` cache.
 */
export async function esbuildBinary(target: string): Promise<NamedFile> {
  const { name, version } = await cachedEsbuild();
  const path = await pathInPackage(`@esbuild/${target.replace("macos", "darwin")}@${version}`, "bin/esbuild");
  return { name, bytes: await Deno.readFile(path) };
}

/** Returns a path in the main packages of Deno and esbuild. Their binaries' packages have no license files. */
export async function toolInputs(): Promise<string[]> {
  return [
    await pathInPackage(`deno@${Deno.version.deno}`, "package.json"),
    await pathInPackage(`esbuild@${(await cachedEsbuild()).version}`, "package.json"),
  ];
}

/** esbuild is in the cache, because the build has just used it to bundle the program. */
async function cachedEsbuild(): Promise<{ readonly name: string; readonly version: string }> {
  const kept = [...Deno.readDirSync(`${(await denoCache()).denoDir}/dl`)].map(({ name }) => name);
  const name = kept.filter((each) => each.startsWith("esbuild-")).sort().at(-1)!;
  return { name, version: name.split("-")[1]! };
}

async function pathInPackage(packageName: string, path: string): Promise<string> {
  const name = `npm:${packageName}`;
  const code =
    `import "${name}/package.json" with { type: "json" }; console.log(import.meta.resolve("${name}/${path}"));`;
  const { success, output } = await runDeno(["eval", "--quiet", "--no-config", "--no-lock", code]);
  if (!success) throw new Error(`Cannot get ${path} from ${name}: ${output}`);
  return fileURLToPath(output);
}

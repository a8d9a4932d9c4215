import { runDeno } from "./run_deno.ts";
import type { NamedFile } from "./self_extracting.ts";

/** What executables are made for, and the npm packages that hold Deno for it. `stub.sh` knows the names too. */
const DENO_PACKAGES: Readonly<Record<string, string>> = {
  "linux-x64": "@deno/linux-x64-glibc",
  "linux-arm64": "@deno/linux-arm64-glibc",
  "macos-x64": "@deno/darwin-x64",
  "macos-arm64": "@deno/darwin-arm64",
};

/** The name of the platform this runs on, which need not be one of the above. */
export function ownTarget(): string {
  const { os, arch } = Deno.build;
  return `${os === "darwin" ? "macos" : os}-${arch === "x86_64" ? "x64" : "arm64"}`;
}

/**
 * The Deno binary for a target, of the version that runs this. It comes from npm for every target: the one that runs may be a
 * system's own build, which needs libraries that other machines lack. Deno's npm client compares it with the registry's hash.
 */
export async function denoBinary(target: string): Promise<Uint8Array> {
  const denoPackage = DENO_PACKAGES[target];
  if (denoPackage === undefined) {
    throw new Error(`Cannot build for ${target}: --target knows ${Object.keys(DENO_PACKAGES).join(", ")}`);
  }
  return await fileOfPackage(`${denoPackage}@${Deno.version.deno}`, "deno");
}

/** esbuild for a target, with which `walraft deploy` needs no network. It has the name under which `deno bundle` keeps it. */
export async function esbuildBinary(target: string): Promise<NamedFile> {
  const { success, output } = await runDeno(["info", "--json", "--no-config"]);
  if (!success) throw new Error(`Cannot find the folder of Deno: ${output}`);
  const kept = [...Deno.readDirSync(`${JSON.parse(output).denoDir}/dl`)].map(({ name }) => name);
  // The build has bundled the program with it.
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

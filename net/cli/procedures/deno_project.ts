import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { lendEsbuild } from "./esbuild.ts";
import { denoDirectory, runDeno } from "./own_deno.ts";

/** Matches imports that only Deno can resolve. */
const DENO_IMPORT = /\b(?:from|import)\s*\(?\s*["'](?:npm|jsr|https?):/;

/**
 * Whether Deno is needed to resolve a file's imports. This is the case if the nearest project file is a Deno
 * config file, or if an import uses a Deno specifier.
 */
export function needsDeno(file: string): boolean {
  for (let at = file; at !== dirname(at);) {
    const directory = at = dirname(at);
    if (["deno.json", "deno.jsonc"].some((name) => existsSync(`${directory}/${name}`))) return true;
    if (existsSync(`${directory}/package.json`)) break;
  }
  return DENO_IMPORT.test(Deno.readTextFileSync(file));
}

/**
 * Bundles a file with all its imports except `walraft/procedures`. Throws an error with Deno's output on
 * failure.
 */
export async function joinWithDeno(file: string, output: string, esbuild: string): Promise<void> {
  const denoDir = await denoDirectory({ denoDir: userDenoDir() });
  lendEsbuild(esbuild, denoDir);
  const args = [
    "bundle",
    "--quiet",
    "--platform=browser",
    "--external=walraft/procedures",
    "--sourcemap=inline",
  ];
  const { success, error } = await runDeno([...args, `--output=${output}`, file], {
    cwd: dirname(file),
    denoDir,
  });
  if (!success) throw new Error(error);
}

/** Returns the local files in a module's import graph. */
export async function denoImports(file: string): Promise<string[]> {
  const options = { cwd: dirname(file), denoDir: userDenoDir() };
  const { success, output, error } = await runDeno(["info", "--json", file], options);
  if (!success) throw new Error(error);
  const { modules } = JSON.parse(output) as { modules: { specifier: string }[] };
  return modules.flatMap(({ specifier }) => specifier.startsWith("file:") ? [fileURLToPath(specifier)] : []);
}

/** A walraft build that includes its own Deno overrides DENO_DIR, and saves the user's value. */
function userDenoDir(): string {
  return Deno.env.get("WALRAFT_USER_DENO_DIR") ?? Deno.env.get("DENO_DIR") ?? "";
}

import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { lendEsbuild } from "./esbuild.ts";
import { denoDirectory, runDeno } from "./own_deno.ts";

/** What only Deno finds. */
const DENO_IMPORT = /\b(?:from|import)\s*\(?\s*["'](?:npm|jsr|https?):/;

/** Whether Deno has to find what a file imports: the closest configuration is Deno's, or an import says so. */
export function needsDeno(file: string): boolean {
  for (let at = file; at !== dirname(at);) {
    const directory = at = dirname(at);
    if (["deno.json", "deno.jsonc"].some((name) => existsSync(`${directory}/${name}`))) return true;
    if (existsSync(`${directory}/package.json`)) break;
  }
  return DENO_IMPORT.test(Deno.readTextFileSync(file));
}

/** Joins a file with what it imports, but for `walraft/procedures`. @throws Error with the words of Deno */
export async function joinWithDeno(file: string, output: string, esbuild: string): Promise<void> {
  // Programs that bring their own Deno keep its files elsewhere, and remember here what the user had set.
  const denoDir = await denoDirectory({
    denoDir: Deno.env.get("WALRAFT_USER_DENO_DIR") ?? Deno.env.get("DENO_DIR") ?? "",
  });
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

import { existsSync } from "node:fs";
import { basename, dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { denoDirectory, runDeno } from "./own_deno.ts";

/** The folder in which Deno keeps esbuild, and the file that the one-file executable has beside its program. */
const VERSION = /^esbuild-[\d.]+-\d+$/;

/**
 * Path of esbuild, which joins a module with what it imports. `deno bundle` gets it from npm once and keeps it in Deno's folder;
 * the one-file executable has it with it, and puts it there.
 *
 * @param folder of the module: where npm cannot be reached, the esbuild of the project does as well
 * @throws Error that says how to get it
 */
export async function findEsbuild(directory: string): Promise<string> {
  const denoDir = await denoDirectory();
  const kept = keptIn(denoDir) ?? placeOwn(denoDir);
  if (kept !== undefined) return kept;
  const file = await Deno.makeTempFile({ prefix: "walraft-deploy-", suffix: ".js" });
  const { error } = await runDeno(["bundle", "--quiet", "--no-config", file]).finally(() =>
    Deno.remove(file)
  );
  const found = keptIn(denoDir) ?? ofProject(directory);
  if (found !== undefined) return found;
  throw new Error(
    "the first deploy gets esbuild from npm, which did not answer; try again when it does, or install esbuild in the " +
      `project: npm install --save-dev esbuild\n${error}`,
  );
}

/** Spares the user's own Deno the download. @param esbuild as `findEsbuild` has given it */
export function lendEsbuild(esbuild: string, denoDir: string): void {
  const version = basename(dirname(esbuild));
  if (VERSION.test(version) && keptIn(denoDir) === undefined) place(esbuild, denoDir, version);
}

function keptIn(denoDir: string): string | undefined {
  const directory = `${denoDir}/dl`;
  const versions = existsSync(directory) ? [...Deno.readDirSync(directory)] : [];
  return versions.filter(({ name }) => VERSION.test(name)).map(({ name }) =>
    `${directory}/${name}/${binaryName()}`
  )
    .find((path) => existsSync(path));
}

/** As Deno calls it. */
function binaryName(): string {
  const { os, arch } = Deno.build;
  return `esbuild-${os}-${arch === "x86_64" ? "x64" : "arm64"}`;
}

function placeOwn(denoDir: string): string | undefined {
  const beside = fileURLToPath(new URL(".", import.meta.url));
  const own = [...Deno.readDirSync(beside)].find(({ name }) => VERSION.test(name));
  return own && place(`${beside}/${own.name}`, denoDir, own.name);
}

/** The name appears when its bytes are complete: others may look for it in this moment. */
function place(source: string, denoDir: string, version: string): string {
  const path = `${denoDir}/dl/${version}/${binaryName()}`;
  const temporary = `${path}.${crypto.randomUUID()}.tmp`;
  Deno.mkdirSync(dirname(path), { recursive: true });
  Deno.copyFileSync(source, temporary);
  Deno.chmodSync(temporary, 0o755);
  Deno.renameSync(temporary, path);
  return path;
}

function ofProject(directory: string): string | undefined {
  for (let at = directory; at !== dirname(at); at = dirname(at)) {
    const path = `${at}/node_modules/esbuild/bin/esbuild`;
    if (existsSync(path)) return path;
  }
  return undefined;
}

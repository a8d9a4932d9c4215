import { existsSync } from "node:fs";
import { basename, dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { IS_COMPILED, onDisk } from "../../../core/host/compiled.ts";
import { denoDirectory, runDeno } from "./own_deno.ts";

/**
 * Matches the directory in which Deno caches esbuild. The single-file executable ships esbuild under the same
 * name.
 */
const VERSION = /^esbuild-[\d.]+-\d+$/;

/**
 * Returns the path of esbuild in Deno's cache. Normally, `deno bundle` downloads esbuild from npm on first
 * use. The single-file executable includes esbuild and copies it into the cache instead.
 * @param directory the module's directory; if npm is unreachable, the project's own esbuild is used
 * @throws an error that explains how to install esbuild
 */
export async function findEsbuild(directory: string): Promise<string> {
  const own = includedEsbuild();
  if (IS_COMPILED && own !== undefined) return onDisk(own);
  const denoDir = await denoDirectory();
  const kept = keptIn(denoDir) ?? (own && place(own, denoDir, basename(own)));
  if (kept !== undefined) return kept;
  const file = await Deno.makeTempFile({ prefix: "walraft-deploy-", suffix: ".js" });
  const { error } = await runDeno(["bundle", "--quiet", "--no-config", file]).finally(() =>
    Deno.remove(file)
  );
  const found = keptIn(denoDir) ?? projectEsbuild(directory);
  if (found !== undefined) return found;
  throw new Error(
    "the first deployment downloads esbuild from npm, which is unreachable; try again later, or install esbuild in the " +
      `project: npm install --save-dev esbuild\n${error}`,
  );
}

/**
 * Copies esbuild into the user's Deno cache to avoid a download.
 * @param esbuild the path from `findEsbuild`
 */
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

/** Returns the file name that Deno uses for the esbuild binary. */
function binaryName(): string {
  const { os, arch } = Deno.build;
  return `esbuild-${os}-${arch === "x86_64" ? "x64" : "arm64"}`;
}

function includedEsbuild(): string | undefined {
  const adjacent = fileURLToPath(new URL(".", import.meta.url));
  const own = [...Deno.readDirSync(adjacent)].find(({ name }) => VERSION.test(name));
  return own && `${adjacent}${own.name}`;
}

/** Installs the binary atomically, so that other processes never find a partially written file. */
function place(source: string, denoDir: string, version: string): string {
  const path = `${denoDir}/dl/${version}/${binaryName()}`;
  const temporary = `${path}.${crypto.randomUUID()}.tmp`;
  Deno.mkdirSync(dirname(path), { recursive: true });
  Deno.copyFileSync(source, temporary);
  Deno.chmodSync(temporary, 0o755);
  Deno.renameSync(temporary, path);
  return path;
}

function projectEsbuild(directory: string): string | undefined {
  for (let at = directory; at !== dirname(at); at = dirname(at)) {
    const path = `${at}/node_modules/esbuild/bin/esbuild`;
    if (existsSync(path)) return path;
  }
  return undefined;
}

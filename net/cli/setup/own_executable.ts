import { existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import type { CommandContext } from "../command.ts";
import { type NamedFile, selfExtracting } from "../packaging/self_extracting.ts";
import { ownTarget } from "../packaging/targets.ts";

/** The files in the npm package's program directory that the program does not read. */
const STUB = "stub.sh";
const LAUNCH = "launch.json";
const LOCAL = "local.js";

/**
 * Returns this program as one executable and the path to install it at, or undefined if it runs from source.
 * The npm package is repacked, because it and Node.js are often in a home directory that a service cannot read.
 */
export async function ownExecutable(
  { installedCommand, entry }: Pick<CommandContext, "installedCommand" | "entry">,
): Promise<{ readonly path: string; readonly bytes: Uint8Array } | undefined> {
  if (installedCommand.length === 1) {
    return { path: "/usr/local/bin/walraft", bytes: Deno.readFileSync(installedCommand[0]!) };
  }
  if (!entry.startsWith("file:")) return undefined;
  const directory = dirname(fileURLToPath(entry));
  const program = basename(fileURLToPath(entry));
  if (!existsSync(join(directory, STUB))) return undefined;
  const read = (name: string): NamedFile => ({ name, bytes: Deno.readFileSync(join(directory, name)) });
  const names = [...Deno.readDirSync(directory)].map(({ name }) => name).sort();
  const parts = {
    target: ownTarget(),
    runtime: Deno.readFileSync(Deno.execPath()),
    program: read(program),
    assets: names.filter((name) => ![program, STUB, LAUNCH, LOCAL].includes(name)).map(read),
    stub: Deno.readTextFileSync(join(directory, STUB)),
  };
  // npm may keep its own link in /usr/local/bin.
  return { path: "/usr/local/libexec/walraft", bytes: await selfExtracting(parts, 1) };
}

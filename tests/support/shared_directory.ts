/**
 * Lets the test processes of one run share builds and downloads. The test runner passes a fresh directory in
 * `TEST_SCRATCH`, and removes it afterward. Without that variable, each test file has its own directory.
 */
import { existsSync, rmSync } from "node:fs";

let scratch = Deno.env.get("TEST_SCRATCH") || undefined;

function privateScratch(): string {
  const directory = Deno.makeTempDirSync({ prefix: "walraft-scratch-" });
  addEventListener("unload", () => Deno.removeSync(directory, { recursive: true }));
  return directory;
}

/**
 * Returns the directory with this name, which callers must not modify. The first caller fills it while the others
 * wait. If `fill` fails, the next caller starts with an empty directory.
 */
export async function sharedDirectory(
  name: string,
  fill: (directory: string) => Promise<unknown>,
): Promise<string> {
  scratch ??= privateScratch();
  const directory = `${await Deno.realPath(scratch)}/${name}`;
  // The operating system releases the lock if this process is killed.
  using lock = await Deno.open(`${directory}.lock`, { create: true, write: true });
  await lock.lock(true);
  if (existsSync(`${directory}.complete`)) return directory;
  rmSync(directory, { recursive: true, force: true });
  await Deno.mkdir(directory);
  await fill(directory);
  await Deno.writeTextFile(`${directory}.complete`, "");
  return directory;
}

import { execFileSync } from "node:child_process";
import { basename } from "node:path";

/**
 * Returns a temporary project with walraft's npm package, which is built if `source` is a directory.
 * @param files the application's files, relative to this directory
 */
export function installProject(
  stack: AsyncDisposableStack,
  source: string,
  files: readonly string[],
  packages: readonly string[] = [],
): string {
  const cwd = Deno.makeTempDirSync({ prefix: "walraft-client-" });
  stack.defer(() => Deno.remove(cwd, { recursive: true }));
  if (Deno.statSync(source).isFile) Deno.copyFileSync(source, `${cwd}/walraft.tgz`);
  else execFileSync(Deno.execPath(), ["task", "--quiet", "pack", "--output", cwd], { cwd: source });
  const [tarball] = Deno.readDirSync(cwd);
  Deno.writeTextFileSync(`${cwd}/package.json`, "{}");
  const install = ["install", "--ignore-scripts", "--no-audit", "--omit=optional"];
  execFileSync("npm", [...install, tarball!.name, ...packages], { cwd });
  for (const file of files) Deno.copyFileSync(new URL(file, import.meta.url), `${cwd}/${basename(file)}`);
  return cwd;
}

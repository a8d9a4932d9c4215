/** A Node.js project with the programs in `node_client/` and the installed package. */
import { ok } from "node:assert/strict";
import { cpSync } from "node:fs";
import { isMissing } from "../support/installed_program.ts";
import { sharedDirectory } from "../support/shared_directory.ts";
import { sharedPackage } from "./shared_builds.ts";

const PACKAGES = ["undici@8.14.1", "@opentelemetry/api@1.9.1", "@opentelemetry/sdk-trace-node@2.12.2"];
const GUIDE = new URL("../../docs/typescript.md", import.meta.url);

export function isNodeMissing(): Promise<boolean> {
  return isMissing("node", { command: "micromamba create -p DIR -c conda-forge nodejs", version: /^v/ });
}

/** Returns the project's directory. */
export function nodeProject(): Promise<string> {
  return sharedDirectory("node-client", createProject);
}

/** Fails with the program's output unless it succeeds. */
export async function run(cwd: string, program: string, ...args: string[]): Promise<void> {
  const { success, stdout, stderr } = await new Deno.Command(program, { args, cwd }).output();
  ok(success, new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr));
}

async function createProject(directory: string): Promise<void> {
  cpSync(`${import.meta.dirname}/node_client`, directory, { recursive: true });
  await Deno.writeTextFile(`${directory}/package.json`, '{ "type": "module" }');
  await Deno.writeTextFile(
    `${directory}/tracing.js`,
    /\/\/ tracing\.js[^`]*/.exec(await Deno.readTextFile(GUIDE))![0],
  );
  await run(directory, "npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", ...PACKAGES);
  const installed = `${directory}/node_modules/walraft`;
  await Deno.mkdir(installed);
  await run(installed, "tar", "-xzf", await sharedPackage(), "--strip-components=1");
}

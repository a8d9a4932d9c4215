import { ok } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { isMissing } from "../../support/installed_program.ts";

export function lacksPython() {
  return isMissing("python3", { command: "apt-get install python3", version: /^Python 3/ });
}

/** Runs a program of this directory, and returns its output. Fails unless it succeeds. */
export async function python(program: string, ...args: readonly string[]): Promise<string> {
  const path = fileURLToPath(new URL(program, import.meta.url));
  const { success, stdout, stderr } = await new Deno.Command("python3", { args: ["-I", path, ...args] })
    .output();
  const decoder = new TextDecoder();
  ok(success, `${program} ${args.join(" ")} failed:\n${decoder.decode(stderr)}`);
  return decoder.decode(stdout).trim();
}

/** Runs programs with access to loopback only. */
import { ok } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { run } from "../foreign_programs.ts";

/** A command prefix that creates a network namespace with only a loopback interface. */
const WITHOUT_NETWORK = [
  "unshare",
  "--map-root-user",
  "--net",
  "sh",
  "-c",
  'ip link set lo up && exec "$@"',
  "sh",
];

/** Returns whether network namespaces are available, and prints a skip notice if not. */
export async function canBeOffline(): Promise<boolean> {
  const [program = "", ...args] = WITHOUT_NETWORK;
  try {
    await run(program, ...args, "true");
    return true;
  } catch (error) {
    console.error(`SKIPPED: needs a namespace without a network: ${error}`);
    return false;
  }
}

/** Runs a module without network access, passing its output through. Fails the test if the module fails. */
export async function runOffline(module: string): Promise<void> {
  const [program = "", ...args] = WITHOUT_NETWORK;
  const config = fileURLToPath(new URL("../deno.json", import.meta.url));
  const path = fileURLToPath(new URL(module, import.meta.url));
  // While the network is still available, download the dependencies of the module and of the nodes that the
  // module starts.
  await run(Deno.execPath(), "cache", "--config", config, path);
  await run(Deno.execPath(), "cache", fileURLToPath(new URL("../../../main.ts", import.meta.url)));
  const deno = [Deno.execPath(), "run", "-A", "--no-check", "--cached-only", "--config", config, path];
  const { success } = await new Deno.Command(program, {
    args: [...args, ...deno],
    stdout: "inherit",
    stderr: "inherit",
  }).output();
  ok(success, `${module} failed`);
}

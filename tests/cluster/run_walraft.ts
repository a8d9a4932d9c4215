import { selfCommand } from "../../net/cli/self_command.ts";
import { withoutWaitNotice } from "../support/captured_context.ts";
import { PRESENT_PROGRAM } from "./process_cluster.ts";

interface Ended {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a walraft command to completion, with the same Deno permissions as an installed copy. */
export async function walraft(
  args: readonly string[],
  options: { input?: string | Uint8Array; env?: Record<string, string>; program?: string } = {},
): Promise<Ended> {
  const [program = "", ...own] = selfCommand({}, Deno.execPath(), options.program ?? PRESENT_PROGRAM);
  const child = new Deno.Command(program, {
    args: [...own, ...args],
    stdin: "piped",
    stdout: "piped",
    stderr: "piped",
    // An empty variable is treated as unset. Clearing WALRAFT_URL keeps tests from connecting to the
    // developer's own cluster.
    env: { NO_COLOR: "1", WALRAFT_URL: "", ...options.env },
  }).spawn();
  const writer = child.stdin.getWriter();
  const { input = "" } = options;
  await writer.write(typeof input === "string" ? new TextEncoder().encode(input) : input);
  await writer.close();
  const { code, stdout, stderr } = await child.output();
  const text = new TextDecoder();
  return { code, stdout: text.decode(stdout), stderr: withoutWaitNotice(text.decode(stderr)) };
}

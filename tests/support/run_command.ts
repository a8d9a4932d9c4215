import { runCommandLine } from "../../net/cli/command_line.ts";
import { capturedContext } from "./captured_context.ts";

/** Runs a client command in this process. */
export async function runCommand(
  ...words: readonly string[]
): Promise<{ code: number; out: string; err: string }> {
  const context = capturedContext();
  const code = await runCommandLine(words, context);
  return { code, out: context.output.out, err: context.output.err };
}

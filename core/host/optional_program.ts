/** Runs the standard Unix programs that improve a measurement. A node must also work without them. */

/** Only a program on a hung file system takes this long. */
const RUN_MS_MAX = 120_000;

/**
 * Returns a program's output, which is empty if it cannot run. The exit code is ignored, because files and
 * processes can disappear during a measurement.
 */
export async function outputOf(program: string, args: string[]): Promise<string> {
  try {
    return new TextDecoder().decode((await commandFor(program, args)?.output())?.stdout);
  } catch {
    return "";
  }
}

/** Like `outputOf`, but blocks the thread and has no time limit. */
export function outputOfSync(program: string, args: string[]): string {
  try {
    return new TextDecoder().decode(commandFor(program, args)?.outputSync().stdout);
  } catch {
    return "";
  }
}

function commandFor(program: string, args: string[]): Deno.Command | undefined {
  // Without this check, Deno would prompt on a terminal.
  if (Deno.permissions.querySync({ name: "run" }).state !== "granted") return undefined;
  return new Deno.Command(program, {
    args,
    cwd: "/",
    signal: AbortSignal.timeout(RUN_MS_MAX),
    stderr: "null",
  });
}

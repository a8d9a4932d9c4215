/** Runs subcommands of the Deno binary that runs this program. */

export interface DenoResponse {
  readonly success: boolean;
  readonly output: string;
  readonly error: string;
}

export interface DenoOptions {
  readonly cwd?: string;
  /**
   * Deno's cache directory. By default, this program's cache directory is used. An empty string selects the
   * user's default cache directory.
   */
  readonly denoDir?: string;
}

export async function runDeno(
  args: readonly string[],
  { cwd, denoDir }: DenoOptions = {},
): Promise<DenoResponse> {
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: [...args],
    env: {
      NO_COLOR: "1",
      DENO_NO_UPDATE_CHECK: "1",
      ...(denoDir === undefined ? {} : { DENO_DIR: denoDir }),
    },
    stdin: "null",
    ...(cwd === undefined ? {} : { cwd }),
  }).output();
  const text = new TextDecoder();
  return { success, output: text.decode(stdout), error: text.decode(stderr).trim() };
}

/** Returns Deno's cache directory, which holds esbuild under `dl`. */
export async function denoDirectory(options: DenoOptions = {}): Promise<string> {
  const { output } = await runDeno(["info", "--json", "--no-config"], options);
  return (JSON.parse(output) as { denoDir: string }).denoDir;
}

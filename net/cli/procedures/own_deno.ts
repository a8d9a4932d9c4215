/** Runs Deno subcommands. A compiled binary has none, so it uses the `deno` on the PATH. */
import { childEnvironment } from "../../../core/host/child_environment.ts";
import { IS_COMPILED } from "../../../core/host/compiled.ts";

interface DenoResponse {
  readonly success: boolean;
  readonly output: string;
  readonly error: string;
}

interface DenoOptions {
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
  const command = new Deno.Command(IS_COMPILED ? "deno" : Deno.execPath(), {
    args: [...args],
    clearEnv: true,
    env: {
      ...childEnvironment(),
      NO_COLOR: "1",
      RUST_BACKTRACE: "0",
      DENO_NO_UPDATE_CHECK: "1",
      ...(denoDir === undefined ? {} : { DENO_DIR: denoDir }),
    },
    stdin: "null",
    ...(cwd === undefined ? {} : { cwd }),
  });
  const { success, stdout, stderr } = await Promise.try(() => command.output()).catch((error: unknown) => {
    if (!IS_COMPILED || !(error instanceof Deno.errors.NotFound)) throw error;
    throw new Error(
      "this build needs `deno` on the PATH to bundle a Deno project; install Deno and try again",
    );
  });
  const text = new TextDecoder();
  return { success, output: text.decode(stdout), error: text.decode(stderr).trim() };
}

/** Returns Deno's cache directory, which holds esbuild under `dl`. */
export async function denoDirectory(options: DenoOptions = {}): Promise<string> {
  const { output } = await runDeno(["info", "--json", "--no-config"], options);
  return (JSON.parse(output) as { denoDir: string }).denoDir;
}

interface DenoResult {
  readonly success: boolean;
  /** Standard output followed by standard error, without colors. */
  readonly output: string;
}

export const REPOSITORY_ROOT = new URL("../../../", import.meta.url);

/** Runs the current Deno binary with the repository's configuration and an optional timeout. */
export async function runDeno(args: readonly string[], timeoutMs?: number): Promise<DenoResult> {
  const timeout = timeoutMs === undefined ? undefined : AbortSignal.timeout(timeoutMs);
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: [...args],
    cwd: REPOSITORY_ROOT,
    env: { NO_COLOR: "1", DENO_NO_UPDATE_CHECK: "1" },
    stdin: "null",
    ...(timeout === undefined ? {} : { signal: timeout }),
  }).output();
  const text = new TextDecoder();
  return { success, output: `${text.decode(stdout)}${text.decode(stderr)}`.trim() };
}

/** Returns Deno's cache directory, and the directory of its npm packages. */
export async function denoCache(): Promise<{ readonly denoDir: string; readonly npmCache: string }> {
  const { success, output } = await runDeno(["info", "--json", "--no-config"]);
  if (!success) throw new Error(`Cannot find Deno's cache directory: ${output}`);
  return JSON.parse(output);
}

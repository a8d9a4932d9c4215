/** Stores the shell's input history. The shell still works if the file is not writable. */
const LINES_MAX = 1_000;
/** Longer lines, such as pasted scripts, are not saved. */
const LINE_LENGTH_MAX = 10_000;

/** Returns the history path in the platform's cache directory, or undefined if there is no home directory. */
export function defaultHistoryFile(
  environment: Readonly<Record<string, string | undefined>>,
): string | undefined {
  const directory = environment.XDG_CACHE_HOME || environment.LOCALAPPDATA ||
    (environment.HOME ? `${environment.HOME}/.cache` : undefined);
  return directory === undefined ? undefined : `${directory}/walraft/history`;
}

/** Returns the history, newest line first, as line editors expect. */
export async function readHistory(path: string | undefined): Promise<string[]> {
  if (path === undefined) return [];
  try {
    const lines = (await Deno.readTextFile(path)).split("\n").filter((line) => line !== "");
    return lines.slice(-LINES_MAX).reverse();
  } catch {
    return [];
  }
}

/**
 * Replaces the history with `lines`, which must be ordered newest first. Only the owner can read the file,
 * because statements may contain sensitive data.
 */
export async function writeHistory(path: string | undefined, lines: readonly string[]): Promise<void> {
  if (path === undefined) return;
  const kept = lines.filter((line) => line.trim() !== "" && line.length <= LINE_LENGTH_MAX).slice(
    0,
    LINES_MAX,
  );
  const text = [...kept].reverse().map((line) => `${line.replaceAll(/[\r\n]/g, " ")}\n`).join("");
  const directory = path.replace(/[/\\][^/\\]*$/, "");
  try {
    if (directory !== path) await Deno.mkdir(directory, { recursive: true, mode: 0o700 });
    await Deno.writeTextFile(path, text, { mode: 0o600 });
  } catch {
    // A read-only home directory is not an error.
  }
}

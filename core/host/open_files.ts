/**
 * Returns the number of free file descriptors, up to `enough`. Deno cannot read `ulimit -n` without
 * `--allow-all`, so this function opens files until an open fails. Each open takes 5 µs. No other code in the
 * process may open a file in the meantime.
 * @param path any readable file or directory
 */
export function countFreeFiles(enough: number, path: string): number {
  const files: Deno.FsFile[] = [];
  try {
    while (files.length < enough) files.push(Deno.openSync(path));
  } catch (error) {
    if ((error as { code?: unknown }).code !== "EMFILE") throw error;
  } finally {
    for (const file of files) file.close();
  }
  return files.length;
}

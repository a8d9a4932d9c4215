/**
 * Creates a temporary directory and returns its real path. `node:sqlite` rejects a path that contains a symbolic
 * link, as the system's temporary directory does on macOS.
 */
export function createTempDirectory(prefix: string): string {
  return Deno.realPathSync(Deno.makeTempDirSync({ prefix }));
}

/** Keeps the main thread from reading Deno's files through its own mount, where it would wait for its own reply. */
import { loadSelfSignedModules } from "./connection/dial.ts";
import { realPathLater } from "./mount_directory.ts";

/** Call before a directory is covered. */
export async function prepareDenoFiles(directory: string): Promise<void> {
  loadTrustedCertificates();
  const home = Deno.env.get("XDG_CACHE_HOME") || `${Deno.env.get("HOME")}/.cache`;
  const cache = await realPathLater(Deno.env.get("DENO_DIR") || `${home}/deno`);
  if (!`${cache}/`.startsWith(`${directory}/`)) return;
  // A line number comes from a source map in the cache.
  Reflect.set(Error, "prepareStackTrace", stackWithoutLines);
  await loadSelfSignedModules();
}

/** Deno reads them once, in this thread, for its first client. `DENO_CERT` can name a file inside the directory. */
function loadTrustedCertificates(): void {
  Deno.createHttpClient({}).close();
}

interface Frame {
  getFunctionName(): string | null;
  getScriptNameOrSourceURL(): string | null;
}

function stackWithoutLines(error: Error, frames: readonly Frame[]): string {
  const lines = frames.map((frame) =>
    `    at ${frame.getFunctionName() ?? "<anonymous>"} (${frame.getScriptNameOrSourceURL()})`
  );
  return [String(error), ...lines].join("\n");
}

/** Estimates how many connections this process can open without starving the application of file descriptors. */

interface Report {
  excludeNetwork?: boolean;
  getReport(): { readonly userLimits?: { readonly open_files?: { readonly soft?: number | string } } };
}

/** Half of the ephemeral ports on macOS and Windows. */
const CONNECTIONS_MAX = 8_192;
/** The rest stays free for the application, and for calls that skip the queue. */
export const SHARE_OF_FILES = 0.75;

let known: number | undefined;

/** Only Node.js reports its limit. That takes milliseconds, so call this only if the result matters. */
export function connectionsMax(): number {
  return known ??= Math.min(CONNECTIONS_MAX, Math.floor(SHARE_OF_FILES * (openFilesMax() || Infinity)));
}

function openFilesMax(): number | undefined {
  const { process } = globalThis as { readonly process?: { readonly report?: Report } };
  // Deno would ask for permissions.
  const report = "Deno" in globalThis ? undefined : process?.report;
  if (report === undefined) return undefined;
  const { excludeNetwork = false } = report;
  try {
    // Otherwise, Node.js looks up the host name of every connection.
    report.excludeNetwork = true;
    const soft = report.getReport().userLimits?.open_files?.soft;
    report.excludeNetwork = excludeNetwork;
    return Number(soft);
  } catch {
    return undefined;
  }
}

export function isOutOfFiles(
  { code, message }: { readonly code: string; readonly message: string },
): boolean {
  return code === "network_error" && /\bE[MN]FILE\b|Too many open files/.test(message);
}

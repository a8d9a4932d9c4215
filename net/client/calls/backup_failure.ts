import { fixedLimits } from "./call_limits.ts";
import { WalraftError } from "../walraft_error.ts";
import type { CallRunner } from "./call_runner.ts";

/** Short, because the download may have ended with the node or the network. */
const TIMEOUT_MS = 5_000;

/**
 * Asks the cluster why it cut off a backup. Returns undefined if it did not, or cannot be asked.
 * @param path the database's path
 */
export async function backupFailure(
  runner: CallRunner,
  path: string,
  download: Response,
  signal: AbortSignal,
): Promise<WalraftError | undefined> {
  const id = download.headers.get("walraft-backup");
  if (id === null) return undefined;
  const response = await runner.run({
    method: "GET",
    path: `${path}/backup-failure?id=${encodeURIComponent(id)}`,
    isWrite: false,
    repeat: "always",
    purpose: "any",
    ...fixedLimits(TIMEOUT_MS, signal),
  }).catch(() => undefined);
  if (!response?.failure) return undefined;
  const { code, message } = response.failure as Pick<WalraftError, "code" | "message">;
  return new WalraftError({ code, message, retry: "safe", mayHaveCommitted: false });
}

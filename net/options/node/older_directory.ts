/**
 * Current versions require stricter security options than version 0.1 did, but an upgrade must never stop a
 * cluster. A node whose data directory was created by version 0.1 therefore still accepts the old options,
 * and logs a warning each time it starts.
 */
import { UsageError } from "../../common/usage_error.ts";
import { OLDER_DIRECTORY_MARK } from "../../server/older_directory_mark.ts";
import type { StartWarning } from "../../server/serve_options.ts";

/**
 * Whether a data directory was created by version 0.1 and is still exempt from the stricter checks.
 *
 * @param readFile throws if the file does not exist
 */
export function isOlderDirectory(directory: string, readFile: (path: string) => string): boolean {
  const has = (name: string): boolean => {
    try {
      readFile(`${directory}/${name}`);
      return true;
    } catch {
      return false;
    }
  };
  // Every version writes `node.json`, but only versions after 0.1 write `executors`.
  return has(OLDER_DIRECTORY_MARK) || (has("node.json") && !has("executors"));
}

/** Rejects unsafe options. If the data directory was created by version 0.1, this class only warns about them. */
export class SafetyChecks {
  readonly isOlder: boolean;
  readonly warnings: StartWarning[] = [];

  constructor(isOlder: boolean) {
    this.isOlder = isOlder;
  }

  /** Throws UsageError, or records a warning for a version 0.1 directory. */
  reject(reason: string): void {
    if (!this.isOlder) throw new UsageError(reason);
    this.warnings.push({ event: "old_folder_accepted", facts: { reason } });
  }
}

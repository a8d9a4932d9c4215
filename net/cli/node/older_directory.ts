/**
 * Later versions insist on more than version 0.1 did. An update of the program must not stop a cluster, so a data folder that
 * version 0.1 made goes on with the options that it was started with, and a warning at each start says what to give instead.
 */
import { UsageError } from "../../common/usage_error.ts";
import { OLDER_DIRECTORY_MARK, type StartWarning } from "../../server/serve_options.ts";

/**
 * Whether version 0.1 made a data folder, and no version that insists has been started there.
 *
 * @param readFile throws where there is no such file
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
  // All versions write the one, only later ones the other.
  return has(OLDER_DIRECTORY_MARK) || (has("node.json") && !has("executors"));
}

/** Refuses options; with an older folder it warns. */
export class Insistence {
  readonly isOlder: boolean;
  readonly warnings: StartWarning[];

  constructor(isOlder: boolean, warnings: readonly StartWarning[]) {
    this.isOlder = isOlder;
    this.warnings = [...warnings];
  }

  /** Throws UsageError unless the folder is an older one. */
  refuse(reason: string): void {
    if (!this.isOlder) throw new UsageError(reason);
    this.warnings.push({ event: "old_folder_accepted", facts: { reason } });
  }
}

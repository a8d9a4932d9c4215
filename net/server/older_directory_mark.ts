import { existsSync } from "node:fs";

/**
 * The name of a marker file. If the file exists, version 0.1 created the data directory. Version 0.1 does not
 * write the marker; later versions add it when they start in such a directory.
 */
export const OLDER_DIRECTORY_MARK = "options-as-in-0.1";
const OLDER_DIRECTORY_TEXT =
  `This data directory was created by walraft 0.1. The node therefore accepts unsafe options that later versions reject,
and logs old_folder_accepted at each start. After you correct those options, delete this file to enforce the checks.
`;

/**
 * Writes a marker file if version 0.1 created the directory. After this version writes its own files there,
 * the directory's origin cannot be detected in any other way.
 */
export function markOlderDirectory(directory: string): void {
  const path = `${directory}/${OLDER_DIRECTORY_MARK}`;
  try {
    if (!existsSync(path)) Deno.writeTextFileSync(path, OLDER_DIRECTORY_TEXT, { mode: 0o600 });
  } catch {
    // Ignore a full disk, because the node can still serve reads. If the marker is missing, the next start
    // may reject options that only version 0.1 allowed.
  }
}

import { resolve } from "node:path";
import { messageOf } from "../../../core/base/thrown.ts";
import { archivePlace } from "../../common/object_stores/archive_place.ts";
import { UsageError } from "../../common/usage_error.ts";
import type { NodeTuning } from "../../server/serve_options.ts";

/**
 * Throws UsageError if the archive URL is invalid or points into the data directory. This check needs no
 * credentials.
 */
export function checkArchive({ archive: url }: NodeTuning, dataDirectory: string): void {
  if (url === undefined) return;
  try {
    const place = archivePlace(url);
    if (!("directory" in place) || !`${place.directory}/`.startsWith(`${resolve(dataDirectory)}/`)) return;
  } catch (cause) {
    throw new UsageError(messageOf(cause), { cause });
  }
  throw new UsageError(
    `Cannot use "${url}" as an archive: it would be lost with the data directory ${dataDirectory}; choose a directory outside it`,
  );
}

import { mountOptionsText, shellWord } from "../../../core/base/mounts/mount_options_text.ts";
import { UsageError } from "../../common/usage_error.ts";
import type { ReplicatedFile } from "../../mount/mount_options.ts";

/** Explains how to add `--files`. Releases up to 0.13.0 did not require it, so the mount may already have data. */
export function missingFilesError(
  directory: string,
  files: readonly ReplicatedFile[],
  excludes: readonly string[],
): UsageError {
  const problem = "Cannot mount without --files DATABASE, which stores the directory's files";
  if (files.length === 0) return new UsageError(`${problem}; add it, as in --files shop-files`);
  const named = files.map(({ name, database }) => ({ path: name, database }));
  const databases = named.map(({ database }) => database);
  let database = `${databases[0]}-files`;
  while (databases.includes(database)) database += "2";
  const options = mountOptionsText({ database, excludes, named });
  const operands = `${shellWord(directory)} ${options}`;
  return new UsageError(
    `${problem}. A takeover would lose its other databases, keys and uploads.

For a new mount, add --files ${shellWord(database)}. If the mount has run without --files, convert it once:
  1. Stop the standbys, and then the owner.
  2. If it uses a token, give every machine one for all of its databases:
       walraft token create --database ${shellWord([...databases, database].join())}
  3. On the owner, which has the application's current files, run this with the mount's user, URL and new token:
       walraft files upload ${operands}
  4. On each standby, replace the local files with the owner's. Those that differ move to .walraft/set-aside:
       walraft files set-aside ${operands}
  5. Start every mount with --files ${shellWord(database)}.

To keep all other files on each machine, skip step 4, and use these options in steps 3 and 5:
  ${mountOptionsText({ database, excludes: ["*"], named })}`,
  );
}

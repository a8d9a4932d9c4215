import { clientCommand, UPLOAD } from "../connection/client_command.ts";
import { ARCHIVE_KEY_FILE, readArchiveEncryption } from "../../options/archive_encryption.ts";
import type { OptionReader } from "../../options/option_reader.ts";
import { INSTANCE_ROLE } from "../../options/shared_options.ts";
import type { ArchiveEncryption } from "../../common/object_stores/archive_encryption.ts";
import { UsageError } from "../../common/usage_error.ts";
import {
  copyArguments,
  type CopyOptions,
  KEEP_COPY,
  readCopy,
  readState,
  replaceOption,
} from "./file_options.ts";
import { PAST, readPast, restorePast } from "./restore_past.ts";

/** Options for restoring from files or an archive. The fields below apply only to an archive. */
export interface RestoreCopyOptions extends CopyOptions {
  /** The point in time to restore. If undefined, the latest state is restored. */
  readonly timeMs: number | undefined;
  readonly skip: readonly string[];
  readonly concurrency: number;
  readonly archiveInstanceRole: boolean;
  readonly encryption?: ArchiveEncryption;
}

export const RESTORE = clientCommand({
  name: "restore",
  summary: "restore databases from a backup, an archive or a point in time",
  args: copyArguments("SQLite file or archive, or - for standard input"),
  options: [
    {
      kind: "text",
      name: "all",
      value: "FROM",
      help:
        "restore every database in an archive (s3://BUCKET/PREFIX or a directory), or every NAME.db file in a directory",
    },
    replaceOption("overwrite existing databases, discarding any later writes"),
    { ...KEEP_COPY, help: `${KEEP_COPY.help}, or if the cluster has history but no archive` },
    ...PAST,
    { kind: "list", name: "skip", value: "NAME", help: "with --all and an archive, leave out this database" },
    {
      kind: "integer",
      name: "concurrency",
      value: "COUNT",
      default: 8,
      min: 1,
      max: 64,
      help:
        "with --all and an archive, how many databases to restore in parallel; each needs space in TMPDIR",
    },
    INSTANCE_ROLE,
    ARCHIVE_KEY_FILE,
  ],
  examples: [
    "walraft restore shop-before before.db",
    'walraft restore shop --as-of "yesterday 14:30" --replace',
    "walraft restore --all s3://BUCKET/PREFIX",
  ],
  notes:
    `Each file is checked and then restored atomically. Existing databases are overwritten only with --replace. With
--all, a failed database does not stop the others; the last line lists the failures and the exit code is 1.

Point-in-time recovery with --as-of needs no file. The nodes read the state from their Raft log or archive.

If all nodes are lost, start new ones with the same --archive and run restore --all on that archive. This
restores databases, tokens and quotas, and the new cluster takes over the archive. If the restore is
interrupted, run it again. Litestream 0.5 archives are also supported. In a fleet, run walraft fleet replace
first; --all then skips the databases that other clusters own.`,
  timeout: UPLOAD,
  read(given, reader) {
    const past = readPast(given, reader);
    if (past !== undefined) return past;
    if (given.file === undefined && given.all === undefined) {
      throw new UsageError(
        "Specify what to restore: DATABASE FILE, DATABASE --as-of TIME, or --all with an archive or a backup directory",
      );
    }
    const { skip, concurrency, archiveInstanceRole } = given;
    const encryption = readArchiveEncryption(reader);
    const timeMs = readTime(given.asOf, reader);
    return {
      ...readCopy(given),
      keepCopy: given.keepCopy,
      timeMs,
      skip,
      concurrency,
      archiveInstanceRole,
      ...(encryption && { encryption }),
    };
  },
  async run(options, context) {
    if ("asOf" in options) return await restorePast(options, context);
    if (await isArchive(options)) {
      return await (await import("./archive/restore_archive.ts")).runRestoreArchive(options, context);
    }
    if (options.timeMs !== undefined || options.skip.length > 0) {
      throw new UsageError(`Cannot use --as-of or --skip with ${options.path}: it is not an archive`);
    }
    return await (await import("./copy_databases.ts")).runRestore(options, context);
  },
});

function readTime(text: string | undefined, reader: OptionReader): number | undefined {
  const { asOf } = readState({ asOf: text, level: "linearizable" }, reader);
  if (typeof asOf !== "number") return asOf === undefined ? undefined : new Date(asOf).getTime();
  throw new UsageError(
    "Cannot use a log index for --as-of when restoring from an archive; specify a time",
  );
}

/**
 * Whether the path refers to an archive. An archive is either a URL, or a directory that has subdirectories
 * but no backup files. An entry named `NAME.db` may be a Litestream subdirectory rather than a backup file.
 */
async function isArchive({ database, path }: CopyOptions): Promise<boolean> {
  if (/^[a-z][a-z0-9+.-]+:\/\//i.test(path)) return true;
  if (!await Deno.stat(path).then(({ isDirectory }) => isDirectory, () => false)) return false;
  const entries = await Array.fromAsync(Deno.readDir(path));
  const hasBackups = entries.some(({ name, isDirectory }) => name.endsWith(".db") && !isDirectory);
  return entries.some(({ isDirectory }) => isDirectory) && !(hasBackups && database === undefined);
}

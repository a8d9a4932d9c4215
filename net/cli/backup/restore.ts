import { clientCommand, UPLOAD } from "../connection/client_command.ts";
import type { OptionReader } from "../options/option_reader.ts";
import { UsageError } from "../../common/usage_error.ts";
import { copyArguments, type CopyOptions, readCopy, readState, replaceOption } from "./file_options.ts";
import { PAST, readPast, restorePast } from "./restore_past.ts";

/** Options for restoring from files or an archive. The fields below apply only to an archive. */
export interface RestoreCopyOptions extends CopyOptions {
  /** Undefined selects the latest state. */
  readonly timeMs: number | undefined;
  readonly skip: readonly string[];
  readonly concurrency: number;
}

export const RESTORE = clientCommand({
  name: "restore",
  summary: "bring databases back from the files of a backup, from an archive, or as they were at a time",
  args: copyArguments("SQLite database, or an archive; - for standard input"),
  options: [
    {
      kind: "text",
      name: "all",
      value: "FROM",
      help: "every database of an archive (s3://BUCKET/PREFIX or a folder), or every NAME.db of a folder",
    },
    replaceOption("replace databases that exist; what was written to them since the backup is lost"),
    ...PAST,
    { kind: "list", name: "skip", value: "NAME", help: "with --all and an archive: leave this database out" },
    {
      kind: "integer",
      name: "concurrency",
      value: "COUNT",
      default: 8,
      min: 1,
      max: 64,
      help: "with --all and an archive: databases at once; each needs room in TMPDIR",
    },
  ],
  notes:
    `Each database is restored in one atomic step, after its file was checked. One that exists is left alone without
--replace. With --all a file that fails does not keep the others from being restored; the last line names those that
failed, and the exit code is 1.

To go back to a time, no file is needed. The nodes take it from their log, or from their archive (serve --archive):

  walraft restore shop --as-of "yesterday 14:30" --replace

When all machines are lost, start new ones with the same --archive. This brings back databases, tokens and quotas, and
the new cluster continues the archive. If it is stopped, run it again. Archives of Litestream 0.5 are read, too.

  walraft restore --all s3://BUCKET/PREFIX`,
  timeout: UPLOAD,
  read(given, reader) {
    const past = readPast(given, reader);
    if (past !== undefined) return past;
    if (given.file === undefined && given.all === undefined) {
      throw new UsageError(
        "Say what to restore from: NAME FILE, NAME --as-of TIME, or --all with an archive or a folder of backups",
      );
    }
    const { skip, concurrency } = given;
    return { ...readCopy(given), timeMs: readTime(given.asOf, reader), skip, concurrency };
  },
  async run(options, context) {
    if ("asOf" in options) return await restorePast(options, context);
    if (await isArchive(options)) {
      return await (await import("./archive/restore_archive.ts")).runRestoreArchive(options, context);
    }
    if (options.timeMs !== undefined || options.skip.length > 0) {
      throw new UsageError(`Cannot use --as-of or --skip with ${options.path}: it is no archive`);
    }
    return await (await import("./copy_databases.ts")).runRestore(options, context);
  },
});

function readTime(text: string | undefined, reader: OptionReader): number | undefined {
  const { asOf } = readState({ asOf: text, level: "linearizable" }, reader);
  if (typeof asOf !== "number") return asOf === undefined ? undefined : new Date(asOf).getTime();
  throw new UsageError(
    "Cannot use a log index for --as-of with an archive: only its cluster knows that; give a time",
  );
}

/**
 * Whether the path is a URL, or a directory that has subdirectories and no backups. Litestream's
 * subdirectories may be named `NAME.db`.
 */
async function isArchive({ database, path }: CopyOptions): Promise<boolean> {
  if (/^[a-z][a-z0-9+.-]+:\/\//i.test(path)) return true;
  if (!await Deno.stat(path).then(({ isDirectory }) => isDirectory, () => false)) return false;
  const entries = await Array.fromAsync(Deno.readDir(path));
  const hasBackups = entries.some(({ name, isDirectory }) => name.endsWith(".db") && !isDirectory);
  return entries.some(({ isDirectory }) => isDirectory) && !(hasBackups && database === undefined);
}

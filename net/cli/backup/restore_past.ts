/** Point-in-time recovery from the cluster's own Raft log or archive. */
import { type AsOf, isWalraftError, type RestoreAsOfResult } from "../../client/mod.ts";
import { EXIT } from "../command.ts";
import type { ClientContext, ConnectionOptions } from "../connection/client_command.ts";
import { TIME_EXAMPLE } from "../options/point_in_time.ts";
import type { OptionReader } from "../../options/option_reader.ts";
import type { OptionSpec, OptionValues } from "../../options/option_spec.ts";
import { notePaused } from "./paused_notes.ts";
import { explainUnknownOutcome } from "./unknown_outcome.ts";
import { printWarnings } from "./upload.ts";
import { UsageError } from "../../common/usage_error.ts";
import { readState } from "./file_options.ts";
import { type Keeping, replaceKeepingCopy, wouldLoseHistory } from "./kept_copy.ts";
import { noteRestOfMount } from "./mount_groups.ts";
import { withTokenWarning } from "./restored_tokens.ts";

export const PAST = [
  {
    kind: "text",
    name: "as-of",
    value: "TIME",
    help: `restore the state at this time, such as ${TIME_EXAMPLE}, "yesterday 14:30", 10m, or a log index`,
  },
  {
    kind: "text",
    name: "from",
    value: "DATABASE",
    help: "with --as-of, restore the earlier state of this other database, even if it was dropped",
  },
] as const satisfies readonly OptionSpec[];

interface PastOptions {
  readonly database: string;
  readonly from: string | undefined;
  readonly asOf: AsOf;
  readonly replace: boolean;
  readonly keepCopy: boolean;
}

interface GivenPast extends OptionValues<typeof PAST> {
  readonly database: string | undefined;
  readonly file: string | undefined;
  readonly all: string | undefined;
  readonly replace: boolean;
  readonly keepCopy: boolean;
}

/**
 * Parses the options for a restore from the cluster's own history. Returns undefined if the user is restoring
 * from a file, a directory or an archive instead. Throws UsageError.
 */
export function readPast(given: GivenPast, reader: OptionReader): PastOptions | undefined {
  const { database, file, all, from, replace, keepCopy } = given;
  const { asOf } = readState({ asOf: given.asOf, level: "linearizable" }, reader);
  const hasPath = file !== undefined || all !== undefined;
  if (from !== undefined && (asOf === undefined || hasPath)) {
    throw new UsageError(
      "--from requires --as-of and takes no file: walraft restore NAME --from DATABASE --as-of TIME",
    );
  }
  if (asOf === undefined || hasPath) return undefined;
  if (database !== undefined) return { database, from, asOf, replace, keepCopy };
  throw new UsageError("--as-of requires a database name or --all ARCHIVE");
}

export async function restorePast(
  { database, from, asOf, replace, keepCopy, timeoutMs }: PastOptions & Pick<ConnectionOptions, "timeoutMs">,
  context: ClientContext,
): Promise<number> {
  const { client, output, signal } = context;
  const options = { replace, timeoutMs, signal, ...(from === undefined ? {} : { from }) };
  const send = (keeping: Keeping): Promise<RestoreAsOfResult> =>
    client.database(database).restoreAsOf(asOf, { ...options, ...keeping });
  const keepsCopy = replace && keepCopy && await wouldLoseHistory(database, context) &&
    await exists(database, context);
  const restore = (): Promise<RestoreAsOfResult> =>
    keepsCopy ? replaceKeepingCopy({ database, timeoutMs, send }, false, context) : send({});
  const { index, pages, shows, damagedFiles, paused, warnings } = await withTokenWarning(
    database,
    context,
    restore,
  )
    .catch((error) => {
      if (replace || !isWalraftError(error, "database_exists")) throw explainUnknownOutcome(error, database);
      const other = `walraft restore ${database}-before --from ${from ?? database} --as-of …`;
      throw new Error(
        `Cannot restore ${database}: it already exists; use --replace to overwrite it, or keep it and run ${other}`,
      );
    });
  const pointInTime = shows.time?.toISOString() ?? `index ${shows.index}`;
  output.stdout(
    `${database}: restored from the ${shows.source}, with its last change at ${pointInTime}; ${pages} pages, index ${index}\n`,
  );
  noteCorruptFiles(damagedFiles, output);
  printWarnings(database, warnings, output);
  if (paused) notePaused(database, context);
  await noteRestOfMount([database], context);
  return EXIT.ok;
}

/** A database that its fleet has lost counts as missing. */
async function exists(database: string, { client, signal }: ClientContext): Promise<boolean> {
  try {
    await client.describeDatabase(database, { signal });
    return true;
  } catch (error) {
    if (isWalraftError(error, "database_not_found") || isWalraftError(error, "data_damaged")) return false;
    throw error;
  }
}

export function noteCorruptFiles(files: readonly string[], output: ClientContext["output"]): void {
  if (files.length === 0) return;
  const names = files.join(", ");
  output.stderr(
    `Note: later changes may be missing because these archive files are corrupt or missing: ${names}\n`,
  );
}

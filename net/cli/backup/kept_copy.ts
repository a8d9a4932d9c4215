/**
 * Keeps a copy of a database before it is replaced, in two cases. A source without tables is usually a mistake, such as
 * the dump of a misspelled path. And a restore must be reversible under `--retain`, which does not cover a replaced
 * database.
 */
import { tmpdir } from "node:os";
import { messageOf } from "../../../core/base/thrown.ts";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { undoneName } from "../../../core/service/undone_name.ts";
import { Client, isWalraftError } from "../../client/mod.ts";
import { lacksTables } from "../../common/lacks_tables.ts";
import type { ClientContext } from "../connection/client_command.ts";
import { saveDatabase } from "./save_database.ts";
import { shellQuote } from "./shell_word.ts";
import { rereadable, type Source } from "./source.ts";
import { findContent } from "./upload.ts";

/** The errors of a token, a database or an older node that permits no rollback. */
const NO_ROLLBACK = ["forbidden", "statement_refused", "bad_request", "not_found", "database_not_found"];

interface Replacement<Result> {
  readonly database: string;
  /** Whether the database has tables now. */
  readonly hasTables: boolean;
  /** Default: true. */
  readonly keepCopy?: boolean | undefined;
  /** Whether the replacement must be reversible if the cluster has `--retain`. */
  readonly keepsHistory?: boolean;
  readonly source: Source;
  readonly timeoutMs: number;
  /** Uploads the source under the given name. */
  readonly send: (name: string, source: Source) => Promise<Result>;
}

/** Replaces a database with a SQLite file. If it keeps a copy, it prints a warning. */
export async function replaceDatabase<Result>(
  replacement: Replacement<Result>,
  context: ClientContext,
): Promise<Result> {
  const { database, hasTables, keepCopy = true, timeoutMs, send } = replacement;
  if (!hasTables || !keepCopy) return await send(database, replacement.source);
  const isEmpty = lacksTables(replacement.source.header);
  if (!isEmpty && !await wouldLoseHistory(replacement, context)) {
    return await send(database, replacement.source);
  }
  const { client, output } = context;
  // An upload never follows a move, so this fails before a copy is left in the wrong cluster.
  const { routes } = Client.depsOf(client).runner.router;
  if (routes.of(database) !== routes.home) return await send(database, replacement.source);
  const reason = isEmpty ? "the source has no tables" : "the cluster has --retain but no archive";
  const warn = (where: string, undo: string): void =>
    output.stderr(
      `Warning: ${reason}, so the previous contents of ${database} were kept ${where}. ` +
        "Pass --keep-copy=false to keep nothing. " +
        `To undo the replacement, run walraft ${undo}\n`,
    );
  using source = await rereadable(replacement.source);
  try {
    const { result, keptAs } = await swapIn({ ...replacement, source }, context);
    warn(`as database ${keptAs}`, `rollback ${database} --to ${keptAs}`);
    return result;
  } catch (error) {
    if (!isWalraftError(error) || !NO_ROLLBACK.includes(error.code)) throw error;
  }
  const saved = isEmpty
    ? await saveCopy(database, timeoutMs, context)
    : { problem: "the token or the cluster permits no rollback" };
  const result = await send(database, source);
  if ("file" in saved) {
    warn(`in the file ${saved.file}`, `restore ${database} ${shellQuote(saved.file)} --replace`);
  } else {
    output.stderr(
      `Warning: ${reason}, and no copy of the previous contents of ${database} could be kept: ` +
        `${saved.problem}\n`,
    );
  }
  return result;
}

/** An archive keeps a replaced database. The Raft log keeps only one that a rollback has renamed. */
async function wouldLoseHistory(
  { database, keepsHistory }: Replacement<unknown>,
  { client, signal }: ClientContext,
): Promise<boolean> {
  if (keepsHistory !== true || database === SETTINGS_DATABASE) return false;
  try {
    const { retainMs = 0, archive } = await client.cluster({ signal });
    return retainMs > 0 && archive === undefined;
  } catch (error) {
    if (isWalraftError(error, "forbidden")) return false;
    throw error;
  }
}

/** Saves the database in the current directory, or else in the temporary one. Throws if the cluster fails. */
async function saveCopy(
  database: string,
  timeoutMs: number,
  { client, output, signal }: ClientContext,
): Promise<{ readonly file: string } | { readonly problem: string }> {
  const name = `${database}-replaced-${Date.now()}.db`;
  const call = { level: "linearizable", replace: false, timeoutMs, signal } as const;
  let problem = "";
  for (const file of [name, `${tmpdir()}/${name}`]) {
    try {
      await saveDatabase(client.database(database), file, call, output);
      return { file };
    } catch (error) {
      if (signal.aborted || (isWalraftError(error) && error.code !== "forbidden")) throw error;
      problem = messageOf(error);
    }
  }
  return { problem };
}

/** Uploads the source under an unused name, and atomically swaps the two names. */
async function swapIn<Result>(
  { database, source, timeoutMs, send }: Replacement<Result>,
  { client, signal }: ClientContext,
): Promise<{ readonly result: Result; readonly keptAs: string }> {
  const call = { timeoutMs, signal };
  let keptAs: string;
  let count = 1;
  do keptAs = undoneName(database, Date.now(), count++); while (
    (await findContent(client, keptAs, call)).index > 0
  );
  const result = await send(keptAs, source);
  try {
    await client.database(database).rollback({ to: keptAs, keepAs: keptAs, ...call });
  } catch (error) {
    // After any other error, the swap may have happened, and that name would then hold the tables.
    const isRejected = isWalraftError(error) && !error.mayHaveCommitted && NO_ROLLBACK.includes(error.code);
    if (isRejected) {
      await client.dropDatabase(keptAs, call).catch(() => {});
      throw error;
    }
    const message = `Cannot confirm that ${database} was replaced: ${messageOf(error)}; ` +
      `its tables are now in either ${database} or ${keptAs}`;
    throw new Error(message, { cause: error });
  }
  return { result, keptAs };
}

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

/** The errors of a token, a database or an older node that permits no rollback. */
const NO_ROLLBACK = ["forbidden", "statement_refused", "bad_request", "not_found", "database_not_found"];

/** Where the new contents go. */
export interface Destination {
  readonly name: string;
  /** Client options that keep the replaced database, or that create `name` only if it is unused, with paused timers. */
  readonly keeping?: { readonly keepAs: string } | { readonly ifUnchangedSince: 0; readonly undone: true };
}

interface Replacement<Result> {
  readonly database: string;
  readonly timeoutMs: number;
  /** It may be called several times. */
  readonly send: (to: Destination) => Promise<Result>;
}

interface FileReplacement<Result> extends Omit<Replacement<Result>, "send"> {
  /** Whether the database has tables now. */
  readonly hasTables: boolean;
  /** Default: true. */
  readonly keepCopy?: boolean | undefined;
  /** Whether the replacement must be reversible if the cluster has `--retain`. */
  readonly keepsHistory?: boolean;
  readonly source: Source;
  readonly send: (to: Destination, source: Source) => Promise<Result>;
}

/** Replaces a database with a SQLite file. If it keeps a copy, it prints a warning. */
export async function replaceDatabase<Result>(
  replacement: FileReplacement<Result>,
  context: ClientContext,
): Promise<Result> {
  const { database, hasTables, keepCopy = true, keepsHistory = false, timeoutMs, send } = replacement;
  const isEmpty = lacksTables(replacement.source.header);
  if (!hasTables || !keepCopy || !(isEmpty || (keepsHistory && await wouldLoseHistory(database, context)))) {
    return await send({ name: database }, replacement.source);
  }
  using source = await rereadable(replacement.source);
  return await replaceKeepingCopy({ database, timeoutMs, send: (to) => send(to, source) }, isEmpty, context);
}

/**
 * Replaces an existing database, and prints a warning that names its copy.
 * @param isEmpty whether the reason is a source without tables, rather than `--retain`
 */
export async function replaceKeepingCopy<Result>(
  replacement: Replacement<Result>,
  isEmpty: boolean,
  context: ClientContext,
): Promise<Result> {
  const { database, timeoutMs, send } = replacement;
  const { client, output } = context;
  // An upload never follows a move, so this fails before a copy is left in the wrong cluster.
  const { routes } = Client.depsOf(client).runner.router;
  if (routes.of(database) !== routes.home) return await send({ name: database });
  const reason = isEmpty ? "the source has no tables" : "the cluster has --retain but no archive";
  const warn = (where: string, undo: string): void =>
    output.stderr(
      `Warning: ${reason}, so the previous contents of ${database} were kept ${where}. ` +
        "Pass --keep-copy=false to keep nothing. " +
        `To undo the replacement, run walraft ${undo}\n`,
    );
  const kept = await keepAsDatabase(replacement, context);
  if ("keptAs" in kept) {
    warn(`as database ${kept.keptAs}`, `rollback ${database} --to ${kept.keptAs}`);
    return kept.result;
  }
  const saved = isEmpty ? await saveCopy(database, timeoutMs, context) : kept;
  const result = await send({ name: database });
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
export async function wouldLoseHistory(
  database: string,
  { client, signal }: ClientContext,
): Promise<boolean> {
  if (database === SETTINGS_DATABASE) return false;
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

/** Tries names for the copy until the leader accepts one. Long database names share them, because they are truncated. */
async function keepAsDatabase<Result>(
  replacement: Replacement<Result>,
  context: ClientContext,
): Promise<{ readonly result: Result; readonly keptAs: string } | { readonly problem: string }> {
  const { database: name, send } = replacement;
  let isOlderNode = false;
  for (let count = 1;; count++) {
    const keepAs = undoneName(name, Date.now(), count);
    try {
      const result = await send({ name, keeping: { keepAs } }).catch((error) => {
        if (
          !isWalraftError(error, "bad_request") || !/^(?:query\.)?keep_as$/.test(error.details.field ?? "")
        ) throw error;
        isOlderNode = true;
        return swapIn(replacement, keepAs, context);
      });
      return { result, keptAs: keepAs };
    } catch (error) {
      if (!isWalraftError(error) || error.mayHaveCommitted) throw error;
      if (NO_ROLLBACK.includes(error.code)) {
        return { problem: "the token or the cluster permits no rollback" };
      }
      // The temporary name has the default quota, which may be smaller than the database's own.
      if (isOlderNode && error.code === "database_full") return { problem: error.message };
      if (error.code !== "database_exists") throw error;
    }
  }
}

/** For nodes before version 0.8: creates the new database under the copy's name, and atomically swaps the two names. */
async function swapIn<Result>(
  { database, timeoutMs, send }: Replacement<Result>,
  keptAs: string,
  { client, signal }: ClientContext,
): Promise<Result> {
  const call = { timeoutMs, signal };
  const result = await send({ name: keptAs, keeping: { ifUnchangedSince: 0, undone: true } });
  try {
    await client.database(database).rollback({ to: keptAs, keepAs: keptAs, ...call });
  } catch (error) {
    if (isWalraftError(error) && !error.mayHaveCommitted) {
      await client.dropDatabase(keptAs, call).catch(() => {});
      throw error;
    }
    const message = `Cannot confirm that ${database} was replaced: ${messageOf(error)}; ` +
      `its tables are now in either ${database} or ${keptAs}`;
    throw new Error(message, { cause: error });
  }
  return result;
}

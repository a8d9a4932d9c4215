/**
 * Keeps a copy of a database before it is replaced, in two cases. A source without tables is usually a mistake, such as
 * the dump of a misspelled path. And a restore must be reversible, although history does not cover a replaced database.
 */
import { tmpdir } from "node:os";
import { messageOf } from "../../../core/base/thrown.ts";
import { automaticEnding } from "../../../core/codec/automatic_ending.ts";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { isUndoneNameOf, undoneName, UNTRUNCATED_LENGTH } from "../../../core/base/names/undone_name.ts";
import { Client, isWalraftError } from "../../client/mod.ts";
import { lacksTables } from "../../common/lacks_tables.ts";
import type { ClientContext } from "../connection/client_command.ts";
import { saveDatabase } from "./save_database.ts";
import { shellQuote } from "./shell_word.ts";
import { rereadable, type Source } from "./source.ts";

/** The errors of a token or a database that permits no rollback. */
const NO_ROLLBACK = ["forbidden", "statement_refused", "bad_request", "database_not_found"];

/** The client option that keeps the replaced database under another name. */
export interface Keeping {
  readonly keepAs?: string;
}

interface Replacement<Result> {
  readonly database: string;
  readonly timeoutMs: number;
  /** It may be called several times. */
  readonly send: (keeping: Keeping) => Promise<Result>;
}

interface FileReplacement<Result> extends Omit<Replacement<Result>, "send"> {
  /** Whether the database has tables now. */
  readonly hasTables: boolean;
  /** Default: true. */
  readonly keepCopy?: boolean | undefined;
  /** Whether the replacement must be reversible if the cluster keeps history. */
  readonly keepsHistory?: boolean;
  readonly source: Source;
  readonly send: (keeping: Keeping, source: Source) => Promise<Result>;
}

/** Replaces a database with a SQLite file. If it keeps a copy, it prints a warning. */
export async function replaceDatabase<Result>(
  replacement: FileReplacement<Result>,
  context: ClientContext,
): Promise<Result> {
  const { database, hasTables, keepCopy = true, keepsHistory = false, timeoutMs, send } = replacement;
  const isEmpty = lacksTables(replacement.source.header);
  if (!hasTables || !keepCopy || !(isEmpty || (keepsHistory && await wouldLoseHistory(database, context)))) {
    return await send({}, replacement.source);
  }
  using source = await rereadable(replacement.source);
  return await replaceKeepingCopy(
    { database, timeoutMs, send: (keeping) => send(keeping, source) },
    isEmpty,
    context,
  );
}

/**
 * Replaces an existing database, and prints a warning that names its copy.
 * @param isEmpty whether the reason is a source without tables, rather than history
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
  if (routes.of(database) !== routes.home) return await send({});
  const reason = isEmpty ? "the source has no tables" : "the cluster has no archive";
  const warn = (where: string, undo: string): void =>
    output.stderr(
      `Warning: ${reason}, so the previous contents of ${database} were kept ${where}. ` +
        "Pass --keep-copy=false to keep nothing. " +
        `To undo the replacement, run walraft ${undo}\n`,
    );
  const isAutomatic = !isEmpty && (await client.cluster({ signal: context.signal })).retainIsDefault === true;
  const kept = await keepAsDatabase(replacement, isAutomatic ? automaticEnding(database) : "");
  if ("keptAs" in kept) {
    warn(`as database ${kept.keptAs}`, `rollback ${database} --to ${kept.keptAs}`);
    if (isAutomatic) await dropOlderCopies(database, kept.keptAs, context);
    return kept.result;
  }
  const saved = isEmpty ? await saveCopy(database, timeoutMs, context) : kept;
  if (isEmpty && "problem" in saved) {
    throw new Error(
      `Cannot replace ${database}: ${reason}, and no copy can be kept (${saved.problem}); ` +
        "pass --keep-copy=false to replace it anyway",
    );
  }
  const result = await send({});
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

/** Keeps a nightly replacement from filling the disk. A copy that was written to or resumed stays. */
async function dropOlderCopies(
  database: string,
  newest: string,
  { client, output, signal }: ClientContext,
): Promise<void> {
  try {
    const databases = await client.databases({ prefix: database.slice(0, UNTRUNCATED_LENGTH), signal });
    const newestIndex = databases.find(({ name }) => name === newest)?.uploadedIndex ?? 0;
    for (const { name, undone, index, uploadedIndex = 0 } of databases) {
      const isUnchanged = undone === true && index === uploadedIndex;
      const isAutomatic = name.endsWith(automaticEnding(database)) && isUndoneNameOf(database, name);
      if (!isAutomatic || !isUnchanged || uploadedIndex >= newestIndex) continue;
      await client.dropDatabase(name, { signal });
      output.stderr(`Dropped the older copy ${name}; to keep every copy, start the nodes with --retain\n`);
    }
  } catch (error) {
    if (!isWalraftError(error)) throw error;
    output.stderr(`Note: cannot drop the older copies of ${database}: ${error.message}\n`);
  }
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
  { database, send }: Replacement<Result>,
  ending: string,
): Promise<{ readonly result: Result; readonly keptAs: string } | { readonly problem: string }> {
  for (let count = 1;; count++) {
    const keepAs = undoneName(database, Date.now(), count, ending);
    try {
      return { result: await send({ keepAs }), keptAs: keepAs };
    } catch (error) {
      if (!isWalraftError(error) || error.mayHaveCommitted) throw error;
      if (NO_ROLLBACK.includes(error.code)) {
        return { problem: "the token or the cluster permits no rollback" };
      }
      if (error.code !== "database_exists") throw error;
    }
  }
}

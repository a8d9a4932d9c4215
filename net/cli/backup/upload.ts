/** Uploads a SQLite file, with checks against uploading an incomplete file or overwriting existing data. */
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { messageOf } from "../../../core/base/thrown.ts";
import { type Client, isWalraftError } from "../../client/mod.ts";
import type { CommandContext } from "../command.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import { visible } from "../../common/visible_text.ts";
import { TRANSIENT_TABLES } from "../../../core/base/tables/transient_tables.ts";
import { IS_USER_OBJECT } from "../schema/user_objects.ts";
import { checkForkLog, forkModeOf } from "./fork_logs.ts";
import { checkNoLeftovers } from "./leftovers.ts";
import { ProgressBar } from "../terminal/progress_bar.ts";
import type { Source } from "./source.ts";
import { checkSqliteHeader, isInWalMode } from "./sqlite_file.ts";
import type { ClientContext } from "../connection/client_command.ts";
import { notePaused } from "./paused_notes.ts";
import { explainUnknownOutcome } from "./unknown_outcome.ts";
import { withTokenWarning } from "./restored_tokens.ts";

/**
 * The timeout for inspecting a database. It is much shorter than the upload timeout, so that the command
 * fails sooner if the cluster has no leader.
 */
const LOOK_MS_MAX = 30_000;

interface LookOptions {
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
}

interface Content {
  /** The size of the database, or undefined if it has no tables. */
  readonly bytes: number | undefined;
  /** The log index at which the database was inspected, or 0 if it does not exist. */
  readonly index: number;
  /** The statement that records the text order from MySQL's CREATE DATABASE. A file that is built locally needs it. */
  readonly orderSql?: string | undefined;
}

/** The hidden view that records a text order. It does not make a database non-empty. */
const IS_ORDER = "name LIKE 'walraft mysql order %'";
const IS_TRANSIENT = `tbl_name IN ('${Object.values(TRANSIENT_TABLES).join("', '")}')`;

export async function findContent(
  client: Client,
  name: string,
  { timeoutMs = LOOK_MS_MAX, signal }: LookOptions,
): Promise<Content> {
  const call = { timeoutMs: Math.min(timeoutMs, LOOK_MS_MAX), ...(signal && { signal }) };
  const isContent = name === SETTINGS_DATABASE ? `${IS_USER_OBJECT} AND NOT ${IS_TRANSIENT}` : IS_USER_OBJECT;
  try {
    const { rows: [row], index } = await client.database(name).query<{ count: number; view: string | null }>(
      `SELECT count(*) FILTER (WHERE NOT ${IS_ORDER}) AS count, max(sql) FILTER (WHERE ${IS_ORDER}) AS view
        FROM sqlite_schema WHERE ${isContent}`,
      [],
      call,
    );
    const bytes = row?.count === 0 ? undefined : (await client.describeDatabase(name, call)).bytes;
    return { bytes, index, orderSql: row?.view?.replace(/^CREATE VIEW/, "$& IF NOT EXISTS") };
  } catch (error) {
    if (isWalraftError(error, "database_not_found")) return { bytes: undefined, index: 0 };
    throw error;
  }
}

/**
 * Checks again that the database has no tables, because preparing the upload may have taken a long time.
 * Throws if it has any.
 * Pass the returned index as `ifUnchangedSince`.
 */
export async function checkStillEmpty(
  client: Client,
  name: string,
  options: LookOptions,
): Promise<Content> {
  const content = await findContent(client, name, options);
  if (content.bytes === undefined) return content;
  throw new Error(
    `Cannot replace ${name}: another client created tables in it during the load; nothing was uploaded, so try again`,
  );
}

/** Validates a database file before anything is uploaded. Throws if it is invalid or incomplete. */
export async function checkSource(
  { name, path, header, bytes }: Source,
  { output }: Pick<CommandContext, "output">,
): Promise<void> {
  try {
    if (bytes !== undefined) checkSqliteHeader(header, bytes);
    const fork = forkModeOf(header);
    if (path !== undefined && fork !== undefined) await checkForkLog(path, fork);
    if (path !== undefined && await checkNoLeftovers(path)) return;
    if (fork !== undefined) {
      output.stderr(
        `Note: ${name} is a database in ${fork.name}. Its latest changes may be in a log that ` +
          `cannot be seen from here; to make the file complete, ${fork.remedy}\n`,
      );
    } else if (isInWalMode(header)) {
      output.stderr(
        `Note: ${name} is a database in WAL mode. If it is still in use, its latest changes are in a -wal file that ` +
          `cannot be seen from here; use sqlite3's .backup to make a complete copy\n`,
      );
    }
  } catch (cause) {
    throw new Error(`Cannot load ${name}: ${messageOf(cause)}`, { cause });
  }
}

function checkHeader({ name, header }: Source, bytes: number): void {
  try {
    checkSqliteHeader(header, bytes);
  } catch (cause) {
    throw new Error(`Cannot load ${name}: ${messageOf(cause)}`, { cause });
  }
}

interface UploadOptions {
  readonly timeoutMs: number;
  /**
   * The upload fails if the database changed after this log index. If this field is undefined, the upload
   * replaces the database unconditionally.
   */
  readonly ifUnchangedSince: number | undefined;
  /** Marks the database as a copy that a rollback kept. */
  readonly undone?: true;
  readonly paused?: boolean;
  /** Keeps the replaced database under this name. */
  readonly keepAs?: string;
}

export interface Uploaded {
  readonly index: number;
  /** A description of the result for the user. */
  readonly summary: string;
}

/**
 * Uploads a file that passed `checkSource`. If the upload fails before its last byte is sent, the database is
 * unchanged.
 */
export async function upload(
  client: Client,
  database: string,
  source: Source,
  { ifUnchangedSince, ...options }: UploadOptions,
  { output, signal, urlsFile }: Omit<ClientContext, "client">,
): Promise<Uploaded> {
  using bar = new ProgressBar(output, "sending", source.bytes);
  let sent = 0;
  let problem: unknown;
  /**
   * Yields the file's chunks. If the file is incomplete, this generator throws before the stream ends, which
   * aborts the upload.
   */
  async function* chunks() {
    try {
      for await (const chunk of source.open((bytes) => bar.update(sent = bytes))) yield chunk;
      await source.checkUnchanged();
      checkHeader(source, sent);
    } catch (error) {
      problem = error;
      throw error;
    }
  }
  const open = () => ReadableStream.from(chunks());
  try {
    const restore = () =>
      client.database(database).restore(
        source.path === undefined ? open() : open,
        { ...options, signal, ...(ifUnchangedSince === undefined ? {} : { ifUnchangedSince }) },
      );
    const { pages, index, warnings, paused } = await withTokenWarning(
      database,
      { client, output, signal },
      restore,
    );
    printWarnings(database, warnings, output);
    if (paused) notePaused(database, { client, output, urlsFile });
    return { index, summary: `${pages} pages, ${formatBytes(sent)}, index ${index}` };
  } catch (error) {
    const isSent = source.bytes === undefined || sent >= source.bytes;
    throw problem ?? explainUnknownOutcome(error, database, isSent);
  }
}

/** Names the tables, indexes and columns that were rebuilt, need a repair, or could be checked only partly. */
export function printWarnings(
  database: string,
  warnings: readonly string[] | undefined,
  output: CommandContext["output"],
): void {
  for (const warning of warnings ?? []) output.stderr(`Warning: in ${database}, ${visible(warning)}\n`);
}

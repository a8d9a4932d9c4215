import type { Client, SqlStatement } from "../../client/mod.ts";
import { importIntoNew, type ImportResult } from "../../tabular/import_rows.ts";
import { type CommandContext, EXIT } from "../command.ts";
import { type ClientContext, clusterOption, type ConnectionOptions } from "../connection/client_command.ts";
import type { LoadOptions as OwnOptions } from "./load.ts";
import { type Keeping, replaceDatabase } from "../backup/kept_copy.ts";
import { stateOfFile } from "../backup/state_marker.ts";
import { buildFile, type ScriptOutcome, sendScript } from "./load_script.ts";
import { otherFormat } from "../backup/other_formats.ts";
import { shellQuote } from "../backup/shell_word.ts";
import { openSource, type Source } from "../backup/source.ts";
import { lacksTables } from "../../common/lacks_tables.ts";
import { isSqliteFile } from "../backup/sqlite_file.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import { checkSource, checkStillEmpty, findContent, upload, type Uploaded } from "../backup/upload.ts";
import { warnOfUnusableObjects } from "../backup/unusable_objects.ts";
import { FileWriter } from "../engine/file_writer.ts";
import { isTableFile, loadTable, type RowWriter } from "./tables/load_table.ts";

type LoadOptions = OwnOptions & ConnectionOptions;

/** Loads a database file, a script or a table file, detecting the type from the file's first bytes. */
export async function runLoad(options: LoadOptions, context: ClientContext): Promise<number> {
  const { file, database, replace, timeoutMs } = options;
  const { client } = context;
  const startMs = performance.now();
  const source = await openSource(file, context);
  if (
    options.table !== undefined || options.read?.format !== undefined ||
    isTableFile(file, source.header, options.read)
  ) {
    return await loadRows(client, options, source, context, startMs);
  }
  const isDatabase = isSqliteFile(source.header);
  if (isDatabase) await checkSource(source, context);
  else checkIsScript(source);
  const { bytes: old, index } = await findContent(client, database, { timeoutMs, signal: context.signal });
  if (isDatabase && old !== undefined && !replace) throw wouldReplace(options, source, old);
  const isNew = old === undefined || replace;
  const summary = isDatabase
    ? (await uploadFile(options, source, { hasTables: old !== undefined, index }, context)).summary
    : isNew
    ? await loadThroughFile(options, source, old !== undefined, context)
    : await sendScript(client, options, source, context);
  const replaced = isNew && old !== undefined ? `; it replaced ${formatBytes(old)}` : "";
  report(`${summary}, ${secondsSince(startMs)}${replaced}`, options, source, context);
  if (isNew) await warnOfUnusableObjects(client.database(database), context);
  return EXIT.ok;
}

const secondsSince = (startMs: number): string => `${((performance.now() - startMs) / 1_000).toFixed(1)} s`;

function report(
  summary: string,
  { database }: LoadOptions,
  { name }: Source,
  { output }: CommandContext,
): void {
  output.stdout(`${name} loaded into ${database}: ${summary}\n`);
}

/**
 * Files of at least this size are loaded into a local SQLite file, which is then uploaded. For large files,
 * that is faster than sending batches.
 */
const LOCAL_FILE_BYTES_MIN = 8 * 1024 * 1024;

async function loadRows(
  client: Client,
  options: LoadOptions,
  source: Source,
  context: ClientContext,
  startMs: number,
): Promise<number> {
  const { table, read = {}, replace, timeoutMs } = options;
  const localWriter = async (bytes: number): Promise<RowWriter | undefined> => {
    if (bytes < LOCAL_FILE_BYTES_MIN) return undefined;
    const look = { timeoutMs, signal: context.signal };
    const { bytes: old } = await findContent(client, options.database, look);
    return old === undefined ? (...rows) => writeRowsThroughFile(options, context, ...rows) : undefined;
  };
  const database = client.database(options.database);
  const load = { table, read, replace, timeoutMs, localWriter };
  const summary = await loadTable(database, source, load, context);
  report(`${summary}, ${secondsSince(startMs)}`, options, source, context);
  return EXIT.ok;
}

/**
 * Loads rows into an empty database. It writes the rows to a local SQLite file and uploads that file, as
 * `loadThroughFile` does for scripts.
 */
async function writeRowsThroughFile(
  options: LoadOptions,
  context: ClientContext,
  ...[table, file, inspection, importOptions, draftPath]: Parameters<RowWriter>
): Promise<ImportResult> {
  let { rows } = inspection;
  const { index } = await uploadLocalFile({ ...options, replace: false }, context, async (path) => {
    if (draftPath !== undefined) {
      await importOptions.beforeEnd?.();
      return await Deno.rename(draftPath, path);
    }
    using db = new FileWriter(path);
    const batch = (statements: readonly SqlStatement[]) => {
      for (const statement of statements) db.run(statement);
      return Promise.resolve({ index: 0 });
    };
    rows =
      (await importIntoNew({ batch, insert: db.insert.bind(db) }, table, file, inspection, importOptions))
        .rows;
    db.finish();
  });
  return { rows, index, isAppended: false, notes: [] };
}

function checkIsScript({ name, header }: Source): void {
  const isNamedDatabase = /\.(db|sqlite3?|db3)$/i.test(name);
  const problem = otherFormat(header) ??
    (isNamedDatabase
      ? "it is not a SQLite database, or it is encrypted; if it is a SQL script, rename it to end in .sql"
      : undefined);
  if (problem !== undefined) throw new Error(`Cannot load ${name}: ${problem}`);
}

function wouldReplace(options: LoadOptions, { name }: Source, bytes: number): Error {
  const { database, file } = options;
  const command = `walraft load ${clusterOption(options)} ${database}`;
  return new Error(
    `Cannot load ${name}: ${database} already has tables (${formatBytes(bytes)}). To replace the database: ` +
      `${command} ${shellQuote(file)} --replace. To add to it: sqlite3 FILE .dump | ${command} -`,
  );
}

/** Runs the script in a local SQLite file and uploads the file, so the load is atomic whatever the script does. */
async function loadThroughFile(
  options: LoadOptions,
  source: Source,
  hasTables: boolean,
  context: ClientContext,
): Promise<string> {
  let statements = 0;
  const { summary } = await uploadLocalFile(options, context, async (path) => {
    const outcome = await buildFile(source, options.read ?? {}, path, context);
    await source.checkUnchanged();
    statements = outcome.statements;
    if (!await isFailedDump(outcome, path, context)) return;
    const problem = "it ends in ROLLBACK, as the dump of a corrupt database does";
    const advice = "use sqlite3's .recover, or change that statement to COMMIT to load what the dump has";
    if (!hasTables && outcome.finalRollback !== "dump") return;
    const fate = `nothing was ${hasTables ? "replaced" : "loaded"}`;
    throw new Error(`Cannot load ${source.name}: ${problem}; ${fate}; ${advice}`);
  });
  return `${statements} statements, ${summary}`;
}

/** Other scripts may end in ROLLBACK on purpose, after they have committed their tables. */
async function isFailedDump(
  { finalRollback }: ScriptOutcome,
  path: string,
  context: CommandContext,
): Promise<boolean> {
  return finalRollback === "dump" ||
    (finalRollback === "other" && lacksTables((await openSource(path, context)).header));
}

/** @param build creates the file; if it throws, nothing is uploaded */
async function uploadLocalFile(
  options: LoadOptions,
  context: ClientContext,
  build: (path: string) => Promise<void>,
): Promise<Uploaded> {
  const { database, replace, timeoutMs } = options;
  const { client, signal } = context;
  const directory = await Deno.makeTempDir({ prefix: "walraft-load-" });
  try {
    const path = `${directory}/script.db`;
    await build(path);
    const look = { timeoutMs, signal };
    const { bytes, index, orderSql } = await (replace ? findContent : checkStillEmpty)(
      client,
      database,
      look,
    );
    if (bytes === undefined && orderSql !== undefined) {
      using db = new FileWriter(path);
      db.run({ sql: orderSql });
      db.finish();
    }
    const result = await openSource(path, context);
    return await uploadFile(options, result, { hasTables: bytes !== undefined, index }, context);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

/** @param index the log index at which the database was inspected */
async function uploadFile(
  { database, replace, keepCopy, timeoutMs }: LoadOptions,
  source: Source,
  { hasTables, index }: { readonly hasTables: boolean; readonly index: number },
  context: ClientContext,
): Promise<Uploaded> {
  const options = {
    timeoutMs,
    ifUnchangedSince: replace ? undefined : index,
    ...await stateOfFile(database, source.path, hasTables),
  };
  const send = (keeping: Keeping, file: Source): Promise<Uploaded> =>
    upload(context.client, database, file, { ...options, ...keeping }, context);
  return await replaceDatabase({ database, hasTables, keepCopy, source, timeoutMs, send }, context);
}

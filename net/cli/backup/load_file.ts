import { isSince05 } from "../../../core/base/cluster_lineage.ts";
import type { Client, SqlStatement } from "../../client/mod.ts";
import { importIntoNew, type ImportResult } from "../../client/tabular/import_rows.ts";
import { type CommandContext, EXIT } from "../command.ts";
import type { ClientContext, ConnectionOptions } from "../connection/client_command.ts";
import type { LoadOptions as OwnOptions } from "./load.ts";
import { buildNativeFile, sendScript } from "./load_script.ts";
import { otherFormat } from "./other_formats.ts";
import { shellQuote } from "./shell_word.ts";
import { openSource, type Source } from "./source.ts";
import { isSqliteFile } from "./sqlite_file.ts";
import { formatBytes } from "../../common/table_format.ts";
import { checkSource, checkStillEmpty, findContent, upload, type Uploaded } from "./upload.ts";
import { warnOfUnusableObjects } from "./unusable_objects.ts";
import { PrivateDatabase } from "../scripts/private_database.ts";
import { isTableFile, loadTable, type RowWriter } from "../tables/load_table.ts";

type LoadOptions = OwnOptions & ConnectionOptions;

/** Loads a database file, a script or a table file, detecting the type from the file's first bytes. */
export async function runLoad(options: LoadOptions, context: ClientContext): Promise<number> {
  const { file, database, replace, timeoutMs } = options;
  const { client } = context;
  const startMs = performance.now();
  const source = await openSource(file, context);
  if (options.table !== undefined || options.read?.format !== undefined || isTableFile(file, source.header)) {
    return await loadRows(client, options, source, context, startMs);
  }
  const isDatabase = isSqliteFile(source.header);
  if (isDatabase) await checkSource(source, context);
  else checkIsScript(source);
  const { bytes: old, index } = await findContent(client, database, { timeoutMs, signal: context.signal });
  if (isDatabase && old !== undefined && !replace) throw wouldReplace(options, source, old);
  const isNew = old === undefined || replace;
  const summary = isDatabase
    ? (await upload(
      client,
      database,
      source,
      { timeoutMs, ifUnchangedSince: replace ? undefined : index },
      context,
    )).summary
    : isNew
    ? await loadThroughFile(client, options, source, context)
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
  context: CommandContext,
  startMs: number,
): Promise<number> {
  const { table, read = {}, replace, timeoutMs } = options;
  const customWriter = async (bytes: number): Promise<RowWriter | undefined> => {
    if (bytes < LOCAL_FILE_BYTES_MIN) return undefined;
    const look = { timeoutMs, signal: context.signal };
    const { bytes: old } = await findContent(client, options.database, look);
    return old === undefined
      ? (...rows) => writeRowsThroughFile(client, options, context, ...rows)
      : undefined;
  };
  const database = client.database(options.database);
  const load = { table, read, replace, timeoutMs, customWriter };
  const summary = await loadTable(database, source, load, context);
  report(`${summary}, ${secondsSince(startMs)}`, options, source, context);
  return EXIT.ok;
}

/**
 * Loads rows into an empty database. It writes the rows to a local SQLite file and uploads that file, as
 * `loadThroughFile` does for scripts.
 */
async function writeRowsThroughFile(
  client: Client,
  options: LoadOptions,
  context: CommandContext,
  ...[table, file, inspection, importOptions]: Parameters<RowWriter>
): Promise<ImportResult> {
  let rows = 0;
  const { index } = await uploadLocalFile(client, { ...options, replace: false }, context, async (path) => {
    using db = new PrivateDatabase(path);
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

function wouldReplace({ urls, database, file }: LoadOptions, { name }: Source, bytes: number): Error {
  const command = `walraft load --url ${urls.join(",")} ${database}`;
  return new Error(
    `Cannot load ${name}: ${database} already has tables (${formatBytes(bytes)}). To replace the database: ` +
      `${command} ${shellQuote(file)} --replace. To add to it: sqlite3 FILE .dump | ${command} -`,
  );
}

/** Runs the script in a local SQLite file and uploads the file, so the load is atomic whatever the script does. */
async function loadThroughFile(
  client: Client,
  options: LoadOptions,
  source: Source,
  context: CommandContext,
): Promise<string> {
  let statements = 0;
  const isUpgradedCluster = async (): Promise<boolean> =>
    !isSince05((await client.cluster({ signal: context.signal })).clusterId);
  const { summary } = await uploadLocalFile(client, options, context, async (path) => {
    statements = await buildNativeFile(source, path, context, isUpgradedCluster);
    await source.checkUnchanged();
  });
  return `${statements} statements, ${summary}`;
}

/** @param build creates the file; if it throws, nothing is uploaded */
async function uploadLocalFile(
  client: Client,
  { database, replace, timeoutMs }: LoadOptions,
  context: CommandContext,
  build: (path: string) => Promise<void>,
): Promise<Uploaded> {
  const directory = await Deno.makeTempDir({ prefix: "walraft-load-" });
  try {
    const path = `${directory}/script.db`;
    await build(path);
    const result = await openSource(path, context);
    const ifUnchangedSince = replace
      ? undefined
      : await checkStillEmpty(client, database, { timeoutMs, signal: context.signal });
    return await upload(client, database, result, { timeoutMs, ifUnchangedSince }, context);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

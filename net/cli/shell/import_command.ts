/** Implements sqlite3's `.import` with the readers from `walraft load`. */
import { readTable } from "../../tabular/target_table.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { openSource } from "../backup/source.ts";
import { OptionReader } from "../../options/option_reader.ts";
import { loadTable } from "../load/tables/load_table.ts";
import { READ_OPTIONS, toReadOptions } from "../load/tables/table_options.ts";
import type { ShellSession } from "./shell_session.ts";
import { importInside, importOutside } from "./transaction_import.ts";

const USAGE = ".import [OPTIONS…] FILE TABLE";
/** The time limit for each batch. */
const TIMEOUT_MS = 600_000;
/** An import uses the unqualified table name, which resolves to a temporary table first. */
const FIND_SCHEMA = "SELECT schema FROM pragma_table_list(?) ORDER BY schema <> 'temp'";
const NOT_TAKEN: Readonly<Record<string, string>> = {
  ascii: "use --delimiter for files with other separators",
};

/**
 * Imports a file as sqlite3 does. A new table takes its column names from the first row. An existing table
 * receives all rows, with columns matched by position, so skipping a header requires `--skip 1`.
 */
export async function importFile(
  session: ShellSession,
  args: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const { words, flags } = readWords(args);
  const [path, table, ...others] = words;
  if (path === undefined || table === undefined || others.length > 0) {
    throw new Error(`Specify a file and a table: ${USAGE}`);
  }
  if (path.startsWith("|")) {
    throw new Error("Cannot import from a program: pipe it into walraft load DB - --table TABLE");
  }
  const { runner } = session;
  if (runner.dryRun) throw new Error("Cannot import in a dry run: the rows would be written");
  const verdict = runner.connection.temporary.check(`INSERT INTO ${quoteName(table)} DEFAULT VALUES`);
  if (verdict.kind === "fail") throw new Error(`Cannot import: ${verdict.message}`);
  const timeoutMs = Math.max(TIMEOUT_MS, runner.settings.timeoutMs ?? 0);
  const database = runner.hasUncommitted
    ? importInside(await runner.openStream({ signal }), runner.settings.foreignKeys, { timeoutMs, signal })
    : importOutside(runner.database, runner.settings.foreignKeys);
  const target = await readTable(database, table, { signal });
  if (target !== undefined && typeof flags.schema === "string") {
    const [found] = (await database.query<{ schema: string }>(FIND_SCHEMA, [table], { signal })).rows;
    if (found !== undefined && found.schema !== flags.schema.toLowerCase()) {
      throw new Error(
        `Cannot import into ${flags.schema}.${table}: ${found.schema}.${table} would receive the rows; use another name`,
      );
    }
  }
  const read = toReadOptions(
    new OptionReader(READ_OPTIONS, { flags: { encoding: session.encoding, ...flags } }).valuesOf(
      READ_OPTIONS,
    ),
  );
  const input = { isTerminal: false, bytes: () => session.takeInput().bytes() };
  const context = { input, output: session.output, signal };
  const source = await openSource(path, context);
  const load = { table, read, isPositional: true, replace: false, timeoutMs };
  const summary = await loadTable(database, source, load, context).catch((cause: Error) => {
    if (target === undefined || !/\bline 1 has\b/.test(cause.message)) throw cause;
    throw new Error(`${cause.message}; if the first row is a header, use .import --skip 1`, { cause });
  });
  if (session.isInteractive) session.output.stdout(`${summary}\n`);
}

function readWords(args: readonly string[]) {
  const words: string[] = [];
  const type: string[] = [];
  const flags: Record<string, string | string[]> = { type };
  for (let at = 0; at < args.length; at++) {
    const word = args[at] as string;
    const name = /^--?([a-z]+)$/.exec(word)?.[1];
    if (name === undefined) words.push(word);
    else if (name === "csv") flags.format = "csv";
    else if (name !== "v") {
      const value = args[++at];
      const isKnown = name === "schema" || READ_OPTIONS.some((option) => option.name === name);
      if (!isKnown) {
        throw new Error(
          `Cannot use ${word} here: ${NOT_TAKEN[name] ?? "walraft load --help lists the options"}`,
        );
      }
      if (value === undefined) throw new Error(`Missing value for ${word}: ${USAGE}`);
      if (name === "type") type.push(value);
      else flags[name] = value;
    }
  }
  return { words, flags };
}

/** The dot commands that read and write files. */
import { standardStreamOf } from "../../common/special_files.ts";
import { saveDatabase, targetName } from "../backup/save_database.ts";
import { openStream } from "../backup/file_stream.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import { withCopy } from "../export/with_copy.ts";
import { dumpDatabase } from "../export/dump_database.ts";
import { type DotCommands, required } from "./dot_command.ts";
import { importFile } from "./import_command.ts";
import type { Input } from "../terminal/output.ts";
import { checkedScript } from "./script_input.ts";
import type { ShellSession } from "./shell_session.ts";

export const FILE_COMMANDS: DotCommands = [
  ["read", {
    usage: ".read FILE",
    help: "run the statements in a file",
    run: async (session, args, signal) => {
      const path = required(args, ".read FILE");
      // A script can generate SQL and then read it.
      if (session.isBehind && session.results.isWriting(path)) await session.runner.openStream({ signal });
      const input = standardStreamOf(path) === "stdin" ? session.takeInput() : await openScript(path);
      await session.nestedScript(checkedScript(input, session, signal), signal);
    },
  }],
  ["import", {
    usage: ".import [OPTIONS…] FILE TABLE",
    help: "import a CSV or JSON file into a table; accepts walraft load options, such as --skip 1",
    ignoresAsOf: true,
    run: importFile,
  }],
  ["dump", {
    usage: ".dump [TABLE…]",
    help: "print the database, or tables LIKE these names, as SQL",
    run: dump,
  }],
  ["output", {
    usage: ".output [FILE]",
    help: "write results to a file, or to the screen if FILE is omitted",
    run: (session, [path]) => session.results.open(withoutPipe(path), false),
  }],
  ["once", {
    usage: ".once FILE",
    help: "write the next result to a file",
    run: (session, args) => session.results.open(withoutPipe(required(args, ".once FILE")), true),
  }],
  ["backup", {
    usage: ".backup FILE",
    help: "save the database as a SQLite file; respects .asof and .level stale",
    run: backup,
  }],
  ["cd", {
    usage: ".cd DIRECTORY",
    help: "change the working directory",
    run: (_, args) => Deno.chdir(required(args, ".cd DIRECTORY")),
  }],
];

async function openScript(path: string): Promise<Pick<Input, "bytes" | "peek">> {
  const { isFile } = await Deno.stat(path);
  return { bytes: () => openStream(path), peek: () => isFile ? openStream(path) : undefined };
}

function withoutPipe(path: string | undefined): string | undefined {
  if (path?.startsWith("|")) {
    throw new Error(`Cannot write to a program: pipe the output of walraft shell into it`);
  }
  return path;
}

/** Returns the session's read level and point in time, for calls that read a whole database. */
function pointInTimeOf({ level, runner }: ShellSession) {
  const { asOf } = runner.view;
  return {
    level: level === "stale" ? "stale" : "linearizable",
    ...(asOf === undefined ? {} : { asOf }),
  } as const;
}

/** A copy contains only committed changes, so it must not silently overtake a script's earlier statements. */
async function prepareCopy(
  session: ShellSession,
  signal: AbortSignal,
  patterns: readonly string[] = [],
): Promise<void> {
  const { runner, output } = session;
  if (runner.typedStream?.state === "locked") output.stderr("Note: uncommitted changes are not included\n");
  if (!session.awaitsWrites) return;
  // A name also selects a virtual table's shadow tables.
  const names = patterns.map((pattern) =>
    pattern.split("%").map(RegExp.escape).join(".*").replaceAll("_", ".")
  );
  const copied = new RegExp(`^(?:sqlite_schema|${names.join("|") || ".*"})(?:_|$)`, "is");
  const changed = await runner.changedTables({ signal });
  if (changed?.some((table) => copied.test(table)) ?? true) {
    await session.commitBefore("copy uncommitted changes", signal);
  }
}

async function dump(session: ShellSession, tables: readonly string[], signal: AbortSignal): Promise<void> {
  await prepareCopy(session, signal, tables);
  await withCopy(session.runner.database, { ...pointInTimeOf(session), signal }, (copy) => {
    for (const chunk of dumpDatabase(copy, tables)) {
      signal.throwIfAborted();
      session.results.write(chunk);
    }
  });
}

async function backup(session: ShellSession, args: readonly string[], signal: AbortSignal): Promise<void> {
  const path = required(args, ".backup FILE");
  const { database, view: { asOf } } = session.runner;
  const options = { ...pointInTimeOf(session), replace: true, signal };
  await prepareCopy(session, signal);
  const bytes = await saveDatabase(database, path, options, session.output);
  const past = asOf === undefined ? "" : `, as of ${asOf}`;
  session.output.stderr(`${targetName(path)}: ${formatBytes(bytes)}${past}\n`);
}

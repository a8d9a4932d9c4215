/** Lists and dispatches the shell's dot commands. */
import type { DotCommand } from "./dot_command.ts";
import { FILE_COMMANDS } from "./file_commands.ts";
import { SCHEMA_COMMANDS } from "./schema_commands.ts";
import { SETTING_COMMANDS } from "./setting_commands.ts";
import type { ShellSession } from "./shell_session.ts";

const COMMANDS: ReadonlyMap<string, DotCommand> = new Map<string, DotCommand>([
  ...SCHEMA_COMMANDS,
  ...FILE_COMMANDS,
  ...SETTING_COMMANDS,
  ["help", { usage: ".help", help: "show this list", run: (session) => session.results.write(helpText()) }],
  ["quit", {
    usage: ".quit [CODE]",
    help: "exit the shell, optionally with an exit code (also .exit and Ctrl-D)",
    run: (session, [code = "0"]) => {
      if (!/^\d{1,3}$/.test(code)) {
        throw new Error(`Cannot exit with "${code}": the exit code must be a number from 0 to 255`);
      }
      session.quit(Number(code));
    },
  }],
]);

const ALIASES: ReadonlyMap<string, string> = new Map([
  ["exit", "quit"],
  ["q", "quit"],
  ["header", "headers"],
  ["indices", "indexes"],
  ["save", "backup"],
]);

/** The sqlite3 commands that are not supported, each with an alternative. */
const ELSEWHERE: ReadonlyMap<string, string> = new Map([
  ["excel", "use .mode spreadsheet, then .once FILE.csv"],
  ["shell", "run programs outside this shell"],
  ["system", "run programs outside this shell"],
  ["restore", "use walraft restore DB FILE, or walraft load DB FILE"],
  ["clone", "use .backup FILE"],
  ["load", "nodes cannot load extensions"],
  ["parameter", "write the values into the statement"],
  ["log", "see the nodes' server logs"],
  ["trace", "use walraft activity to see running statements"],
  ["timeout", "start walraft shell with --timeout"],
  ["prompt", "the prompt always shows the database name"],
  ["connection", "use .open NAME to switch databases"],
]);

export function dotCommandNames(): string[] {
  return [...COMMANDS.keys()].map((name) => `.${name}`);
}

function helpText(): string {
  const width = [...COMMANDS.values()].reduce((widest, { usage }) => Math.max(widest, usage.length), 0);
  const lines = [...COMMANDS.values()].map((command) => `${command.usage.padEnd(width)}  ${command.help}\n`);
  return `${lines.join("")}\nStatements end with a semicolon. Tab completes table and column names.\n`;
}

export function isDotCommand(line: string): boolean {
  return /^\s*\.[A-Za-z]/.test(line);
}

/** Runs a dot command. A thrown error is shown to the user. */
export async function runDotCommand(session: ShellSession, line: string, signal: AbortSignal): Promise<void> {
  const [word = "", ...args] = splitArguments(line.trim().replace(/(?<=\S);$/, ""));
  const name = word.slice(1).toLowerCase();
  const command = COMMANDS.get(ALIASES.get(name) ?? name);
  if (command === undefined) {
    const instead = ELSEWHERE.get(name);
    if (instead !== undefined) throw new Error(`${word} is not supported: ${instead}`);
    throw new Error(`Unknown command ${word}: .help lists the commands`);
  }
  const argumentsMax = command.usage.includes("…") ? Infinity : command.usage.split(" ").length - 1;
  if (args.length > argumentsMax) throw new Error(`Too many arguments: ${command.usage}`);
  if (command.ignoresAsOf && session.runner.view.asOf !== undefined) {
    session.output.stderr(
      `Note: ${word} uses the current state; .asof applies only to queries, .dump and .backup\n`,
    );
  }
  await command.run(session, args, signal);
}

/** Splits a line into words. Single or double quotes group words that contain spaces. */
export function splitArguments(line: string): string[] {
  return [...line.matchAll(/'([^']*)'|"([^"]*)"|(\S+)/g)].map((match) =>
    match[1] ?? match[2] ?? match[3] ?? ""
  );
}

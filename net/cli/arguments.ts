/**
 * Parses a command line into a command and its options. It does no I/O: the caller passes in the environment
 * and a file reader.
 */
import { Command as CommandWords, CommanderError, Option } from "commander";
import type { Command } from "./command.ts";
import { COMMANDS } from "./commands.ts";
import { nameWords } from "./connection/url_argument.ts";
import { OptionReader } from "./options/option_reader.ts";
import { environmentName, isTruthValue, type OptionSpec, readOptionValue } from "./options/option_spec.ts";
import { UsageError } from "../common/usage_error.ts";
import { messageOf } from "./terminal/describe_error.ts";

export interface ParsedCommand {
  readonly command: Command;
  /** The result of the command's `read`, to be passed to its `run`. */
  readonly options: unknown;
}

/** The boolean flags of commands that also take positional arguments. */
const BOOLEAN_FLAGS: ReadonlySet<string> = new Set(
  COMMANDS.filter(({ args }) => args.length > 0).flatMap(({ options }) => options)
    .filter(({ kind }) => kind === "boolean").map(({ name }) => `--${name}`),
);

const EXIT_CODES = `Exit codes: 0 done, 1 failed, 2 the command was not understood, 130 ended by Ctrl-C.
Every option can also come from an environment variable (WALRAFT_ and the name in capitals, as WALRAFT_HTTP_PORT) or
from a JSON file named by --config or WALRAFT_CONFIG. A flag beats a variable, a variable beats the file.`;

/**
 * Parses a command line. `argv` excludes the program name. Throws UsageError.
 *
 * @param readFile reads a text file; used only for `--config` and for files that hold secrets
 * @returns the text to print if help or the version was requested
 */
export function parseCommandLine(
  argv: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
  readFile: (path: string) => string,
  version: string,
): ParsedCommand | string {
  const printed: string[] = [];
  let found: { command: Command; words: readonly string[]; flags: Record<string, unknown> } | undefined;
  const program = newProgram(version, printed);
  // Registering every command would dominate the parsing time, so only the named one is registered.
  const meant = COMMANDS.filter(({ name }) => name === argv[0]);
  for (const command of meant.length === 0 ? COMMANDS : meant) {
    addCommand(program, command, (words, flags) => {
      found = { command, words, flags };
    });
  }
  try {
    program.parse(argv.map(withValue), { from: "user" });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    if (error.exitCode === 0) return printed.join("");
    if (error.code === "commander.help") throw new UsageError(printed.join("").trimEnd());
    throw new UsageError(error.message.replace(/^error: /, "").replace(/\n\(Did/, " (did"));
  }
  if (found === undefined) throw new UsageError(program.helpInformation().trimEnd());
  const { command, words, flags } = found;
  const isHost = command.prefersHost === true && flags.url === undefined;
  const named = nameWords(command, words, isHost);
  const path = (flags.config ?? (environment[environmentName("config")] || undefined)) as string | undefined;
  const config = path === undefined ? {} : readConfigFile(path, readFile);
  const reader = new OptionReader(command.options, { words: named, flags, environment, config, readFile });
  return { command, options: command.read(reader) };
}

function newProgram(version: string, printed: string[]): CommandWords {
  return new CommandWords("walraft")
    .description("A distributed SQLite: WAL frames replicated with Raft, served over HTTP.")
    .version(`walraft ${version}`, "--version", "print the version")
    .helpOption("--help", "print help")
    .helpCommand("help [command]", "print help of a command")
    .addHelpText("after", `\n${EXIT_CODES}\nRun "walraft COMMAND --help" for the options of a command.`)
    .exitOverride()
    .configureOutput({
      writeOut: (text) => printed.push(text),
      writeErr: (text) => printed.push(text),
      outputError: () => {},
      getOutHelpWidth: () => 110,
      getErrHelpWidth: () => 110,
      getOutHasColors: () => false,
      getErrHasColors: () => false,
    });
}

function addCommand(
  program: CommandWords,
  { name, summary, args, options, notes }: Command,
  onFound: (words: readonly string[], flags: Record<string, unknown>) => void,
): void {
  const command = program.command(name).description(summary).helpOption("--help", "print help");
  command.addHelpText("after", `\n${notes}\n\n${EXIT_CODES}`);
  // Arguments are declared optional because Commander cannot handle an optional URL before a required
  // argument.
  for (const { name, help } of args) command.argument(`[${name.slice(1, -1)}]`, help);
  command.allowExcessArguments().usage(["[options]", ...args.map((arg) => arg.name)].join(" "));
  const flags = options.map((spec) => [spec.name, toCommanderOption(spec)] as const);
  for (const [, option] of flags) command.addOption(option);
  const valueOf = (option: Option): unknown => command.getOptionValue(option.attributeName());
  command.action(() =>
    onFound(command.args, Object.fromEntries(flags.map(([name, option]) => [name, valueOf(option)])))
  );
}

function toCommanderOption(spec: OptionSpec): Option {
  const short = "short" in spec ? `-${spec.short}, ` : "";
  const value = spec.kind === "boolean"
    ? "[true|false]"
    : `<${spec.value}${spec.kind === "list" ? "..." : ""}>`;
  const standard = "default" in spec && spec.default !== undefined ? String(spec.default) : spec.defaultText;
  const choices = spec.kind === "text" && spec.choices !== undefined ? `: ${spec.choices.join(", ")}` : "";
  const help = spec.help + choices + (standard === undefined ? "" : ` (default ${standard})`);
  const option = new Option(`${short}--${spec.name} ${value}`, help).hideHelp(spec.isHidden === true);
  if (spec.kind !== "texts") return option;
  return option.argParser((text: string, before: readonly string[] = []) => [...before, text]);
}

/**
 * Rewrites `--remove` to `--remove=true` unless a boolean follows. Otherwise Commander would consume the next
 * argument as its value.
 */
function withValue(word: string, at: number, argv: readonly string[]): string {
  return BOOLEAN_FLAGS.has(word) && !isTruthValue(argv[at + 1]) ? `${word}=true` : word;
}

/** Reads the config file. Several commands may share one file, so it accepts the keys of every command. */
function readConfigFile(path: string, readFile: (path: string) => string): Record<string, unknown> {
  let config: unknown;
  try {
    config = JSON.parse(readFile(path));
  } catch (cause) {
    const verb = cause instanceof SyntaxError ? "parse" : "read";
    throw new UsageError(`Cannot ${verb} the config file ${path}: ${messageOf(cause)}`, { cause });
  }
  if (config === null || typeof config !== "object" || Array.isArray(config)) {
    throw new UsageError(`Cannot use the config file ${path}: it must contain one JSON object`);
  }
  const known = COMMANDS.flatMap((command) => command.options).filter((option) => option.name !== "config");
  for (const [key, value] of Object.entries(config)) {
    const specs = known.filter((option) => option.name === key);
    if (specs[0] === undefined) {
      const near = known.find((option) => option.name === key.replaceAll("_", "-").toLowerCase())?.name;
      throw new UsageError(
        `Unknown key "${key}" in the config file ${path}${
          near === undefined ? "" : `; did you mean "${near}"?`
        }`,
      );
    }
    readOptionValue(specs[0], value, `"${key}" in the config file`);
  }
  return config as Record<string, unknown>;
}

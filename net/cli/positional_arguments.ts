/** Assigns the words of a command line to a command's positional arguments. */
import { UsageError } from "../common/usage_error.ts";
import type { Arguments, Command } from "./command.ts";

export const DATABASE_ARGUMENT = { name: "<database>", help: "database name" } as const;

/**
 * Matches node URLs, which have a scheme or a port. It matches neither a database name, an archive URL nor
 * DATABASE@TIME, such as `shop@10:00`.
 */
const NODE_URLS = /^(https?:\/\/[^\s,]+|[^\s,/@]+:\d+\/?)(,|$)/i;

/** Returns the argument that `--database` can replace, if the command has one. */
export function databaseArgument(args: Arguments): string | undefined {
  return args.find(({ name }) => ["<database>", "[database]", "<from>"].includes(name))?.name;
}

/** The options that can replace the database argument. */
interface DatabaseOptions {
  readonly databaseFlag: string | undefined;
  /** The database from WALRAFT_DATABASE or the config file. */
  readonly defaultDatabase: string | undefined;
}

/** Maps positional arguments to their names. Throws UsageError. */
export function nameArguments(
  command: Command,
  words: readonly string[],
  options: DatabaseOptions,
): Record<string, string | undefined> {
  const slot = databaseArgument(command.args);
  const database = slot === undefined ? undefined : databaseFromOptions(command, slot, words, options);
  const declared = command.args.map(({ name }) => name);
  const names = declared.filter((name) => database === undefined || name !== slot);
  // The values of a final `[name...]` are arbitrary. They may be another program's arguments.
  const checked = names.at(-1)?.endsWith("...]") ? words.slice(0, names.length - 1) : words;
  const connects = command.options.some(({ name }) => name === "url");
  const url = connects && !command.runsProgram ? checked.find((word) => NODE_URLS.test(word)) : undefined;
  if (url !== undefined) {
    throw new UsageError(`Cannot use "${url}" as an argument: to connect to that node, pass --url ${url}`);
  }
  const usage = ["walraft", command.name, ...connects ? ["[--url URL]"] : [], ...declared].join(" ");
  const missing = names.find((name, index) => name.startsWith("<") && words[index] === undefined);
  if (missing !== undefined) {
    throw new UsageError(`missing required argument '${missing.slice(1, -1)}': ${usage}`);
  }
  const surplus = checked[names.length];
  if (surplus !== undefined) {
    const reason = names.length < declared.length ? " with --database" : "";
    throw new UsageError(`too many arguments: "${surplus}" is not expected${reason}; use ${usage}`);
  }
  return Object.fromEntries(
    declared.map((name) => [name.slice(1, -1), names.includes(name) ? words[names.indexOf(name)] : database]),
  );
}

/**
 * Returns the database name to use in place of the positional argument: either `--database` or the default
 * database. The default is used only if the argument is required and missing, because omitting an optional
 * argument has its own meaning, such as "all databases".
 */
function databaseFromOptions(
  { args, needsNamedDatabase }: Command,
  slot: string,
  words: readonly string[],
  { databaseFlag, defaultDatabase }: DatabaseOptions,
): string | undefined {
  if (databaseFlag !== undefined) return databaseFlag;
  const required = args.filter(({ name }) => name.startsWith("<")).length;
  const isMissing = slot.startsWith("<") && words.length < required;
  return isMissing && !needsNamedDatabase ? defaultDatabase : undefined;
}

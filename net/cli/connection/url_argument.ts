import type { Arguments, Command } from "../command.ts";
import { listUrls } from "../../client/calls/topology.ts";
import { UsageError } from "../../common/usage_error.ts";

/** The optional first argument of every client command. Help pages omit it and show `--url` instead. */
export const URL_ARGUMENT = { name: "[url]", help: "same as --url" } as const;

export const DATABASE_ARGUMENT = { name: "<database>", help: "database name" } as const;

/**
 * Matches URLs with a scheme or a port. It matches neither a database name nor DATABASE@TIME, such as
 * `shop@10:00`.
 */
const URLS = /^(https?:\/\/[^\s,]+|[^\s,/@]+:\d+\/?)(,|$)/i;

/** Returns the arguments that are shown in help pages and usage errors. */
export function visibleArguments({ args }: Pick<Command, "args">): Arguments {
  return args.filter(({ name }) => name !== URL_ARGUMENT.name);
}

/** Returns the argument that `--database` can replace, if the command has one. */
export function databaseArgument(args: Arguments): string | undefined {
  return args.find(({ name }) => ["<database>", "[database]", "<from>"].includes(name))?.name;
}

/** The options that affect how positional arguments are read. */
interface ArgumentSettings {
  /** Whether a flag, a variable or the config file sets the URL. */
  readonly hasUrl: boolean;
  readonly databaseFlag: string | undefined;
  /** The database from WALRAFT_DATABASE or the config file. */
  readonly defaultDatabase: string | undefined;
}

/** Maps positional arguments to their names. The URL may be omitted. Throws UsageError. */
export function nameArguments(
  command: Command,
  words: readonly string[],
  settings: ArgumentSettings,
): Record<string, string | undefined> {
  const slot = databaseArgument(command.args);
  const database = slot === undefined ? undefined : databaseFromOptions(command, slot, words, settings);
  const names = command.args.map(({ name }) => name).filter((name) =>
    database === undefined || name !== slot
  );
  const place = names.indexOf(URL_ARGUMENT.name);
  const prefersHost = command.prefersHost === true &&
    (!settings.hasUrl || settings.databaseFlag !== undefined);
  const at = findUrl(words, place, prefersHost || (database === undefined && words.length === names.length));
  const form = ["walraft", command.name, ...visibleArguments(command).map(({ name }) => name)].join(" ");
  const others = words.filter((_, index) => index !== at);
  const placed = place === -1 ? words : [...others.slice(0, place), words[at], ...others.slice(place)];
  const missing = names.find((each, index) => each.startsWith("<") && placed[index] === undefined);
  if (missing !== undefined) {
    throw new UsageError(`missing required argument '${missing.slice(1, -1)}': ${form}`);
  }
  const surplus = placed[names.length];
  if (surplus !== undefined && !names.at(-1)?.endsWith("...]")) {
    throw new UsageError(`too many arguments: "${surplus}" is not expected`);
  }
  return Object.fromEntries(command.args.map(({ name }) => [
    name.slice(1, -1),
    names.includes(name) ? placed[names.indexOf(name)] : database,
  ]));
}

/**
 * Returns the database name to use in place of the positional argument: either `--database` or the default
 * database. The default is used only if the argument is required and missing, because omitting an optional
 * argument has its own meaning, such as "all databases".
 */
function databaseFromOptions(
  { args, prefersHost, needsNamedDatabase }: Command,
  slot: string,
  words: readonly string[],
  { databaseFlag, defaultDatabase }: ArgumentSettings,
): string | undefined {
  // The `shell` command handles `--database` itself, and lets the positional argument override that flag.
  if (prefersHost) return undefined;
  if (databaseFlag !== undefined) return databaseFlag;
  const required = args.filter(({ name }) => name.startsWith("<")).length;
  const isMissing = slot.startsWith("<") && words.filter(isBareHost).length < required;
  return isMissing && !needsNamedDatabase ? defaultDatabase : undefined;
}

/**
 * Returns the index of the URL argument, or -1 if there is none.
 * @param mayBeHost whether a word without a scheme or port can be a host. A number is always treated as a
 * node ID rather than a host.
 */
function findUrl(words: readonly string[], place: number, mayBeHost: boolean): number {
  const at = words.findIndex((word) => URLS.test(word));
  if (at !== -1 || place === -1 || !mayBeHost) return at;
  return words.findIndex((word, index) => index >= place && !/^\d+$/.test(word));
}

/** Whether a word has no scheme or port, so that it could also be a database name. */
export function isBareHost(word: string | undefined): boolean {
  return word !== undefined && !URLS.test(word);
}

/** Splits a list of URLs. Throws UsageError. */
export function readUrls(text: string): string[] {
  const urls = listUrls(text);
  if (urls.length === 0) throw new UsageError("Cannot connect: the URL is empty");
  return urls;
}

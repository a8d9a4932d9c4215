import type { Command } from "../command.ts";
import { UsageError } from "../../common/usage_error.ts";

/** The optional leading argument of every command that connects to a cluster. */
export const URL_ARGUMENT = {
  name: "[url]",
  help: "a node, or several with commas in case one is down; without it, --url or WALRAFT_URL counts",
} as const;

export const DATABASE_ARGUMENT = { name: "<database>", help: "database name" } as const;

/**
 * Matches URLs with a scheme or a port. No database name matches, and neither does `shop@10:00`, which is a
 * database at a time.
 */
const URLS = /^(https?:\/\/[^\s,]+|[^\s,/@]+:\d+\/?)(,|$)/i;

/**
 * Maps positional arguments to their names. The URL may be omitted. Throws UsageError.
 *
 * @param isHost whether the first word is a host even if it could be a database
 */
export function nameWords(
  { name, args }: Pick<Command, "name" | "args">,
  words: readonly string[],
  isHost: boolean,
): Record<string, string | undefined> {
  const names = args.map((each) => each.name);
  const place = names.indexOf(URL_ARGUMENT.name);
  const at = findUrl(words, place, isHost || words.length === names.length);
  const others = words.filter((_, index) => index !== at);
  const placed = place === -1
    ? words
    : [...others.slice(0, place), at === -1 ? undefined : words[at], ...others.slice(place)];
  const missing = names.find((each, index) => each.startsWith("<") && placed[index] === undefined);
  if (missing !== undefined) {
    const form = ["walraft", name, ...names].join(" ");
    throw new UsageError(`missing required argument '${missing.slice(1, -1)}': ${form}`);
  }
  const surplus = placed[names.length];
  if (surplus !== undefined) throw new UsageError(`too many arguments: "${surplus}" is not expected`);
  return Object.fromEntries(names.map((each, index) => [each.slice(1, -1), placed[index]]));
}

/**
 * @param mayBeHost whether a name without a scheme or port counts as a host; a numeric member ID may precede
 * or follow it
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

/**
 * Splits a list of URLs. Later entries inherit the first one's scheme, as in `https://a:1,b:1`. Throws
 * UsageError.
 */
export function readUrls(text: string): string[] {
  const parts = text.split(",").map((part) => part.trim()).filter((part) => part !== "");
  if (parts.length === 0) throw new UsageError("Cannot connect: the URL is empty");
  const scheme = /^\w+:\/\//.exec(parts[0] as string)?.[0] ?? "";
  return parts.map((part) => part.includes("://") ? part : scheme + part);
}

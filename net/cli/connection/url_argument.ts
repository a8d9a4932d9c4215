import type { Command } from "../command.ts";
import { UsageError } from "../../common/usage_error.ts";

/** First argument of every command that speaks to a cluster. */
export const URL_ARGUMENT = {
  name: "[url]",
  help: "a node, or several with commas in case one is down; without it, --url or WALRAFT_URL counts",
} as const;

export const DATABASE_ARGUMENT = { name: "<database>", help: "name of the database" } as const;

/** With a scheme or a port: no name of a database looks so, and `shop@10:00` is one at a time. */
const URLS = /^(https?:\/\/[^\s,]+|[^\s,/@]+:\d+\/?)(,|$)/i;

/**
 * The words by the names of the command's arguments. The URL may be left out. Throws UsageError.
 *
 * @param isHost whether the first word is a host also where a database could be meant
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

/** @param mayBeHost a name without scheme and port is one, too; the number of a member stands before or behind it */
function findUrl(words: readonly string[], place: number, mayBeHost: boolean): number {
  const at = words.findIndex((word) => URLS.test(word));
  if (at !== -1 || place === -1 || !mayBeHost) return at;
  return words.findIndex((word, index) => index >= place && !/^\d+$/.test(word));
}

/** Whether a word could be meant as the name of a database. */
export function isBareHost(word: string | undefined): boolean {
  return word !== undefined && !URLS.test(word);
}

/** `https://a:1,b:1` are two URLs with https. Throws UsageError. */
export function readUrls(text: string): string[] {
  const parts = text.split(",").map((part) => part.trim()).filter((part) => part !== "");
  if (parts.length === 0) throw new UsageError("Cannot connect: the URL is empty");
  const scheme = /^\w+:\/\//.exec(parts[0] as string)?.[0] ?? "";
  return parts.map((part) => part.includes("://") ? part : scheme + part);
}

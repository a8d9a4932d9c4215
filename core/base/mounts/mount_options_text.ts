/** Formats the options of `walraft mount --files` for messages, so that an operator can paste them into a shell. */

interface DirectoryOptions {
  readonly database: string;
  readonly excludes: readonly string[];
  readonly named: readonly { readonly path: string; readonly database: string }[];
}

/** Returns the files' database, and then the named databases. */
export function databasesIn({ database, named }: Omit<DirectoryOptions, "excludes">): string[] {
  return [database, ...named.map((each) => each.database)];
}

export function mountOptionsText({ database, excludes, named }: DirectoryOptions): string {
  return [
    ...named.map((each) => `--replicate ${shellWord(`${each.path}=${each.database}`)}`).sort(),
    `--files ${shellWord(database)}`,
    ...[...new Set(excludes)].sort().map((pattern) => `--exclude ${shellWord(pattern)}`),
  ].join(" ");
}

/** Control characters are replaced, because the result is printed on terminals. */
export function shellWord(word: string): string {
  if (/^[\w./=-]+$/.test(word)) return word;
  return `'${word.replaceAll("'", "'\\''").replace(/\p{Cc}/gu, "\ufffd")}'`;
}

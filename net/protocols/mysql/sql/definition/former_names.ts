/**
 * Renaming table `t` to `u` renames constraints such as `t_ibfk_1`, as in MySQL. Release 0.8 kept their names, so
 * migrations may use the former ones. A comment after the constraint records them, and SQLite ignores it.
 */
import { Buffer } from "node:buffer";

const COMMENT = / \/\* formerly ([\w+/=]+) \*\//g;
const LEADING_COMMENT = new RegExp(`^${COMMENT.source}`);
/** Bounds the definition of a table that is renamed regularly. */
const NAMES_MAX = 16;

/** Returns the comment with a leading space. It has the original name, followed by the latest ones. */
export function formerNamesText(names: readonly string[] = []): string {
  const kept = names.toSpliced(1, names.length - NAMES_MAX);
  return kept.length === 0 ? "" : ` /* formerly ${Buffer.from(kept.join("\0")).toString("base64")} */`;
}

/** @param end the offset after a constraint */
export function formerNamesAt(sql: string, end: number): string[] {
  const encoded = LEADING_COMMENT.exec(sql.slice(end))?.[1];
  return encoded === undefined ? [] : Buffer.from(encoded, "base64").toString().split("\0");
}

export function withFormerNamesAt(sql: string, end: number, names: readonly string[]): string {
  return sql.slice(0, end) + formerNamesText(names) + sql.slice(end).replace(LEADING_COMMENT, "");
}

export function withoutFormerNames(sql: string): string {
  return sql.replace(COMMENT, "");
}

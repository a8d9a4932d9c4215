import { withoutBlank } from "./blank_text.ts";

const COMMENTS = /--[^\n]*|\/\*[^]*?(?:\*\/|$)/g;
/** Captures a word, or the integer part of a number. SQLite ignores the rest of a number. */
const VALUE = String.raw`([\w-]+)|(0+|[1-9]\d*)(?:\.\d*)?(?:e[-+]?\d+)?`;
const FOREIGN_KEYS = new RegExp(
  String.raw`^\s*PRAGMA\s+(?:main\s*\.\s*)?foreign_keys\s*[=(]\s*['"]?(?:${VALUE})['"]?(?:\s*\))?[\s;]*$`,
  "i",
);
export const SWITCHED_ON = /^(?:[1-9]\d*|on|yes|true)$/i;

/**
 * Parses a `PRAGMA foreign_keys = VALUE` statement and returns the setting. Returns undefined for any other
 * SQL, or if another statement follows the PRAGMA. Clients, scripts, sessions and the writer all use this
 * function, so they always agree.
 */
export function foreignKeysSwitch(sql: string): "on" | "off" | undefined {
  // Other statements can be long, so do not search them for comments.
  if (!/^PRAGMA/i.test(withoutBlank(sql))) return undefined;
  const [, word, integer] = FOREIGN_KEYS.exec(sql.replace(COMMENTS, " ")) ?? [];
  const value = word ?? integer;
  if (value === undefined) return undefined;
  return SWITCHED_ON.test(value) ? "on" : "off";
}

import { withoutBlank } from "./blank_text.ts";

const COMMENTS = /--[^\n]*|\/\*[^]*?(?:\*\/|$)/g;
/** A word, a number or a quoted string. */
const VALUE = String.raw`[\w\x80-\uffff-]+|\d+(?:\.\d*)?(?:e[-+]?\d+)?|'[^']*'|"[^"]*"`;
const FOREIGN_KEYS = new RegExp(
  String.raw`^\s*PRAGMA\s+(?:main\s*\.\s*)?foreign_keys\s*[=(]\s*(${VALUE})(?:\s*\))?[\s;]*$`,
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
  const [, value] = FOREIGN_KEYS.exec(sql.replace(COMMENTS, " ")) ?? [];
  if (value === undefined) return undefined;
  const text = value.replace(/^['"]|['"]$/g, "");
  // SQLite ignores whatever follows a leading integer, and treats an unknown word as off.
  return SWITCHED_ON.test(/^\d+/.exec(text)?.[0] ?? text) ? "on" : "off";
}

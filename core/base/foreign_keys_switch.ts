import { LIMITS } from "./limits.ts";

const COMMENTS = /--[^\n]*|\/\*[^]*?(?:\*\/|$)/g;
const FOREIGN_KEYS =
  /^\s*PRAGMA\s+(?:main\s*\.\s*)?foreign_keys\s*[=(]\s*['"]?([\w-]+)['"]?(?:\s*\))?[\s;]*$/i;
export const SWITCHED_ON = /^(?:[1-9]\d*|on|yes|true)$/i;

/**
 * Parses a `PRAGMA foreign_keys = VALUE` statement and returns the setting. Returns undefined for any other
 * SQL, or if another statement follows the PRAGMA. Clients, scripts and the writer all use this function, so
 * they always agree.
 */
export function foreignKeysSwitch(sql: string): "on" | "off" | undefined {
  // Skip long statements, because in practice this PRAGMA is always short.
  if (sql.length > LIMITS.cachedStatementLengthMax) return undefined;
  const [, value] = FOREIGN_KEYS.exec(sql.replace(COMMENTS, " ")) ?? [];
  if (value === undefined) return undefined;
  return SWITCHED_ON.test(value) ? "on" : "off";
}

/** `PRAGMA concurrent_transactions`. A database stores the setting as the presence of an empty system table. */
import { parsePragma } from "./pragma.ts";

export const CONCURRENT_TABLE = "sqlite_walraft_concurrent";

/** Returns one row with the setting, as 0 or 1. */
export const SELECT_CONCURRENT =
  `SELECT count(*) AS concurrent_transactions FROM sqlite_schema WHERE name = '${CONCURRENT_TABLE}'`;

/** Returns undefined for any other SQL, including this PRAGMA with a value that is not a Boolean. */
export function concurrentPragma(sql: string): "on" | "off" | "read" | undefined {
  const pragma = parsePragma(sql);
  if (pragma?.name !== "concurrent_transactions") return undefined;
  if (pragma.value === undefined) return "read";
  if (/^(?:1|on|yes|true)$/i.test(pragma.value)) return "on";
  return /^(?:0|off|no|false)$/i.test(pragma.value) ? "off" : undefined;
}

/** Returns the new value if `sql` changes the setting. */
export function concurrentSwitch(sql: string): boolean | undefined {
  const pragma = concurrentPragma(sql);
  return pragma === undefined || pragma === "read" ? undefined : pragma === "on";
}

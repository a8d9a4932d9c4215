import { isSwitchedOn } from "./foreign_keys_switch.ts";
import { parsePragma } from "./pragma.ts";

/** Returns the value that `PRAGMA legacy_alter_table` sets, "read" if it has none, or undefined for other SQL. */
export function legacyAlterPragma(sql: string): boolean | "read" | undefined {
  const pragma = parsePragma(sql);
  if (pragma?.name !== "legacy_alter_table") return undefined;
  return pragma.value === undefined ? "read" : isSwitchedOn(pragma.value);
}

import { parsePragma } from "./pragma.ts";

export const DEFER_FOREIGN_KEYS = "PRAGMA defer_foreign_keys = ON";

/**
 * Fails if an interactive transaction has orphaned rows of existing tables since it first ran this statement. In a
 * batch, it ends the check of the statements so far.
 */
export const CHECK_ORPHANS = "PRAGMA walraft_foreign_keys = orphans";

/**
 * The mode `guarded` is for a client that has turned foreign keys off inside its transaction. They are off, but the commit
 * fails if rows of existing tables have lost their parent.
 */
export type ForeignKeyMode = "on" | "off" | "guarded";

/** Returns the statement that changes the mode of an interactive transaction. */
export function modeStatement(mode: ForeignKeyMode): string {
  return `PRAGMA walraft_foreign_keys = ${mode}`;
}

/** Reads a Boolean PRAGMA value as SQLite does: by the low byte of a leading 32-bit integer, or as a keyword. */
export function isSwitchedOn(value: string): boolean {
  const number = Number(/^(?:0x[\da-f]+|\d+)/i.exec(value)?.[0]);
  return Number.isNaN(number) ? /^(?:on|yes|true)$/i.test(value) : number < 2 ** 31 && number % 256 !== 0;
}

/**
 * Parses a `PRAGMA foreign_keys = VALUE` statement and returns the setting. Returns undefined for any other
 * SQL, or if another statement follows the PRAGMA. Clients, scripts, sessions and the writer all use this
 * function, so they always agree.
 */
export function foreignKeysSwitch(sql: string): "on" | "off" | undefined {
  return switchOf("foreign_keys", sql);
}

/**
 * Returns whether the next transaction defers foreign keys, after a statement outside a transaction. SQLite keeps
 * `PRAGMA defer_foreign_keys` until a statement that uses a table commits.
 */
export function defersAfter(
  { kind, text }: { readonly kind: string; readonly text: string },
  before: boolean,
): boolean {
  if (kind !== "read") return before && kind !== "write" && kind !== "call";
  const setting = switchOf("defer_foreign_keys", text);
  return setting === undefined ? before && !/\bFROM\b/i.test(text) : setting === "on";
}

function switchOf(wanted: string, sql: string): "on" | "off" | undefined {
  const { name, value } = parsePragma(sql) ?? {};
  if (name !== wanted || value === undefined) return undefined;
  return isSwitchedOn(value) ? "on" : "off";
}

/** Returns the mode that a `ClientState` specifies. */
export function modeOf(client: { readonly foreignKeys?: boolean | undefined } = {}): "on" | "off" {
  return client.foreignKeys === false ? "off" : "on";
}

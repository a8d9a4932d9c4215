/** Conventions for triggers that the MySQL protocol and the SQL layer share. */
import { QUOTED, tokensOf, unquote, WORD } from "./sql_tokens.ts";

export const SENTINEL = "-9223372036854775807";
/** The WHEN condition of MySQL's update and delete triggers, through which they can be suspended. */
export const GUARD = `last_insert_rowid() <> ${SENTINEL}`;

export interface StoredTrigger {
  readonly name: string;
  readonly sql: string;
}

const NAME = `(?:${QUOTED}|${WORD})`;
const SETS_TIMESTAMP = new RegExp(
  String.raw`(?:BEGIN|${SENTINEL};) UPDATE ${NAME} SET (${NAME}) = ` +
    String.raw`(CURRENT_TIMESTAMP|replace\(strftime[^;]*) WHERE rowid = new\.rowid; END$`,
);

/** If the trigger implements ON UPDATE CURRENT_TIMESTAMP, returns its column and the SQL for the current time. */
export function timestampOf(
  { name, sql }: StoredTrigger,
): { readonly column: string; readonly now: string } | undefined {
  const found = name.includes(".") ? SETS_TIMESTAMP.exec(sql) : null;
  return found === null ? undefined : { column: unquote(found[1]!), now: found[2]! };
}

/** Returns INSERT, UPDATE or DELETE. */
export function eventOf(sql: string): string {
  return tokensOf(sql).find(({ text }) => /^(?:INSERT|UPDATE|DELETE)$/i.test(text))?.text.toUpperCase() ?? "";
}

/** The common table expression in which the MySQL translator prepares the rows of an INSERT. */
export const TRANSLATED_ROWS = "walraft_rows";
/** The alias of those rows in the translator's own subqueries. */
export const NEW_ROWS = "walraft_new";
/** Holds the client's rows while the translator numbers them, which separates the client's reads from its own. */
export const GIVEN_ROWS = "walraft_given";

/** Statements of clients as SQLite's, and those that a connection runs on its own account. */
import { statementsOf, type StatementText } from "../../../common/sql_text.ts";
import type { Translated } from "./translate.ts";

/** A statement for SQLite, the database that it names if that is not the client's, and what its parameters stand for. */
export type ClientStatement = StatementText & Omit<Translated, "text">;

export const BEGIN = only("BEGIN");
export const BEGIN_READ_ONLY = only("BEGIN TRANSACTION READONLY");
export const COMMIT = only("COMMIT");
export const ROLLBACK = only("ROLLBACK");
/** Around statements that are one for the client, inside of its transaction. */
export const SAVEPOINT = only("SAVEPOINT several_statements");
export const UNDO = only("ROLLBACK TO several_statements");
export const RELEASE = only("RELEASE several_statements");
const NOTHING: StatementText = { ...COMMIT, text: "", kind: "write", keyword: "" };
export const FOREIGN_KEYS = only("PRAGMA foreign_keys = 1");
export const NO_FOREIGN_KEYS = only("PRAGMA foreign_keys = 0");

/** Says what its expressions are to whoever writes the answer. */
export function withTypes({ text, tables: { types } }: ClientStatement): string {
  return types === "" || !/^select\b/i.test(text)
    ? text
    : `SELECT /*${types}*/${text.slice("select".length)}`;
}

export function toStatement({ text, ...facts }: Translated): ClientStatement {
  return { ...(text === "" ? NOTHING : only(text)), ...facts };
}

export function only(text: string): StatementText {
  return statementsOf(text).next().value!;
}

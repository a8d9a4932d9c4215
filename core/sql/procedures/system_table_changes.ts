import { NodeError } from "../../base/errors.ts";
import type { SqlSession } from "../sql_session.ts";
import { SYSTEM_TABLES } from "./built_in/built_in.ts";
import type { OnOwnWrite } from "./session_tables.ts";
import { SELECT_SHARED, type SharedModule } from "./shared_code.ts";

const PREFIX = "sqlite_walraft_";
/** All but the table of idempotency keys, which earlier versions have, too. */
export const SELECT_SYSTEM_TABLES = `SELECT json_group_array(substr(name, ${
  PREFIX.length + 1
})) FROM sqlite_schema
  WHERE type = 'table' AND substr(name, 1, ${PREFIX.length}) = '${PREFIX}' AND name <> '${PREFIX}idempotency'`;

/**
 * What has the name of one of these tables, or belongs to one, and is not as walraft makes it. Uploaded files may bring it: a trigger
 * could change what a procedure stores. Tables that only later versions know are let in, and nobody here uses them.
 */
export const FOREIGN_SYSTEM_TABLES = {
  sql: `SELECT name FROM sqlite_schema
    WHERE (lower(name) IN (SELECT value FROM json_each(?1)) OR lower(tbl_name) IN (SELECT value FROM json_each(?1)))
      AND coalesce(sql, '') NOT IN (SELECT value FROM json_each(?2))`,
  parameters: [
    JSON.stringify(SYSTEM_TABLES.map(({ name }) => name)),
    // The indexes of constraints have no text.
    JSON.stringify(["", ...SYSTEM_TABLES.map(({ name, definition }) => `CREATE TABLE ${name}${definition}`)]),
  ],
};

const UTF8 = new TextDecoder();
/** In front of the hash of code that a database shares with others, among the names of its tables. */
export const CODE_PREFIX = "code:";

/** What a database has of walraft's own: names of tables without their prefix, and hashes of code. */
export interface SystemTableUpdate {
  readonly names: readonly string[];
  /** Code among these that the cluster may lack. */
  readonly code: readonly SharedModule[];
}

/** Watches which tables of walraft's own a database has, because the cluster keeps a list of them (`core/group/system_tables/`). */
export class SystemTableChanges {
  readonly #session: SqlSession;
  /** Asked for once by each session, in case that somebody has changed them without one. */
  #isKnown = false;
  hasChanged = false;
  /** Why the database may get none now. */
  refusal: string | undefined;

  constructor(session: SqlSession) {
    this.#session = session;
  }

  /** @throws NodeError */
  onWrite: OnOwnWrite = (what) => {
    if (what === "new_table" && this.refusal !== undefined) {
      throw new NodeError("statement_refused", `Cannot store this: ${this.refusal}`);
    }
    this.hasChanged ||= !this.#isKnown || what !== "rows";
  };

  /** @param deployed code that may be new */
  take(deployed: readonly SharedModule[]): SystemTableUpdate {
    this.hasChanged = false;
    this.#isKnown = true;
    const tables = this.#list(SELECT_SYSTEM_TABLES);
    const shared = tables.includes("modules") ? this.#list(SELECT_SHARED) : [];
    const names = [...tables, ...shared.map((hash) => CODE_PREFIX + hash)];
    return { names, code: deployed.filter(({ hash }) => shared.includes(hash)) };
  }

  #list(sql: string): readonly string[] {
    return JSON.parse(
      this.#session.internal(sql, [], (row) => UTF8.decode(row.columnText(0))) ?? "[]",
    );
  }
}

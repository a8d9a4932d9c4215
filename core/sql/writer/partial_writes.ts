import { mayWritePartially, PARTIAL_WRITE_WORDS } from "../../sql_text/partial_writes.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import type { SqlSession } from "../sql_session.ts";

const MENTIONS = PARTIAL_WRITE_WORDS.map((word) => `lower(sql) GLOB '*${word}*'`).join(" OR ");
const UTF8 = new TextDecoder();

type SchemaRow = readonly [type: string, name: string, sql: string, rootPage: number];

interface Suspects {
  /** The names of tables and triggers. */
  readonly names: ReadonlySet<string>;
  readonly hasView: boolean;
  /** Empty if a temporary table may have one of the names. */
  readonly virtualTables: ReadonlySet<string>;
}

/** Finds the statements that SQLite may fail to undo after an error. It reads each schema once. */
export class PartialWrites {
  readonly #session: SqlSession;
  #suspects: Suspects | undefined;

  constructor(session: SqlSession) {
    this.#session = session;
  }

  forgetSchema(): void {
    this.#suspects = undefined;
  }

  isPossible(compiled: CompiledStatement): boolean {
    const { names, hasView, virtualTables } = this.#suspects ??= this.#readSuspects();
    const { hasInner, writes } = compiled.facts;
    // SQLite expects any write to a virtual table to fail. A savepoint would only make a full-text index write its
    // pending rows early, which changes `total_changes()`.
    if (virtualTables.size > 0 && writes.some(({ table }) => virtualTables.has(table))) return false;
    if (compiled.mayWritePartially || (hasView && hasInner)) return true;
    return names.size > 0 && writes.some(({ table, trigger }) => names.has(table) || names.has(trigger));
  }

  #readSuspects(): Suspects {
    const session = this.#session;
    const schemas = session.policy.usesTemporary ? ["main", "temp"] : ["main"];
    const rows = schemas.flatMap((schema): SchemaRow[] => {
      const query =
        `SELECT json_group_array(json_array(type, name, sql, rootpage)) FROM ${schema}.sqlite_schema
        WHERE type <> 'index' AND (${MENTIONS} OR (type = 'table' AND rootpage = 0))`;
      return JSON.parse(session.internal(query, [], (row) => UTF8.decode(row.columnText(0)))!);
    });
    const suspects = rows.filter(([, , sql]) => mayWritePartially(sql));
    const virtual = rows.filter(([type, , , rootPage]) => type === "table" && rootPage === 0);
    return {
      names: new Set(suspects.map(([, name]) => name)),
      hasView: suspects.some(([type]) => type === "view"),
      virtualTables: new Set(session.policy.usesTemporary ? [] : virtual.map(([, name]) => name)),
    };
  }
}

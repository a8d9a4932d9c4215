import { mayWritePartially, PARTIAL_WRITE_WORDS } from "../../sql_text/partial_writes.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import type { SqlSession } from "../sql_session.ts";

const MENTIONS = PARTIAL_WRITE_WORDS.map((word) => `lower(sql) GLOB '*${word}*'`).join(" OR ");
const UTF8 = new TextDecoder();

type SchemaRow = readonly [type: string, name: string, sql: string];

interface Suspects {
  /** The names of tables and triggers. */
  readonly names: ReadonlySet<string>;
  readonly hasView: boolean;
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
    if (compiled.mayWritePartially) return true;
    const { names, hasView } = this.#suspects ??= this.#readSuspects();
    const { hasInner, writes } = compiled.facts;
    if (hasView && hasInner) return true;
    return names.size > 0 && writes.some(({ table, trigger }) => names.has(table) || names.has(trigger));
  }

  #readSuspects(): Suspects {
    const session = this.#session;
    const schemas = session.policy.usesTemporary ? ["main", "temp"] : ["main"];
    const rows = schemas.flatMap((schema): SchemaRow[] => {
      const query = `SELECT json_group_array(json_array(type, name, sql)) FROM ${schema}.sqlite_schema
        WHERE type <> 'index' AND (${MENTIONS})`;
      return JSON.parse(session.internal(query, [], (row) => UTF8.decode(row.columnText(0)))!);
    }).filter(([, , sql]) => mayWritePartially(sql));
    return { names: new Set(rows.map(([, name]) => name)), hasView: rows.some(([type]) => type === "view") };
  }
}

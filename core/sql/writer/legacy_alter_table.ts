import { legacyAlterPragma } from "../../sql_text/legacy_alter_table.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import { EngineOption } from "../engine.ts";
import { finishing, type SqlSession } from "../sql_session.ts";

/**
 * Holds `PRAGMA legacy_alter_table` for one batch or transaction. SQLite's own setting is on only while a client's
 * ALTER TABLE runs, so it affects neither other clients nor internal statements.
 */
export class LegacyAlterTable {
  readonly #session: SqlSession;
  #isOn = false;

  constructor(session: SqlSession) {
    this.#session = session;
  }

  reset(): void {
    this.#isOn = false;
  }

  /** Applies the PRAGMA, and returns the SQL to run in place of `sql`. */
  obey(sql: string): string {
    const pragma = legacyAlterPragma(sql);
    if (pragma === undefined) return sql;
    if (pragma !== "read") this.#isOn = pragma;
    return `SELECT ${Number(this.#isOn)} AS legacy_alter_table WHERE ${pragma === "read"}`;
  }

  /** Runs a batch that is nested inside a request, with its own setting. */
  inside<T>(batch: () => T): T {
    const wasOn = this.#isOn;
    this.reset();
    return finishing(batch, () => this.#isOn = wasOn);
  }

  /** Runs a statement's first step, and returns whether it produced a row. */
  step({ engine, facts }: CompiledStatement): boolean {
    if (!this.#isOn || !facts.altersTable) return engine.step();
    const { connection } = this.#session;
    connection.setOption(EngineOption.legacyAlterTable, true);
    return finishing(() => engine.step(), () => connection.setOption(EngineOption.legacyAlterTable, false));
  }
}

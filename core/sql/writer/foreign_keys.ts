import { foreignKeysSwitch } from "../../base/foreign_keys_switch.ts";
import { EngineOption } from "../engine.ts";
import type { StatementFacts } from "../policy/statement_policy.ts";
import type { SqlSession } from "../sql_session.ts";
import type { ClientState } from "../values.ts";
import { ForeignKeyCheck } from "./foreign_key_check.ts";

/** A no-op statement. It replaces a client's `PRAGMA foreign_keys` after `obey` has applied the setting. */
const SETTLED_SWITCH = "PRAGMA foreign_keys = ON";

/**
 * Controls whether the writer's connection enforces foreign keys. While enforcement is off, a
 * `ForeignKeyCheck` detects new violations instead.
 */
export class ForeignKeys {
  readonly #session: SqlSession;
  #areOn = true;
  /**
   * The check for the current batch. The check starts when foreign keys are turned off. This is undefined if
   * the client opted out of the check.
   */
  #check: ForeignKeyCheck | undefined;

  constructor(session: SqlSession) {
    this.#session = session;
  }

  enforce(on: boolean): void {
    if (on !== this.#areOn) this.#session.connection.setOption(EngineOption.foreignKeys, on);
    this.#areOn = on;
  }

  /** Must be called inside the batch's transaction, before the first statement. */
  beginBatch(client: ClientState | undefined): void {
    this.#check = client?.checksForeignKeys === true ? new ForeignKeyCheck(this.#session) : undefined;
  }

  /**
   * Applies `PRAGMA foreign_keys` within a batch. SQLite itself ignores this PRAGMA inside a transaction. If
   * foreign keys stayed on while a tool rebuilt a table, cascading deletes would lose rows.
   * @returns the SQL to run in place of `sql`
   */
  obey(sql: string): string {
    const to = foreignKeysSwitch(sql);
    if (to === undefined) return sql;
    if (to === "off" && this.#areOn) this.#check ??= new ForeignKeyCheck(this.#session);
    this.enforce(to === "on");
    return SETTLED_SWITCH;
  }

  /**
   * Runs a batch that is nested inside a request. The batch starts with foreign keys on and gets its own
   * `ForeignKeyCheck`.
   */
  inside<T>(batch: () => T): T {
    const [areOn, check] = [this.#areOn, this.#check];
    this.enforce(true);
    try {
      return batch();
    } finally {
      this.enforce(areOn);
      this.#check = check;
    }
  }

  /**
   * Runs part of a transaction with foreign keys off.
   * @param work receives true if foreign keys were on before this call
   */
  without(work: (areOn: boolean) => void): void {
    const areOn = this.#areOn;
    this.enforce(false);
    try {
      work(areOn);
    } finally {
      this.enforce(areOn);
    }
  }

  /** See `ForeignKeyCheck.beforeChange`. */
  beforeChange({ changedTables, altersTable }: StatementFacts): void {
    this.#check?.beforeChange(changedTables, altersTable);
  }

  /**
   * Must be called after the batch's last statement.
   * @throws NodeError
   */
  endBatch(): void {
    this.#check?.finish();
  }
}

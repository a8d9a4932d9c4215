import {
  CHECK_ORPHANS,
  type ForeignKeyMode,
  foreignKeysSwitch,
  modeOf,
  modeStatement,
} from "../../sql_text/foreign_keys_switch.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import type { StatementFacts } from "../policy/statement_policy.ts";
import { rejected } from "../sql_errors.ts";
import { finishing, type SqlSession } from "../sql_session.ts";
import type { ClientState, SqlParameters } from "../values.ts";
import { ForeignKeyCheck } from "./foreign_key_check.ts";
import { type Expectation, NO_REBUILDS, Rebuilds, type RebuildState } from "../rebuilds/rebuilds.ts";

/** A no-op statement. It replaces a client's `PRAGMA foreign_keys` after `obey` has applied the setting. */
const SETTLED_SWITCH = "PRAGMA foreign_keys = ON";
const REBUILDS_SAVEPOINT = "walraft_rebuilds";
const MODES = (["on", "off", "guarded"] as const).map((mode) => ({ mode, sql: modeStatement(mode) }));

/**
 * Controls whether the writer's connection enforces foreign keys. While enforcement is off, a
 * `ForeignKeyCheck` detects new violations instead. While it is on, `Rebuilds` keeps the rows that refer to a rebuilt table.
 */
export class ForeignKeys {
  readonly #session: SqlSession;
  #areOn = true;
  #isGuarded = false;
  /** Whether the client of the current batch opted out of `#check`. */
  #isUnchecked = false;
  /**
   * The check for the current batch or interactive transaction. A batch's check starts when foreign keys are
   * turned off, unless the client opted out of it.
   */
  #check: ForeignKeyCheck | undefined;
  /** Undefined until the transaction runs a statement that `Rebuilds.concerns`. */
  #rebuilds: Rebuilds | undefined;
  /** The tables that the transaction wrote to before `#rebuilds` existed. */
  readonly #written = new Set<string>();
  /** Whether the next statement is a DROP TABLE that must run with foreign keys off. */
  #skipsActions = false;

  constructor(session: SqlSession) {
    this.#session = session;
  }

  /** Whether `afterStatement` can fail a statement that has already changed rows. */
  get isGuarded(): boolean {
    return this.#isGuarded;
  }

  get rebuildState(): RebuildState {
    return this.#rebuilds?.state ?? NO_REBUILDS;
  }

  get #expectation(): Expectation {
    return !this.#areOn ? "off" : this.#isGuarded ? "guarded" : "on";
  }

  /** Sets the mode for a client's request or transaction. */
  load(client: ClientState | undefined): void {
    this.#check = this.#rebuilds = undefined;
    if (this.#written.size > 0) this.#written.clear();
    this.#setMode(modeOf(client));
  }

  /**
   * Applies a `modeStatement` or `CHECK_ORPHANS` in an interactive transaction.
   * @returns the SQL to run in place of `sql`
   */
  obeyMode(sql: string): string {
    if (sql === CHECK_ORPHANS) {
      if (this.#check !== undefined) this.finishRebuilds();
      (this.#check ??= new ForeignKeyCheck(this.#session)).finish();
      return SETTLED_SWITCH;
    }
    const found = MODES.find((each) => each.sql === sql);
    if (found === undefined) return sql;
    this.#setMode(found.mode);
    return SETTLED_SWITCH;
  }

  #setMode(mode: ForeignKeyMode): void {
    this.enforce(mode !== "off");
    this.#isGuarded = mode === "guarded";
    // The facts of a statement that was compiled with foreign keys off do not list its actions.
    if (this.#isGuarded) this.#session.forgetStatements();
  }

  /**
   * Must be called before each statement. It may run the actions of an earlier DROP TABLE.
   * @throws NodeError, SqliteError
   */
  beforeStatement(compiled: CompiledStatement): void {
    if (this.#rebuilds === undefined && Rebuilds.concerns(compiled)) {
      this.#rebuilds = new Rebuilds(this.#session, this.#written, (work) => this.#withActions(work));
    }
    this.#skipsActions = this.#rebuilds?.beforeStatement(compiled, this.#expectation) ?? false;
  }

  /**
   * Runs a statement's first step, which makes all of its changes.
   * @returns whether it produced a row
   * @throws NodeError, SqliteError
   */
  step(compiled: CompiledStatement, parameters: SqlParameters, step: () => boolean): boolean {
    const rebuilds = this.#rebuilds;
    if (!this.#areOn || compiled.isReadOnly || rebuilds === undefined) return step();
    if (!this.#skipsActions) return rebuilds.repeatedRows.step(compiled, parameters, step);
    this.enforce(false);
    return finishing(step, () => this.enforce(true));
  }

  /**
   * Must be called after each statement that succeeded.
   * @param totalBefore the connection's total change count before the statement
   * @throws NodeError
   */
  afterStatement(compiled: CompiledStatement, totalBefore: number | bigint): void {
    if (this.#isGuarded) this.#checkActions(compiled.facts, totalBefore);
    if (this.#rebuilds !== undefined) this.#rebuilds.afterStatement(compiled, this.#expectation);
    else for (const table of compiled.facts.changedTables) this.#written.add(table);
  }

  /**
   * Must be called if an error has undone statements that succeeded, and the transaction continues.
   * @param state the value of `rebuildState` before those statements
   */
  noteFailure(state: RebuildState): void {
    this.#rebuilds?.noteFailure(state);
  }

  /**
   * Must be called before a commit. It changes nothing if it fails, so the transaction can continue.
   * @throws NodeError, SqliteError
   */
  finishRebuilds(): void {
    const rebuilds = this.#rebuilds;
    if (rebuilds?.isPending === true) this.#withActions(() => rebuilds.finish());
  }

  /** Runs the actions of an earlier DROP TABLE. They leave no trace if they fail, and never change `changes()`. */
  #withActions(work: () => void): void {
    const [session, areOn, state] = [this.#session, this.#areOn, this.rebuildState];
    const { connection } = session;
    const changes = connection.clientChanges();
    this.enforce(true);
    session.internal(`SAVEPOINT ${REBUILDS_SAVEPOINT}`);
    let isDone = false;
    finishing(() => {
      work();
      isDone = true;
    }, () => {
      this.enforce(areOn);
      if (connection.failure !== undefined || connection.isAutocommit()) return;
      if (!isDone) session.internal(`ROLLBACK TO ${REBUILDS_SAVEPOINT}`);
      if (!isDone) this.#rebuilds?.restore(state);
      session.internal(`RELEASE ${REBUILDS_SAVEPOINT}`);
      connection.setChanges(changes);
    });
  }

  /** Rejects a finished statement that has foreign key actions and changed more than its own rows. */
  #checkActions({ writes }: StatementFacts, totalBefore: number | bigint): void {
    const { connection } = this.#session;
    if (Number(connection.totalChanges()) - Number(totalBefore) <= Number(connection.changes())) return;
    const [own, ...others] = writes.filter(({ trigger }) => trigger === "");
    // An UPDATE or an upsert lists its own table repeatedly, so only the schema shows whether that is an action.
    const action = others.find(({ table }) => table !== own!.table) ??
      (others.length > 0 && this.#referencesItself(own!.table) ? own : undefined);
    if (action === undefined) return;
    throw rejected(
      `a foreign key action would change rows of ${action.table}, because PRAGMA foreign_keys = OFF ran inside ` +
        "this transaction or on another connection; run it before BEGIN on the same connection (in Go, a sql.Conn) " +
        "without an HTTP proxy, or run PRAGMA foreign_keys = ON to allow the change",
    );
  }

  #referencesItself(table: string): boolean {
    const sql = `SELECT 1 FROM pragma_foreign_key_list(?1, 'main') WHERE "table" = ?1 COLLATE NOCASE`;
    return this.#session.examine(sql, [table], () => true).length > 0;
  }

  enforce(on: boolean): void {
    if (on !== this.#areOn) this.#session.setForeignKeys(on);
    this.#areOn = on;
  }

  /** Must be called inside the batch's transaction, before the first statement. */
  beginBatch(client: ClientState | undefined): void {
    this.#isUnchecked = client?.checksForeignKeys === false;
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
    if (to === "off" && this.#areOn && !this.#isUnchecked) this.#check ??= new ForeignKeyCheck(this.#session);
    this.enforce(to === "on");
    return SETTLED_SWITCH;
  }

  /**
   * Runs a batch that is nested inside a request. The batch starts with foreign keys on and gets its own
   * `ForeignKeyCheck`.
   */
  inside<T>(batch: () => T): T {
    const [areOn, check, isUnchecked] = [this.#areOn, this.#check, this.#isUnchecked];
    this.enforce(true);
    try {
      return batch();
    } finally {
      this.enforce(areOn);
      this.#check = check;
      this.#isUnchecked = isUnchecked;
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
    this.finishRebuilds();
    this.#check?.finish();
  }
}

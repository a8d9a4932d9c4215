import { AS_ROWS, toRows } from "../../../../core/base/settings.ts";
import { foldCase } from "../../../../core/sql_text/sql_tokens.ts";
import { inMain, type TemporaryNames } from "../../../../core/sql_text/temporary_names.ts";
import type { EncodedFields, SqlParameters } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";
import { type ClientStatement, only } from "../sql/client_statement.ts";
import { quoteName } from "../../../../core/sql_text/quote_name.ts";
import { KnownTables } from "../tables/known_tables.ts";
import type { ClientTransactions, ClientTransactionsDeps } from "./client_transactions.ts";
import { readingThrough } from "./session_schema.ts";

type Node = ClientTransactionsDeps["node"];

const NAMES =
  "SELECT type, name FROM pragma_table_list WHERE schema = 'temp' AND type <> 'shadow' AND name NOT GLOB 'sqlite_*'";
const MAY_CHANGE_TABLES = /^(?:CREATE|DROP|ALTER|RENAME|ROLLBACK)$/;

/**
 * Tracks a client's temporary tables. Only their transaction can see them, so that transaction reads table
 * definitions through its session, and caches them separately from other connections.
 */
export class TemporaryTables {
  readonly #node: Node;
  readonly #shared: KnownTables;
  readonly #transactions: ClientTransactions;
  #own:
    | { readonly node: Node; readonly tables: KnownTables }
    | undefined;

  constructor(node: Node, transactions: ClientTransactions) {
    this.#node = node;
    this.#shared = new KnownTables(node);
    this.#transactions = transactions;
  }

  get isInUse(): boolean {
    const { temporaryNames, session } = this.#transactions;
    return this.#own !== undefined || temporaryNames.size > 1 || session.temporary.hasDiscarded;
  }

  /** The node from which to read the schema. */
  get node(): Node {
    this.#forgetIfEnded();
    return this.#own?.node ?? this.#node;
  }

  get knownTables(): KnownTables {
    this.#forgetIfEnded();
    return this.#own?.tables ?? this.#shared;
  }

  /** Whether MySQL would have such a temporary table, even if walraft has discarded it. */
  readonly has = (database: string, table: string): boolean =>
    this.#transactions.temporaryNames.get(database)?.has(foldCase(table)) === true;

  isDiscarded(database: string, table: string): boolean {
    return this.#transactions.temporaryNames.get(database)?.isDiscarded(foldCase(table)) === true;
  }

  /** Runs a statement that creates a temporary table, or any statement while `isInUse`. */
  async run<T>(statement: ClientStatement, work: (statement: ClientStatement) => Promise<T>): Promise<T> {
    const names = this.#transactions.temporaryNames.get(statement.database ?? this.#transactions.database);
    if (names?.hasDiscarded) statement = avoidingDiscarded(statement, names);
    this.#requireScope(statement);
    const result = await work(statement).finally(() => this.#forgetIfEnded());
    if (this.#isOpen && MAY_CHANGE_TABLES.test(statement.command)) await this.#load(statement.command);
    names?.keepAcrossRollback();
    return result;
  }

  /** Rejects a schema change whose implicit commit would delete the temporary tables. MySQL keeps them. */
  requireNoneAtCommit(command: string): void {
    const { temporary, script } = this.#transactions.session;
    const name = temporary.liveTable;
    if (name === undefined || script.keepsObjects) return;
    throw rejection(
      `${command} would commit the transaction and so drop the temporary table ${name}; ` +
        "drop that table or COMMIT first, or send all statements as one multi-statement query",
    );
  }

  #forgetIfEnded(): void {
    if (this.#own === undefined || this.#isOpen) return;
    this.#own = undefined;
    // A script may also have changed permanent tables.
    this.#shared.forget();
  }

  get #isOpen(): boolean {
    const { holdsLock, script } = this.#transactions.session;
    return holdsLock || script.isHeld;
  }

  #requireScope({ isTemporary, command, action, locking, database: named }: ClientStatement): void {
    const { session: { script }, database, commitsEachStatement } = this.#transactions;
    const changesSession = action.kind === "use"
      ? action.database !== database
      : locking !== undefined && locking.kind !== "rows";
    if (changesSession && script.keepsObjects) {
      throw rejection(`Cannot run ${command} in a script that has temporary tables; drop them first`);
    }
    if (!isTemporary) return;
    if (named !== undefined && named !== database) {
      throw rejection(`A temporary table must be in the current database; run USE ${named} first`);
    }
    if (!commitsEachStatement || script.isRunning) return;
    throw rejection(
      "A temporary table lasts only until its transaction ends; create and use it between " +
        "START TRANSACTION and COMMIT, or in one multi-statement query",
    );
  }

  async #load(command: string): Promise<void> {
    if (command === "ROLLBACK" || command === "DROP") await this.#dropRestored();
    const node = readingThrough(this.#node, this.#transactions.database, this.#transactions.session);
    const isLive = (database: string, table: string): boolean =>
      this.has(database, table) && !this.isDiscarded(database, table);
    this.#own = { node, tables: new KnownTables(node, isLive) };
  }

  /** SQLite's rollback restores dropped tables, which would hide permanent ones. MySQL's does not. */
  async #dropRestored(): Promise<void> {
    for (const [type, name] of toRows<[string, string]>((await this.#query(NAMES, [])).bytes)) {
      if (this.has(this.#transactions.database, name)) continue;
      await this.#query(`DROP ${type === "view" ? "VIEW" : "TABLE"} temp.${quoteName(name)}`, []);
    }
  }

  async #query(sql: string, parameters: SqlParameters): Promise<EncodedFields> {
    return (await this.#transactions.session.run(only(sql), parameters, undefined, AS_ROWS))!;
  }
}

/** Returns the statement to run while there are discarded tables. Throws before any lock or implicit commit. */
function avoidingDiscarded(statement: ClientStatement, names: TemporaryNames): ClientStatement {
  const { text, more, alterations, isTemporary } = statement;
  for (const sql of [text, ...alterations.map(({ table = "" }) => `ALTER TABLE ${quoteName(table)}`)]) {
    const verdict = names.check(sql);
    if (verdict.kind === "fail") {
      throw new MysqlFailure(1146, "42S02", `Cannot run the statement: ${verdict.message}`);
    }
  }
  const parts = [statement, ...more];
  if (statement.command === "DROP" && parts.every((part) => names.check(part.text).kind === "drop")) {
    // Without autocommit, running the statement would take the write lock and keep it.
    parts.forEach((part) => names.note(part.text));
    return { ...statement, isTemporary: false, action: { kind: "nothing" } };
  }
  if (isTemporary || statement.command !== "CREATE") return statement;
  // A new permanent table can have a discarded table's name. Its indexes and triggers then need a schema.
  return { ...statement, more: more.map((part) => ({ ...part, text: inMain(part.text) })) };
}

function rejection(message: string): MysqlFailure {
  return new MysqlFailure(1235, "42000", message);
}

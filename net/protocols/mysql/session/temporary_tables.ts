import { replacing } from "../../../../core/base/replacing.ts";
import { AS_ROWS, toRows } from "../../../../core/base/settings.ts";
import { foldCase } from "../../../../core/sql_text/sql_tokens.ts";
import type { EncodedFields, SqlParameters } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";
import { type ClientStatement, only } from "../sql/client_statement.ts";
import { KnownTables } from "../tables/known_tables.ts";
import type { ClientTransactions, ClientTransactionsDeps } from "./client_transactions.ts";

type Node = ClientTransactionsDeps["node"];

const NAMES =
  "SELECT lower(name) FROM sqlite_temp_schema WHERE type IN ('table', 'view') AND name NOT GLOB 'sqlite_*'";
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
    | { readonly node: Node; readonly tables: KnownTables; readonly names: ReadonlySet<string> }
    | undefined;

  constructor(node: Node, transactions: ClientTransactions) {
    this.#node = node;
    this.#shared = new KnownTables(node);
    this.#transactions = transactions;
  }

  get isInUse(): boolean {
    return this.#own !== undefined;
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

  readonly has = (database: string, table: string): boolean =>
    this.#own?.names.has(foldCase(table)) === true && database === this.#transactions.database;

  /** Runs a statement that creates the first temporary table, or any later statement of that transaction. */
  async run<T>(statement: ClientStatement, work: () => Promise<T>): Promise<T> {
    this.#requireScope(statement);
    const result = await work().finally(() => this.#forgetIfEnded());
    if (this.#isOpen && MAY_CHANGE_TABLES.test(statement.command)) await this.#load();
    return result;
  }

  /** Rejects a schema change whose implicit commit would delete the temporary tables. MySQL keeps them. */
  requireNoneAtCommit(command: string): void {
    const [name] = this.#own?.names ?? [];
    if (name === undefined || this.#transactions.session.script.keepsObjects) return;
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

  async #load(): Promise<void> {
    const names = new Set(toRows<[string]>((await this.#query(NAMES, [])).bytes).flat());
    const node = replacing(this.#node, {
      query: async (request) =>
        request.database === this.#transactions.database
          ? { fields: await this.#query(request.sql, request.parameters), index: 0, ageMs: 0 }
          : await this.#node.query(request),
    });
    this.#own = { node, names, tables: new KnownTables(node, this.has) };
  }

  async #query(sql: string, parameters: SqlParameters): Promise<EncodedFields> {
    const { session } = this.#transactions;
    const { format } = session;
    session.format = AS_ROWS.format;
    try {
      return (await session.run(only(sql), parameters))!;
    } finally {
      session.format = format;
    }
  }
}

function rejection(message: string): MysqlFailure {
  return new MysqlFailure(1235, "42000", message);
}

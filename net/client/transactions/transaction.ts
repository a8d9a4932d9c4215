import { callText } from "../../../core/sql_text/call_statement.ts";
import { foreignKeysSwitch } from "../../../core/sql_text/foreign_keys_switch.ts";
import { isTransactionControl, toStatement } from "../values/call_arguments.ts";
import type {
  ParametersLike,
  RowAs,
  RowTypes,
  Statements,
  TextWith,
  WithFormat,
} from "../values/inferred_types.ts";
import { checkOptions } from "../values/method_options.ts";
import { type JobAdder, transactionJobs } from "../jobs/jobs.ts";
import { toHranaStatement, toStatementResult } from "./hrana_values.ts";
import { moduleCalls, type PrintOptions, type UnknownModule } from "../module_calls.ts";
import type { ModuleCalls } from "../procedures/procedure_types.ts";
import type {
  SqlParameters,
  SqlRow,
  SqlStatement,
  StatementResult,
  WriteOptions,
} from "../values/row_types.ts";
import type { TransactionStream } from "./transaction_stream.ts";
import { invalidArgument } from "../walraft_error.ts";

export type TransactionCallOptions = Pick<WriteOptions, "rows" | "integers">;

/** An open transaction. Its calls run in order and see its uncommitted changes. */
export class Transaction {
  readonly #stream: Pick<TransactionStream, "run">;
  #last: Promise<unknown> = Promise.resolve();
  #isOver = false;
  /** Adds jobs with `tx.jobs.add(…)`. They are enqueued only if the transaction commits. */
  readonly jobs: JobAdder = transactionJobs((sql, values) => this.run(sql, values));

  /** Do not call this directly. Use `Database.transaction`. */
  constructor(stream: Pick<TransactionStream, "run">) {
    this.#stream = stream;
  }

  /** Runs one read or write statement. If it fails, it has no effect and the transaction can continue. */
  async run<Row extends object = SqlRow, const Given = never, Format extends string = string>(
    text: TextWith<Row, Given>,
    params?: ParametersLike<Given, Row>,
    options: WithFormat<TransactionCallOptions, Format> = {},
  ): Promise<StatementResult<RowAs<Format, Row>>> {
    checkOptions("tx.run", options);
    const [result] = await this.#run<RowAs<Format, Row>>(
      [toStatement(text, params as SqlParameters)],
      options,
    );
    return result!;
  }

  /** An alias for `run`, so that the same code works with a database or a transaction. */
  query<Row extends object = SqlRow, const Given = never, Format extends string = string>(
    text: TextWith<Row, Given>,
    params?: ParametersLike<Given, Row>,
    options?: WithFormat<TransactionCallOptions, Format>,
  ): Promise<StatementResult<RowAs<Format, Row>>> {
    return this.run<Row, Given, Format>(text, params, options);
  }

  /** An alias for `run`. */
  execute<Row extends object = SqlRow, const Given = never, Format extends string = string>(
    text: TextWith<Row, Given>,
    params?: ParametersLike<Given, Row>,
    options?: WithFormat<TransactionCallOptions, Format>,
  ): Promise<StatementResult<RowAs<Format, Row>>> {
    return this.run<Row, Given, Format>(text, params, options);
  }

  /** Returns the first row of a query, or undefined. The whole result is fetched, so add LIMIT 1. */
  async first<Row extends object = SqlRow, const Given = never, _Format extends string = string>(
    text: TextWith<Row, Given>,
    params?: ParametersLike<Given, Row>,
  ): Promise<Row | undefined> {
    return (await this.run<Row, Given>(text, params)).rows[0];
  }

  /**
   * Returns a module's procedures as methods that run in this transaction. A call's changes are undone if it
   * throws or the transaction rolls back.
   */
  module<Deployed = UnknownModule>(name: string, options: PrintOptions = {}): ModuleCalls<Deployed> {
    checkOptions("tx.module", options);
    return moduleCalls(async (procedure, input) => {
      const row = await this.first<{ result: string; printed: string | null }>(
        callText(name, procedure),
        [input],
      );
      return { result: JSON.parse(row!.result), printed: row!.printed };
    }, options);
  }

  /** Runs several statements atomically in one request. If one fails, the error identifies it. */
  batch<
    Row extends object = SqlRow,
    const List extends Statements = Statements,
    Format extends string = string,
  >(
    statements: List,
    options?: WithFormat<TransactionCallOptions, Format>,
  ): Promise<RowTypes<List, Row, Format> & { readonly results: StatementResult<RowAs<Format, Row>>[] }>;
  async batch<Row extends object = SqlRow>(
    statements: readonly (string | SqlStatement)[],
    options: TransactionCallOptions = {},
  ): Promise<{ readonly results: StatementResult<Row>[] }> {
    checkOptions("tx.batch", options);
    const list = statements.map((each) => typeof each === "string" ? { sql: each } : each);
    return { results: list.length === 0 ? [] : await this.#run<Row>(list, options) };
  }

  async #run<Row extends object>(
    statements: readonly SqlStatement[],
    options: TransactionCallOptions,
  ): Promise<StatementResult<Row>[]> {
    if (this.#isOver) {
      throw invalidArgument(
        "Cannot use the transaction: it has ended; await every call before it commits or its function returns",
      );
    }
    const encoded = statements.map((statement, i) => {
      // This PRAGMA cannot turn foreign keys off inside a transaction.
      if (foreignKeysSwitch(statement.sql) === "off") {
        throw invalidArgument(
          "Cannot switch foreign keys off in a transaction: a table rebuild does not need that; otherwise, send this PRAGMA and the " +
            "other statements as one batch or as a migration",
        );
      }
      if (!isTransactionControl(statement.sql)) {
        return toHranaStatement(statement, statements.length > 1 ? `statements[${i}].params` : "params");
      }
      const text = statement.sql.trim().slice(0, 100);
      throw invalidArgument(
        `Cannot run ${text} in a transaction: it commits when its function resolves and rolls back when the function throws; after begin(), call commit() or rollback()`,
      );
    });
    const results = this.#last.then(() => this.#stream.run(encoded));
    this.#last = results.catch(() => {});
    return (await results).map((result) => toStatementResult<Row>(result, options));
  }

  /** Makes any further calls fail, and resolves when the calls in flight have finished. */
  async end(): Promise<void> {
    this.#isOver = true;
    await this.#last;
  }
}

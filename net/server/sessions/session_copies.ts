import { andThen, catching, type MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import { copiedBy, CopiedTables } from "../../../core/sql/rebuilds/evidence/copied_tables.ts";
import { FilledTables } from "../../../core/sql/rebuilds/evidence/filled_tables.ts";
import type { StatementText } from "../../../core/sql_text/statements.ts";
import { tableUsesOf } from "../../../core/sql_text/table_uses.ts";

/** Bounds the memory of a connection that only ever changes the schema. A rebuild takes four steps. */
const STEPS_MAX = 1_000;
const MAY_FILL = /^(?:INSERT|REPLACE|WITH|CREATE|DROP|ALTER)$/;

/**
 * Tells the writer about a rebuild that a session runs outside a transaction, so that it fails instead of deleting
 * child rows. A script is one request, or lasts from a CREATE until a write that uses none of its tables.
 */
export class SessionCopies {
  /** Until `beginRequest` is first called, each statement counts as a separate request. */
  #hasRequests = false;
  #copies: CopiedTables | undefined;
  #continuesScript = false;
  /** Unlike a script, this lasts as long as the session. */
  readonly filled: FilledTables | undefined;

  constructor(reportsFilled: boolean) {
    this.filled = reportsFilled ? new FilledTables() : undefined;
  }

  beginRequest(): void {
    this.#hasRequests = true;
    this.#endScript();
  }

  /** Calls `run` with the statement to send. Queries need not pass through this method. */
  run<Result>(
    statement: StatementText,
    run: (marked: StatementText) => MaybePromise<Result>,
  ): MaybePromise<Result> {
    const { filled } = this;
    const { keyword, text } = statement;
    if (filled === undefined || !MAY_FILL.test(keyword)) return this.#runInScript(statement, run);
    const { options } = filled.mark({ sql: text, options: statement.options }, keyword);
    const marked = options === statement.options ? statement : { ...statement, options };
    return andThen(this.#runInScript(marked, run), (result) => {
      filled.note(text, keyword);
      return result;
    });
  }

  #runInScript<Result>(
    statement: StatementText,
    run: (marked: StatementText) => MaybePromise<Result>,
  ): MaybePromise<Result> {
    const { kind, keyword, text } = statement;
    if (!this.#hasRequests) this.#endScript();
    if (keyword === "CREATE" || copiedBy(text, keyword).length > 0) this.#copies ??= new CopiedTables();
    const copies = this.#copies;
    if (copies === undefined) return run(statement);
    const rethrow = (error: unknown): never => {
      copies.noteFailure();
      throw error;
    };
    const { options } = copies.mark({ sql: text, options: statement.options });
    return andThen(catching(() => run({ ...statement, options }), rethrow), (result) => {
      const isStep = copies.note(text, keyword);
      if (keyword === "CREATE") this.#continuesScript = true;
      else if (kind === "write" && !isStep && keyword !== "PRAGMA") {
        this.#continuesScript &&= tableUsesOf(text).some(({ name }) => copies.involves(name));
      }
      return result;
    });
  }

  #endScript(): void {
    this.#continuesScript &&= this.#copies!.stepCount <= STEPS_MAX;
    if (!this.#continuesScript) this.#copies = undefined;
  }
}

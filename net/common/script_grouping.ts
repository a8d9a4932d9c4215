import type { StatementText } from "../../core/sql_text/statements.ts";
import { TemporaryNames } from "../../core/sql_text/temporary_names.ts";

/**
 * Adds and removes BEGIN and COMMIT in a script, so that each temporary object is used within one transaction.
 * The shell and the console send each transaction as a batch.
 */
export class ScriptGrouping<Statement extends StatementText> {
  #names = new TemporaryNames();
  /** Whether the script has begun a transaction and not yet ended it. */
  #isExplicit = false;
  /** The latest statement, if a transaction is being kept open for temporary objects. */
  #held: Statement | undefined;

  /** Yields the statements to run in place of `statement`. Throws at a ROLLBACK that has undone too much. */
  *push(statement: Statement): Generator<Statement> {
    const { kind, keyword, text } = statement;
    const wasHeld = this.#held !== undefined;
    if (keyword === "BEGIN") {
      if (!wasHeld || this.#isExplicit) yield statement;
      this.#isExplicit = true;
    } else if (kind === "rollback") {
      this.#reset();
      yield statement;
      if (!wasHeld) return;
      throw new Error(
        "ROLLBACK also discarded the earlier statements that use temporary objects; drop those objects before BEGIN",
      );
    } else if (kind === "commit") {
      this.#isExplicit = false;
      this.#held = this.#names.isEmpty ? undefined : statement;
      if (this.#held === undefined) yield statement;
    } else {
      this.#names.note(text);
      if (this.#isExplicit || (!wasHeld && this.#names.isEmpty)) return yield statement;
      if (!wasHeld) yield { ...statement, text: "BEGIN", keyword: "BEGIN", kind: "begin" };
      yield this.#held = statement;
      if (this.#names.isEmpty) yield* this.finish();
    }
  }

  /** Yields the statements to run at the end of the script. */
  *finish(): Generator<Statement> {
    const last = this.#isExplicit ? undefined : this.#held;
    this.#reset();
    if (last !== undefined) yield { ...last, text: "COMMIT", keyword: "COMMIT", kind: "commit" };
  }

  #reset(): void {
    this.#names = new TemporaryNames();
    this.#isExplicit = false;
    this.#held = undefined;
  }
}

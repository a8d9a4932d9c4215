import type { Control } from "../../../core/sql_text/control.ts";
import { invalidArgument } from "../walraft_error.ts";

export function opens(control: Control): boolean {
  return control.kind === "savepoint" ? control.action === "open" : control.kind.startsWith("begin");
}

/** A script's open transaction and savepoints, nested as in SQLite. Each level has a value of the caller's. */
export class TransactionLevels<Value> {
  /** Outermost first. A level that BEGIN opened has no name. */
  readonly #names: (string | undefined)[] = [];
  readonly #values: Value[] = [];

  get values(): readonly Value[] {
    return this.#values;
  }

  get isOpen(): boolean {
    return this.#values.length > 0;
  }

  get startsWithSavepoint(): boolean {
    return this.#names[0] !== undefined;
  }

  /** Whether the statement is a COMMIT, or releases the savepoint that began the transaction. */
  commits(control: Control): boolean {
    if (control.kind !== "savepoint") return control.kind === "commit";
    return control.action === "release" && this.#names.lastIndexOf(control.name) === 0;
  }

  /** Returns the reason why SQLite would reject the statement, if any. */
  problemWith(control: Control): string | undefined {
    if (control.kind === "savepoint") {
      if (control.action === "open" || this.#names.includes(control.name)) return undefined;
      return `Cannot ${control.action.toUpperCase()}: no such savepoint: ${control.name}`;
    }
    if (opens(control) !== this.isOpen) return undefined;
    return this.isOpen
      ? "Cannot BEGIN within a transaction: COMMIT or ROLLBACK first"
      : `Cannot ${control.kind.toUpperCase()}: no transaction is open`;
  }

  /**
   * Follows a statement, or throws if SQLite would reject it.
   * @param open returns the value for a new level
   * @returns the levels that end, outermost first, and the level to whose start the statement rolls back
   */
  apply(control: Control, open: () => Value): { ended: Value[]; undone?: Value | undefined } {
    const problem = this.problemWith(control);
    if (problem !== undefined) throw invalidArgument(problem);
    const { name, action } = control.kind === "savepoint"
      ? control
      : { name: undefined, action: control.kind };
    if (opens(control)) {
      this.#values.push(open());
      this.#names.push(name);
      return { ended: [] };
    }
    const at = name === undefined ? 0 : this.#names.lastIndexOf(name);
    const undone = action === "rollback" ? this.#values[at] : undefined;
    this.#names.length = action === "rollback" && name !== undefined ? at + 1 : at;
    return { ended: this.#values.splice(this.#names.length), undone };
  }
}

import { copyOf } from "../../../core/sql_text/copy_sources.ts";
import { droppedTableOf } from "../../../core/sql_text/temporary_names.ts";
import type { ScriptStatement } from "./script_statement.ts";

/** The maximum number of statements after the last copy or drop, which keeps the batches of other scripts small. */
const STEPS_MAX = 100;

/**
 * Finds the statements that may belong to a table rebuild, which a node accepts only in one transaction. It starts with
 * a copy or a drop, and ends with the first plain INSERT after a drop.
 */
export class RebuildSpan {
  #stepsLeft = 0;
  #hasDropped = false;

  get isOpen(): boolean {
    return this.#stepsLeft > 0;
  }

  /** Returns the statement's place in a possible rebuild, if it has one. */
  note({ text, keyword }: ScriptStatement, foreignKeys: "on" | "off"): "first" | "later" | undefined {
    const wasOpen = this.isOpen;
    const drops = keyword === "DROP" && droppedTableOf(text) !== undefined;
    if (foreignKeys === "on" && (drops || copyOf(text) !== undefined)) {
      this.#stepsLeft = STEPS_MAX;
      this.#hasDropped = drops;
      return wasOpen ? "later" : "first";
    }
    if (!wasOpen) return undefined;
    const hasEnded = this.#hasDropped && keyword === "INSERT";
    this.#stepsLeft = hasEnded ? 0 : this.#stepsLeft - 1;
    return hasEnded ? undefined : "later";
  }
}

import { defersAfter, foreignKeysSwitch } from "../../../core/sql_text/foreign_keys_switch.ts";
import { legacyAlterPragma } from "../../../core/sql_text/legacy_alter_table.ts";
import { parsePragma } from "../../../core/sql_text/pragma.ts";
import { timeoutPragma } from "../../../core/sql_text/statement_timeout.ts";
import { LONGEST_MS } from "../calls/long_call.ts";
import type { ScriptStatement } from "./script_statement.ts";

/** The connection settings of a script. A node forgets them after each request, so the runner repeats them. */
export class ScriptSettings {
  /** Unlike in SQLite, foreign keys can be turned off inside a transaction, so that no cascade deletes rows. */
  foreignKeys: "on" | "off" = "on";
  /** Whether the next transaction defers foreign keys. */
  defersNext = false;
  /** Undefined for the command's default. */
  timeoutMs: number | undefined;
  /** The last setting outside a transaction, which is the one that SQLite would use. */
  #outerForeignKeys: "on" | "off" = "on";
  /** Undefined until it is first turned on. */
  #legacyAlterTable: boolean | undefined;

  /** Acts like a `PRAGMA foreign_keys` before the script's first statement. */
  startWithForeignKeys(setting: "on" | "off"): void {
    this.foreignKeys = this.#outerForeignKeys = setting;
  }

  /** Follows every statement. Returns a status message if the statement only changes a setting. */
  apply(statement: ScriptStatement, isInTransaction: boolean): string | undefined {
    this.defersNext = !isInTransaction && defersAfter(statement, this.defersNext);
    if (statement.keyword !== "PRAGMA") return undefined;
    const foreignKeys = foreignKeysSwitch(statement.text);
    if (foreignKeys !== undefined) {
      if (!isInTransaction) this.#outerForeignKeys = foreignKeys;
      this.foreignKeys = foreignKeys === "on" ? this.#outerForeignKeys : "off";
      if (this.foreignKeys !== foreignKeys) {
        return "Foreign keys stay off; turn them on after the transaction.";
      }
      return `Foreign keys are ${foreignKeys} from now on.`;
    }
    const ms = timeoutPragma(statement.text)?.ms;
    if (ms !== undefined) {
      this.timeoutMs = Math.min(ms || Infinity, LONGEST_MS);
      return `Statements time out after ${this.timeoutMs} ms.`;
    }
    const isOn = legacyAlterPragma(statement.text);
    if (typeof isOn !== "boolean") return undefined;
    if (isOn || this.#legacyAlterTable) this.#legacyAlterTable = isOn;
    return `legacy_alter_table is ${isOn ? "on" : "off"} from now on.`;
  }

  /** Returns a setting that the statement reads, unless a node would report the right value. */
  read({ text }: ScriptStatement): { readonly name: string; readonly value: number } | undefined {
    const { name, value } = parsePragma(text) ?? {};
    if (value !== undefined) return undefined;
    if (name === "statement_timeout") return { name, value: this.timeoutMs ?? 0 };
    if (name === "foreign_keys" && this.foreignKeys === "off") return { name, value: 0 };
    return name === "legacy_alter_table" ? { name, value: this.#legacyAlterTable ? 1 : 0 } : undefined;
  }

  /** Returns the statements that must precede `statement` in the same transaction. */
  before({ keyword }: ScriptStatement): readonly string[] {
    if (keyword !== "ALTER" || this.#legacyAlterTable === undefined) return [];
    return [`PRAGMA legacy_alter_table = ${this.#legacyAlterTable ? "ON" : "OFF"}`];
  }
}

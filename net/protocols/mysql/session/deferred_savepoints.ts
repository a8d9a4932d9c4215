import { parseControl } from "../../../../core/sql_text/control.ts";
import { MysqlFailure } from "../failure.ts";
import { inBackticks } from "../sql/literals.ts";

/** These limits bound a connection's memory use. If either is exceeded, the savepoints are created in SQLite. */
const SAVEPOINTS_MAX = 100;
const TEXT_LENGTH_MAX = 256;

/**
 * The savepoints of a transaction that has not written yet. SQLite needs the write lock to create a
 * savepoint, so creation is deferred until just before the first write. Otherwise, `mysqldump
 * --single-transaction` would block writers.
 */
export class DeferredSavepoints {
  readonly #names: string[] = [];

  /**
   * Runs SAVEPOINT, RELEASE SAVEPOINT or ROLLBACK TO.
   * @returns false if SQLite must run the statement instead
   */
  run(text: string): boolean {
    if (text.length > TEXT_LENGTH_MAX || this.#names.length >= SAVEPOINTS_MAX) return false;
    const control = parseControl(text);
    if (control?.kind !== "savepoint") return false;
    const { action, name } = control;
    if (action === "open") {
      this.#names.push(name);
      return true;
    }
    const at = this.#names.findLastIndex((each) => each.toLowerCase() === name.toLowerCase());
    if (at < 0) throw new MysqlFailure(1305, "42000", `SAVEPOINT ${name} does not exist`);
    this.#names.length = action === "rollback" ? at + 1 : at;
    return true;
  }

  /** Creates the savepoints in SQLite. If a statement fails, a later call continues with that savepoint. */
  async create(run: (sql: string) => Promise<unknown>): Promise<void> {
    while (this.#names.length > 0) {
      await run(`SAVEPOINT ${inBackticks(this.#names[0]!)}`);
      this.#names.shift();
    }
  }
}

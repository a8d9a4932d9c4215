import { PreparedStatement } from "../sql/prepared_statement.ts";
import type { ServerFacts } from "../sql/sql_writer.ts";
import type { ReusedStatement } from "./literal_statements.ts";

const CONTROL = /^(?:BEGIN|START TRANSACTION|COMMIT|ROLLBACK)$/i;

/** Runs the plain forms of BEGIN, COMMIT and ROLLBACK as prepared statements, because every transaction has two. */
export class ControlStatements {
  readonly #facts: ServerFacts;
  readonly #kept = new Map<string, PreparedStatement>();
  /** The database to which the kept statements are bound. */
  #database: string | undefined;

  constructor(facts: ServerFacts) {
    this.#facts = facts;
  }

  /**
   * @returns undefined for any other text
   * @throws MysqlFailure
   */
  translate(text: string): ReusedStatement | undefined {
    if (!CONTROL.test(text)) return undefined;
    if (this.#database !== this.#facts.database) this.#kept.clear();
    this.#database = this.#facts.database;
    const key = text.toUpperCase();
    let prepared = this.#kept.get(key);
    if (prepared === undefined) this.#kept.set(key, prepared = new PreparedStatement(key, this.#facts));
    return { plan: prepared.plan([]), values: [] };
  }
}

import { RecentMap } from "../../../../core/base/collections/recent_map.ts";
import { PreparedStatement } from "../sql/prepared_statement.ts";
import type { ServerFacts } from "../sql/sql_writer.ts";
import type { ReusedStatement } from "./literal_statements.ts";

/**
 * Matches a query with one comparison, and captures the text before its value, the integer or string, and the rest.
 * The other parts cannot contain strings, comments or calls, so no tokenizer is needed to find the value.
 */
const POINT_READ = /^(SELECT [\w`.,* ]+ WHERE [\w`.]+ ?= ?)(?:(\d{1,15})|'([\w@.: -]*)')((?: LIMIT \d+)?)$/i;
const TEXT_LENGTH_MAX = 1_000;
/** An application has few distinct point reads. The limit bounds a connection's memory. */
const KEPT_MAX = 64;

/**
 * Runs a query such as `SELECT * FROM t WHERE id = 5` as a prepared statement. Translating it each time would cost
 * more than running it.
 */
export class PointReads {
  readonly #facts: ServerFacts;
  readonly #kept = new RecentMap<string, PreparedStatement>(KEPT_MAX);

  constructor(facts: ServerFacts) {
    this.#facts = facts;
  }

  /**
   * @returns undefined if the text needs an ordinary translation
   * @throws MysqlFailure, or TableNeeded
   */
  translate(text: string): ReusedStatement | undefined {
    const [, start, digits, string, end] = text.length > TEXT_LENGTH_MAX ? [] : POINT_READ.exec(text) ?? [];
    if (start === undefined) return undefined;
    const key = `${this.#facts.database}/${start}?${end}`;
    let prepared = this.#kept.get(key);
    if (prepared === undefined) {
      this.#kept.set(key, prepared = new PreparedStatement(`${start}?${end}`, this.#facts));
    }
    const values = [string ?? Number(digits)];
    const plan = prepared.plan(values);
    const { statement } = plan;
    // MySQL converts a parameter more leniently than a literal, so accept only a value that is used as it is.
    const isPlain = statement.parameterCount === 1 &&
      statement.sources.every((source) =>
        typeof source === "object" && "value" in source && source.convert === undefined
      );
    return isPlain ? { plan, values } : undefined;
  }
}

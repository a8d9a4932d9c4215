import type { Sql } from "../../../../core/service/sql.ts";
import type { DateTimeColumns } from "../sql/compared_date_times.ts";
import type { Script } from "../sql/script.ts";
import { type TableFacts, TableNeeded, type Translated } from "../sql/translate.ts";
import { dateTimesOf, factsOf } from "./table_columns.ts";

const TOO_MANY_VALUES = /table (.+) has (\d+) columns but (\d+) values were supplied/;
/**
 * How long date columns are cached. Connections share the cache, because date comparisons are frequent and
 * each new connection would otherwise repeat the lookup.
 */
const DATE_TIMES_KNOWN_MS = 1_000;
const TABLES_KNOWN_MAX = 1_000;

interface KnownDateTimes {
  readonly columns: DateTimeColumns;
  readonly untilMs: number;
}

/** Each node's cache of date and datetime columns, keyed by database and table name. */
const DATE_TIMES = new WeakMap<Sql, Map<string, KnownDateTimes>>();

/** Loads the table definitions needed to translate a statement, and keeps them until the translation finishes. */
export class KnownTables {
  readonly #node: Sql;
  readonly #dateTimes: Map<string, KnownDateTimes>;
  readonly #known = new Map<string, TableFacts>();

  constructor(node: Sql) {
    this.#node = node;
    const dateTimes = DATE_TIMES.get(node) ?? new Map<string, KnownDateTimes>();
    DATE_TIMES.set(node, this.#dateTimes = dateTimes);
  }

  get(database: string, name: string): TableFacts | undefined {
    return this.#known.get(`${database}/${name}`);
  }

  dateTimeColumns(database: string, name: string): DateTimeColumns | undefined {
    const known = this.#dateTimes.get(`${database}/${name}`);
    return known !== undefined && known.untilMs > performance.now() ? known.columns : undefined;
  }

  /** Clears the cached columns when a client changes the schema. */
  forget(): void {
    this.#dateTimes.clear();
  }

  /** Translates the script's next statement, loading table definitions as needed. */
  async nextOf(script: Script): Promise<Translated | undefined> {
    return await this.#translated(() => script.next());
  }

  /**
   * Translates an INSERT again, using its table's definition, after the INSERT failed because it had too many
   * values. Returns undefined for any other error.
   * @param database the database in which the statement ran
   */
  async again(script: Script, database: string, error: unknown): Promise<Translated | undefined> {
    const [, name, taken, given] = TOO_MANY_VALUES.exec(String((error as Error).message)) ?? [];
    if (name === undefined || Number(given) < Number(taken)) return undefined;
    this.#known.set(`${database}/${name}`, await factsOf(this.#node, database, name));
    return await this.#translated(() => script.again());
  }

  async #translated<T>(translate: () => T): Promise<T> {
    try {
      for (;;) {
        try {
          return translate();
        } catch (error) {
          if (!(error instanceof TableNeeded)) throw error;
          await this.#learn(error);
        }
      }
    } finally {
      this.#known.clear();
    }
  }

  async #learn({ database, table, needs }: TableNeeded): Promise<void> {
    const key = `${database}/${table}`;
    if (needs === "all") {
      this.#known.set(key, await factsOf(this.#node, database, table));
      return;
    }
    const columns = await dateTimesOf(this.#node, database, table);
    if (this.#dateTimes.size >= TABLES_KNOWN_MAX) this.#dateTimes.clear();
    this.#dateTimes.set(key, { columns, untilMs: performance.now() + DATE_TIMES_KNOWN_MS });
  }
}

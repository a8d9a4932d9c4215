import type { Sql } from "../../../../core/service/sql.ts";
import type { DateTimeColumns } from "../sql/compared_date_times.ts";
import type { Script } from "../sql/script.ts";
import { type TableFacts, TableNeeded, type Translated } from "../sql/translate.ts";
import { dateTimesOf, factsOf } from "./table_columns.ts";

const TOO_MANY_VALUES = /table (.+) has (\d+) columns but (\d+) values were supplied/;
/** Programs compare moments all day long, and each new connection would ask again. */
const DATE_TIMES_KNOWN_MS = 1_000;
const TABLES_KNOWN_MAX = 1_000;

interface KnownDateTimes {
  readonly columns: DateTimeColumns;
  readonly untilMs: number;
}

/** Columns of days and moments that clients of a node have asked for, by database and name of their table. */
const DATE_TIMES = new WeakMap<Sql, Map<string, KnownDateTimes>>();

/** The tables that a statement's translation needs to know, while it is translated. */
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

  moments(database: string, name: string): DateTimeColumns | undefined {
    const known = this.#dateTimes.get(`${database}/${name}`);
    return known !== undefined && known.untilMs > performance.now() ? known.columns : undefined;
  }

  /** Forgets all columns: a client changes the schema. */
  forget(): void {
    this.#dateTimes.clear();
  }

  /** The next statement of a text, also where its translation needs to know tables first. */
  async nextOf(script: Script): Promise<Translated | undefined> {
    return await this.#translated(() => script.next());
  }

  /**
   * What to run instead of an INSERT with more values than the table takes; undefined for every other error.
   *
   * @param database in which it ran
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

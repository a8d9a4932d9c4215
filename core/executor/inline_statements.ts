import type { DatabaseId, GroupId } from "../base/ids.ts";
import { RecentMap } from "../base/recent_map.ts";
import type { InlineSql } from "./messages.ts";

/** Maximum number of distinct SQL strings, which take about 2 MB at most. */
const TEXTS_MAX = 2_000;
/** Maximum number of combinations of a database and a SQL string, which take about 150 bytes each. */
const ENTRIES_MAX = 32_000;

export interface DatabaseKey {
  readonly groupId: GroupId;
  readonly id: DatabaseId;
}

/**
 * The statements that executors have approved for inline execution. An approval holds for one schema version of
 * one database, because two databases with the same version number can have different schemas.
 */
export class InlineStatements {
  /** Many databases run the same SQL, so each string is stored once and referred to by a number. */
  readonly #numbers = new RecentMap<string, number>(TEXTS_MAX);
  readonly #cookies = new RecentMap<string, number>(ENTRIES_MAX);
  #lastNumber = 0;

  add({ groupId, databaseId, sql, schemaCookie }: InlineSql): void {
    if (this.#numbers.get(sql) === undefined) this.#numbers.set(sql, ++this.#lastNumber);
    this.#cookies.set(this.#keyOf({ groupId, id: databaseId }, sql), schemaCookie);
  }

  /** Returns the schema version under which the statement may run inline, if there is one. */
  schemaCookie(database: DatabaseKey, sql: string): number | undefined {
    return this.#cookies.get(this.#keyOf(database, sql));
  }

  delete(database: DatabaseKey, sql: string): void {
    this.#cookies.delete(this.#keyOf(database, sql));
  }

  #keyOf({ groupId, id }: DatabaseKey, sql: string): string {
    return `${groupId} ${id} ${this.#numbers.get(sql) ?? 0}`;
  }
}

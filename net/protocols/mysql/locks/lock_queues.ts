import { NodeError } from "../../../../core/base/errors.ts";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import { AS_ROWS, isNothingSet, SETTINGS_DATABASE, toRows } from "../../../../core/base/settings.ts";
import type { NodeService } from "../../../../core/service/node_service.ts";
import type { SqlParameter } from "../../../../core/sql/values.ts";

/** A connection's place in the queue of a lock. */
export interface QueueEntry {
  /** Increases with each entry of a process. */
  readonly ticket: number;
  readonly name: string;
  readonly connectionId: number;
  /** How often the connection acquired the lock, or 0 while it waits. It must release the lock as many times. */
  count: number;
}

/** The row with the lowest `position` for a name holds that lock. */
const createSql = (
  table: string,
): string => `CREATE TABLE IF NOT EXISTS ${table} (position INTEGER PRIMARY KEY, name TEXT NOT NULL,
  node INTEGER NOT NULL, process TEXT NOT NULL, ticket INTEGER NOT NULL, connection INTEGER NOT NULL,
  expires_ms INTEGER NOT NULL, UNIQUE (process, ticket)) STRICT`;
const NOW = "CAST(unixepoch('subsec') * 1000 AS INTEGER)";
const firstTicketsSql = (table: string): string =>
  `SELECT ticket FROM (SELECT min(position), process, ticket FROM ${table} GROUP BY name) WHERE process = ?`;
/** Lists each waiting entry, oldest first, with its connection and the connection that holds the lock. */
const waitsSql = (table: string): string => `WITH holder AS MATERIALIZED
    (SELECT min(position) AS position, name, process, connection FROM ${table} GROUP BY name)
  SELECT w.process || w.connection, holder.process || holder.connection, iif(w.process = ?, w.ticket, NULL)
  FROM ${table} w JOIN holder USING (name) WHERE w.position > holder.position ORDER BY w.position`;
/** Excludes expired entries, and those that node `?2` stored before it restarted as process `?3`. */
const IS_LIVE = `expires_ms >= ${NOW} AND (node <> ?2 OR process = ?3)`;
const REQUEST = { database: SETTINGS_DATABASE, timeoutMs: LIMITS.requestMsDefault, ...AS_ROWS } as const;

/** How long an entry lasts after it was last stored, on the leader's clock. */
export const ENTRY_MS: Milliseconds = 30_000;

/** The queues of all named locks. They are stored in the settings database, so they survive a leader change. */
export class LockQueues {
  readonly #node: NodeService;
  readonly #process: string;
  readonly #table: string;

  /** @param process identifies this run of the node */
  constructor(node: NodeService, process: string, table: string) {
    this.#node = node;
    this.#process = process;
    this.#table = table;
  }

  /**
   * Replaces this process's entries and renews them. Removes expired entries, and those from before a restart.
   * A holder's missing entry stays missing, because another connection may have had the lock meanwhile.
   * @param lastTicket protects newer entries, because a write that timed out can commit after a later one
   */
  async store(entries: readonly QueueEntry[], lastTicket: number): Promise<void> {
    const list = JSON.stringify(
      entries.map(({ ticket, name, connectionId, count }) => [ticket, name, connectionId, count]),
    );
    const own = [this.#node.nodeId, this.#process, list];
    const statements = [
      { sql: createSql(this.#table), parameters: [] },
      {
        sql: `DELETE FROM ${this.#table} WHERE expires_ms < ${NOW} OR node = ?1 AND
        (process <> ?2 OR ticket <= ?4 AND ticket NOT IN (SELECT value ->> 0 FROM json_each(?3)))`,
        parameters: [...own, lastTicket],
      },
      {
        sql:
          `INSERT INTO ${this.#table} SELECT NULL, value ->> 1, ?1, ?2, value ->> 0, value ->> 2, ${NOW} + ${ENTRY_MS}
        FROM json_each(?3)
        WHERE value ->> 3 = 0 OR value ->> 0 IN (SELECT ticket FROM ${this.#table} WHERE process = ?2)
        ON CONFLICT DO UPDATE SET expires_ms = excluded.expires_ms`,
        parameters: own,
      },
    ];
    const write = async (): Promise<void> =>
      void await this.#node.write({ ...REQUEST, kind: "batch", statements });
    await write().catch(async (error) => {
      if (!(error instanceof NodeError) || error.code !== "database_not_found") throw error;
      await this.#node.createDatabase(SETTINGS_DATABASE, false, REQUEST.timeoutMs);
      await write();
    });
  }

  /** Returns this process's tickets that are first in their queues. */
  async firstTickets(): Promise<ReadonlySet<number>> {
    return new Set((await this.#read<[number]>(firstTicketsSql(this.#table), [this.#process])).flat());
  }

  /** Returns this process's tickets that close a cycle of waits. All nodes choose a cycle's newest entry. */
  async deadlockedTickets(): Promise<ReadonlySet<number>> {
    const tickets = new Set<number>();
    /** Maps a connection to one that it waits for, directly or not. It never has a cycle. */
    const waitsFor = new Map<string, string>();
    const waits = await this.#read<[string, string, number | null]>(waitsSql(this.#table), [this.#process]);
    for (const [waiter, holder, ticket] of waits) {
      let last = holder;
      while (waitsFor.has(last)) last = waitsFor.get(last)!;
      if (last !== waiter) waitsFor.set(waiter, last);
      else if (ticket !== null) tickets.add(ticket);
    }
    return tickets;
  }

  /** Returns the ID of the connection that holds the lock. */
  async ownerOf(name: string): Promise<number | null> {
    const sql =
      `SELECT connection FROM ${this.#table} WHERE name = ?1 AND ${IS_LIVE} ORDER BY position LIMIT 1`;
    return (await this.#read<[number]>(sql, [name, this.#node.nodeId, this.#process]))[0]?.[0] ?? null;
  }

  /** Returns the names that start with `prefix` and are held or awaited. */
  async namesWith(prefix: string): Promise<readonly string[]> {
    const sql = `SELECT name FROM ${this.#table} WHERE instr(name, ?1) = 1 AND ${IS_LIVE}`;
    return (await this.#read<[string]>(sql, [prefix, this.#node.nodeId, this.#process])).flat();
  }

  async #read<Row extends unknown[]>(
    sql: string,
    parameters: readonly SqlParameter[],
  ): Promise<readonly Row[]> {
    try {
      const { fields } = await this.#node.query({ ...REQUEST, sql, parameters, level: "linearizable" });
      return toRows<Row>(fields.bytes);
    } catch (error) {
      if (isNothingSet(error)) return [];
      throw error;
    }
  }
}

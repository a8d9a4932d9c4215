import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { type EngineStatement, StorageClass } from "../engine.ts";
import type { SqlParameters } from "../values.ts";
import { KEY_TABLES, type KeyTable, type KeyTableName, renameKeyTable } from "./key_table.ts";
import type { SqlSession } from "../sql_session.ts";

const HOUR_MS = 3_600_000;

const FIND_TABLE = `SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = ?`;

/**
 * Stores the responses of writes that have an idempotency key. Each response is saved in the same database
 * and transaction as its write. The two are therefore replicated together, and a retry finds the response
 * even after a leader change (promise 5).
 *
 * The `answer` column holds the response fields as one msgpack map, with rows as arrays.
 */
export class IdempotencyStore {
  readonly #session: SqlSession;
  readonly #clock: Clock;
  /**
   * The existing key tables. A database can have two if leadership has alternated between old and new walraft
   * versions.
   */
  #tables: readonly KeyTable[] = [];
  #writes = 0;
  /** The newest key's timestamp, and the monotonic clock reading at that time. */
  #newest: { readonly createdMs: number; readonly atMs: Milliseconds } | undefined;

  constructor(session: SqlSession, clock: Clock) {
    this.#session = session;
    this.#clock = clock;
  }

  /**
   * Returns the response stored for the key, or undefined if the key is new.
   *
   * @throws NodeError idempotency_mismatch
   */
  find(key: string, requestHash: Uint8Array): Uint8Array | undefined {
    const { length } = key;
    if (length === 0 || length > LIMITS.idempotencyKeyLengthMax) {
      throw new NodeError(
        "bad_request",
        `Cannot use an idempotency key of ${length} characters: the length must be 1 to ${LIMITS.idempotencyKeyLengthMax}`,
        { field: "idempotency_key" },
      );
    }
    for (const { name } of this.#findTables()) {
      const find = `SELECT request_hash, answer FROM ${name} WHERE key = ?`;
      const stored = this.#session.internal(find, [key], (row) => ({
        hash: row.columnBlob(0).slice(),
        answer: row.columnBlob(1).slice(),
      }));
      if (stored === undefined) continue;
      if (equals(stored.hash, requestHash)) return stored.answer;
      throw new NodeError(
        "idempotency_mismatch",
        `Cannot use the idempotency key ${key} again: it belongs to a different request`,
      );
    }
    return undefined;
  }

  /**
   * Stores a key and its response. Must be called inside the write's transaction.
   * @param tableName the table name that all nodes support. If some nodes could not be queried, this is
   * undefined and the table keeps its current name.
   */
  add(key: string, requestHash: Uint8Array, response: Uint8Array, tableName: KeyTableName | undefined): void {
    const { name } = this.#openTable(tableName);
    const createdMs = this.#nextTime(name);
    if (this.#writes % LIMITS.idempotencyWritesPerRemoval === 0) this.#removeOld(name, createdMs);
    this.#writes += 1;
    const add = `INSERT INTO ${name}(key, request_hash, answer, created_at_ms) VALUES (?, ?, ?, ?)`;
    this.#session.internal(add, [key, requestHash, response, createdMs]);
  }

  /**
   * Returns the timestamp for a new key. Timestamps never decrease. If the wall clock steps back or is behind
   * the previous leader's clock, the result is the newest key's timestamp plus the elapsed monotonic time.
   */
  #nextTime(table: string): number {
    const atMs = this.#clock.nowMs();
    const newest = this.#newest ??
      { createdMs: this.#time(`SELECT max(created_at_ms) FROM ${table}`) ?? 0, atMs };
    const createdMs = Math.floor(
      Math.max(this.#clock.wallMs(), newest.createdMs + atMs - newest.atMs),
    );
    this.#newest = { createdMs, atMs };
    return createdMs;
  }

  /**
   * Deletes expired keys. When a key's age is computed, any gap between two consecutive keys counts as at
   * most one hour. A long gap could be a forward clock jump rather than an idle period, and a clock jump must
   * not expire keys early.
   */
  #removeOld(table: string, nowMs: number): void {
    const newestMs =
      `SELECT max(created_at_ms) FROM ${table} WHERE created_at_ms <= walraft_hour.ms - ${HOUR_MS}`;
    const untilMs = this.#time(
      `WITH RECURSIVE walraft_hour(count, ms) AS (SELECT 0, ? UNION ALL
        SELECT count + 1, (${newestMs}) FROM walraft_hour WHERE count < ${LIMITS.idempotencyKeyHours} AND ms IS NOT NULL)
        SELECT ms FROM walraft_hour WHERE count = ${LIMITS.idempotencyKeyHours}`,
      [nowMs],
    );
    if (untilMs === undefined) return;
    for (const { name } of this.#tables) {
      const remove = `DELETE FROM ${name} WHERE key IN
        (SELECT key FROM ${name} WHERE created_at_ms <= ? ORDER BY created_at_ms LIMIT ${LIMITS.idempotencyKeysPerRemoval})`;
      this.#session.internal(remove, [untilMs]);
    }
  }

  /** Runs a query for a timestamp, and returns undefined if no key matches. */
  #time(sql: string, parameters: SqlParameters = []): number | undefined {
    const read = (row: EngineStatement) =>
      row.columnType(0) === StorageClass.integer ? Number(row.columnInteger(0)) : undefined;
    return this.#session.internal(sql, parameters, read);
  }

  /**
   * Finds the existing key tables. The result is cached, because user statements cannot drop a key table. A
   * table disappears only if its creation is rolled back; see `forget`.
   */
  #findTables(): readonly KeyTable[] {
    if (this.#tables.length > 0) return this.#tables;
    const { hidden, plain } = KEY_TABLES;
    const exists = ({ name }: KeyTable) => this.#session.internal(FIND_TABLE, [name], () => true) === true;
    return this.#tables = [hidden, plain].filter(exists);
  }

  /** Returns the table to write to, creating or renaming it if necessary. */
  #openTable(tableName: KeyTableName | undefined): KeyTable {
    const { plain } = KEY_TABLES;
    const [present] = this.#findTables();
    const table = tableName === undefined ? present ?? plain : KEY_TABLES[tableName];
    if (this.#tables.includes(table)) return table;
    if (present === undefined) {
      this.#session.internal(plain.sql);
      this.#session.internal(plain.index.sql!);
    }
    if (table !== (present ?? plain)) renameKeyTable(this.#session, present ?? plain, table);
    this.#tables = [table];
    return table;
  }

  /** Clears the cached table list after a rollback. */
  forget(): void {
    this.#tables = [];
  }
}

function equals(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, index) => byte === b[index]);
}

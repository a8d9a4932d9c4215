import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock } from "../../base/ports.ts";
import { AS_ROWS, isNothingSet, SETTINGS_DATABASE, toRows } from "../../base/settings.ts";
import { ZONE_DATA_VERSION } from "../../sql/everyday/zone_rules.ts";
import type { ReadPath } from "../reads/read_path.ts";
import type { WritePath } from "../writes/write_path.ts";
import type { Schedule } from "./due_timers.ts";

export interface ScheduledRunsDeps {
  readonly clock: Clock;
  readonly reads: Pick<ReadPath, "query">;
  readonly writes: Pick<WritePath, "changeSettings">;
}

/** A database's next timer run, as of a log index. The record is valid until the database changes again. */
export interface ScheduledRun extends Schedule {
  readonly index: LogIndex;
}

const CRON_SUFFIX = `/cron/${ZONE_DATA_VERSION}`;

const CREATE =
  `CREATE TABLE IF NOT EXISTS next_timers (database TEXT PRIMARY KEY, at_index INTEGER, due_ms INTEGER,
  every_ms INTEGER) STRICT, WITHOUT ROWID`;
const ADD =
  `INSERT OR REPLACE INTO next_timers SELECT value ->> 0, value ->> 1, value ->> 2, value ->> 3 FROM json_each(?)`;
const REMOVE =
  `DELETE FROM next_timers WHERE database NOT IN (SELECT database FROM own_tables WHERE name = 'timers'
  UNION ALL SELECT database || '${CRON_SUFFIX}' FROM own_tables WHERE name = 'cron')`;
const SELECT = "SELECT database, at_index, due_ms, every_ms FROM next_timers";

/**
 * A timer's next run is recorded only if it is at least this far in the future. For more frequent timers,
 * recording every run would cost more than having a new leader read the database.
 */
const WORTH_MS = 600_000;
/**
 * Records are buffered for this long. If the leader crashes before writing them, the next leader reads the
 * timers from the affected databases instead.
 */
const PAUSE_MS = 10_000;
/**
 * Maximum number of records per write. This many records are about 100 KB of JSON and take a few milliseconds
 * in SQLite.
 */
const BATCH_SIZE_MAX = 1_000;

/**
 * Returns the key of a database's record. With cron timers, the key names the time zone data, because a record from
 * a leader with other data can be an hour off.
 */
export function recordKey(database: string, hasCron: boolean): string {
  return hasCron ? database + CRON_SUFFIX : database;
}

/**
 * Records each database's next timer run in the settings database, if the run is far in the future. A new
 * leader uses the record instead of reading the database's timers, unless the database has changed since.
 */
export class ScheduledRuns {
  readonly #deps: ScheduledRunsDeps;
  /** The records that have not been written yet. */
  readonly #new = new Map<string, ScheduledRun>();
  #writeMs: Milliseconds = -Infinity;
  #isWriting = false;

  constructor(deps: ScheduledRunsDeps) {
    this.#deps = deps;
  }

  isWorth(waitMs: Milliseconds): boolean {
    return waitMs >= WORTH_MS;
  }

  /** @param key see `recordKey` */
  add(key: string, next: ScheduledRun): void {
    if (this.#new.size === 0) this.#writeMs = this.#deps.clock.nowMs() + PAUSE_MS;
    this.#new.set(key, next);
  }

  /** Writes the buffered records. They are dropped if the write fails. */
  tick(): void {
    if (this.#new.size === 0 || this.#isWriting || this.#deps.clock.nowMs() < this.#writeMs) return;
    const rows = [...this.#new].slice(0, BATCH_SIZE_MAX)
      .map(([name, { index, due_ms, every_ms }]) => [name, index, due_ms, every_ms]);
    for (const [name] of rows) this.#new.delete(name as string);
    void this.#write(JSON.stringify(rows));
  }

  async #write(rows: string): Promise<void> {
    const statements = [
      { sql: CREATE, parameters: [] },
      { sql: ADD, parameters: [rows] },
      { sql: REMOVE, parameters: [] },
    ];
    this.#isWriting = true;
    try {
      await this.#deps.writes.changeSettings(
        statements,
        this.#deps.clock.nowMs() + LIMITS.requestMsDefault,
      );
    } catch {
      // The next leader will check these databases itself.
    }
    this.#isWriting = false;
  }

  clear(): void {
    this.#new.clear();
  }

  /** Returns the recorded runs by `recordKey`. */
  async read(): Promise<ReadonlyMap<string, ScheduledRun>> {
    const request = { database: SETTINGS_DATABASE, sql: SELECT, parameters: [], ...AS_ROWS } as const;
    const timeoutMs = LIMITS.requestMsDefault;
    try {
      const { fields } = await this.#deps.reads.query({ ...request, level: "linearizable", timeoutMs });
      const rows = toRows<[string, LogIndex, Milliseconds, Milliseconds]>(fields.bytes);
      return new Map(rows.map(([name, index, due_ms, every_ms]) => [name, { index, due_ms, every_ms }]));
    } catch (error) {
      if (isNothingSet(error)) return new Map();
      throw error;
    }
  }
}

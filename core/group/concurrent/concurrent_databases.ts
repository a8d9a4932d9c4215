import type { LogIndex } from "../../base/ids.ts";
import type { MaybePromise } from "../../base/async/maybe_promise.ts";
import type { Clock } from "../../base/ports.ts";
import { AS_ROWS, toRows } from "../../base/settings.ts";
import type { ActiveStatement } from "../../executor/monitoring/active_statement.ts";
import type { SqlPool } from "../../executor/pool/pool.ts";
import type { Database } from "../../pages/database.ts";
import { schemaIndexOf } from "../../pages/file_shape.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { TransactionCounts } from "../../service/sql.ts";
import { SELECT_CONCURRENT } from "../../sql_text/concurrent_pragma.ts";
import type { SystemTableList } from "../system_tables/system_table_list.ts";
import { TurnTable } from "./row_turns.ts";
import { RowidReservations } from "./rowid_reservations.ts";

interface ConcurrentDatabasesDeps {
  readonly store: Pick<PageStore, "find">;
  readonly pool: Pick<SqlPool, "read">;
  readonly clock: Clock;
  readonly systemTables: Pick<SystemTableList, "areInUse">;
}

/** A transaction that is concurrent, or that has a snapshot and may become so. */
export interface Participant {
  /** The idempotency key that a commit would store. */
  readonly pendingKey: string | undefined;
  active(): ActiveStatement[];
}

/** The state that a database's participants share. It only avoids conflicts: commits are correct without it. */
export interface SharedState {
  readonly participants: Set<Participant>;
  readonly rowids: RowidReservations;
  /** The database whose tables `rowids` describes. */
  database: Database | undefined;
}

interface Setting {
  /** See `schemaIndexOf`. */
  readonly schemaIndex: LogIndex | null;
  isOn: MaybePromise<boolean>;
}

/** If no executor can read the setting in this time, the waiting transactions take the write lock. */
const READ_MS_MAX = 1_000;

/** Knows which databases allow concurrent transactions, and keeps the open ones of each. */
export class ConcurrentDatabases {
  readonly counts: TransactionCounts = {
    concurrentCommits: 0,
    conflicts: 0,
    locks: { statement: 0, random: 0, virtual_table: 0, error: 0, size: 0, memory: 0, retry: 0 },
  };
  readonly turns: TurnTable;
  readonly #deps: ConcurrentDatabasesDeps;
  readonly #settings = new WeakMap<Database, Setting>();
  /** Only databases that have participants, by name. */
  readonly #shared = new Map<string, SharedState>();
  #lastSeries = 0;

  constructor(deps: ConcurrentDatabasesDeps) {
    this.#deps = deps;
    this.turns = new TurnTable(deps.clock);
  }

  /** Returns the value of `PRAGMA concurrent_transactions`. After an error it returns false, which is always safe. */
  isOn(name: string): MaybePromise<boolean> {
    const database = this.#deps.systemTables.areInUse ? this.#deps.store.find(name) : undefined;
    if (database === undefined) return false;
    const [known, schemaIndex] = [this.#settings.get(database), schemaIndexOf(database)];
    // While a schema change is unpublished, the latest known value is still the published one.
    if (known !== undefined && (schemaIndex === null || known.schemaIndex === schemaIndex)) return known.isOn;
    const isOn = this.#read(database).then((value) => setting.isOn = value, () => {
      this.#settings.delete(database);
      return false;
    });
    const setting: Setting = { schemaIndex, isOn };
    this.#settings.set(database, setting);
    return isOn;
  }

  async #read(database: Database): Promise<boolean> {
    const { pool, clock } = this.#deps;
    const view = database.openView();
    const deadlineMs = clock.nowMs() + READ_MS_MAX;
    const query = { sql: SELECT_CONCURRENT, parameters: [], deadlineMs, isRerun: true, ...AS_ROWS };
    const { bytes } = await pool.read(view, { ...query, share: "none" }).finally(() => view.close());
    return toRows<readonly [number]>(bytes)[0]?.[0] === 1;
  }

  join(name: string, participant: Participant): SharedState {
    const shared = this.#sharedOf(name) ??
      {
        participants: new Set(),
        rowids: new RowidReservations(() => ++this.#lastSeries),
        database: this.#deps.store.find(name),
      };
    this.#shared.set(name, shared);
    shared.participants.add(participant);
    return shared;
  }

  leave(name: string, participant: Participant): void {
    const shared = this.#shared.get(name);
    if (shared?.participants.delete(participant) === true && shared.participants.size === 0) {
      this.#shared.delete(name);
    }
  }

  /** Returns undefined while the database has no participant. SQLite then chooses rowids as usual. */
  rowidsOf(name: string): RowidReservations | undefined {
    return this.#sharedOf(name)?.rowids;
  }

  #sharedOf(name: string): SharedState | undefined {
    const shared = this.#shared.get(name);
    if (shared === undefined) return undefined;
    const database = this.#deps.store.find(name);
    if (database !== shared.database) shared.rowids.restart("all");
    shared.database = database;
    return shared;
  }

  participantsOf(name: string): Participant[] {
    return [...this.#shared.get(name)?.participants ?? []];
  }
}

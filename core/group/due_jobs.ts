import type { Milliseconds } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";
import type { Clock } from "../base/ports.ts";
import { AS_ROWS, isNothingSet, SETTINGS_DATABASE, toRows } from "../base/settings.ts";
import type { PageStore } from "../pages/page_store.ts";
import { JOB_TABLE, PRIORITY_MAX } from "../sql/procedures/built_in/job_table.ts";
import type { Statement } from "../sql/values.ts";
import type { DatabaseWatches } from "./reads/database_watches.ts";
import type { ReadPath } from "./reads/read_path.ts";

interface DueJobsDeps {
  readonly clock: Clock;
  readonly store: Pick<PageStore, "find" | "placements">;
  readonly reads: Pick<ReadPath, "query">;
  readonly watches: Pick<DatabaseWatches, "add">;
}

/** A database's pending jobs at its last reading. The times are wall clock times, or Infinity. */
interface Queue {
  readonly dueCount: number;
  /** When the job that has waited longest became due. */
  readonly oldestMs: Milliseconds;
  /** When another job becomes due, or a lease expires. */
  readonly nextMs: Milliseconds;
}

/** What the leader knows since the first scrape. */
interface Tracking {
  readonly queues: Map<string, Queue>;
  /** The databases that changed since the last refresh, with or without jobs. Undefined before the first. */
  changed: Set<string> | undefined;
  readonly stop: () => void;
}

export interface JobBacklog {
  readonly dueCount: number;
  readonly oldest: { readonly database: string; readonly ageMs: Milliseconds } | undefined;
}

/** If this many databases change without a scrape, tracking stops, and the next scrape reads all queues again. */
const CHANGED_MAX = 100_000;

const ALL_LISTED = "SELECT database FROM own_tables WHERE name = 'jobs'";
const LISTED = `${ALL_LISTED} AND database IN (SELECT value FROM json_each(?))`;

const PRIORITIES = JSON.stringify(Array.from({ length: 2 * PRIORITY_MAX + 1 }, (_, at) => at - PRIORITY_MAX));
const JOBS =
  `FROM ${JOB_TABLE.name} INDEXED BY sqlite_autoindex_${JOB_TABLE.name}_1 WHERE priority = each.value`;
/** Reads only the index entries of due jobs. A job that was scheduled in the past has waited since it was added. */
const READ_QUEUE = `SELECT sum((SELECT count(*) ${JOBS} AND due_ms <= ?1)),
  min((SELECT max(due_ms, added_ms) ${JOBS} AND due_ms <= ?1 ORDER BY due_ms LIMIT 1)),
  min((SELECT min(due_ms) ${JOBS} AND due_ms > ?1)) FROM json_each('${PRIORITIES}') AS each`;

/**
 * Counts the due jobs of all databases for the leader's metrics. The first scrape reads every queue. Later ones read
 * only those that changed or in which a job became due, so an idle database costs no query.
 */
export class DueJobs {
  readonly #deps: DueJobsDeps;
  #tracking: Tracking | undefined;
  #refreshing: Promise<void> | undefined;

  constructor(deps: DueJobsDeps) {
    this.#deps = deps;
  }

  /** Omits paused copies and moved databases, whose jobs are not expected to run here. */
  get backlog(): JobBacklog {
    const { clock, store } = this.#deps;
    const wallMs = clock.wallMs();
    let dueCount = 0;
    let oldest: JobBacklog["oldest"];
    for (const [database, queue] of this.#tracking?.queues ?? []) {
      if (queue.dueCount === 0 || store.find(database)?.state !== "live") continue;
      if (store.placements.at(database)?.state === "away") continue;
      dueCount += queue.dueCount;
      const ageMs = Math.max(0, wallMs - queue.oldestMs);
      if (oldest === undefined || ageMs > oldest.ageMs) oldest = { database, ageMs };
    }
    return { dueCount, oldest };
  }

  /** Call only on the leader. A refresh that takes longer than `waitMs` continues in the background. */
  async refresh(waitMs: Milliseconds): Promise<void> {
    this.#refreshing ??= this.#update(this.#tracking ??= this.#track()).finally(() =>
      this.#refreshing = undefined
    );
    const timeout = Promise.withResolvers<void>();
    await Promise.race([this.#refreshing, timeout.promise]).finally(
      this.#deps.clock.after(waitMs, timeout.resolve),
    );
  }

  /** Call when this node stops leading. */
  stop(): void {
    this.#tracking?.stop();
    this.#tracking = undefined;
  }

  #track(): Tracking {
    const onChanged = (name: string): void => {
      if ((tracking.changed?.add(name).size ?? 0) > CHANGED_MAX) this.stop();
    };
    const tracking: Tracking = {
      queues: new Map(),
      changed: undefined,
      stop: this.#deps.watches.add(() => true, onChanged),
    };
    return tracking;
  }

  async #update(tracking: Tracking): Promise<void> {
    const { queues, changed } = tracking;
    const pending = tracking.changed = new Set<string>();
    let names: Set<string>;
    try {
      names = new Set(await this.#withJobTables(changed));
    } catch {
      return this.stop();
    }
    const wallMs = this.#deps.clock.wallMs();
    for (const [name, { nextMs }] of queues) if (nextMs <= wallMs || changed?.has(name)) names.add(name);
    for (const name of names) {
      if (tracking !== this.#tracking) return;
      // After a failure, the last reading stands until the next refresh.
      await this.#read(name, queues).catch(() => pending.add(name));
    }
  }

  /** @param names the candidates, or undefined for all databases */
  async #withJobTables(names: ReadonlySet<string> | undefined): Promise<string[]> {
    if (names?.size === 0) return [];
    const statement = names === undefined
      ? { sql: ALL_LISTED, parameters: [] }
      : { sql: LISTED, parameters: [JSON.stringify([...names])] };
    return (await this.#rows<readonly [string]>(SETTINGS_DATABASE, statement)).map(([name]) => name);
  }

  async #read(name: string, queues: Tracking["queues"]): Promise<void> {
    const statement = { sql: READ_QUEUE, parameters: [Math.floor(this.#deps.clock.wallMs())] };
    const [row] = await this.#rows<readonly [number, number | null, number | null]>(name, statement);
    const [dueCount = 0, oldestMs = null, nextMs = null] = row ?? [];
    if (dueCount === 0 && nextMs === null) queues.delete(name);
    else queues.set(name, { dueCount, oldestMs: oldestMs ?? Infinity, nextMs: nextMs ?? Infinity });
  }

  /** Returns no rows if the database or the table is not here. */
  async #rows<Row extends readonly unknown[]>(
    database: string,
    statement: Statement,
  ): Promise<readonly Row[]> {
    const request = {
      database,
      ...statement,
      level: "stale",
      timeoutMs: LIMITS.requestMsDefault,
      ...AS_ROWS,
    } as const;
    if (this.#deps.store.placements.at(database)?.state === "away") return [];
    try {
      return toRows<Row>((await this.#deps.reads.query(request)).fields.bytes);
    } catch (error) {
      if (isNothingSet(error)) return [];
      throw error;
    }
  }
}

import { isSince05 } from "../../../core/base/cluster_lineage.ts";
import type { LogIndex, Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Clock } from "../../../core/base/ports.ts";
import { ALL_DATABASES } from "../../../core/service/quota_table.ts";
import { AS_ROWS, isNothingSet, SETTINGS_DATABASE, toRows } from "../../../core/base/settings.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import type { ReadLevel, Sql } from "../../../core/service/sql.ts";
import {
  type Compatibility,
  compatibilityOf,
  compatibilityWrites,
  type DatabaseCompatibility,
  isAtLeast,
  type KeptRelease,
  type Release,
  SELECT_COMPATIBILITY,
} from "../../common/compatibility_table.ts";

/** If a node has no current copy of the settings database, it caches the settings for this long. */
const REMOTE_KNOWN_MS = 1_000;

export async function readCompatibility(
  node: Sql,
  level: ReadLevel,
  timeoutMs: Milliseconds,
): Promise<DatabaseCompatibility[]> {
  const query = { database: SETTINGS_DATABASE, parameters: [], format: "json", rowShape: "objects" } as const;
  const tables = await Promise.all(SELECT_COMPATIBILITY.map(async (sql) => {
    try {
      return toRows<Record<string, unknown>>(
        (await node.query({ ...query, sql, level, timeoutMs })).fields.bytes,
      );
    } catch (error) {
      if (isNothingSet(error)) return [];
      throw error;
    }
  }));
  return compatibilityOf(tables.flat());
}

/** Stores the release whose behavior the cluster keeps, unless one is already stored. */
export async function keepRelease(node: NodeService, release: KeptRelease): Promise<void> {
  const timeoutMs = LIMITS.requestMsDefault;
  await node.createDatabase(SETTINGS_DATABASE, false, timeoutMs);
  const statements = compatibilityWrites(ALL_DATABASES, { release }, false);
  await node.write({ database: SETTINGS_DATABASE, kind: "batch", statements, timeoutMs, ...AS_ROWS });
}

/** Caches the compatibility settings until the settings database changes, so that statements need not read them. */
export class CompatibilitySettings {
  readonly #node: NodeService;
  readonly #clock: Clock;
  #rows: ReadonlyMap<string, Compatibility> = new Map();
  /** The index of the local settings database that `#rows` reflects. */
  #index: LogIndex | undefined = 0;
  /** When `#rows` expires, if it was read through the leader. */
  #untilMs = -Infinity;
  #hasCaughtUp = false;
  /** The release that applies while none is stored. */
  #release: KeptRelease;
  #reading: Promise<void> | undefined;

  constructor(node: NodeService, clock: Clock) {
    this.#node = node;
    this.#clock = clock;
    this.#release = isSince05(node.clusterId) ? "0.5" : "unknown";
  }

  /** Returns a setting as of the last `refresh`, or undefined if the built-in default applies. */
  get<Name extends keyof Compatibility>(
    database: string,
    name: Name,
  ): NonNullable<Compatibility[Name]> | undefined {
    return this.#rows.get(database)?.[name] ?? this.#rows.get(ALL_DATABASES)?.[name] ?? undefined;
  }

  /** Returns the release whose behavior applies, as of the last `refresh`. */
  release(database: string = ALL_DATABASES): KeptRelease {
    return this.get(database, "release") ?? this.#release;
  }

  /** Whether behavior that was introduced in `release` applies, as of the last `refresh`. */
  isAtLeast(release: Release, database?: string): boolean {
    return isAtLeast(this.release(database), release);
  }

  /** Rereads the settings if they changed. Concurrent callers share one read. */
  async refresh(): Promise<void> {
    // A read that is already in progress may have started before the latest change.
    if (this.#reading !== undefined) await this.#reading;
    const node = this.#node;
    // A spare has no databases, and the databases of a node that has just started may be outdated.
    const isLocal = (this.#hasCaughtUp ||= node.isReady()) && node.runsHere("read");
    const index = isLocal ? node.changeIndex(SETTINGS_DATABASE) : undefined;
    if (isLocal ? index === this.#index : this.#clock.nowMs() < this.#untilMs) return;
    await (this.#reading ??= this.#read(index).finally(() => this.#reading = undefined));
  }

  async #read(index: LogIndex | undefined): Promise<void> {
    const level = index === undefined ? "linearizable" : "stale";
    const rows = await readCompatibility(this.#node, level, LIMITS.requestMsDefault);
    this.#rows = new Map(rows.map((row) => [row.database, row]));
    this.#index = index;
    this.#untilMs = this.#clock.nowMs() + REMOTE_KNOWN_MS;
  }
}

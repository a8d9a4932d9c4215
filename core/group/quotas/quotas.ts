import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock } from "../../base/ports.ts";
import { ALL_DATABASES, type QuotaRow, SELECT_QUOTAS } from "../../service/quota_table.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import type { Database } from "../../pages/database.ts";
import { SettingsReader, type SettingsReaderDeps } from "../settings_reader.ts";
import { TokenBucket } from "./token_bucket.ts";

/** The limits of one database. A limit that is undefined does not apply. */
interface Quota {
  readonly sizeBytes?: number | undefined;
  readonly writesPerSecond?: number | undefined;
  /** The percentage of each node's executors that the database may use. */
  readonly executorPercent?: number | undefined;
}

const NONE: Quota = {};

/** Caches the `quotas` table of the settings database, so that writes and queries never have to read it. */
export class Quotas {
  readonly #clock: Clock;
  readonly #store: SettingsReaderDeps["store"];
  #rows: ReadonlyMap<string, QuotaRow> = new Map();
  readonly #buckets = new WeakMap<Database, TokenBucket>();
  readonly #reader: SettingsReader<QuotaRow>;

  constructor(deps: SettingsReaderDeps) {
    this.#clock = deps.clock;
    this.#store = deps.store;
    this.#reader = new SettingsReader(deps, {
      sql: SELECT_QUOTAS,
      onFailed: (facts) => deps.events.event("quotas_unreadable", facts),
      use: (rows: readonly QuotaRow[]) => {
        this.#rows = new Map(rows.map((row) => [row[0], row]));
      },
    });
  }

  /** See `SettingsReader`. */
  get reading(): Promise<void> | undefined {
    return this.#reader.reading;
  }

  /** See `SettingsReader`. */
  refresh(): void {
    this.#reader.refresh();
  }

  /**
   * Returns a database's quota. Its own limits override the defaults for all databases, and a stored 0 means
   * unlimited.
   */
  of(name: string): Quota {
    if (this.#rows.size === 0 || name === SETTINGS_DATABASE) return NONE;
    const own = this.#rows.get(name);
    const all = this.#rows.get(ALL_DATABASES);
    const limit = (at: number): number | undefined => Number(own?.[at] ?? all?.[at] ?? 0) || undefined;
    return { sizeBytes: limit(1), writesPerSecond: limit(2), executorPercent: limit(3) };
  }

  /**
   * Counts a write or a transaction against the rate limit.
   * @throws NodeError `rate_limited`
   */
  countWrite(database: Database): void {
    const { writesPerSecond } = this.of(database.name);
    if (writesPerSecond === undefined) return;
    const bucket = this.#buckets.get(database) ?? new TokenBucket();
    this.#buckets.set(database, bucket);
    if (bucket.take(writesPerSecond, this.#clock.nowMs())) return;
    throw new NodeError(
      "rate_limited",
      `Cannot write to database ${database.name}: its quota is ${writesPerSecond} writes per second; try again in a second`,
      { limit: { name: "writes_per_second", value: writesPerSecond } },
    );
  }

  /**
   * Checks the size quota when a database receives pages by means other than SQL, such as an upload, a branch
   * or a rollback.
   * @throws NodeError `database_full`
   */
  requireWithinQuota(name: string, bytes: number): void {
    const { sizeBytes = Infinity } = this.of(name);
    if (bytes <= sizeBytes) return;
    // Idempotency keys can take a file beyond its quota. That must not prevent restoring its earlier states.
    const { pageCount = 0, pageSize = 0 } = this.#store.find(name) ?? {};
    const keyBytes = Math.max(sizeBytes * LIMITS.idempotencyQuotaFactor, LIMITS.idempotencyKeyBytesMin);
    if (bytes <= Math.min(pageCount * pageSize, sizeBytes + keyBytes)) return;
    throw new NodeError(
      "database_full",
      `Cannot store ${bytes} bytes as database ${name}: this exceeds its quota of ${sizeBytes} bytes`,
      { limit: { name: "size_bytes", value: sizeBytes } },
    );
  }
}

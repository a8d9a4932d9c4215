import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { ALL_DATABASES, type QuotaRow, SELECT_QUOTAS } from "../../service/quota_table.ts";
import { AS_ROWS, SETTINGS_DATABASE } from "../../base/settings.ts";
import { fromBytes } from "../../codec/frames.ts";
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
  readonly #deps: SettingsReaderDeps;
  #rows: ReadonlyMap<string, QuotaRow> = new Map();
  readonly #buckets = new WeakMap<Database, TokenBucket>();
  readonly #reader: SettingsReader<QuotaRow>;

  constructor(deps: SettingsReaderDeps) {
    this.#deps = deps;
    this.#reader = new SettingsReader(deps, {
      sql: SELECT_QUOTAS,
      onUnreadable: (facts) => deps.events.event("quotas_unreadable", facts),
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
    if (bucket.take(writesPerSecond, this.#deps.clock.nowMs())) return;
    throw new NodeError(
      "rate_limited",
      `Cannot write to database ${database.name}: its quota is ${writesPerSecond} writes per second; try again in a second`,
      { limit: { name: "writes_per_second", value: writesPerSecond } },
    );
  }

  /**
   * Checks the size quota when a database receives pages by means other than SQL, such as an upload, a branch
   * or a rollback.
   * @param keyBytes the part of `bytes` that is due to idempotency keys, which do not count. Pass Infinity if it is
   * checked separately.
   * @throws NodeError `database_full`
   */
  requireWithinQuota(name: string, bytes: number, keyBytes = 0): void {
    const { sizeBytes = Infinity } = this.of(name);
    if (bytes <= sizeBytes) return;
    // A file can claim any size for its keys, so exempt no more than the writer does.
    const exemptMax = 2 * Math.max(sizeBytes * LIMITS.idempotencyQuotaFactor, LIMITS.idempotencyKeyBytesMin);
    const { pageCount = 0, pageSize = 0 } = this.#deps.store.find(name) ?? {};
    const allowed = Math.max(sizeBytes + keyBytes, pageCount * pageSize);
    if (bytes <= Math.min(allowed, sizeBytes + exemptMax)) return;
    throw new NodeError(
      "database_full",
      `Cannot store ${bytes} bytes as database ${name}: this exceeds its quota of ${sizeBytes} bytes`,
      { limit: { name: "size_bytes", value: sizeBytes } },
    );
  }

  /** Whether `source` can take the name whatever its pages hold. */
  fitsWhole(name: string, { tipPageCount, pageSize }: Database): boolean {
    return tipPageCount * pageSize <= (this.of(name).sizeBytes ?? Infinity);
  }

  /**
   * Checks the size quota for giving `source`, or a copy of it, another name. The source must have its files.
   * @throws NodeError `database_full`
   */
  async requireFit(name: string, source: Database, deadlineMs: Milliseconds): Promise<void> {
    if (this.fitsWhole(name, source)) return;
    const { pageCount, pageSize } = source;
    const view = source.openView();
    const job = { kind: "key_pages", sql: "key pages", parameters: [], ...AS_ROWS, deadlineMs } as const;
    const { bytes } = await this.#deps.pool.read(view, { ...job, share: "none" }).finally(() => view.close());
    const { keyPages } = fromBytes(bytes) as { keyPages: number };
    this.requireWithinQuota(name, pageCount * pageSize, keyPages * pageSize);
  }
}

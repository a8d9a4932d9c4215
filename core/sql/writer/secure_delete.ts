import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { keywordOf } from "../../sql_text/statements.ts";
import { finishing, type SqlSession } from "../sql_session.ts";
import { pragmaNumber } from "./key_pages.ts";
import type { WalMemory } from "./wal_memory.ts";

/** Overwriting may add this many bytes per millisecond of a time limit, which even a slow link replicates in time. */
const BYTES_PER_MS = 4 * 1024;

/**
 * Makes SQLite overwrite deleted data. That writes every page that a transaction frees, which may not fit where the
 * deletion alone does. The transaction then runs with `FAST`, which overwrites only the pages that it writes anyway.
 */
export class SecureDelete {
  /** The disk space that overwriting may use. */
  spaceBytes = Infinity;
  /** Whether a statement has freed pages without overwriting them. The session resets it. */
  hasSkipped = false;
  readonly #session: SqlSession;
  readonly #wal: WalMemory;
  readonly #isInline: boolean;
  #mode: "ON" | "FAST" | undefined;

  /** @param isInline whether the session leaves every large transaction to an executor */
  constructor(session: SqlSession, wal: WalMemory, isInline: boolean) {
    this.#session = session;
    this.#wal = wal;
    this.#isInline = isInline;
  }

  /** Runs a whole request, and runs it again if its overwritten pages did not fit. A failed run must change nothing. */
  request<T>(runMsMax: Milliseconds, run: () => T): T {
    const wal = this.#wal;
    if (this.spaceBytes <= 0) return this.#runFast(run);
    this.begin();
    wal.zeroedBytesMax = Math.min(this.spaceBytes, runMsMax * BYTES_PER_MS);
    try {
      return finishing(run, () => wal.zeroedBytesMax = Infinity);
    } catch (error) {
      const isCause = wal.exceeded === "transaction_bytes" && wal.zeroedBytes > 0;
      if (!isCause || this.#isInline || this.#session.isDead) throw error;
      wal.exceeded = undefined;
      return this.#runFast(run);
    }
  }

  /** Call when the session opens, and when an interactive transaction begins. */
  begin(): void {
    this.#use("ON");
    this.#wal.zeroedBytes = 0;
  }

  /**
   * Runs a statement of an interactive transaction. Exceeding a limit would end the transaction, so the statement
   * overwrites only if it could free the whole database.
   * @param transactionBytesMax the size limit of the transaction
   */
  statement<T>(sql: string, transactionBytesMax: number, run: () => T): T {
    const { pageCount, pageSize, zeroedBytes } = this.#wal;
    const bytes = pageCount * pageSize;
    const timelyBytes = LIMITS.requestMsDefault * BYTES_PER_MS;
    const fits = this.#isInline
      ? this.spaceBytes > 0
      : 2 * bytes <= Math.min(this.spaceBytes, transactionBytesMax);
    // Deleting rows one by one takes about as long as overwriting them, unlike freeing a whole table.
    const isTimely = zeroedBytes <= timelyBytes && (bytes <= timelyBytes || !mayFreeTable(sql));
    if (!fits || !isTimely) return this.#runFast(run);
    this.#use("ON");
    return run();
  }

  #runFast<T>(run: () => T): T {
    this.#use("FAST");
    const freePages = (): number => this.#session.guard(() => pragmaNumber(this.#session, "freelist_count"));
    const before = freePages();
    const result = run();
    this.hasSkipped ||= freePages() > before;
    return result;
  }

  #use(mode: "ON" | "FAST"): void {
    if (mode === this.#mode) return;
    this.#session.guard(() => this.#session.examine(`PRAGMA main.secure_delete = ${mode}`, [], () => {}));
    this.#mode = mode;
  }
}

function mayFreeTable(sql: string): boolean {
  const keyword = keywordOf(sql);
  return keyword === "DROP" || keyword === "DELETE" && !/\bWHERE\b/i.test(sql);
}

import type { ErrorRecord } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";

interface DatabaseErrors {
  /** The errors by idempotency key, oldest first. */
  readonly errors: Map<string, { readonly error: ErrorRecord; readonly bytes: number }>;
  bytes: number;
}

/**
 * Stores the errors of queued writes. When a limit is reached, it evicts the oldest error of the database
 * that uses the most memory here.
 */
export class RememberedErrors {
  readonly #databases = new Map<string, DatabaseErrors>();
  readonly #bytesMax: number;
  #count = 0;
  #bytes = 0;

  constructor(bytesMax: number = LIMITS.queuedFailuresBytesMax) {
    this.#bytesMax = bytesMax;
  }

  get(database: string, key: string): ErrorRecord | undefined {
    return this.#databases.get(database)?.errors.get(key)?.error;
  }

  set(database: string, key: string, error: ErrorRecord): void {
    this.delete(database, key);
    const own = this.#databases.get(database) ?? { errors: new Map(), bytes: 0 };
    this.#databases.set(database, own);
    // A string takes up to two bytes for each character.
    const bytes = 2 * (key.length + JSON.stringify(error).length);
    own.errors.set(key, { error, bytes });
    own.bytes += bytes;
    this.#bytes += bytes;
    this.#count++;
    while (this.#count > LIMITS.queuedFailuresMax || this.#bytes > this.#bytesMax) {
      const [name, { errors }] = this.#databases.entries().reduce((a, b) => b[1].bytes > a[1].bytes ? b : a);
      const [oldest = ""] = errors.keys();
      this.delete(name, oldest);
    }
  }

  delete(database: string, key: string): void {
    const own = this.#databases.get(database);
    const bytes = own?.errors.get(key)?.bytes;
    if (own === undefined || bytes === undefined) return;
    own.errors.delete(key);
    own.bytes -= bytes;
    this.#bytes -= bytes;
    this.#count--;
    if (own.errors.size === 0) this.#databases.delete(database);
  }
}

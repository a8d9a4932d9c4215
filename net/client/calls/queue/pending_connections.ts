/**
 * Counts the connections that Node.js is still opening. undici, the library behind `fetch`, cannot cancel one, so an
 * abandoned attempt keeps its file descriptor until it connects or times out. undici's diagnostics channels show them
 * for any pool, even one inside a custom `fetch`.
 */
import { UNDICI_CHANNELS } from "../transport/full_pool.ts";

/** A node that accepts connections does so before the first retransmission. */
const STUCK_MS = 1_000;
/** undici gives up after 10 seconds by default, but reports nothing if the application has closed the pool. */
const PENDING_MS_MAX = 30_000;

interface Message {
  readonly connectParams: { readonly host?: string };
}

export class PendingConnections {
  /** The start times of each host's attempts, oldest first. */
  readonly #startsMs = new Map<string | undefined, number[]>();
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** @param host includes the port, as in a URL */
  onStart(host: string | undefined): void {
    this.#startsMs.set(host, this.#startsMs.get(host) ?? []).get(host)!.push(this.#nowMs());
  }

  /** The events do not identify an attempt, so this assumes that it was the oldest. */
  onSettled(host: string | undefined): void {
    const startsMs = this.#startsMs.get(host);
    startsMs?.shift();
    if (startsMs?.length === 0) this.#startsMs.delete(host);
  }

  total(): number {
    let total = 0;
    for (const [host, startsMs] of this.#startsMs) {
      while (this.#nowMs() - startsMs[0]! > PENDING_MS_MAX) this.onSettled(host);
      total += startsMs.length;
    }
    return total;
  }

  /** Whether a node has an old attempt, or more attempts than there are calls that could be waiting for them. */
  isStuck(url: string, callCount: number): boolean {
    const startsMs = this.#startsMs.get(new URL(url).host);
    return startsMs !== undefined && (startsMs.length > callCount || this.#nowMs() - startsMs[0]! > STUCK_MS);
  }
}

/** The attempts of this process. It stays empty in other runtimes. */
export const PENDING_CONNECTIONS: PendingConnections = new PendingConnections(() => performance.now());

const hostOf = (message: unknown): string | undefined => (message as Message).connectParams.host;
UNDICI_CHANNELS?.subscribe(
  "undici:client:beforeConnect",
  (message) => PENDING_CONNECTIONS.onStart(hostOf(message)),
);
for (const event of ["connected", "connectError"]) {
  UNDICI_CHANNELS?.subscribe(
    `undici:client:${event}`,
    (message) => PENDING_CONNECTIONS.onSettled(hostOf(message)),
  );
}

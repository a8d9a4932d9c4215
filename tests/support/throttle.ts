import type { Clock } from "../../core/base/ports.ts";

const INTERVAL_MS = 5;

/** Limits the bandwidth of a simulated link. Payloads pass in order, and a new rate also applies to queued ones. */
export class Throttle {
  bytesPerSecond = Infinity;
  readonly #clock: Clock;
  readonly #queue: { bytesLeft: number; readonly send: () => void }[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  pass(bytes: number, send: () => void): void {
    if (this.bytesPerSecond === Infinity && this.#queue.length === 0) return send();
    if (this.#queue.push({ bytesLeft: bytes, send }) === 1) {
      this.#clock.after(INTERVAL_MS, () => this.#drain());
    }
  }

  #drain(): void {
    let budget = this.bytesPerSecond * INTERVAL_MS / 1_000;
    for (let first = this.#queue[0]; first !== undefined; first = this.#queue[0]) {
      if (first.bytesLeft > budget) {
        first.bytesLeft -= budget;
        this.#clock.after(INTERVAL_MS, () => this.#drain());
        return;
      }
      budget -= first.bytesLeft;
      this.#queue.shift();
      first.send();
    }
  }
}

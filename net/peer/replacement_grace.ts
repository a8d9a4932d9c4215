import type { Milliseconds } from "../../core/base/ids.ts";
import { OTHER_OWNER } from "./certificate_owners.ts";
import { HandshakeRejected } from "./wire/handshake.ts";

/** A membership change reaches a healthy node well within this time. */
const GRACE_MS = 5_000;
/** A mismatch that follows a pause of this length belongs to another replacement, not to a redial. */
const PAUSE_MS = 2 * GRACE_MS;

/**
 * A replacement node has the address and certificate of the old node, but a new ID. Handshakes fail until both
 * sides have applied that membership change, so an ID mismatch deserves a warning only if it persists.
 */
export class ReplacementGrace {
  #firstMs = -Infinity;
  #lastMs = -Infinity;

  /** Records a failed handshake, and returns whether a replacement in progress may explain it. */
  excuses(error: unknown, nowMs: Milliseconds): boolean {
    if (!(error instanceof HandshakeRejected)) return false;
    if (error.code !== "target" && !error.message.includes(OTHER_OWNER)) return false;
    if (nowMs - this.#lastMs > PAUSE_MS) this.#firstMs = nowMs;
    this.#lastMs = nowMs;
    return nowMs - this.#firstMs < GRACE_MS;
  }
}

import { NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { Clock } from "../../../core/base/ports.ts";
import type { ChangesRequest, ChangesResponse } from "../../../core/service/changes.ts";
import type { NodeService } from "../../../core/service/node_service.ts";

/** Implements long polling for the change feed. Each wait has its own connection, which limits their number. */
export class ChangeWaits {
  readonly #clock: Clock;
  readonly #waits = new Set<() => void>();
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Reads changes. If the database was not written after the position, it first waits up to `waitMs` for a
   * write. A write that changes no selected row also ends the wait, so that the reader's position advances.
   * @throws NodeError
   */
  async read(
    node: Pick<NodeService, "watch" | "readChanges">,
    request: ChangesRequest,
    waitMs: Milliseconds,
  ): Promise<ChangesResponse> {
    if (waitMs === 0 || request.until !== undefined) return await node.readChanges(request);
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    const end = (): void => resolve();
    // Watch before reading, so that no write is missed.
    const unwatch = node.watch(request.database, end, end);
    const stopTimer = this.#clock.after(waitMs, end);
    request.signal?.addEventListener("abort", end);
    this.#waits.add(end);
    try {
      const first = await node.readChanges(request);
      if (!first.isUnchanged) return first;
      if (!this.#isStopped) await ended;
      if (this.#isStopped) throw new NodeError("stopping", "Cannot wait for changes: this node is stopping");
      return request.signal?.aborted ? first : await node.readChanges({ ...request, after: first.position });
    } finally {
      this.#waits.delete(end);
      request.signal?.removeEventListener("abort", end);
      stopTimer();
      unwatch();
    }
  }

  /** Ends all long polls so that they do not delay shutdown. */
  stop(): void {
    this.#isStopped = true;
    for (const end of this.#waits) end();
  }
}

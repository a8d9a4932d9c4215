import { NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { Clock } from "../../../core/base/ports.ts";
import type { ChangesRequest, ChangesResponse } from "../../../core/service/changes.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { LongPolls } from "./long_polls.ts";

/** Implements long polling for the change feed. Each wait has its own connection, which limits their number. */
export class ChangeWaits {
  readonly #polls: LongPolls;

  constructor(clock: Clock) {
    this.#polls = new LongPolls(clock);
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
    const poll = this.#polls.start(waitMs, request.signal);
    let unwatch: (() => void) | undefined;
    try {
      // Watch before reading, so that no write is missed.
      unwatch = node.watch(request.database, poll.end, poll.end);
      const first = await node.readChanges(request);
      if (!first.isUnchanged) return first;
      if (!this.#polls.isStopped) await poll.ended;
      if (this.#polls.isStopped) {
        throw new NodeError("stopping", "Cannot wait for changes: this node is stopping");
      }
      return request.signal?.aborted ? first : await node.readChanges({ ...request, after: first.position });
    } finally {
      poll.end();
      unwatch?.();
    }
  }

  /** Ends all long polls so that they do not delay shutdown. */
  stop(): void {
    this.#polls.stop();
  }
}

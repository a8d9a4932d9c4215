/** Lets a client close a transaction although it never received the latest response, and so lacks the baton. */
import { Abort } from "../../../core/base/async/abort.ts";
import type { CancelSignal } from "../../../core/base/ports.ts";
import type { HranaMessage } from "./service.ts";

/** Returns the name by which a pipeline reaches its stream: its baton, or else its transaction's key. */
export function reachedByOf({ kind, request }: HranaMessage): string | undefined {
  return kind === "pipeline" ? request.baton ?? request.transaction_key : undefined;
}

/** Like `reachedByOf`, but only for a pipeline that starts by closing its stream. */
export function closedBy(message: HranaMessage): string | undefined {
  const isClose = message.kind === "pipeline" && message.request.requests[0]?.type === "close";
  return isClose ? reachedByOf(message) : undefined;
}

/**
 * The running requests that other nodes have forwarded. This node cannot detect that their clients have disconnected,
 * so they would stay in the queue for the write lock.
 */
export class ForwardedRequests {
  readonly #running = new Map<string, Abort>();

  /** @param client identifies the database and the stream's owner */
  async run<T>(
    client: string,
    message: HranaMessage,
    work: (signal: CancelSignal) => Promise<T>,
  ): Promise<T> {
    const [abort, reachedBy] = [new Abort(), reachedByOf(message)];
    const name = `${client} ${reachedBy}`;
    if (reachedBy === undefined || closedBy(message) !== undefined || this.#running.has(name)) {
      return await work(abort);
    }
    this.#running.set(name, abort);
    return await work(abort).finally(() => this.#running.delete(name));
  }

  cancel(client: string, reachedBy: string): void {
    this.#running.get(`${client} ${reachedBy}`)?.abort();
  }
}

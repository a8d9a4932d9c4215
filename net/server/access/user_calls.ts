import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { replacing } from "../../../core/base/replacing.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { statementSize, statementsSize } from "../../../core/sql/statement_size.ts";

/**
 * Limits the calls that each end user has in progress on this node. A connection limit would not be enough,
 * because a write stays in its database's queue after the client disconnects.
 */
export class UserCalls {
  /** The calls in progress, by subject. */
  readonly #loads = new Map<string, { count: number; bytes: number }>();

  /** Returns the node with the user's limits applied. */
  limit(node: NodeService, subject: string): NodeService {
    return replacing(node, {
      query: (request) => this.#run(subject, statementSize(request), () => node.query(request)),
      write: (request) => this.#run(subject, statementsSize(request.statements), () => node.write(request)),
      writeOutcome: (request) => this.#run(subject, 0, () => node.writeOutcome(request)),
    });
  }

  async #run<T>(subject: string, bytes: number, call: () => T | Promise<T>): Promise<T> {
    const load = this.#loads.get(subject) ?? { count: 0, bytes: 0 };
    if (load.count >= LIMITS.userCallsMax) throw tooMany("user_calls", LIMITS.userCallsMax);
    if (load.bytes >= LIMITS.userCallBytesMax) throw tooMany("user_call_bytes", LIMITS.userCallBytesMax);
    this.#loads.set(subject, load);
    load.count++;
    load.bytes += bytes;
    try {
      return await call();
    } finally {
      load.bytes -= bytes;
      if (--load.count === 0) this.#loads.delete(subject);
    }
  }
}

function tooMany(name: string, value: number): NodeError {
  const message = `Cannot run the call: this user has reached the limit ${name} of ${value}; retry later`;
  return new NodeError("queue_full", message, { limit: { name, value } });
}

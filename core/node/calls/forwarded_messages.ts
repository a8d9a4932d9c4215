import { NodeError } from "../../base/errors.ts";
import type { Milliseconds, NodeId } from "../../base/ids.ts";
import type { ForwardedHandler, PassedMessage } from "../../service/cluster.ts";

/** Dispatches client messages that other nodes forward to this one, with one handler per protocol. */
export class ForwardedMessages {
  readonly #nodeId: NodeId;
  readonly #responses = new Map<string, ForwardedHandler>();

  constructor(nodeId: NodeId) {
    this.#nodeId = nodeId;
  }

  add(protocol: string, respond: ForwardedHandler): void {
    this.#responses.set(protocol, respond);
  }

  has(protocol: string): boolean {
    return this.#responses.has(protocol);
  }

  async handle({ protocol, body }: PassedMessage, timeoutMs: Milliseconds): Promise<Uint8Array> {
    const respond = this.#responses.get(protocol);
    if (respond !== undefined) return await respond(body, timeoutMs);
    throw new NodeError(
      "not_found",
      `Cannot handle the forwarded request: node ${this.#nodeId} does not serve the ${protocol} protocol`,
    );
  }
}

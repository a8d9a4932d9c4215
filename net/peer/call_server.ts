import { type ErrorRecord, toErrorRecord } from "../../core/base/errors.ts";
import {
  CALL_BODY_BYTES_MAX,
  type CallRequest,
  decodeRequest,
  encodeFailure,
  encodeResponse,
  GOODBYE_ID,
} from "./wire/call_codec.ts";
import type { EncodedFrame, Frame } from "./wire/frame.ts";

interface CallServerOptions {
  readonly serve: (method: string, body: Uint8Array) => Promise<Uint8Array>;
  /** @returns false if the response cannot be queued */
  readonly send: (frame: EncodedFrame) => boolean;
  /**
   * Called when the response queue is full because the remote caller is not reading. That caller then treats
   * its pending calls as lost.
   */
  readonly onOverflow: () => void;
  readonly callsMax: number;
  readonly servedBytesMax: number;
}

/**
 * The server side of one call connection. Limits the number and size of concurrent calls, and sends responses
 * in the order in which the calls finish.
 */
export class CallServer {
  readonly #options: CallServerOptions;
  readonly #running = new Set<CallRequest>();
  #hasEnded = false;
  #bytes = 0;

  constructor(options: CallServerOptions) {
    this.#options = options;
  }

  /** @throws WireError */
  onFrame(frame: Frame): void {
    if (this.#hasEnded) return;
    const request = decodeRequest(frame);
    const { callsMax, servedBytesMax } = this.#options;
    const bytes = request.body.byteLength;
    const count = this.#running.size;
    if (count >= callsMax || (count > 0 && this.#bytes + bytes > servedBytesMax)) {
      const message =
        `Cannot serve ${request.method}: ${count} calls totaling ${this.#bytes} bytes are in progress; try again later`;
      this.#send(encodeFailure(request.id, { code: "queue_full", message, details: {} }));
      return;
    }
    this.#running.add(request);
    this.#bytes += bytes;
    void this.#serve(request).then((response) => {
      this.#running.delete(request);
      this.#bytes -= bytes;
      if (!this.#hasEnded) this.#send(response);
    });
  }

  /** Stops serving, and lets the caller distinguish the calls that may have run from those that have not. */
  end(): void {
    this.#hasEnded = true;
    for (const { id, method } of this.#running) {
      const message = `The response to call ${method} was lost: the node stopped while serving it`;
      this.#send(encodeFailure(id, { code: "commit_unknown", message, details: {} }));
    }
    const goodbye = { code: "stopping", message: "The node is stopping", details: {} } as const;
    this.#send(encodeFailure(GOODBYE_ID, goodbye));
  }

  async #serve({ id, method, body }: CallRequest): Promise<EncodedFrame> {
    let response: Uint8Array;
    try {
      response = await this.#options.serve(method, body);
    } catch (error) {
      return encodeFailure(id, toErrorRecord(error));
    }
    if (response.byteLength > CALL_BODY_BYTES_MAX) {
      return encodeFailure(id, responseTooLarge(method, response.byteLength));
    }
    return encodeResponse(id, response);
  }

  #send(frame: EncodedFrame): void {
    if (!this.#options.send(frame)) this.#options.onOverflow();
  }
}

/**
 * Builds the error for a response that is too large to send. The call has already taken effect, so the error
 * code must not suggest otherwise.
 */
export function responseTooLarge(method: string, bytes: number): ErrorRecord {
  return {
    code: "commit_unknown",
    message:
      `The response to ${method} is ${bytes} bytes, too large to forward between nodes; send the request to the leader`,
    details: { limit: { name: "peer_call_bytes", value: CALL_BODY_BYTES_MAX } },
  };
}

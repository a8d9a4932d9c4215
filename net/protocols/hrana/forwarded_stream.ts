import { NodeError } from "../../../core/base/errors.ts";
import type { CancelSignal } from "../../../core/base/ports.ts";
import type { Principal } from "../../common/principal.ts";
import { batonOf, hasTransaction } from "./baton.ts";
import { HranaFailure } from "./errors.ts";
import type { Batch, StreamRequest } from "./messages.ts";
import type { HranaMessage, HranaService } from "./service.ts";
import { joinJson, type Json, type Stream } from "./stream.ts";

const LINE_END = 10;
/** This text surrounds the response to a pipeline's only request. */
const RESULT_START = '"results":[{"type":"ok","response":';
const RESULT_END = "}]}";

/**
 * A WebSocket client's stream that runs on the leader instead of this node. This node forwards each request
 * and identifies the stream with a baton, as an HTTP client would.
 */
export class ForwardedStream implements Pick<Stream, "beginRequest" | "respond" | "cursor" | "close"> {
  readonly #service: Pick<HranaService, "handle">;
  #client: { readonly database: string; readonly principal: Principal };
  #baton: string | undefined;
  #batonUse: HranaMessage["batonUse"] = "no_commit";
  /** See `Stream.wasCanceled`. */
  wasCanceled = false;
  /** See `Stream.mayCloseAfterRequest`. */
  mayCloseAfterRequest = false;

  constructor(service: Pick<HranaService, "handle">, database: string, principal: Principal) {
    this.#service = service;
    this.#client = { database, principal };
  }

  get transaction(): Pick<Stream["transaction"], "isBegun"> {
    return { isBegun: hasTransaction(this.#baton) };
  }

  /** See `Stream.beginRequest`. The stream keeps its original grants, because the baton is bound to them. */
  beginRequest(user: Principal["user"], credential?: Principal["credential"]): void {
    this.#client = { ...this.#client, principal: { ...this.#client.principal, user, credential } };
    this.wasCanceled = false;
  }

  async respond(request: StreamRequest, signal: CancelSignal): Promise<Json> {
    const pipeline = { baton: this.#baton, requests: [request] };
    const response = await this.#ask({ ...this.#client, kind: "pipeline", request: pipeline }, signal);
    const text = new TextDecoder().decode(response);
    const { results: [result], canceled } = JSON.parse(text);
    this.wasCanceled = canceled === true;
    if (result.type === "error") throw new HranaFailure(result.error);
    // Encoding the parsed result again would turn a negative zero into 0, and infinity into null.
    return [text.slice(text.indexOf(RESULT_START) + RESULT_START.length, -RESULT_END.length)];
  }

  async cursor(batch: Batch, signal: CancelSignal): Promise<Json> {
    const request = { baton: this.#baton, batch };
    const response = await this.#ask({ ...this.#client, kind: "cursor", request }, signal);
    const headLength = response.indexOf(LINE_END) + 1;
    this.wasCanceled =
      JSON.parse(new TextDecoder().decode(response.subarray(0, headLength))).canceled === true;
    return [response.subarray(headLength)];
  }

  async close(): Promise<void> {
    if (this.#baton !== undefined) await this.respond({ type: "close" }, new AbortController().signal);
  }

  async #ask(message: HranaMessage, signal: CancelSignal): Promise<Uint8Array> {
    try {
      const own = { batonUse: this.#batonUse, mayClose: this.mayCloseAfterRequest };
      const response = joinJson(await this.#service.handle({ ...message, ...own }, signal));
      this.#baton = batonOf(response);
      this.#batonUse = "no_commit";
      return response;
    } catch (error) {
      if (!(error instanceof NodeError) || error.mayHaveCommitted) this.#batonUse = "commit";
      throw error;
    }
  }
}

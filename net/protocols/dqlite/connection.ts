import type { CancelSignal } from "../../../core/base/ports.ts";
import { NO_DATABASE } from "../../../core/base/resources/shared_budget.ts";
import type { ClientMemory } from "../../server/sessions/client_memory.ts";
import type { ByteStream } from "../../common/tcp/byte_stream.ts";
import { type MessageStream, SendError } from "../../common/tcp/message_stream.ts";
import { ServedMessages, type ServedMessagesDeps } from "../../common/tcp/served_messages.ts";
import { TupleError } from "./tuple/tuple_error.ts";
import { TupleWriter } from "./tuple/tuple_writer.ts";
import type { Result } from "./result.ts";
import { Dispatcher, type DispatcherDeps } from "./dispatcher.ts";
import { FailureError } from "./codec/failure.ts";
import { failureOf } from "./codec/failure_codes.ts";
import { type Frame, FRAME_HEAD_BYTES, frameBytes } from "./codec/frame.ts";
import type { FrameReader } from "./codec/frame_reader.ts";
import { decodeHandshake, type ProtocolVersion } from "./codec/handshake.ts";
import { RequestType } from "./codec/request.ts";
import { decodeRequest } from "./codec/request_codec.ts";
import type { Response } from "./codec/response.ts";
import { writeResponse } from "./codec/response_codec.ts";

/** The certificate that a client presented, if any. */
export type TlsClient = Pick<ByteStream, "clientName" | "clientChain">;

export interface DqliteConnectionDeps extends ServedMessagesDeps, Pick<DispatcherDeps, "createDatabases"> {
  readonly memory: ClientMemory;
  /**
   * Returns the client's principal, and the node service restricted to its permissions.
   * @throws NodeError unauthorized
   */
  authenticate(client: TlsClient): Promise<Pick<DispatcherDeps, "node" | "principal">>;
}

/** Serves one dqlite client, which sends a protocol version word followed by requests. */
export class DqliteConnection extends ServedMessages<Frame> {
  readonly #frames: FrameReader;
  readonly #deps: DqliteConnectionDeps;
  readonly #client: TlsClient;
  readonly #rejection: Error | undefined;
  #version: ProtocolVersion | undefined;
  #dispatcher: Dispatcher | undefined;

  /**
   * @param frames the reader that `stream` uses
   * @param rejection if set, the first request fails with this error and the connection closes
   */
  constructor(
    stream: MessageStream<Frame>,
    frames: FrameReader,
    deps: DqliteConnectionDeps,
    client: TlsClient,
    rejection?: Error,
  ) {
    super(stream, deps);
    this.#frames = frames;
    this.#deps = deps;
    this.#client = client;
    this.#rejection = rejection;
  }

  protected override async begin(): Promise<boolean> {
    const word = await this.stream.received(() => this.#frames.takeWord());
    this.stream.release(FRAME_HEAD_BYTES);
    this.#version = word === undefined ? undefined : decodeHandshake(word);
    return this.#version !== undefined;
  }

  protected override async serve(frame: Frame, signal: CancelSignal): Promise<boolean> {
    if (this.#rejection !== undefined) {
      await this.refuse(this.#rejection);
      return false;
    }
    this.requireFreeSpace();
    this.#dispatcher ??= await this.#open(this.#version!);
    const found = this.#dispatcher.handle(decodeRequest(frame), signal);
    return await this.#respond(found instanceof Promise ? await found : found, signal);
  }

  protected override async refuse(error: unknown): Promise<boolean> {
    return await this.#write({ kind: "failure", ...failureOf(error) });
  }

  protected override get isInTransaction(): boolean {
    return this.#dispatcher?.isInTransaction === true;
  }

  protected override get database(): string {
    return this.#dispatcher?.database ?? NO_DATABASE;
  }

  protected override sizeOf({ body }: Frame): number {
    return FRAME_HEAD_BYTES + body.byteLength;
  }

  protected override async end(): Promise<void> {
    await this.#dispatcher?.close();
  }

  protected override isInterrupt({ type }: Frame): boolean {
    return type === RequestType.interrupt;
  }

  protected override isDefect(error: unknown): boolean {
    return super.isDefect(error) && !(error instanceof FailureError || error instanceof TupleError);
  }

  async #open(version: ProtocolVersion): Promise<Dispatcher> {
    const { createDatabases, memory } = this.#deps;
    const client = await this.#deps.authenticate(this.#client);
    this.admit();
    return new Dispatcher({ ...client, createDatabases, memory }, version);
  }

  /**
   * @throws SendError if the client disconnected. Any other error that interrupts the response is also
   * propagated.
   */
  #respond(result: Result, signal: CancelSignal): boolean | Promise<boolean> {
    switch (result.kind) {
      case "response":
        return this.#write(result.response);
      case "messages":
        return this.send(result.bytes.length, messagesOf(result.bytes, signal)).then(() => true);
      case "stream":
        return this.#sendStream(result);
      case "close":
        return false;
    }
  }

  async #sendStream({ chunks }: Extract<Result, { kind: "stream" }>): Promise<boolean> {
    try {
      for await (const chunk of chunks) await this.stream.write(chunk);
    } catch (error) {
      this.report(error);
      // The header already announced the full length, so the connection is unusable after a partial response.
      throw new SendError("Cannot send the rest of the response", { cause: error });
    }
    return true;
  }

  async #write(response: Response): Promise<true> {
    const writer = new TupleWriter();
    writeResponse(writer, response);
    await this.stream.write(writer.take());
    return true;
  }
}

/**
 * Yields the messages in `bytes` one at a time, and stops early if the client sends Interrupt. Stopping is
 * safe because the client discards rows until the server acknowledges the Interrupt.
 */
function* messagesOf(bytes: Uint8Array, signal: CancelSignal): Generator<Uint8Array> {
  for (let start = 0; start < bytes.length;) {
    const end = start + frameBytes(bytes, start);
    yield start === 0 && end === bytes.length ? bytes : bytes.subarray(start, end);
    start = end;
    if (start < bytes.length && signal.aborted) return;
  }
}

/**
 * The node's end of a call socket. Each call goes to the same handler as an HTTP request, so it has the same checks,
 * result and metrics.
 */
import { setImmediate } from "node:timers/promises";
import type { MaybePromise } from "../../../../core/base/async/maybe_promise.ts";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { Clock } from "../../../../core/base/ports.ts";
import { CALL_LIMITS, EntryKind, readEntries } from "../../../common/call_messages.ts";
import { CallTable } from "../../../common/call_table.ts";
import {
  closeFrame,
  closeTextOf,
  frameOf,
  FrameReader,
  InvalidMessage,
  Opcode,
} from "../../../common/websocket_frames.ts";
import {
  DEFERRED,
  type HttpRequest,
  type HttpResponse,
  type RepeatedQuery,
  type UpgradedConnection,
} from "../http_message.ts";
import type { HttpMetrics } from "../metrics.ts";
import { CallReader, type CarriedRequest, isQuery, isQuestion } from "./call_reader.ts";
import { ResponseQueue } from "./response_queue.ts";

export interface ServedSocketDeps {
  /** Never throws or rejects. */
  readonly handle: (request: HttpRequest) => MaybePromise<HttpResponse>;
  /** Whether the client should reconnect. See `HttpConnectionDeps.shedsBeforeMs`. */
  readonly isShed: () => boolean;
  readonly idleMsMax: Milliseconds;
  readonly clock: Pick<Clock, "nowMs">;
  readonly metrics: HttpMetrics;
}

/** The node stops reading calls while this many bytes of short responses wait for the client. */
const UNSENT_BYTES_MAX = 1024 * 1024;
/** This many responses go out without waiting for others, so that the client and the node work at the same time. */
const RESPONSES_PER_WRITE = 32;
/** The memory that a running call takes besides its message. */
const CALL_OVERHEAD_BYTES = 2 * 1024;
/** A socket that is always ready would block the event loop, so the node yields after this many bytes. */
const TURN_BYTES = { read: 64 * 1024, statements: 256 * 1024, written: 256 * 1024 } as const;
/** A short message can name a long statement many times. Beyond this many bytes in a turn, its queries are declined. */
const TURN_STATEMENT_BYTES_MAX = 1024 * 1024;
/**
 * How long the node waits for the client to close the connection. Until its socket has been idle for this long, a busy
 * client may still write, and a reset would then destroy the responses that it has not read.
 */
const CLOSE_MS_MAX = 4_000;

/** A message stays in memory until its last call has ended. */
interface HeldMessage {
  readonly bytes: number;
  callCount: number;
}

export class ServedSocket {
  readonly #connection: Omit<UpgradedConnection, "linger">;
  readonly #deps: ServedSocketDeps;
  readonly #calls: CallReader;
  readonly #responses: ResponseQueue;
  readonly #running = new CallTable<CarriedRequest>();
  /** After `closing`, no call starts. After `ended`, nothing but the Close frame is sent. */
  #state: "open" | "closing" | "ended" = "open";
  #lastStartedId = 0;
  /** The part of the node's budget for requests that the statements and an incomplete message take. */
  #keptBytes = 0;
  /** The total size of the statements that queries have named since the node last yielded. */
  #turnStatementBytes = 0;
  /** The next control frame. Only the latest ping needs a pong. */
  #control: Uint8Array | undefined;
  #writing: Promise<void> | undefined;
  /** Set between a call to `#flush` and the start of its write. */
  #startWriting: (() => void) | undefined;
  /** The time of the last call, response or Close frame. */
  #activeMs: Milliseconds;

  constructor(
    connection: Omit<UpgradedConnection, "linger">,
    handshake: Pick<HttpRequest, "headers">,
    deps: ServedSocketDeps,
  ) {
    this.#connection = connection;
    this.#deps = deps;
    this.#calls = new CallReader(handshake);
    this.#responses = new ResponseQueue(deps.metrics, deps.clock);
    this.#activeMs = deps.clock.nowMs();
  }

  /** Resolves when the connection has ended. Queries then stop and writes continue, as they do over HTTP. */
  async run(): Promise<void> {
    try {
      await this.#readAll();
    } finally {
      this.#keep(0);
      this.#end("normal");
      await this.#writing;
    }
  }

  /** Starts no more calls, and closes the socket when the running ones have their responses. */
  drain(): void {
    if (this.#state !== "open") return;
    this.#state = "closing";
    this.#responses.addNotice(EntryKind.closing, this.#lastStartedId);
    this.#flush();
  }

  expire(nowMs: Milliseconds): void {
    const idleMs = nowMs - this.#activeMs;
    if (this.#state === "ended" && idleMs >= CLOSE_MS_MAX) this.#connection.close();
    else if (idleMs >= this.#deps.idleMsMax && this.#running.size === 0) this.drain();
  }

  async #readAll(): Promise<void> {
    const frames = new FrameReader({
      isMasked: true,
      messageBytesMax: CALL_LIMITS.messageBytesMax,
      onMessage: (opcode, payload) => this.#onFrame(opcode, payload),
    });
    for (let chunk, turnBytes = 0; (chunk = await this.#connection.read()) !== null;) {
      // Later input is discarded. Closing with unread input could destroy the last responses.
      if (this.#state !== "ended") this.#receive(frames, chunk);
      while (this.#responses.shortBytes > UNSENT_BYTES_MAX) await this.#writing;
      turnBytes += chunk.length;
      if (turnBytes >= TURN_BYTES.read || this.#turnStatementBytes >= TURN_BYTES.statements) {
        turnBytes = this.#turnStatementBytes = await setImmediate(0);
      }
    }
  }

  #receive(frames: FrameReader, chunk: Uint8Array): void {
    try {
      frames.push(chunk);
    } catch (error) {
      if (!(error instanceof InvalidMessage)) throw error;
      this.#end(error);
    }
    this.#keep(frames.heldBytes + this.#calls.statementBytes);
    const { bytes, bytesMax } = this.#deps.metrics.memory.requests;
    if (this.#keptBytes > LIMITS.connectionBufferBytes && bytes > bytesMax / 2) this.drain();
  }

  #keep(bytes: number): void {
    this.#deps.metrics.memory.requests.bytes += bytes - this.#keptBytes;
    this.#keptBytes = bytes;
  }

  #onFrame(opcode: number, payload: Uint8Array): void {
    if (this.#state === "ended") return;
    if (opcode === Opcode.binary) this.#onMessage(payload);
    else if (opcode === Opcode.ping) this.#sendControl(frameOf(Opcode.pong, payload));
    else if (opcode === Opcode.close) {
      closeTextOf(payload);
      this.#end("normal");
      void this.#writing?.then(() => this.#connection.close());
    }
  }

  #onMessage(message: Uint8Array): void {
    const nowMs = this.#activeMs = this.#deps.clock.nowMs();
    const held: HeldMessage = { bytes: message.buffer.byteLength, callCount: 0 };
    const entries = readEntries(message);
    this.#calls.startMessage(
      entries,
      (request, response) => this.#await(request as CarriedRequest, held, response),
    );
    for (const entry of entries) {
      if (isQuery(entry)) this.#start(this.#calls.readQuery(message, entry, nowMs), held);
      else if (isQuestion(entry)) this.#start(this.#calls.readQuestion(entry, nowMs), held);
      else if (entry.kind === EntryKind.statement) this.#calls.readStatement(message, entry);
      else if (entry.kind === EntryKind.call) this.#start(this.#calls.readCall(message, entry, nowMs), held);
      else if (entry.kind === EntryKind.token) this.#calls.readToken(message, entry);
      else if (entry.kind === EntryKind.cancel) this.#cancel(entry.id);
      else throw new InvalidMessage(`an entry has the unknown kind ${entry.kind}`);
    }
    if (this.#deps.isShed()) this.drain();
  }

  #start(request: CarriedRequest, message: HeldMessage): void {
    if (this.#state !== "open") return;
    const { requests: budget } = this.#deps.metrics.memory;
    const bytes = overheadOf(request) + (message.callCount === 0 ? message.bytes : 0);
    // Half of the budget stays free for large requests, which only HTTP can carry.
    const isFull = budget.bytes + bytes > budget.bytesMax / 2 ||
      this.#running.size + this.#responses.longCount >= CALL_LIMITS.callsMax;
    if (isFull || (request.repeated !== undefined && !this.#admitQuery(request.repeated))) {
      this.#responses.addNotice(EntryKind.declined, request.id);
      return this.#flush();
    }
    budget.bytes += bytes;
    message.callCount++;
    this.#lastStartedId = request.id;
    this.#running.add(request);
    const response = this.#deps.handle(request);
    if (response !== DEFERRED) this.#await(request, message, response);
  }

  /** A serving process handles only requests that fit in a connection's buffer. */
  #admitQuery({ statement, params }: RepeatedQuery): boolean {
    this.#turnStatementBytes += statement.length;
    return this.#turnStatementBytes <= TURN_STATEMENT_BYTES_MAX &&
      statement.length + params.length <= LIMITS.connectionBufferBytes;
  }

  #await(request: CarriedRequest, message: HeldMessage, response: MaybePromise<HttpResponse>): void {
    if (response instanceof Promise) response.then((ready) => this.#finish(request, message, ready));
    else this.#finish(request, message, response);
  }

  #finish(request: CarriedRequest, message: HeldMessage, response: HttpResponse): void {
    const { requests: budget } = this.#deps.metrics.memory;
    budget.bytes -= overheadOf(request) + (--message.callCount === 0 ? message.bytes : 0);
    this.#running.remove(request.id);
    if (!request.aborted) {
      const isConfirmed = request.repeated?.witness?.isNeeded === false;
      if (isConfirmed) this.#responses.addNotice(EntryKind.confirmed, request.id);
      this.#responses.addResponse(request, response);
    }
    this.#flush();
    if (this.#responses.shortCount >= RESPONSES_PER_WRITE) this.#startWriting?.();
  }

  #cancel(id: number): void {
    this.#running.get(id)?.abort();
    this.#responses.drop(id);
  }

  #end(cause: "normal" | InvalidMessage): void {
    if (this.#state === "ended") return;
    this.#state = "ended";
    this.#activeMs = this.#deps.clock.nowMs();
    this.#responses.clear();
    for (const request of this.#running.values()) request.abort();
    this.#sendControl(closeFrame(cause));
  }

  #sendControl(frame: Uint8Array): void {
    this.#control = frame;
    this.#flush();
  }

  /** The responses that become ready together share one write. */
  #flush(): void {
    if (this.#writing !== undefined) return;
    this.#writing = new Promise((resolve) => {
      this.#startWriting = () => {
        this.#startWriting = undefined;
        resolve(this.#writeAll());
      };
    });
    void Promise.resolve().then(() => this.#startWriting?.());
  }

  async #writeAll(): Promise<void> {
    try {
      for (let frame, turnBytes = 0; (frame = this.#nextFrame()) !== undefined;) {
        await this.#connection.write(frame);
        turnBytes += frame.length;
        if (turnBytes >= TURN_BYTES.written) turnBytes = await setImmediate(0);
      }
    } catch {
      // The client disconnected or stopped reading.
      this.#end("normal");
      this.#connection.close();
    }
    this.#writing = undefined;
  }

  #nextFrame(): Uint8Array | undefined {
    const isDrained = this.#state === "closing" && this.#running.size === 0 && this.#responses.isEmpty;
    if (isDrained) this.#end("normal");
    const control = this.#control;
    this.#control = undefined;
    if (control !== undefined || this.#responses.isEmpty) return control;
    this.#activeMs = this.#deps.clock.nowMs();
    return this.#responses.take();
  }
}

/** A query can get its own copy of its statement. */
function overheadOf({ repeated }: CarriedRequest): number {
  return CALL_OVERHEAD_BYTES + (repeated?.statement.length ?? 0);
}

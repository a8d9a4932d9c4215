/** The client's end of a call socket. It only moves requests and responses; `SocketAttempt` decides their outcome. */
import {
  CALL_LIMITS,
  type CallsVersion,
  type Entry,
  EntryKind,
  readEntries,
  readResultFacts,
  RESULT_FACTS_BYTES,
  type ResultFacts,
  viewOf,
} from "../../../common/call_messages.ts";
import { CallTable } from "../../../common/call_table.ts";
import {
  closeFrame,
  closeTextOf,
  frameOf,
  FrameReader,
  InvalidMessage,
  Opcode,
} from "../../../common/websocket_frames.ts";
import type { Runtime } from "../runtime.ts";
import { CallWriter, nextMask, type OutgoingCall } from "./call_writer.ts";
import type { SentStatement } from "./sent_statements.ts";

/** An upgraded connection. Its owner passes the input to `onData`, and the end to `onClosed`. */
export interface Wire {
  /** Whether earlier bytes are still in this process. */
  readonly isBusy: boolean;
  /** Calls `onWritten` asynchronously, when the bytes have left the process. */
  write(bytes: Uint8Array, onWritten: () => void): void;
  /** Calls back after the input that is ready now has been handled. */
  atEndOfTurn(callback: () => void): void;
  keepProcessAlive(isNeeded: boolean): void;
  /** Sends the remaining bytes, and closes the connection. */
  end(): void;
  destroy(): void;
}

/** A call that waits for its response. After `onResponse`, `onResult`, `onUnserved` or `onLost`, it gets no further events. */
export interface Waiter extends OutgoingCall {
  /** The socket sets these three fields. */
  id: number;
  isSent: boolean;
  statement?: SentStatement | undefined;
  onPart(status: number, bytes: Uint8Array): void;
  /** Receives the last part of the response. */
  onResponse(status: number, bytes: Uint8Array): void;
  /** Receives the short form of a query's response. */
  onResult(statement: SentStatement, facts: ResultFacts, fields: Uint8Array): void;
  /** The node has confirmed the query itself, so its response needs no witness. */
  onConfirmed?(): void;
  /** The node certainly has not started the call, and never will. */
  onUnserved(): void;
  onLost(error: Error): void;
  /** Called every `TICK_MS` while the call waits, so that a quick call needs no timers of its own. */
  onTick(): void;
}

export const TICK_MS = 250;
/**
 * A gateway can drop one connection silently while the node still responds to probes. Counting ticks instead of time
 * spares the socket if the application blocked its event loop.
 */
const SILENT_TICKS = { ping: 4, dead: 16 } as const;
/** A response that arrives over this many ticks has filled the network's buffers, and later responses would wait there. */
const SLOW_RESPONSE_TICKS = 2;
/** Node.js also closes idle HTTP connections after this long. A frozen process must not resume on an older one. */
export const IDLE_MS = 4_000;
/** Smaller messages let the application and the node work at the same time. */
const CALLS_PER_MESSAGE = 32;
/** IDs must fit in 32 bits, so a socket is replaced after this many calls. */
const ID_MAX = 2 ** 30;

export class CallSocket {
  /** Whether the node knows the entries of witness reads. */
  readonly hasWitnesses: boolean;
  readonly version: CallsVersion;
  readonly #wire: Wire;
  readonly #runtime: Pick<Runtime, "nowMs" | "startTimer">;
  readonly #writer: CallWriter;
  readonly #frames: FrameReader;
  readonly #waiters = new CallTable<Waiter>();
  #unsent: Waiter[] = [];
  readonly #canceledIds: number[] = [];
  /** After `retired`, the socket takes no new calls, and closes when the last one ends. */
  #state: "open" | "retired" | "closed" = "open";
  #lastId = 0;
  #isFlushDue = false;
  #stopTicks: (() => void) | undefined;
  #silentTicks = 0;
  #isPingDue = false;
  /** One response of which only a part has arrived. The node alternates between them, so any one shows their speed. */
  #partial: { readonly id: number; ticks: number } | undefined;
  /** The time of the last input. Only the wall clock is certain to advance while a machine is suspended. */
  #receivedWallMs = Date.now();

  /** @param token the handshake's token */
  constructor(
    wire: Wire,
    runtime: Pick<Runtime, "nowMs" | "startTimer">,
    token: string | undefined,
    hasWitnesses = false,
    version: CallsVersion = 2,
  ) {
    this.version = version;
    this.hasWitnesses = hasWitnesses;
    this.#wire = wire;
    this.#runtime = runtime;
    this.#writer = new CallWriter(token);
    this.#frames = new FrameReader({
      isMasked: false,
      messageBytesMax: CALL_LIMITS.messageBytesMax,
      onMessage: (opcode, payload) => this.#onFrame(opcode, payload),
    });
    wire.keepProcessAlive(false);
  }

  /** Returns whether the socket takes new calls. It first closes a socket that has been idle for too long. */
  isUsable(): boolean {
    if (this.#waiters.size === 0 && Date.now() - this.#receivedWallMs >= IDLE_MS) this.retire();
    return this.#state === "open";
  }

  /** Whether a new call should use HTTP for now. */
  get isFull(): boolean {
    return this.#waiters.size >= CALL_LIMITS.callsMax || (this.#partial?.ticks ?? 0) >= SLOW_RESPONSE_TICKS;
  }

  /** The socket must be usable. */
  send(waiter: Waiter): void {
    waiter.id = ++this.#lastId;
    this.#waiters.add(waiter);
    if (this.#waiters.size === 1) {
      this.#wire.keepProcessAlive(true);
      this.#stopTicks = this.#runtime.startTimer(TICK_MS, this.#tick);
    }
    if (waiter.id >= ID_MAX) this.retire();
    if (this.#unsent.push(waiter) >= CALLS_PER_MESSAGE) this.#flush();
    else this.#flushSoon();
  }

  /** Stops waiting for a call. If it was sent, the node cancels it. */
  cancel(waiter: Waiter): void {
    if (waiter.isSent) {
      this.#canceledIds.push(waiter.id);
      this.#flushSoon();
    } else this.#unsent = this.#unsent.filter((other) => other !== waiter);
    this.#remove(waiter.id);
  }

  /** Call this after a timeout. If the connection is at fault, the next call then gets another, as it would over HTTP. */
  retireIfSilent(): void {
    if (Date.now() - this.#receivedWallMs >= TICK_MS) this.retire();
  }

  /** Takes no new calls, and closes the socket when the last call has ended. */
  retire(): void {
    if (this.#state === "closed") return;
    this.#state = "retired";
    if (this.#waiters.size === 0) this.#close("normal");
  }

  #close(cause: "normal" | InvalidMessage): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#wire.write(closeFrame(cause, nextMask()), () => {});
    this.#wire.end();
  }

  onData(chunk: Uint8Array): void {
    this.#silentTicks = 0;
    this.#receivedWallMs = Date.now();
    try {
      this.#frames.push(chunk);
    } catch (error) {
      if (error instanceof InvalidMessage) this.#close(error);
      this.onClosed(error as Error);
    }
  }

  onClosed(error: Error): void {
    this.#state = "closed";
    this.#wire.destroy();
    this.#endCalls(error);
  }

  #endCalls(error: Error): void {
    this.#unsent = [];
    for (const waiter of this.#waiters.values()) {
      if (waiter.isSent) this.#remove(waiter.id)?.onLost(error);
      else this.#giveBack(waiter.id);
    }
  }

  #onFrame(opcode: number, payload: Uint8Array): void {
    if (this.#state === "closed") return;
    if (opcode === Opcode.binary) this.#onMessage(payload);
    else if (opcode === Opcode.ping) this.#sendControl(Opcode.pong, payload);
    else if (opcode === Opcode.close) this.#onCloseFrame(closeTextOf(payload));
  }

  #onCloseFrame(text: string): void {
    this.#close("normal");
    this.#endCalls(new Error(text === "" ? "other side closed" : `other side closed: ${text}`));
  }

  #onMessage(message: Uint8Array): void {
    const view = viewOf(message);
    for (const entry of readEntries(message)) this.#onEntry(message, view, entry);
  }

  #onResult(message: Uint8Array, view: DataView, entry: Entry, waiter: Waiter): void {
    if (waiter.statement === undefined) throw new InvalidMessage("a result has no query");
    const facts = readResultFacts(view, entry);
    this.#remove(entry.id);
    waiter.onResult(waiter.statement, facts, message.subarray(entry.start + RESULT_FACTS_BYTES, entry.end));
  }

  #onEntry(message: Uint8Array, view: DataView, entry: Entry): void {
    const { kind, id, detail, start, end } = entry;
    if (kind === EntryKind.closing) return this.#onClosing(id);
    // The call may have been canceled.
    const waiter = this.#waiters.get(id);
    if (id > this.#lastId || waiter?.isSent === false) throw new InvalidMessage("a response has no call");
    if (kind === EntryKind.result) waiter && this.#onResult(message, view, entry, waiter);
    else if (kind === EntryKind.response) this.#remove(id)?.onResponse(detail, message.subarray(start, end));
    else if (kind === EntryKind.part) waiter && this.#onPart(waiter, detail, message.subarray(start, end));
    else if (kind === EntryKind.declined) this.#giveBack(id);
    else if (kind === EntryKind.confirmed) waiter?.onConfirmed?.();
    else throw new InvalidMessage(`an entry has the unknown kind ${kind}`);
  }

  #onPart(waiter: Waiter, status: number, bytes: Uint8Array): void {
    this.#partial ??= { id: waiter.id, ticks: 0 };
    waiter.onPart(status, bytes);
  }

  #onClosing(lastStartedId: number): void {
    this.#unsent = [];
    this.retire();
    for (const { id, isSent } of this.#waiters.values()) {
      if (id > lastStartedId || !isSent) this.#giveBack(id);
    }
  }

  /** If the node died, the HTTP pool must notice that its idle connections are dead before it gets the call. */
  #giveBack(id: number): void {
    const waiter = this.#remove(id);
    if (waiter === undefined) return;
    waiter.isSent = false;
    this.#wire.atEndOfTurn(() => waiter.onUnserved());
  }

  #remove(id: number): Waiter | undefined {
    if (this.#partial?.id === id) this.#partial = undefined;
    const waiter = this.#waiters.remove(id);
    if (waiter === undefined || this.#waiters.size > 0) return waiter;
    this.#stopTicks?.();
    this.#wire.keepProcessAlive(false);
    if (this.#state === "retired") this.retire();
    return waiter;
  }

  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    // A lone call would gain no company by waiting for the end of the turn.
    if (this.#waiters.size === 1) void Promise.resolve().then(this.#flushWhenDue);
    else this.#wire.atEndOfTurn(this.#flushWhenDue);
  }

  readonly #flushWhenDue = (): void => {
    this.#isFlushDue = false;
    this.#flush();
  };

  readonly #onWritten = (): void => {
    if (!this.#isFlushDue) this.#flush();
  };

  /** Calls wait here instead of in the connection's buffer, so that it stays known which ones were never sent. */
  #flush(): void {
    const writer = this.#writer;
    while (this.#state !== "closed" && !this.#wire.isBusy) {
      while (this.#canceledIds.length > 0 && !writer.isFull) writer.addCancel(this.#canceledIds.pop()!);
      let count = 0;
      for (; count < this.#unsent.length && !writer.isFull; count++) {
        const waiter = this.#unsent[count]!;
        waiter.isSent = true;
        waiter.statement = writer.addCall(waiter);
      }
      if (writer.isEmpty) return;
      this.#unsent = this.#unsent.slice(count);
      this.#wire.write(writer.take(), this.#onWritten);
    }
  }

  /** A peer that does not read gets no control frames, so that they cannot pile up. */
  #sendControl(opcode: number, payload: ArrayLike<number>): void {
    if (!this.#wire.isBusy) this.#wire.write(frameOf(opcode, payload, nextMask()), this.#onWritten);
  }

  readonly #tick = (): void => {
    this.#stopTicks = this.#runtime.startTimer(TICK_MS, this.#tick);
    this.#silentTicks++;
    if (this.#partial !== undefined) this.#partial.ticks++;
    if (this.#silentTicks >= SILENT_TICKS.dead) return this.onClosed(new Error("it stopped responding"));
    // The ping waits until earlier bytes have left, and the node then gets the usual time to respond.
    if (this.#silentTicks === SILENT_TICKS.ping) this.#isPingDue = true;
    if (this.#isPingDue && !this.#wire.isBusy) {
      this.#isPingDue = false;
      this.#silentTicks = Math.min(this.#silentTicks, SILENT_TICKS.ping);
      this.#sendControl(Opcode.ping, []);
    }
    for (const waiter of this.#waiters.values()) waiter.onTick();
  };
}

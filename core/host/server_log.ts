/** Writes the server log to standard error without ever waiting for the reader. */
import { fstatSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import type { EventSink } from "../base/ports.ts";

/** Several thousand lines, which covers a restart of the log collector. */
const QUEUED_CHARACTERS_MAX = 1024 * 1024;
/** A reader that accepts nothing for this many checks is blocked, and the process does not wait for it at exit. */
const BLOCKED_CHECKS = 20;
const CHECK_MS = 50;

type Stream = Pick<typeof Deno.stderr, "write" | "writeSync">;

/** Queues lines while a write is in flight. Lines that do not fit are dropped and counted. */
export class LogQueue {
  readonly #stream: Stream;
  readonly #events: EventSink;
  #text = "";
  #droppedCount = 0;
  #writing: Promise<void> | undefined;
  #checkCount = 0;

  constructor(stream: Stream, events: EventSink) {
    this.#stream = stream;
    this.#events = events;
  }

  add(line: string): void {
    if (this.#text.length + line.length < QUEUED_CHARACTERS_MAX) this.#text += `${line}\n`;
    else this.#droppedCount++;
    if (this.#text !== "") this.#writing ??= this.#writeQueued();
  }

  /** Resolves when all lines are written or the reader is blocked. */
  async flush(): Promise<void> {
    while (this.#writing !== undefined && this.#checkCount < BLOCKED_CHECKS) {
      await Promise.race([this.#writing, delay(CHECK_MS)]);
    }
  }

  /** Writes the remaining lines for a process that must exit in this turn, unless the reader is blocked. */
  flushSync(): void {
    if (this.#writing === undefined || this.#checkCount >= BLOCKED_CHECKS) return;
    // Let another thread finish the write in flight.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, CHECK_MS);
    try {
      for (let bytes = this.#take(); bytes.length > 0;) bytes = bytes.subarray(this.#stream.writeSync(bytes));
    } catch {
      // The reader is gone.
    }
  }

  #take(): Uint8Array {
    const bytes = new TextEncoder().encode(this.#text);
    this.#text = "";
    return bytes;
  }

  async #writeQueued(): Promise<void> {
    // A fatal error's line must stay in the queue for `flushSync`, because an exit abandons a write in flight.
    await Promise.resolve();
    const timer = setInterval(() => this.#checkCount++, CHECK_MS);
    while (this.#text !== "") {
      let bytes = this.#take();
      const count = this.#droppedCount;
      this.#droppedCount = 0;
      if (count > 0) this.#events.event("log_lines_dropped", { count });
      while (bytes.length > 0) bytes = bytes.subarray(await this.#write(bytes));
    }
    clearInterval(timer);
    this.#writing = undefined;
  }

  /** Returns the number of bytes that were written, or discarded because the reader is gone. */
  async #write(bytes: Uint8Array): Promise<number> {
    try {
      const count = await this.#stream.write(bytes);
      this.#checkCount = 0;
      return count;
    } catch (error) {
      return error instanceof Deno.errors.WouldBlock ? await delay(CHECK_MS, 0) : bytes.length;
    }
  }
}

let queue: LogQueue | undefined;

/** Queues all later lines, unless standard error is a file. An embedded node leaves the stream to its program. */
export function queueServerLog(events: EventSink): LogQueue | undefined {
  if (fstatSync(2).isFile()) return undefined;
  addEventListener("unload", () => queue?.flushSync());
  return queue = new LogQueue(Deno.stderr, events);
}

export function isServerLogQueued(): boolean {
  return queue !== undefined;
}

export function writeLogLine(line: string): void {
  if (queue === undefined) console.error(line);
  else queue.add(line);
}

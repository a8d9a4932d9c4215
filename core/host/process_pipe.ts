import { finished, type Readable, type Writable } from "node:stream";
import type { MessagePipe } from "../base/ports.ts";
import { encodeFrame, FrameReader } from "../codec/frames.ts";

/** Messages between two processes: over the `stdin` and `stdout` of one, and those of its child in the other. */
export class ProcessPipe implements MessagePipe {
  readonly #input: Readable;
  readonly #output: Writable;
  #isCorked = false;

  constructor(input: Readable, output: Writable) {
    this.#input = input;
    this.#output = output;
    // Whoever writes last may find nobody there; that the other process has ended is told by the input.
    output.on("error", () => {});
  }

  get waitingBytes(): number {
    return this.#output.writableLength;
  }

  /** What one turn sends leaves in one call of the system. */
  send(message: object): void {
    if (!this.#isCorked) {
      this.#isCorked = true;
      this.#output.cork();
      queueMicrotask(() => {
        this.#isCorked = false;
        this.#output.uncork();
      });
    }
    for (const chunk of encodeFrame(message)) this.#output.write(chunk);
  }

  listen(onMessage: (message: unknown) => void, onEnd: () => void): void {
    const reader = new FrameReader(onMessage);
    this.#input.on("data", (bytes: Uint8Array) => reader.push(bytes));
    finished(this.#input, { writable: false }, () => onEnd());
  }
}

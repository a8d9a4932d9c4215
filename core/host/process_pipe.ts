import { finished, type Readable, type Writable } from "node:stream";
import type { MessagePipe } from "../base/ports.ts";
import { PipeDecoder } from "../codec/pipe/pipe_decoder.ts";
import { PipeEncoder } from "../codec/pipe/pipe_encoder.ts";

/** Smaller chunks are left to the garbage collector. */
const FREED_BYTES_MIN = 8 * 1024;

/** Exchanges messages between a parent and a child process over the child's standard input and output. */
export class ProcessPipe implements MessagePipe {
  readonly #input: Readable;
  readonly #output: Writable;
  readonly #encoder = new PipeEncoder();
  #isCorked = false;

  constructor(input: Readable, output: Writable) {
    this.#input = input;
    this.#output = output;
    // A write can fail if the other process has exited. The input stream reports that, so ignore the error
    // here.
    output.on("error", () => {});
  }

  /** Messages sent in the same event loop turn are combined into one system call. */
  send(message: object): void {
    if (!this.#isCorked) {
      this.#isCorked = true;
      this.#output.cork();
      queueMicrotask(() => {
        this.#isCorked = false;
        this.#output.uncork();
      });
    }
    for (const chunk of this.#encoder.encode(message)) this.#output.write(chunk);
  }

  listen(onMessage: (message: unknown) => void, onEnd: () => void): void {
    const decoder = new PipeDecoder(onMessage);
    this.#input.on("data", (bytes: Uint8Array<ArrayBuffer>) => {
      decoder.push(bytes);
      // The decoder has copied the chunk. Free it now, because V8 would let hundreds of megabytes pile up.
      if (bytes.length >= FREED_BYTES_MIN && bytes.length === bytes.buffer.byteLength) {
        bytes.buffer.transfer(0);
      }
    });
    finished(this.#input, { writable: false }, () => onEnd());
  }
}

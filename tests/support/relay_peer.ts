import { Buffer } from "node:buffer";
import { setImmediate } from "node:timers/promises";
import { decodeExactly, encodeExactly } from "../../core/node/calls/peer_calls.ts";
import type { RelayStream } from "../../net/server/relay/relay_socket.ts";

/** The other end of a relay link, which a test plays frame by frame. */
export class RelayPeer implements RelayStream {
  readonly received: { id: number; message: unknown }[] = [];
  isClosed = false;
  onFrame = (_id: number, _message: unknown): void => {};
  readonly #chunks: (Uint8Array | null)[] = [];
  #wake = (): void => {};

  /** Resolves when the link has handled the frame. */
  send(id: number, message: unknown): Promise<void> {
    const body = encodeExactly(message);
    return this.sendBytes(Buffer.concat([RelayPeer.head(body.length, id), body]));
  }

  sendBytes(bytes: Uint8Array | null): Promise<void> {
    this.#chunks.push(bytes && new Uint8Array(bytes));
    this.#wake();
    return setImmediate();
  }

  static head(length: number, id: number): Uint8Array {
    return new Uint8Array(Uint32Array.of(length, id).buffer);
  }

  messagesOf(id: number): unknown[] {
    return this.received.filter((frame) => frame.id === id).map(({ message }) => message);
  }

  async read(): Promise<Uint8Array | null> {
    while (this.#chunks.length === 0) await new Promise<void>((resolve) => this.#wake = resolve);
    return this.#chunks.shift() ?? null;
  }

  write(bytes: Uint8Array): Promise<void> {
    for (let rest = Buffer.from(bytes); rest.length > 0;) {
      const end = 8 + rest.readUInt32LE(0);
      const frame = { id: rest.readUInt32LE(4), message: decodeExactly(rest.subarray(8, end)) };
      this.received.push(frame);
      this.onFrame(frame.id, frame.message);
      rest = rest.subarray(end);
    }
    return Promise.resolve();
  }

  close(): Promise<void> {
    this.isClosed = true;
    return this.sendBytes(null);
  }
}

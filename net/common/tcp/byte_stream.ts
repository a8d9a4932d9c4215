/** What a protocol needs of a socket. `Deno.TcpConn` has it, and so has a socket that is encrypted. */
export interface ByteStream {
  /** Common name (CN) on the certificate that the client has shown. */
  readonly clientName?: string | undefined;
  /** Null at the end. One call at a time. */
  read(into: Uint8Array): Promise<number | null>;
  /** Resolves with how many bytes were taken. One call at a time. */
  write(bytes: Uint8Array): Promise<number>;
  closeWrite(): Promise<void>;
  /** Calls that are under way end, or reject. */
  close(): void;
}

export async function writeAll(socket: ByteStream, bytes: Uint8Array): Promise<void> {
  let rest = bytes;
  while (rest.byteLength > 0) {
    const count = await socket.write(rest);
    rest = rest.subarray(count);
  }
}

/** Closing twice is no error: the other side, a deadline and `close()` race. */
export function closeSocket(socket: ByteStream): void {
  try {
    socket.close();
  } catch (error) {
    if (!(error instanceof Deno.errors.BadResource)) throw error;
  }
}

/** A stream whose first bytes were read before, to find out which protocol it speaks. */
export class BegunStream implements ByteStream {
  #begun: Uint8Array;
  readonly #rest: ByteStream;

  constructor(begun: Uint8Array, rest: ByteStream) {
    this.#begun = begun;
    this.#rest = rest;
  }

  read(into: Uint8Array): Promise<number | null> {
    if (this.#begun.length === 0) return this.#rest.read(into);
    const count = Math.min(this.#begun.length, into.length);
    into.set(this.#begun.subarray(0, count));
    this.#begun = this.#begun.subarray(count);
    return Promise.resolve(count);
  }

  write(bytes: Uint8Array): Promise<number> {
    return this.#rest.write(bytes);
  }

  closeWrite(): Promise<void> {
    return this.#rest.closeWrite();
  }

  close(): void {
    this.#rest.close();
  }
}

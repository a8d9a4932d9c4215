/** The socket operations that protocols need. Both `Deno.TcpConn` and `TlsStream` implement this interface. */
export interface ByteStream {
  /** The common name (CN) in the client's certificate. */
  readonly clientName?: string | undefined;
  /** Returns the client's certificate and its issuers as PEM text. */
  clientChain?(): string;
  /** Resolves with the number of bytes read, or null at the end of the stream. Calls must not overlap. */
  read(into: Uint8Array): Promise<number | null>;
  /** Resolves with the number of bytes written. Calls must not overlap. */
  write(bytes: Uint8Array): Promise<number>;
  closeWrite(): Promise<void>;
  /** Closes the stream. Pending reads and writes resolve or reject. */
  close(): void;
}

export async function writeAll(socket: ByteStream, bytes: Uint8Array): Promise<void> {
  let rest = bytes;
  while (rest.byteLength > 0) {
    const count = await socket.write(rest);
    rest = rest.subarray(count);
  }
}

/**
 * Closes a socket unless it is already closed. The peer, an expired deadline or another `close()` call may
 * have closed it first.
 */
export function closeSocket(socket: ByteStream): void {
  try {
    socket.close();
  } catch (error) {
    if (!(error instanceof Deno.errors.BadResource)) throw error;
  }
}

/** Wraps a stream whose first bytes were already read for protocol detection. Reads return those bytes first. */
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

import type { Buffer } from "node:buffer";
import { X509Certificate } from "node:crypto";
import { Duplex } from "node:stream";
import type { TLSSocket } from "node:tls";
import { type ByteStream, closeSocket, writeAll } from "./byte_stream.ts";
import { CHAIN_LENGTH_MAX } from "./client_certificate.ts";

const READ_BYTES = 16 * 1024;
/**
 * The maximum number of bytes encrypted per write. Each write has its own deadline. With small writes, a slow
 * connection does not time out as long as it makes progress.
 */
const WRITE_BYTES_MAX = 64 * 1024;

type Done = (error?: Error | null) => void;

/**
 * Adapts a ByteStream for `node:tls`. That module keeps reading even if no caller consumes the data, which
 * could exhaust memory. After the handshake, this class therefore reads the socket only while a
 * `TlsStream.read` call is waiting.
 */
export class EncryptedSocket extends Duplex {
  readonly #stream: ByteStream;
  /** Whether `node:tls` has requested more bytes. */
  #isAsked = false;
  #isAwaited = true;

  constructor(stream: ByteStream) {
    super();
    this.#stream = stream;
  }

  set isAwaited(isAwaited: boolean) {
    this.#isAwaited = isAwaited;
    this.#readOn();
  }

  override _read(): void {
    this.#isAsked = true;
    this.#readOn();
  }

  override _write(bytes: Buffer, _encoding: string, done: Done): void {
    writeAll(this.#stream, bytes).then(() => done(), done);
  }

  override _destroy(error: Error | null, done: Done): void {
    closeSocket(this.#stream);
    done(error);
  }

  #readOn(): void {
    if (!this.#isAsked || !this.#isAwaited) return;
    this.#isAsked = false;
    const bytes = new Uint8Array(READ_BYTES);
    this.#stream.read(bytes).then(
      (count) => this.push(count === null ? null : bytes.subarray(0, count)),
      (error) => this.destroy(error),
    );
  }
}

/** The decrypted side of an `EncryptedSocket`, after the handshake. */
export class TlsStream implements ByteStream {
  readonly #encrypted: EncryptedSocket;
  readonly #socket: TLSSocket;
  readonly clientName: string | undefined;
  #rest: Uint8Array | undefined;
  #wake = (): void => {};

  constructor(encrypted: EncryptedSocket, socket: TLSSocket) {
    this.#encrypted = encrypted;
    this.#socket = socket;
    const name: unknown = socket.getPeerCertificate()?.subject?.CN;
    this.clientName = typeof name === "string" ? name : undefined;
    encrypted.isAwaited = false;
    const wake = (): void => this.#wake();
    // An error is followed by `close`.
    for (const event of ["readable", "end", "close", "error"]) socket.on(event, wake);
  }

  clientChain(): string {
    const chain = new Set<string>();
    let each = this.#socket.getPeerCertificate(true);
    for (let count = 0; each?.raw !== undefined && count < CHAIN_LENGTH_MAX; count++) {
      chain.add(new X509Certificate(each.raw).toString());
      each = each.issuerCertificate;
    }
    return [...chain].join("\n");
  }

  async read(into: Uint8Array): Promise<number | null> {
    for (;;) {
      const bytes = this.#rest ?? this.#socket.read() as Uint8Array | null;
      if (bytes !== null) {
        const count = Math.min(bytes.length, into.length);
        into.set(bytes.subarray(0, count));
        this.#rest = count < bytes.length ? bytes.subarray(count) : undefined;
        return count;
      }
      if (this.#socket.readableEnded || this.#socket.destroyed) return null;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        this.#encrypted.isAwaited = true;
      });
      this.#encrypted.isAwaited = false;
    }
  }

  write(bytes: Uint8Array): Promise<number> {
    const part = bytes.subarray(0, WRITE_BYTES_MAX);
    return new Promise((resolve, reject) => {
      this.#socket.write(part, (error) => error ? reject(error) : resolve(part.length));
    });
  }

  closeWrite(): Promise<void> {
    return new Promise((resolve) => void this.#socket.end(resolve));
  }

  /**
   * Sends a close_notify alert but does not wait for a reply. Without the alert, some clients treat the
   * response as truncated.
   */
  close(): void {
    this.#socket.end();
    setTimeout(() => this.#socket.destroy(), 0);
  }
}

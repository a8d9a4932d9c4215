import type { Milliseconds } from "../../../core/base/ids.ts";
import type { AcceptorOptions, ServedConnection } from "./acceptor.ts";
import { BegunStream, type ByteStream, closeSocket } from "./byte_stream.ts";
import { Deadline } from "./deadline.ts";
import type { ServerTls } from "./server_tls.ts";

/** The TLS configuration of a port. */
export interface PortTls {
  readonly server: ServerTls;
  /** Whether unencrypted connections are also accepted. */
  readonly allowsClear: boolean;
}

interface Protocol extends Omit<AcceptorOptions, "open"> {
  readonly open: (stream: ByteStream, from: string) => ServedConnection;
}

const HANDSHAKE_MS_MAX = 10_000;
const BEGIN_BYTES = 4 * 1024;
/** The first byte of every TLS connection. None of our unencrypted protocols starts with it. */
const HANDSHAKE_RECORD = 22;

/** Detects whether a client uses TLS and performs the handshake, then delegates to the protocol's connection. */
export class TlsConnection implements ServedConnection {
  readonly #socket: ByteStream;
  readonly #from: string;
  readonly #tls: PortTls;
  readonly #protocol: Protocol;
  readonly #deadline = new Deadline();
  #opened: ServedConnection | undefined;
  #isClosed = false;

  constructor(socket: ByteStream, from: string, tls: PortTls, protocol: Protocol) {
    this.#socket = socket;
    this.#from = from;
    this.#tls = tls;
    this.#protocol = protocol;
    this.#deadline.set(HANDSHAKE_MS_MAX);
  }

  async run(): Promise<void> {
    try {
      this.#opened = await this.#open();
    } catch {
      // The client disconnected or failed verification.
    }
    if (this.#opened === undefined || this.#isClosed) closeSocket(this.#socket);
    await this.#opened?.run();
  }

  get isEvictable(): boolean {
    return this.#opened?.isEvictable ?? true;
  }

  drain(): void {
    if (this.#opened === undefined) this.close();
    else this.#opened.drain();
  }

  close(): void {
    this.#isClosed = true;
    if (this.#opened === undefined) closeSocket(this.#socket);
    else this.#opened.close();
  }

  expire(nowMs: Milliseconds): void {
    if (this.#opened !== undefined) this.#opened.expire(nowMs);
    else if (this.#deadline.hasPassed(nowMs)) this.close();
  }

  async #open(): Promise<ServedConnection | undefined> {
    const { open, rejectUnencrypted } = this.#protocol;
    const bytes = new Uint8Array(BEGIN_BYTES);
    const count = await this.#socket.read(bytes);
    if (count === null) return undefined;
    const begun = new BegunStream(bytes.subarray(0, count), this.#socket);
    if (bytes[0] === HANDSHAKE_RECORD) {
      await this.#protocol.intake?.beforeHandshake();
      if (this.#isClosed) return undefined;
      return open(await this.#tls.server.accept(begun, this.#protocol), this.#from);
    }
    return this.#tls.allowsClear ? open(begun, this.#from) : rejectUnencrypted?.(begun);
  }
}

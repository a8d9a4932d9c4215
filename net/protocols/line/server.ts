import { type ErrorCode, stackOf } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { Clock, EventSink } from "../../../core/base/ports.ts";
import type { Access } from "../../server/access/access.ts";
import { ClientMemory } from "../../server/sessions/client_memory.ts";
import { Acceptor } from "../../common/tcp/acceptor.ts";
import type { ByteStream } from "../../common/tcp/byte_stream.ts";
import { type MessageReader, MessageStream, STREAM_LIMITS } from "../../common/tcp/message_stream.ts";
import { explainLimit } from "../../common/tcp/reached_limit.ts";
import type { PortTls } from "../../common/tcp/tls_connection.ts";
import { LineConnection, type LineConnectionDeps } from "./connection.ts";
import { RequestReader, RequestRejected, type RequestText } from "./request_reader.ts";

export interface LineServerOptions {
  readonly listener: Deno.TcpListener;
  readonly access: Access;
  readonly clock: Clock;
  readonly events: EventSink;
  readonly limits: { readonly connectionCountMax: number };
  /** If undefined, connections are unencrypted. */
  readonly tls: PortTls | undefined;
  readonly memory?: ClientMemory;
}

const NEEDS_TLS = "this port requires TLS; use `openssl s_client -quiet -connect HOST:PORT` instead of nc";

/** Returns a reader that rejects the client. */
function rejecting(code: ErrorCode, reason: string): MessageReader<RequestText> {
  return {
    isMidMessage: false,
    push: () => {},
    next: () => {
      throw new RequestRejected(code, reason);
    },
  };
}

/** Serves the line protocol, limiting the time and memory that each client can consume. */
export class LineServer {
  static readonly addressName = "lineAddress";
  readonly #acceptor: Acceptor;

  constructor(
    { listener, access, clock, events, limits, tls, memory = new ClientMemory() }: LineServerOptions,
  ) {
    const deps: LineConnectionDeps = {
      access,
      memory,
      onFailure: (error) => events.event("line_request_failed", { error: stackOf(error) }),
    };
    const open = (socket: ByteStream, reader: MessageReader<RequestText>): LineConnection =>
      new LineConnection(new MessageStream(socket, STREAM_LIMITS, memory.unauthenticated, reader), deps);
    this.#acceptor = new Acceptor({
      listener,
      clock,
      connectionCountMax: limits.connectionCountMax,
      tls,
      intake: memory.intake,
      open: (socket) => open(socket, new RequestReader()),
      rejectUnencrypted: (socket) => open(socket, rejecting("bad_request", NEEDS_TLS)),
      refuse: (socket, limit) => {
        const reason = explainLimit(limit, limits.connectionCountMax, memory.requests.isLowered);
        return open(
          socket,
          rejecting("too_many_connections", `the node has too many connections; ${reason}`),
        );
      },
      onAcceptFailed: (error) => events.event("line_accept_failed", { error: String(error) }),
    });
  }

  disconnectAll(): void {
    this.#acceptor.disconnectAll();
  }

  /** See Acceptor.stop(). */
  async stop(drainMs: Milliseconds): Promise<void> {
    await this.#acceptor.stop(drainMs);
  }
}

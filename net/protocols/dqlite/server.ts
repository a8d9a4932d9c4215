import { NodeError, stackOf } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Clock, EventSink } from "../../../core/base/ports.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import type { Access } from "../../server/access/access.ts";
import { ClientMemory } from "../../server/sessions/client_memory.ts";
import { ADMIN, type Principal } from "../../common/principal.ts";
import { Acceptor } from "../../common/tcp/acceptor.ts";
import { MessageStream, type MessageStreamLimits, STREAM_LIMITS } from "../../common/tcp/message_stream.ts";
import { tooManyConnections } from "../../common/tcp/reached_limit.ts";
import type { ByteStream } from "../../common/tcp/byte_stream.ts";
import type { PortTls } from "../../common/tcp/tls_connection.ts";
import { ADDRESS_NAME } from "./cluster_requests.ts";
import { DqliteConnection, type DqliteConnectionDeps, type TlsClient } from "./connection.ts";
import { FrameReader } from "./codec/frame_reader.ts";

type ServerLimits = MessageStreamLimits & { readonly connectionCountMax: number };

export interface DqliteServerOptions {
  readonly listener: Deno.TcpListener;
  readonly access: Access;
  /** Whether Open creates a missing database. Defaults to true. */
  readonly createDatabases?: boolean;
  readonly clock: Clock;
  readonly events: EventSink;
  readonly limits?: Partial<ServerLimits>;
  /** If undefined, connections are unencrypted. */
  readonly tls?: PortTls | undefined;
  readonly memory?: ClientMemory;
}

const DEFAULT_LIMITS: ServerLimits = {
  ...STREAM_LIMITS,
  connectionCountMax: LIMITS.dqliteConnectionCountMax,
};

/** Serves the dqlite protocol, limiting the time and memory that each client can consume. */
export class DqliteServer implements DqliteConnectionDeps {
  static readonly addressName = ADDRESS_NAME;
  readonly createDatabases: boolean;
  readonly memory: ClientMemory;
  readonly #access: Access;
  readonly #events: EventSink;
  readonly #limits: ServerLimits;
  readonly #port: number;
  readonly #acceptor: Acceptor;

  constructor(options: DqliteServerOptions) {
    this.#access = options.access;
    this.createDatabases = options.createDatabases ?? true;
    this.#events = options.events;
    this.memory = options.memory ?? new ClientMemory();
    this.#limits = { ...DEFAULT_LIMITS, ...options.limits };
    const { listener, tls } = options;
    this.#port = listener.addr.port;
    this.#acceptor = new Acceptor({
      listener,
      clock: options.clock,
      connectionCountMax: this.#limits.connectionCountMax,
      tls,
      intake: this.memory.intake,
      asksClient: true,
      open: (socket) => this.#open(socket),
      refuse: (socket, limit) =>
        this.#open(
          socket,
          tooManyConnections(limit, this.#limits.connectionCountMax, this.memory.requests.isLowered),
        ),
      onAcceptFailed: (error) => this.#events.event("dqlite_accept_failed", { error: String(error) }),
    });
  }

  #open(socket: ByteStream, rejection?: NodeError): DqliteConnection {
    const frames = new FrameReader();
    const stream = new MessageStream(socket, this.#limits, this.memory.unauthenticated, frames);
    return new DqliteConnection(stream, frames, this, socket, rejection);
  }

  get port(): number {
    return this.#port;
  }

  get connectionCount(): number {
    return this.#acceptor.connectionCount;
  }

  async authenticate(client: TlsClient): Promise<{ node: NodeService; principal: Principal }> {
    const { clientName } = client;
    const access = this.#access;
    // A client without a certificate is either local or was allowed by --insecure.
    const principal = clientName === undefined || access.isOpen
      ? ADMIN
      : (await access.passwordOf(clientName))?.principal;
    if (principal !== undefined) {
      const hasChain = access.hasRelay && clientName !== undefined;
      const credential = hasChain
        ? { kind: "certificate", chain: client.clientChain?.() ?? "" } as const
        : undefined;
      return { node: access.nodeFor(access.relayed(principal, "dqlite", credential)), principal };
    }
    throw new NodeError(
      "unauthorized",
      `Cannot authenticate the client: its certificate is for ${clientName}, which is neither admin nor the id of a token`,
    );
  }

  disconnectAll(): void {
    this.#acceptor.disconnectAll();
  }

  /** See Acceptor.stop(). */
  async stop(drainMs: Milliseconds): Promise<void> {
    await this.#acceptor.stop(drainMs);
  }

  onFailure(error: unknown): void {
    this.#events.event("dqlite_request_failed", { error: stackOf(error) });
  }
}

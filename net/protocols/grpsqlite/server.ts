import { stackOf } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { Clock, EventSink } from "../../../core/base/ports.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import type { Access } from "../../server/access/access.ts";
import { ClientMemory } from "../../server/sessions/client_memory.ts";
import { Acceptor } from "../../common/tcp/acceptor.ts";
import { tooManyConnections } from "../../common/tcp/reached_limit.ts";
import type { PortTls } from "../../common/tcp/tls_connection.ts";
import { type CallHandler, GrpcConnection } from "./grpc_connection.ts";
import { GrpcStatus, toGrpcError } from "./grpc_status.ts";
import { Service } from "./service.ts";

export interface PagesServerOptions {
  readonly listener: Deno.TcpListener;
  readonly node: NodeService;
  readonly access: Access;
  readonly clock: Clock;
  readonly events: EventSink;
  readonly limits: { readonly connectionCountMax: number };
  /** If undefined, connections are unencrypted. */
  readonly tls?: PortTls | undefined;
  readonly memory?: ClientMemory;
}

/** Serves databases to the gRPSQLite VFS, limiting the resources that each client can consume. */
export class PagesServer {
  static readonly addressName = "pagesAddress";
  readonly port: number;
  readonly #service: Service;
  readonly #acceptor: Acceptor;

  constructor(
    { listener, node, access, clock, events, limits, tls, memory = new ClientMemory() }: PagesServerOptions,
  ) {
    this.port = listener.addr.port;
    const service = this.#service = new Service(node, access, clock);
    const response: CallHandler = async (path, message, caller) => {
      try {
        return await service.handle(path, message, caller);
      } catch (error) {
        const isDefect = toGrpcError(error).status === GrpcStatus.internal;
        if (isDefect) events.event("pages_request_failed", { error: stackOf(error) });
        throw error;
      }
    };
    this.#acceptor = new Acceptor({
      listener,
      clock,
      connectionCountMax: limits.connectionCountMax,
      tls,
      intake: memory.intake,
      alpn: "h2",
      open: (socket, address) => new GrpcConnection(socket, address, response, memory),
      refuse: (socket, limit) => {
        const connection = new GrpcConnection(socket, "", () => {
          connection.drain();
          throw tooManyConnections(limit, limits.connectionCountMax, memory.requests.isLowered);
        }, memory);
        return connection;
      },
      onAcceptFailed: (error) => events.event("pages_accept_failed", { error: String(error) }),
      onTick: (nowMs) => service.closeIdle(nowMs),
    });
  }

  disconnectAll(): void {
    this.#acceptor.disconnectAll();
  }

  /** See Acceptor.stop(). */
  async stop(drainMs: Milliseconds): Promise<void> {
    await this.#acceptor.stop(drainMs);
    this.#service.close();
  }
}

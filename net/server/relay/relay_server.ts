import { NodeError } from "../../../core/base/errors.ts";
import { isLoopback } from "../../common/host_port.ts";
import { ADMIN, forbidden, type Principal } from "../../common/principal.ts";
import type { HttpExtension, HttpRequest, HttpResponse } from "../http/http_message.ts";
import type { Drain } from "../waits/drain.ts";
import { LOCAL_HEADER, RELAY_PATH, RELAY_PROTOCOL } from "./relay_protocol.ts";
import type { RelayStream } from "./relay_socket.ts";
import { type CallerDeps, RelayedCallers } from "./relayed_callers.ts";
import { ServedLink, type ServedLinkDeps } from "./served_link.ts";

type RelayServerDeps = ServedLinkDeps & CallerDeps & { readonly drain: Drain };

const ACCEPTED =
  `HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: ${RELAY_PROTOCOL}\r\n\r\n`;

/** A proxy may replace `host` with its own upstream address, so the other node must have dialed loopback too. */
export function isLocalLink(headers: HttpRequest["headers"]): boolean {
  return headers.get(LOCAL_HEADER) === "1" && isLoopback((headers.get("host") ?? "").replace(/:\d*$/, ""));
}

/** Accepts links from the fleet's other clusters on the HTTP port. */
export class RelayServer implements HttpExtension {
  readonly name = "relay";
  readonly #deps: RelayServerDeps;
  readonly #callers: RelayedCallers;

  constructor(deps: RelayServerDeps) {
    this.#deps = deps;
    this.#callers = new RelayedCallers(deps);
  }

  serve(request: HttpRequest, principal: Principal): Promise<HttpResponse> | undefined {
    if (request.path !== RELAY_PATH || request.headers.get("upgrade") !== RELAY_PROTOCOL) return undefined;
    return Promise.try(() => this.#accept(request, principal));
  }

  #accept({ headers }: HttpRequest, principal: Principal): HttpResponse {
    const { node, drain } = this.#deps;
    // A link lets its peer try account passwords from any address, and vouch for client certificates.
    if (principal.id !== ADMIN.id) throw forbidden("relay requests", "that; use the admin token");
    if (headers.get("walraft-cluster") !== node.clusterId) {
      throw new NodeError(
        "wrong_cluster",
        `Cannot accept the link: this node belongs to cluster ${node.clusterId}`,
      );
    }
    if (drain.isStarted) throw new NodeError("stopping", "Cannot accept the link: the node is stopping");
    const isLocal = isLocalLink(headers);
    return {
      status: 101,
      headers: [],
      body: [],
      upgrade: async (connection) => {
        await connection.write(new TextEncoder().encode(ACCEPTED));
        await this.serveLink(connection, isLocal);
      },
    };
  }

  /** Resolves when the link has closed. */
  async serveLink(stream: RelayStream, isLocal: boolean): Promise<void> {
    const { drain } = this.#deps;
    const link = new ServedLink(stream, (credential) => this.#callers.admit(credential, isLocal), this.#deps);
    drain.sessions.add(link);
    await link.closed;
    drain.sessions.delete(link);
  }
}

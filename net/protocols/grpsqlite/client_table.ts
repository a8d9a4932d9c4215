import type { Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { RecentMap } from "../../../core/base/collections/recent_map.ts";
import type { Pages } from "../../../core/service/pages.ts";
import type { Access } from "../../server/access/access.ts";
import type { Principal } from "../../common/principal.ts";
import type { ClientDeps, PagesClient } from "./client.ts";
import type { Caller } from "./grpc_connection.ts";
import { GrpcError, GrpcStatus } from "./grpc_status.ts";

type ClientConstructor<C> = new (
  address: string,
  principal: Principal,
  node: Pages,
  deps: ClientDeps,
) => C;

/**
 * Tracks clients by session ID. A client receives its ID when it connects, and sends the ID with every call.
 * The ID embeds the client's token, so any node can authenticate the client, even after a restart.
 */
export class ClientTable<C extends PagesClient> {
  readonly #PagesClient: ClientConstructor<C>;
  readonly #deps: ClientDeps;
  readonly #access: Access;
  readonly #clients = new RecentMap<string, C>(LIMITS.pagesClientsMax);
  readonly #sessions = new WeakMap<C, string>();

  constructor(PagesClient: ClientConstructor<C>, deps: ClientDeps, access: Access) {
    this.#PagesClient = PagesClient;
    this.#deps = deps;
    this.#access = access;
  }

  newSession(token: string): string {
    return `${crypto.randomUUID()}.${token}`;
  }

  /** @throws GrpcError or NodeError if the session's token is missing, invalid or revoked */
  async find(session: string, caller: Caller): Promise<C> {
    const principal = await this.#admit(session);
    caller.isAdmitted = true;
    let client = this.#clients.get(session);
    if (client === undefined) {
      if (principal.role !== "admin") this.#limitShare(tokenOf(session));
      client = new this.#PagesClient(caller.address, principal, this.#access.nodeFor(principal), this.#deps);
      this.#sessions.set(client, session);
      this.#clients.set(session, client)?.close();
    }
    client.usedMs = this.#deps.clock.nowMs();
    return client;
  }

  /**
   * Keeps one token from crowding out the sessions of other tokens. If the table is full and `token` owns at
   * least half of it, that token's least recently used session is evicted.
   */
  #limitShare(token: string): void {
    const all = this.#clients.values();
    if (all.length < LIMITS.pagesClientsMax) return;
    const own = all.filter((client) => tokenOf(this.#sessions.get(client)!) === token);
    if (own.length * 2 < all.length) return;
    this.forget(this.#sessions.get(own.reduce((a, b) => b.usedMs < a.usedMs ? b : a))!);
  }

  async #admit(session: string): Promise<Principal> {
    const token = tokenOf(session);
    if (token === "" && !this.#access.isOpen) {
      throw new GrpcError(
        GrpcStatus.unauthenticated,
        "Cannot open databases without a token: set GRPSQLITE_CLIENT_TOKEN " +
          "(GRPC_VFS_CLIENT_TOKEN for version 1 of the VFS)",
      );
    }
    return await this.#access.admitProgram(token);
  }

  forget(session: string): void {
    this.#clients.get(session)?.close();
    this.#clients.delete(session);
  }

  closeIdle(nowMs: Milliseconds): void {
    for (const client of this.#clients.values()) client.closeIdle(nowMs);
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
  }
}

function tokenOf(session: string): string {
  return session.slice(session.indexOf(".") + 1);
}

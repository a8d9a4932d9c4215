import { SystemClock } from "../../core/host/system_clock.ts";
import type { Node } from "../../core/node/node.ts";
import { PagesServer } from "../../net/protocols/grpsqlite/server.ts";
import type { Access } from "../../net/server/access/access.ts";
import { listen } from "../../net/common/tcp/listen.ts";
import { WireNode } from "../dqlite/wire_node.ts";
import { openAccess } from "../support/open_access.ts";
import { type RemoteOptions, RemoteSqlite } from "./remote_sqlite.ts";

/**
 * A single-node cluster that serves gRPSQLite. The class also tracks the clients that have mounted the node's
 * databases.
 */
export class PagesNode {
  readonly #wire: WireNode;
  readonly access: Access;
  readonly #server: PagesServer;
  readonly #mounted: RemoteSqlite[] = [];

  constructor(wire: WireNode, token: string | undefined) {
    const clock = new SystemClock();
    this.#wire = wire;
    this.access = openAccess(wire.node, clock, token);
    this.#server = new PagesServer({
      listener: listen("127.0.0.1", 0, "--listen"),
      node: wire.node,
      access: this.access,
      clock,
      events: { event: () => {} },
      limits: { connectionCountMax: 10 },
    });
  }

  static async start(token?: string): Promise<PagesNode> {
    return new PagesNode(await WireNode.start(), token);
  }

  get node(): Node {
    return this.#wire.node;
  }

  get port(): number {
    return this.#server.port;
  }

  async mount(
    path: string,
    mode: "ro" | "rw",
    options: Omit<RemoteOptions, "port">,
  ): Promise<RemoteSqlite> {
    const mounted = await RemoteSqlite.open(path, mode, { port: this.port, ...options });
    this.#mounted.push(mounted);
    return mounted;
  }

  /** Writes through the SQL path instead of a mount. */
  async execute(sql: string, database = "main"): Promise<void> {
    const how = { timeoutMs: 10_000, format: "json", rowShape: "arrays" } as const;
    await this.node.write({ database, kind: "execute", statements: [{ sql, parameters: [] }], ...how });
  }

  async rows(sql: string, database = "main"): Promise<unknown> {
    const how = { level: "linearizable", timeoutMs: 10_000, format: "json", rowShape: "arrays" } as const;
    const { fields } = await this.node.query({ database, sql, parameters: [], ...how });
    return JSON.parse(`{${new TextDecoder().decode(fields.bytes)}}`).rows;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const mounted of this.#mounted) mounted.kill();
    await this.#server.stop(1_000);
    await this.#wire[Symbol.asyncDispose]();
  }
}

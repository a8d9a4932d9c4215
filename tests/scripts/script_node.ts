import { SystemClock } from "../../core/host/system_clock.ts";
import { Client } from "../../net/client/client.ts";
import type { Database } from "../../net/client/database.ts";
import { listen } from "../../net/common/tcp/listen.ts";
import { fetchFrom } from "../../net/embedded/app_fetch.ts";
import { HranaHttp } from "../../net/protocols/hrana/http.ts";
import { HranaService } from "../../net/protocols/hrana/service.ts";
import { LineServer } from "../../net/protocols/line/server.ts";
import { MysqlServer } from "../../net/protocols/mysql/server.ts";
import { createApp } from "../../net/server/http/app.ts";
import type { WireClient } from "../dqlite/wire_client.ts";
import type { WireNode } from "../dqlite/wire_node.ts";
import { openAccess } from "../support/open_access.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { PRESENT_MODULES } from "./client_modules.ts";
import { ScriptTarget } from "./script_target.ts";

/**
 * An in-process node that serves every SQL protocol. Until it is disposed, it replaces the global `fetch`, so
 * that commands reach it without the cost of a socket.
 */
export class ScriptNode extends ScriptTarget implements AsyncDisposable {
  readonly client: Client;
  readonly db: Database;
  readonly mysql: MysqlServer;
  readonly linePort: number;
  readonly mysqlPort: number;
  readonly #line: LineServer;
  readonly #fetch = globalThis.fetch;

  constructor(readonly wire: WireNode) {
    super(`http://127.0.0.1:${wire.httpPort}`, PRESENT_MODULES);
    const { node } = wire;
    const [clock, random] = [new SystemClock(), new SeededRandom(1)];
    const access = openAccess(node, clock);
    const extensions = [new HranaHttp(new HranaService(node, access, true, clock, random), "0")];
    const send = fetchFrom(createApp({ clock, version: "test", extensions, access }));
    globalThis.fetch = async (url, init: RequestInit = {}) => {
      const body = init.body instanceof Blob ? await init.body.bytes() : init.body ?? null;
      return await send(
        String(url),
        { ...init, body },
      );
    };
    const limits = { connectionCountMax: 100 };
    const shared = { node, access, clock, random, limits, events: { event: (): void => {} } };
    this.mysql = new MysqlServer({ ...shared, listener: listen("127.0.0.1", 0, "--listen") });
    const listener = listen("127.0.0.1", 0, "--listen");
    this.#line = new LineServer({ ...shared, listener, tls: undefined });
    this.linePort = listener.addr.port;
    this.mysqlPort = this.mysql.port;
    this.client = new Client(this.url);
    this.db = this.client.database("main");
  }

  openDqlite(database: string): Promise<WireClient> {
    return this.wire.open(database);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    globalThis.fetch = this.#fetch;
    await this.mysql.stop(1_000);
    await this.#line.stop(1_000);
    await this.wire[Symbol.asyncDispose]();
    await Deno.remove(this.directory, { recursive: true });
  }
}

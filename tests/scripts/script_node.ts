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
import type { WireNode } from "../dqlite/wire_node.ts";
import { openAccess } from "../support/open_access.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { LIST_TABLES, ROWS, SCHEMA, stateQuery } from "./tables.ts";

/**
 * An in-process node that serves every SQL protocol. Until it is disposed, it replaces the global `fetch`, so
 * that commands reach it without the cost of a socket.
 */
export class ScriptNode implements AsyncDisposable {
  readonly url: string;
  readonly client: Client;
  readonly db: Database;
  readonly mysql: MysqlServer;
  readonly linePort: number;
  /** Holds nested scripts and redirected output. */
  readonly directory: string = Deno.makeTempDirSync({ prefix: "walraft-test-" });
  readonly #line: LineServer;
  readonly #fetch = globalThis.fetch;
  #tables: readonly string[] = [];

  constructor(readonly wire: WireNode) {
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
    this.url = `http://127.0.0.1:${wire.httpPort}`;
    this.client = new Client(this.url);
    this.db = this.client.database("main");
  }

  /** Creates the initial tables in a database that has none. */
  async create(): Promise<void> {
    this.#tables = [];
    await this.#reset(true);
  }

  /** Returns all rows, and restores the initial ones for the next script. */
  async takeState(mayHaveNewSchema: boolean): Promise<string> {
    if (mayHaveNewSchema) {
      this.#tables = (await this.db.query<{ name: string }>(LIST_TABLES)).rows.map(({ name }) => name);
    }
    return await this.#reset(mayHaveNewSchema);
  }

  async #reset(recreates: boolean): Promise<string> {
    const tables = this.#tables;
    const clear = recreates
      ? [...tables.map((name) => `DROP TABLE ${name}`), ...SCHEMA]
      : tables.map((name) => `DELETE FROM ${name}`);
    const { results } = await this.db.batch<{ state: string }>(
      [...tables.length > 0 ? [stateQuery(tables)] : [], ...clear, "DELETE FROM sqlite_sequence", ...ROWS],
      { foreignKeys: "unchecked" },
    );
    this.#tables = SCHEMA.map((sql) => sql.split(" ")[2]!).sort();
    return results[0]?.rows[0]?.state ?? "";
  }

  async [Symbol.asyncDispose](): Promise<void> {
    globalThis.fetch = this.#fetch;
    await this.mysql.stop(1_000);
    await this.#line.stop(1_000);
    await this.wire[Symbol.asyncDispose]();
    await Deno.remove(this.directory, { recursive: true });
  }
}

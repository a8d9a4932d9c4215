/** Connects the TypeScript client to a `NodeCluster`. */
import type { NodeId } from "../../core/base/ids.ts";
import type { Clock } from "../../core/base/ports.ts";
import { Client } from "../../net/client/client.ts";
import type { Fetch, Runtime } from "../../net/client/calls/runtime.ts";
import type { Database } from "../../net/client/database.ts";
import { fetchFrom } from "../../net/embedded/app_fetch.ts";
import { HranaHttp } from "../../net/protocols/hrana/http.ts";
import { HranaService } from "../../net/protocols/hrana/service.ts";
import { createApp } from "../../net/server/http/app.ts";
import type { HttpHandler } from "../../net/server/http/http_message.ts";
import { MemorySockets } from "./memory_sockets.ts";
import { type Member, NodeCluster } from "./node_cluster.ts";
import { openAccess } from "./open_access.ts";
import { SeededRandom } from "./seeded_random.ts";

/** Returns a client runtime whose timers use the given clock. */
export function manualRuntime(clock: Clock, fetch: Fetch): Runtime {
  return {
    fetch,
    nowMs: () => clock.nowMs(),
    startTimer: (ms, callback) => clock.after(ms, callback),
    sleep: (ms, signal) =>
      new Promise((resolve) => {
        clock.after(ms, resolve);
        signal.addEventListener("abort", () => resolve());
      }),
    random: () => 0.5,
    newIdempotencyKey: () => crypto.randomUUID(),
  };
}

/** Returns a hook that breaks the connection at the first COMMIT. */
export function atFirstCommit(action = () => {}): (body: string) => void {
  let isDone = false;
  return (body: string) => {
    if (isDone || !body.includes("COMMIT")) return;
    isDone = true;
    action();
    throw new TypeError("connection reset");
  };
}

export class ClientCluster {
  readonly cluster: NodeCluster;
  readonly client: Client;
  readonly db: Database;
  readonly runtime: Runtime;
  /** Each node's HTTP handler, by port. */
  readonly #apps = new Map<string, HttpHandler>();
  /** Called before each pipeline request is sent. If this callback throws, the request fails. */
  onPipeline: (body: string) => void = () => {};
  /**
   * Called with the request body after each pipeline request is handled. If this callback throws, the
   * response is lost.
   */
  onResponse: (body: string) => void = () => {};

  /** @param hasSockets whether the client uses call sockets */
  constructor(cluster: NodeCluster, hasSockets = false) {
    this.cluster = cluster;
    const { clock } = cluster.network;
    for (const member of cluster.members) this.serve(member);
    const http = manualRuntime(clock, async (url, init) => {
      const app = this.#apps.get(new URL(url).port);
      if (app === undefined) throw new TypeError("connection refused");
      if (!url.endsWith("/pipeline")) return await fetchFrom(app)(url, init);
      this.onPipeline(String(init.body));
      const response = await fetchFrom(app)(url, init);
      this.onResponse(String(init.body));
      return response;
    });
    this.runtime = hasSockets ? { ...http, callSockets: new MemorySockets(() => http) } : http;
    this.client = new Client("http://127.0.0.1:8001", {}, this.runtime);
    this.db = this.client.database("main");
  }

  /** @param schema SQL to run before the test */
  static async with(
    size: number,
    schema: string,
    test: (fixture: ClientCluster) => Promise<void>,
    hasSockets = false,
  ): Promise<void> {
    const cluster = await NodeCluster.start(size);
    const fixture = new ClientCluster(cluster, hasSockets);
    await cluster.finish(fixture.db.execute(schema));
    await cluster.finish(test(fixture));
    await cluster.close();
  }

  /** Gives the node a new HTTP handler. Streams that were opened on the previous handler are lost. */
  serve({ id, node }: Member, seed: number = id): HranaService {
    const { clock } = this.cluster.network;
    const access = openAccess(node, clock);
    const hrana = new HranaService(node, access, true, clock, new SeededRandom(seed));
    const extensions = [new HranaHttp(hrana, "0")];
    this.#apps.set(`${8_000 + id}`, createApp({ clock, version: "test", extensions, access }));
    return hrana;
  }

  /** Sends an HTTP request to one node. */
  fetch(id: NodeId, path: string, init: Parameters<Fetch>[1]): ReturnType<Fetch> {
    return fetchFrom(this.#apps.get(`${8_000 + id}`)!)(`http://127.0.0.1:${8_000 + id}${path}`, init);
  }

  kill({ id }: Member): void {
    this.#apps.delete(`${8_000 + id}`);
    this.cluster.crash(id);
  }
}

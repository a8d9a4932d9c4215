/** Connects clients to a `NodeCluster`, and records and disturbs their event streams. */
import type { Runtime } from "../../net/client/calls/runtime.ts";
import { Client, type ClientOptions } from "../../net/client/client.ts";
import { fetchFrom } from "../../net/embedded/app_fetch.ts";
import { createApp } from "../../net/server/http/app.ts";
import { EventStreams } from "../../net/server/http/event_streams.ts";
import type { HttpHandler } from "../../net/server/http/http_message.ts";
import { HttpMetrics } from "../../net/server/http/metrics.ts";
import { manualRuntime } from "./client_cluster.ts";
import { NodeCluster } from "./node_cluster.ts";
import { openAccess } from "./open_access.ts";

export const ADMIN_TOKEN = "secret";
const FIRST_PORT = 8_000;
const NEVER = new Promise<never>(() => {});

export class LiveCluster {
  readonly cluster: NodeCluster;
  readonly metrics = new HttpMetrics();
  /** Every `POST /v1/live` that reached a node. */
  readonly streams: { readonly nodeId: number; isClosed: boolean }[] = [];
  readonly #nodes = new Map<number, { readonly app: HttpHandler; readonly streams: EventStreams }>();
  readonly #silent = new Set<number>();
  readonly #runtime: Runtime;

  constructor(cluster: NodeCluster) {
    this.cluster = cluster;
    const { clock } = cluster.network;
    for (const { id, node } of cluster.members) {
      const [access, streams] = [openAccess(node, clock, ADMIN_TOKEN), new EventStreams(clock)];
      const app = createApp({ clock, version: "test", access, streams, metrics: this.metrics });
      this.#nodes.set(id, { app, streams });
    }
    this.#runtime = manualRuntime(clock, (url, init) => this.#fetch(url, init));
  }

  /** Runs a test on a database `main` with an empty table `task`, and checks that no memory stays charged. */
  static async with(size: number, test: (fixture: LiveCluster) => Promise<void>): Promise<void> {
    const cluster = await NodeCluster.start(size);
    await cluster.execute("CREATE TABLE task (id INTEGER PRIMARY KEY, title TEXT)");
    const fixture = new LiveCluster(cluster);
    await cluster.finish(test(fixture));
    const { responses, kept } = fixture.metrics.memory;
    await cluster.until(() => responses.bytes === 0 && kept.bytes === 0);
    await cluster.close();
  }

  /** Returns a client that initially knows only the given nodes, by default node 1. */
  connect(options: ClientOptions = {}, ...ids: number[]): Client {
    const urls = (ids.length === 0 ? [1] : ids).map((id) => `http://127.0.0.1:${FIRST_PORT + id}`);
    return new Client(urls, { token: ADMIN_TOKEN, ...options }, this.#runtime);
  }

  app(id = 1): HttpHandler {
    return this.#nodes.get(id)!.app;
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.cluster.network.clock.after(ms, resolve));
  }

  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await this.sleep(1);
  }

  /** Drops everything that the node sends to clients from now on, without closing their connections. */
  silence(id: number): void {
    this.#silent.add(id);
  }

  /** Ends the node's current and future streams, as a shutdown does. */
  stopStreams(id: number): void {
    this.#nodes.get(id)!.streams.stop();
  }

  /** Cuts the node off from the other nodes, but not from clients. */
  isolate(id: number): void {
    this.cluster.network.partition([id], this.#othersThan(id));
  }

  rejoin(id: number): void {
    this.cluster.network.partition([id], this.#othersThan(id), false);
  }

  #othersThan(id: number): number[] {
    return [...this.#nodes.keys()].filter((other) => other !== id);
  }

  async #fetch(url: string, init: RequestInit): Promise<Response> {
    const nodeId = Number(new URL(url).port) - FIRST_PORT;
    if (!this.#nodes.has(nodeId)) throw new TypeError("connection refused");
    const response = await fetchFrom(this.#silent.has(nodeId) ? () => NEVER : this.app(nodeId))(url, init);
    if (!url.endsWith("/v1/live")) return response;
    const stream = { nodeId, isClosed: false };
    this.streams.push(stream);
    const link = new TransformStream<Uint8Array>({
      transform: (chunk, controller) => void (this.#silent.has(nodeId) || controller.enqueue(chunk)),
    });
    response.body!.pipeTo(link.writable).catch(() => {}).then(() => stream.isClosed = true);
    return new Response(link.readable, response);
  }
}

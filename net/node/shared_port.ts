/** Connects a node's HTTP port to its serving processes. */
import { sessionShare } from "../../core/executor/executor_memory.ts";
import { setImmediate } from "node:timers";
import { bufferLimits } from "../../core/base/resources/buffer_limits.ts";
import type { EventSink } from "../../core/base/ports.ts";
import type { ExecutorFile } from "../../core/host/executor/executor_file.ts";
import { containerMemoryBytes } from "../../core/host/process_memory.ts";
import { inlineEngineFile } from "../../core/sql/wasm/inline_engine.ts";
import type { HttpHandler } from "../server/http/http_message.ts";
import type { HttpMetrics } from "../server/http/metrics.ts";
import type { HttpServer, HttpServerOptions } from "../server/http/transport/server.ts";
import { memorySharesOf } from "./node_memory.ts";
import type { ServeOptions } from "../server/serve_options.ts";
import { isOwn } from "../server/processes/own_requests.ts";
import { PlacePool } from "../server/processes/place_pool.ts";
import { threadCpuMs } from "../server/processes/process_count.ts";
import {
  SERVING_SESSION_BYTES,
  type ServingPlan,
  servingPlan,
  THIS_MACHINE,
} from "../server/processes/serving_plan.ts";
import { ServingPool, type ServingPoolDeps } from "../server/processes/serving_pool.ts";
import { startServing } from "../server/processes/start_serving.ts";

/** What serving processes have in common with executors. */
export interface ChildSettings {
  /** URL of main.ts or the bundle. */
  readonly program: string;
  readonly file: ExecutorFile;
  readonly cacheKib: number;
  readonly sessionBytesMax: number;
}

type PoolDeps = Pick<ServingPoolDeps, "node" | "access" | "app" | "metrics" | "clock" | "onFatal">;

export class SharedPort {
  readonly plan: ServingPlan;
  /** The option for the main process's server. Undefined if that process always serves alone. */
  readonly sharing: HttpServerOptions["sharing"];
  readonly #options: ServeOptions;
  readonly #events: EventSink;
  readonly #places: PlacePool;

  constructor(options: ServeOptions, connectionCountMax: number, events: EventSink) {
    this.#options = options;
    this.#events = events;
    this.plan = servingPlan(options, { ...THIS_MACHINE, containerBytes: containerMemoryBytes() });
    const places = this.#places = new PlacePool(connectionCountMax);
    const borrowPlaces = (wanted: number): number => places.borrow(this, wanted);
    this.sharing = this.plan.countMax === 0 ? undefined : { joins: false, borrowPlaces };
    if (options.processes === "auto" || options.processes === this.plan.countMax) return;
    const reason = Deno.build.os === "linux"
      ? "Deno was started without --unstable-net"
      : "they require Linux";
    events.event("serving_processes_off", { processes: options.processes, reason });
  }

  /** Wraps the main process's handler, so that `auto` learns how much of its load a serving process could take. */
  counting(metrics: HttpMetrics, handler: HttpHandler): HttpHandler {
    if (!this.plan.isAutomatic) return handler;
    return (request) => {
      if (isOwn(request)) metrics.ownRequests++;
      return handler(request);
    };
  }

  /** Returns the pool of serving processes, which has not been started. */
  pool(server: HttpServer, children: ChildSettings, version: string, deps: PoolDeps): ServingPool {
    const { dataDirectory, tls, insecure, memory, logLevel, logFormat } = this.#options;
    const cacheBytes = children.cacheKib * 1024;
    const share = Math.max(sessionShare(this.plan.countMax, cacheBytes), 16 * cacheBytes);
    const sessionBytesMax = memory === undefined
      ? Math.min(children.sessionBytesMax, share)
      : SERVING_SESSION_BYTES;
    this.#places.onFull = () => server.onFull?.();
    const allowsClear = insecure.includes("http");
    const start = () =>
      startServing(children.program, children.file, {
        dataDirectory: Deno.realPathSync(dataDirectory),
        engineFile: inlineEngineFile(),
        log: [logLevel, logFormat],
        http: { host: server.hostname, port: server.port },
        tls: tls && { files: tls, allowsClear },
        version,
        clusterId: deps.node.clusterId,
        isOpen: deps.access.isOpen,
        allowsProxies: allowsClear,
        connectionCountMax: server.limits.connectionCountMax,
        buffers: memory === undefined ? undefined : bufferLimits(memorySharesOf(this.#options)),
        // Several full page caches must fit, as in an executor.
        cacheKib: Math.min(children.cacheKib, Math.floor(sessionBytesMax / 16 / 1024)),
        sessionBytesMax,
      });
    const own = {
      plan: this.plan,
      places: this.#places,
      events: this.#events,
      server,
      start,
      sessionBytesMax,
    };
    const pool = new ServingPool({ ...deps, ...own, cpuMs: threadCpuMs, endOfTurn: setImmediate });
    deps.metrics.collect = () => pool.collect();
    return pool;
  }
}

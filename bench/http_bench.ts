/**
 * Measures the throughput of the HTTP layer in isolation. The benchmark uses the real server with a stub node
 * that responds immediately.
 *
 *     deno run -A bench/http_bench.ts [seconds]
 *
 * The server and the load generator are separate processes. On a two-core machine, the server therefore gets
 * about one core.
 */
import type { NodeService } from "../core/service/node_service.ts";
import type { QueryResponse, WriteResponse } from "../core/service/sql.ts";
import { createApp } from "../net/server/http/app.ts";
import { openAccess } from "../tests/support/open_access.ts";
import type { HttpHandler } from "../net/server/http/http_message.ts";
import { HttpMetrics } from "../net/server/http/metrics.ts";
import { HttpServer } from "../net/server/http/server.ts";
import { prepareRequest, runLoad } from "./http_load.ts";

const CONNECTION_COUNTS = [1, 16, 64];

if (Deno.args[0] === "serve") serve();
else await measure(Number(Deno.args[0] ?? 3));

function serve(): void {
  const clock = {
    nowMs: () => performance.now(),
    wallMs: () => Date.now(),
    after(delayMs: number, callback: () => void) {
      const timer = setTimeout(callback, delayMs);
      return () => clearTimeout(timer);
    },
  };
  const metrics = new HttpMetrics();
  const app = createApp({ clock, version: "bench", metrics, access: openAccess(instantNode(), clock) });
  const withToken = createApp({
    clock,
    version: "bench",
    metrics,
    access: openAccess(instantNode(), clock, "bench-token"),
  });
  const trivial = { status: 200, headers: ["content-type: text/plain"], body: ["ok"] };
  const handler: HttpHandler = (request) => {
    if (request.path === "/trivial") return Promise.resolve(trivial);
    return request.headers.has("authorization") ? withToken(request) : app(request);
  };
  const server = new HttpServer({ hostname: "127.0.0.1", port: 0, handler, clock, metrics });
  console.log(server.port);
}

/** Returns a stub node whose responses have the size of a single-row write or read. */
function instantNode(): NodeService {
  const bytes = (text: string) => new TextEncoder().encode(text);
  const write: WriteResponse = {
    fields: { format: "json", count: 2, bytes: bytes('"changes":1,"last_insert_rowid":12345') },
    index: 1_000_000,
    replayed: false,
  };
  const query: QueryResponse = {
    fields: {
      format: "json",
      count: 3,
      bytes: bytes('"columns":["id","name"],"types":["INTEGER","TEXT"],"rows":[[1,"Ada"]]'),
    },
    index: 1_000_000,
    ageMs: 0,
  };
  return {
    query: () => Promise.resolve(query),
    write: () => Promise.resolve(write),
    isReady: () => true,
    metrics: () => [],
  } as unknown as NodeService;
}

async function measure(seconds: number): Promise<void> {
  const process = new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", import.meta.filename ?? "", "serve"],
    stdout: "piped",
  }).spawn();
  const reader = process.stdout.getReader();
  const port = Number(new TextDecoder().decode((await reader.read()).value));
  const insert = JSON.stringify({ sql: "INSERT INTO person (name, age) VALUES (?, ?)", params: ["Ada", 36] });
  const select = JSON.stringify({ sql: "SELECT id, name FROM person WHERE id = ?", params: [1] });
  const requests = {
    trivial: prepareRequest("GET", "/trivial", ""),
    execute: prepareRequest("POST", "/v1/databases/main/execute", insert),
    query: prepareRequest("POST", "/v1/databases/main/query", select),
    "execute, token": prepareRequest("POST", "/v1/databases/main/execute", insert, {
      authorization: "Bearer bench-token",
    }),
  };
  try {
    for (const [name, request] of Object.entries(requests)) {
      for (const connections of CONNECTION_COUNTS) {
        const load = {
          hostname: "127.0.0.1",
          port,
          connections,
          durationMs: seconds * 1000,
          warmupMs: 500,
          request,
        };
        const { requestsPerSecond, latency, failures } = await runLoad(load);
        console.log(
          `${name.padEnd(15)} ${String(connections).padStart(3)} connections ` +
            `${requestsPerSecond.toFixed(0).padStart(7)}/s  p50 ${latency.quantileMs(0.5).toFixed(3)} ms  ` +
            `p99 ${latency.quantileMs(0.99).toFixed(3)} ms  failures ${failures}`,
        );
      }
    }
  } finally {
    process.kill("SIGKILL");
    await process.status;
  }
}

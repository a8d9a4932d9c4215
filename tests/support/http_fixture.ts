import { ErrorResponse } from "../../net/server/api/response_schemas.ts";
import { type AppOptions, createApp } from "../../net/server/http/app.ts";
import {
  bodyLength,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  isStream,
} from "../../net/server/http/http_message.ts";
import { HttpMetrics } from "../../net/server/http/metrics.ts";
import { HttpServer, type HttpServerLimits } from "../../net/server/http/transport/server.ts";
import { ManualClock } from "./manual_clock.ts";
import { openAccess } from "./open_access.ts";
import { FakeNodeService } from "./fake_node_service.ts";
import { watchIo } from "./real_io.ts";
import { within } from "./waits.ts";

/** Creates the HTTP application on a fake node, without sockets. */
export function appFixture({ token, ...options }: Partial<AppOptions> & { readonly token?: string } = {}) {
  const node = new FakeNodeService();
  const clock = new ManualClock(Date.UTC(2026, 0, 2, 3, 4, 5));
  const metrics = new HttpMetrics();
  const access = openAccess(node, clock, token);
  const app = createApp({ clock, metrics, access, version: "1.2.3", ...options });
  return { node, clock, metrics, app };
}

export interface RequestParts {
  readonly version?: HttpRequest["version"];
  readonly method?: string;
  /** The path and query string. */
  readonly target?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array | HttpRequest["body"];
  readonly signal?: AbortSignal;
}

/** Builds a request as the server would pass it to a handler. A string body is sent as JSON. */
export function request(parts: RequestParts): HttpRequest {
  const [path, query] = (parts.target ?? "/").split("?", 2);
  const headers = new Map(Object.entries({ host: "127.0.0.1:4001", ...parts.headers }));
  const isText = typeof parts.body === "string";
  if (isText && !headers.has("content-type")) headers.set("content-type", "application/json");
  return {
    version: parts.version ?? "1.1",
    method: parts.method ?? (parts.body === undefined ? "GET" : "POST"),
    path: path ?? "/",
    query: query ?? "",
    headers,
    body: isText
      ? new TextEncoder().encode(parts.body as string)
      : (parts.body as HttpRequest["body"]) ?? new Uint8Array(0),
    signal: parts.signal ?? new AbortController().signal,
  };
}

export async function bodyBytes(response: HttpResponse): Promise<Uint8Array> {
  const body = response.body;
  const parts: (Uint8Array | string)[] = [];
  if (isStream(body)) {
    for (let next = await body.chunks.next(); !next.done; next = await body.chunks.next()) {
      parts.push(next.value);
    }
  } else {
    parts.push(...body);
  }
  const bytes = new Uint8Array(bodyLength(parts));
  let at = 0;
  for (const part of parts) {
    bytes.set(typeof part === "string" ? new TextEncoder().encode(part) : part, at);
    at += part.length;
  }
  return bytes;
}

export async function bodyText(response: HttpResponse): Promise<string> {
  return new TextDecoder().decode(await bodyBytes(response));
}

export function headerOf(response: HttpResponse, name: string): string | undefined {
  const line = response.headers.find((each) => each.startsWith(`${name}: `));
  return line?.slice(name.length + 2);
}

type AppFixture = ReturnType<typeof appFixture>;

/** Sends a request to the application and reads the whole response. */
export async function send(fixture: AppFixture, parts: RequestParts) {
  const response = await fixture.app(request(parts));
  return { status: response.status, text: await bodyText(response), response };
}

/** Sends a request that must fail, and returns the parsed error. */
export async function errorOf(fixture: AppFixture, parts: RequestParts) {
  const { status, text, response } = await send(fixture, parts);
  const { error } = ErrorResponse.parse(JSON.parse(text));
  return { status, ...error, response };
}

/** Starts a loopback server with a manual clock. Call `close` when done. */
export function serverFixture(handler?: HttpHandler, limits: Partial<HttpServerLimits> = {}) {
  watchIo();
  const { node, clock, metrics, app } = appFixture();
  const failures: string[] = [];
  const server = new HttpServer({
    hostname: "127.0.0.1",
    port: 0,
    handler: handler ?? app,
    clock,
    metrics,
    limits,
    events: { event: (name, facts) => failures.push(`${name} ${JSON.stringify(facts)}`) },
  });
  const clients: RawClient[] = [];
  return {
    node,
    clock,
    metrics,
    server,
    failures,
    async connect(): Promise<RawClient> {
      const client = await RawClient.connect(server.port);
      clients.push(client);
      return client;
    },
    async close(): Promise<void> {
      for (const client of clients) client.close();
      const stopped = server.stop(0);
      clock.advance(1);
      await within(stopped, "the server to stop");
    },
  };
}

export interface RawResponse {
  readonly status: number;
  readonly headers: ReadonlyMap<string, string>;
  readonly body: string;
}

/** A client that sends raw bytes. */
export class RawClient {
  readonly #conn: Deno.TcpConn;
  #received = new Uint8Array(0);
  #isClosed = false;

  constructor(conn: Deno.TcpConn) {
    this.#conn = conn;
  }

  static async connect(port: number): Promise<RawClient> {
    return new RawClient(await Deno.connect({ hostname: "127.0.0.1", port }));
  }

  async send(data: string | Uint8Array): Promise<void> {
    const bytes = typeof data === "string" ? Uint8Array.from(data, (c) => c.charCodeAt(0)) : data;
    for (let sent = 0; sent < bytes.length;) sent += await this.#conn.write(bytes.subarray(sent));
  }

  async endWriting(): Promise<void> {
    await this.#conn.closeWrite();
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#conn.close();
  }

  /** The received data that `response` has not consumed yet. */
  get pending(): string {
    return new TextDecoder().decode(this.#received);
  }

  /** Reads once. Returns false if the connection is closed. */
  async read(): Promise<boolean> {
    const into = new Uint8Array(64 * 1024);
    const count = await within(this.#conn.read(into).catch(() => null), "bytes from the server");
    if (count === null) return false;
    const all = new Uint8Array(this.#received.length + count);
    all.set(this.#received);
    all.set(into.subarray(0, count), this.#received.length);
    this.#received = all;
    return true;
  }

  /** Reads until the server closes the connection, and returns all unconsumed data. */
  async rest(): Promise<string> {
    while (await this.read());
    return this.pending;
  }

  /** Reads the next response, decoding a chunked body. */
  async response(isHead = false): Promise<RawResponse> {
    let end = -1;
    while ((end = this.pending.indexOf("\r\n\r\n")) < 0) {
      if (!await this.read()) throw new Error(`Closed during a response: ${JSON.stringify(this.pending)}`);
    }
    const [statusLine, ...lines] = this.pending.slice(0, end).split("\r\n");
    const headers = new Map(lines.map((line) => {
      const colon = line.indexOf(": ");
      return [line.slice(0, colon), line.slice(colon + 2)] as const;
    }));
    this.#received = this.#received.subarray(end + 4);
    const length = isHead ? "0" : headers.get("content-length");
    const body = length === undefined ? await this.#chunks() : await this.#take(Number(length));
    return { status: Number(statusLine?.split(" ")[1]), headers, body };
  }

  async #take(count: number): Promise<string> {
    while (this.#received.length < count) {
      if (!await this.read()) throw new Error("Closed during a body");
    }
    const text = new TextDecoder().decode(this.#received.subarray(0, count));
    this.#received = this.#received.subarray(count);
    return text;
  }

  async #chunks(): Promise<string> {
    let body = "";
    for (;;) {
      let end = -1;
      while ((end = this.pending.indexOf("\r\n")) < 0) {
        if (!await this.read()) throw new Error("Closed during a chunked body");
      }
      const size = parseInt(await this.#take(end + 2), 16);
      const chunk = await this.#take(size + 2);
      if (size === 0) return body;
      body += chunk.slice(0, -2);
    }
  }
}

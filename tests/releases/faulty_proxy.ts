import {
  createServer,
  type IncomingMessage,
  request as forward,
  type Server,
  type ServerResponse,
} from "node:http";
import { freePorts } from "../support/free_ports.ts";

/**
 * - A number: the proxy responds with this status and an HTML page, and the node receives nothing.
 * - `reset`: the proxy closes the connection before it forwards the request.
 * - `lost`: the node runs the request, and the proxy closes the connection instead of responding.
 * - `truncated`: the same, after the start of the response.
 */
export type Fault = number | "reset" | "lost" | "truncated";

/** An HTTP proxy in front of one node, which applies a given fault to each of the next requests. */
export class FaultyProxy implements AsyncDisposable {
  readonly url: string;
  readonly #target: string;
  readonly #server: Server;
  #faults: Fault[] = [];

  constructor(target: string, port: number) {
    this.url = `http://127.0.0.1:${port}`;
    this.#target = target;
    this.#server = createServer((request, response) => this.#handle(request, response));
  }

  static async start(target: string): Promise<FaultyProxy> {
    const port = freePorts(1);
    const proxy = new FaultyProxy(target, port);
    await new Promise<void>((resolve) => proxy.#server.listen(port, "127.0.0.1", resolve));
    return proxy;
  }

  /** Sets the faults of the next requests. Health checks and discovery are unaffected. */
  fail(...faults: Fault[]): void {
    this.#faults = faults;
  }

  /** Closes every open connection, including event streams. */
  disconnect(): void {
    this.#server.closeAllConnections();
  }

  #handle(request: IncomingMessage, response: ServerResponse): void {
    const { url = "", method, headers } = request;
    const fault = /^\/v1\/(databases|live)\b/.test(url) ? this.#faults.shift() : undefined;
    if (fault === "reset") return void request.socket.destroy();
    if (typeof fault === "number") {
      // A client that follows the redirect reaches the node, and gets its error for an unknown path.
      response.writeHead(fault, { "content-type": "text/html", "location": "/maintenance.html" });
      return void response.end("<html>Down for maintenance</html>");
    }
    const upstream = forward(this.#target + url, { method, headers, agent: false }, (result) => {
      result.on("error", () => response.destroy());
      if (fault === "lost") return void request.socket.destroy();
      response.writeHead(result.statusCode!, result.headers).flushHeaders();
      if (fault === "truncated") response.write("{", () => request.socket.destroy());
      else result.pipe(response);
    });
    upstream.on("error", () => response.destroy());
    response.on("close", () => upstream.destroy());
    request.pipe(upstream);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.disconnect();
    await closed;
  }
}

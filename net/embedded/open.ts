import { NodeError } from "../../core/base/errors.ts";
import { serveOptionsOf } from "../options/node/read_serve_options.ts";
import { Client } from "../client/client.ts";
import { errorResponse } from "../server/http/error_response.ts";
import type { HttpHandler, HttpRequest } from "../server/http/http_message.ts";
import { type RunningNode, startNode } from "../node/start_node.ts";
import { fetchFrom } from "./app_fetch.ts";
import { keptProgram } from "./kept_program.ts";
import type { EmbeddedNode, OpenOptions } from "./types.ts";

const DEFAULTS = { http: "127.0.0.1:0", "log-level": "warn" };

/** @param entry URL of main.ts or the bundle, used to start executor processes */
export async function openEmbedded(entry: string, options: OpenOptions): Promise<EmbeddedNode> {
  const named = Object.entries(options).filter(([, value]) => value !== undefined)
    .map(([name, value]) => [name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`), value]);
  const given = { ...DEFAULTS, ...defaultToken(options), ...Object.fromEntries(named) };
  const serveOptions = { ...serveOptionsOf(given), isEmbedded: true };
  return new NodeClient(await startNode(keptProgram(entry), serveOptions));
}

/**
 * A program that protects its Raft port, and did not ask for an HTTP port, must not have an open one. The token is
 * never revealed, so the port admits only issued tokens.
 */
function defaultToken({ clusterSecret, raftTls, http }: OpenOptions): Pick<OpenOptions, "token"> {
  if (http !== undefined || (clusterSecret === undefined && raftTls === undefined)) return {};
  return { token: crypto.randomUUID() };
}

/** A client that sends its requests to the in-process node, which forwards them to the leader when necessary. */
class NodeClient extends Client implements EmbeddedNode {
  readonly #node: RunningNode;
  #closed: Promise<void> | undefined;
  #isStopped = false;

  constructor(node: RunningNode) {
    const app: HttpHandler = (request) => this.#accepts(request) ? node.app(request) : CLOSED;
    super("http://localhost", { discover: false, fetch: fetchFrom(app) });
    this.#node = node;
  }

  override close(): Promise<void> {
    super.close();
    return this.#closed ??= this.#node.stop().finally(() => this.#isStopped = true);
  }

  /** Transactions use libSQL pipelines, and the open ones may finish while the node stops. */
  #accepts({ path }: HttpRequest): boolean {
    return this.#closed === undefined || (!this.#isStopped && path.endsWith("/pipeline"));
  }
}

const CLOSED = Promise.resolve(
  errorResponse(new NodeError("bad_request", "Cannot run the call: the node was stopped by close()"), "json"),
);

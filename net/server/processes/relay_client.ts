import { NodeError } from "../../../core/base/errors.ts";
import type { Clock } from "../../../core/base/ports.ts";
import type { Channel } from "../../../core/service/channel.ts";
import type { HttpHandler, HttpRequest, HttpResponse, UpgradedConnection } from "../http/http_message.ts";
import { commitTimeOf } from "./calls.ts";
import type { RelayClient, RelayServer } from "./relay_calls.ts";

type Main = Pick<Channel<RelayClient, RelayServer>, "call" | "notify">;

/** The serving process's end of the relay. `handler` passes a request to the main process's application. */
export function relayClient(main: () => Main, clock: Clock): { handler: HttpHandler; methods: RelayClient } {
  const open = new Map<number, { readonly request: HttpRequest; connection?: UpgradedConnection }>();
  let lastId = 0;

  async function handler(request: HttpRequest): Promise<HttpResponse> {
    const id = ++lastId;
    const { version, method, path, query, headers, body: given, signal } = request;
    open.set(id, { request });
    signal.addEventListener("abort", () => main().notify("abort", id));
    const body = given instanceof Uint8Array ? given : { length: given.length };
    const relayed = await main().call("relay", {
      id,
      version,
      method,
      path,
      query,
      headers: [...headers],
      body,
    })
      .catch((error) => {
        open.delete(id);
        throw error;
      });
    const head = {
      status: relayed.status,
      headers: relayed.headers,
      committedMs: commitTimeOf(relayed, clock.nowMs()),
    };
    if (relayed.isUpgrade) {
      return { ...head, body: [], upgrade: (connection) => upgrade(id, request, connection) };
    }
    open.delete(id);
    if (Array.isArray(relayed.body)) return { ...head, body: relayed.body };
    return { ...head, body: { ...relayed.body, chunks: chunksOf(id) } };
  }

  function chunksOf(id: number): AsyncIterator<Uint8Array> {
    return {
      async next() {
        const value = await main().call("readResponse", id);
        return value === undefined ? { done: true, value } : { done: false, value };
      },
      return: async () => ({ done: true, value: await main().call("endResponse", id) }),
    };
  }

  function upgrade(id: number, request: HttpRequest, connection: UpgradedConnection): Promise<void> {
    open.set(id, { request, connection });
    return main().call("upgrade", id).finally(() => open.delete(id));
  }

  const methods: RelayClient = {
    admitted: (id) => open.get(id)?.request.admit?.(),
    readBody({ id, pauseMsMax }) {
      const body = open.get(id)?.request.body;
      return body === undefined || body instanceof Uint8Array
        ? disconnected()
        : body.read(pauseMsMax).catch(disconnected);
    },
    read: (id) => open.get(id)?.connection?.read().catch(disconnected) ?? disconnected(),
    write: ({ id, bytes }) => open.get(id)?.connection?.write(bytes).catch(disconnected) ?? disconnected(),
    linger: (id) => open.get(id)?.connection?.linger().catch(disconnected) ?? disconnected(),
    close: (id) => open.get(id)?.connection?.close(),
  };
  return { handler, methods };
}

/** Socket errors are routine, so they must not reach the channel as internal errors. */
function disconnected(error?: unknown): Promise<never> {
  return Promise.reject(
    error instanceof NodeError ? error : new NodeError("cancelled", "The client has disconnected"),
  );
}

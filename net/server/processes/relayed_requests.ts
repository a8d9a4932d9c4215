import { Abort } from "../../../core/base/async/abort.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { Clock, EndOfTurn } from "../../../core/base/ports.ts";
import type { Channel } from "../../../core/service/channel.ts";
import { type HttpHandler, type HttpResponse, isStream } from "../http/http_message.ts";
import { withCommitAge } from "./calls.ts";
import type { RelayClient, RelayedRequest, RelayedResponse, RelayServer } from "./relay_calls.ts";

type Child = Pick<Channel<RelayServer, RelayClient>, "call" | "notify">;

interface RelayDeps {
  readonly clock: Pick<Clock, "nowMs">;
  readonly endOfTurn: EndOfTurn;
}

/** The main process's end of the relay. It serves one serving process's requests as if their sockets were here. */
export class RelayedRequests {
  readonly #app: HttpHandler;
  readonly #child: () => Child;
  readonly #deps: RelayDeps;
  /** The requests in progress. Only streams and upgrades stay here after they have a response. */
  readonly #open = new Map<number, { readonly signal: Abort; response?: HttpResponse }>();
  #isClosed = false;

  constructor(app: HttpHandler, child: () => Child, deps: RelayDeps) {
    this.#app = app;
    this.#child = child;
    this.#deps = deps;
  }

  readonly methods: RelayServer = {
    relay: (request) => this.#relay(request),
    // A client that half-closes its socket after the request still gets the result of an inline query.
    abort: (id) => this.#deps.endOfTurn(() => this.#open.get(id)?.signal.abort()),
    readResponse: async (id) => {
      // A failed stream only cuts the connection off, as it does in the main process.
      const result = await this.#chunksOf(id)?.next().catch(() => undefined);
      if (result === undefined) throw new NodeError("cancelled", "The response has failed");
      return result.done === true ? undefined : result.value;
    },
    endResponse: (id) => this.#end(id),
    upgrade: (id) => this.#upgrade(id),
  };

  /** Ends all requests after the serving process has exited. */
  close(): void {
    this.#isClosed = true;
    for (const [id, { signal, response }] of this.#open) {
      signal.abort();
      if (response !== undefined) void this.#end(id);
    }
  }

  async #relay({ id, headers, body, ...head }: RelayedRequest): Promise<RelayedResponse> {
    const child = this.#child();
    const signal = new Abort();
    this.#open.set(id, { signal });
    const read = async (pauseMsMax?: number): Promise<Uint8Array | null> =>
      await child.call("readBody", { id, pauseMsMax }) ?? null;
    const response = await this.#app({
      ...head,
      headers: new Map(headers),
      body: body instanceof Uint8Array ? body : { length: body.length, read },
      signal,
      admit: () => child.notify("admitted", id),
    });
    const { upgrade, body: sent, ...rest } = response;
    this.#open.set(id, { signal, response });
    if (this.#isClosed || (upgrade === undefined && !isStream(sent))) void this.#end(id);
    const aged = withCommitAge(rest, this.#deps.clock.nowMs());
    return {
      ...aged,
      body: isStream(sent) ? { length: sent.length, pauseMsMax: sent.pauseMsMax } : sent,
      isUpgrade: upgrade !== undefined,
    };
  }

  #chunksOf(id: number): AsyncIterator<Uint8Array> | undefined {
    const body = this.#open.get(id)?.response?.body;
    return body !== undefined && isStream(body) ? body.chunks : undefined;
  }

  async #end(id: number): Promise<void> {
    const chunks = this.#chunksOf(id);
    this.#open.delete(id);
    await chunks?.return?.().catch(() => {});
  }

  async #upgrade(id: number): Promise<void> {
    const child = this.#child();
    await this.#open.get(id)?.response?.upgrade?.({
      read: async () => await child.call("read", id).catch(() => null) ?? null,
      write: (bytes) => child.call("write", { id, bytes }),
      linger: () => child.call("linger", id).catch(() => {}),
      close: () => child.notify("close", id),
      // An error means that the client has disconnected.
    }).catch(() => {});
    this.#open.delete(id);
  }
}

import type { Fetch } from "../../net/client/calls/runtime.ts";

/** Returns a `fetch` with a connection limit, which Deno's lacks. A request has its connection until its body is read. */
export function limitedFetch(fetch: Fetch, connectionsMax: number): Fetch {
  const busy = new Set<Promise<unknown>>();
  return async (url, init) => {
    const aborted = new Promise((resolve) => init.signal?.addEventListener("abort", resolve));
    while (busy.size >= connectionsMax) {
      await Promise.race([...busy, aborted]);
      init.signal?.throwIfAborted();
    }
    const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
    const response = fetch(url, init);
    const connection: Promise<unknown> = response.then(({ body }) => body?.pipeTo(writable))
      .catch(() => {}).finally(() => busy.delete(connection));
    busy.add(connection);
    return new Response((await response).body && readable, await response);
  };
}

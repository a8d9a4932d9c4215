import { deepStrictEqual, equal } from "node:assert/strict";
import { request } from "../../../tests/support/http_fixture.ts";
import type { HttpRequest, RequestConnection } from "../http/http_message.ts";
import { relayClient } from "./relay_client.ts";
import { RelayedRequests } from "./relayed_requests.ts";

Deno.test("a disconnect that arrives with a relayed request takes effect in a later turn, as on a socket", async () => {
  const turns: (() => void)[] = [];
  let seen: HttpRequest | undefined;
  const response = Promise.withResolvers<{ status: number; headers: []; body: [] }>();
  const app = (request: HttpRequest) => (seen = request, response.promise);
  const deps = { clock: { nowMs: () => 0 }, endOfTurn: (callback: () => void) => void turns.push(callback) };
  const { methods } = new RelayedRequests(app, () => ({}) as never, deps);
  const head = { version: "1.1", method: "POST", path: "/v2/pipeline", query: "" } as const;
  const relayed = methods.relay({ ...head, id: 1, headers: [], body: new Uint8Array() });
  methods.abort(1);
  equal(seen?.signal.aborted, false);
  for (const turn of turns) turn();
  equal(seen?.signal.aborted, true);
  response.resolve({ status: 200, headers: [], body: [] });
  equal((await relayed).status, 200);
});

Deno.test("relayed requests keep the identity of their connection, and report how it closed", async () => {
  const closes: [string, boolean][] = [];
  const app = ({ connection, path }: HttpRequest) => {
    connection!.onClose ??= (wasDropped) => closes.push([path, wasDropped]);
    return Promise.resolve({ status: 200, headers: [], body: [] });
  };
  const clock = { nowMs: () => 0 };
  const relayed = new RelayedRequests(app, () => ({}) as never, { clock, endOfTurn: () => {} });
  const call = (name: keyof typeof relayed.methods, given: never) => relayed.methods[name](given);
  const { handler } = relayClient(() => ({ call, notify: call }) as never, clock as never);
  const first: RequestConnection = {};
  for (const [target, connection] of [["/a", first], ["/b", {}], ["/c", first]] as const) {
    await handler({ ...request({ target }), connection });
  }
  first.onClose?.(false);
  relayed.close();
  deepStrictEqual(closes, [["/a", false], ["/b", true]]);
});

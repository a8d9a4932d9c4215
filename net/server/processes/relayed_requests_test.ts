import { equal } from "node:assert/strict";
import type { HttpRequest } from "../http/http_message.ts";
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

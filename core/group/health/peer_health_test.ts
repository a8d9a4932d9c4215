import { strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { NodeError } from "../../base/errors.ts";
import type { GroupCalls } from "../group_calls.ts";
import { FITNESS } from "../call_types.ts";
import { PeerHealth } from "./peer_health.ts";

/** @param responses each peer's clock offset, or the error of the call */
async function polled(responses: readonly (number | NodeError)[], delayMs = 0): Promise<PeerHealth> {
  const clock = new ManualClock();
  const to = (id: number) => {
    const response = responses[id]!;
    if (response instanceof NodeError) return Promise.reject(response);
    return Promise.resolve({ fitness: FITNESS.healthy, wallMs: clock.wallMs() + response });
  };
  const others = responses.map((_, id) => ({ id, raftAddress: "" }));
  const peers = new PeerHealth({ clock, calls: { to } as GroupCalls, known: { others } });
  peers.tick(false);
  clock.advance(delayMs);
  await Promise.resolve();
  return peers;
}

Deno.test("PeerHealth attributes clock skew to the minority, and never to a slow response", async () => {
  strictEqual((await polled([])).clockSkewMs, 0);
  strictEqual((await polled([60_000, 0])).clockSkewMs, 0);
  strictEqual((await polled([60_000, 60_000])).clockSkewMs, -60_000);
  strictEqual((await polled([-60_000])).clockSkewMs, 60_000);
  strictEqual((await polled([0, 0], 20_000)).clockSkewMs, 0);
});

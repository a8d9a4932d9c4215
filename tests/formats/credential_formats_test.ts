/** The golden file for the credential that a node sends to the leader with a request. */
import { deepEqual } from "node:assert/strict";
import { encodeExactly } from "../../core/node/calls/peer_calls.ts";
import { StoredCredential } from "../../net/server/access/stored_credential.ts";
import { toToken } from "../../net/server/access/tokens.ts";

Deno.test("a checked credential matches v14/credential.json, and waits until all nodes support it", async () => {
  const token = toToken(["app@%", "00", "client", '[{"database":"shop","right":"write"}]', "", 1_000, 9_000]);
  const credentials: unknown[] = [];
  for (const isSupported of [true, false]) {
    const stored = new StoredCredential(token.id, token, {
      node: { changeIndex: () => 7, runsHere: () => true, supports: () => isSupported },
      tokens: { find: () => token, findCurrent: () => Promise.resolve(token) },
      clock: { wallMs: () => 2_000 },
    });
    await stored.check();
    credentials.push(encodeExactly({ credential: stored.forLeader("write", "shop") }).toHex());
  }
  deepEqual(credentials, JSON.parse(Deno.readTextFileSync(new URL("v14/credential.json", import.meta.url))));
});

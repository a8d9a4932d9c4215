/** The golden file for the credential that a node sends to the leader with a request. */
import { deepEqual } from "node:assert/strict";
import { encodeExactly } from "../../core/node/calls/peer_calls.ts";
import { StoredCredential } from "../../net/server/access/stored_credential.ts";
import { toToken } from "../../net/server/access/tokens.ts";

Deno.test("a checked credential matches v14/credential.json", async () => {
  const token = toToken(["app@%", "00", "client", '[{"database":"shop","right":"write"}]', "", 1_000, 9_000]);
  const stored = new StoredCredential(token.id, token, {
    node: { changeIndex: () => 7, runsHere: () => true },
    tokens: { find: () => token, findCurrent: () => Promise.resolve(token) },
    clock: { wallMs: () => 2_000 },
  });
  await stored.check();
  const [golden] = JSON.parse(Deno.readTextFileSync(new URL("v14/credential.json", import.meta.url)));
  deepEqual(encodeExactly({ credential: stored.forLeader("write", "shop") }).toHex(), golden);
});

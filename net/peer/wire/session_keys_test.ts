import { deepEqual, notDeepEqual } from "node:assert/strict";
import { deriveKeys, KeyExchange } from "./session_keys.ts";

const proof = new Uint8Array(32).fill(1);

Deno.test("KeyExchange derives the same secret on both sides and a different one for each connection", () => {
  const [one, two, later] = [new KeyExchange(), new KeyExchange(), new KeyExchange()];
  deepEqual(one.sharedWith(two.publicKey), two.sharedWith(one.publicKey));
  notDeepEqual(one.sharedWith(two.publicKey), one.sharedWith(later.publicKey));
});

Deno.test("deriveKeys() depends on the exchange, the secret and the proof", () => {
  const shared = new Uint8Array(32).fill(2);
  const keys = deriveKeys(shared, "secret", proof);
  notDeepEqual(keys.dialler, keys.listener);
  const others = [
    deriveKeys(new Uint8Array(32), "secret", proof),
    deriveKeys(shared, "other", proof),
    deriveKeys(shared, "secret", new Uint8Array(32)),
  ];
  for (const other of others) notDeepEqual(other.dialler, keys.dialler);
});

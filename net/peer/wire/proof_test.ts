import { equal, notDeepEqual } from "node:assert/strict";
import { makeProof, proofsEqual } from "./proof.ts";

const transcript = [new Uint8Array([1, 2]), new Uint8Array([3])];

Deno.test("makeProof() depends on the secret, the role and every byte of the transcript", () => {
  const proof = makeProof("secret", "dialler", transcript);
  equal(proof.byteLength, 32);
  equal(proofsEqual(proof, makeProof("secret", "dialler", transcript)), true);
  const others = [
    makeProof("Secret", "dialler", transcript),
    makeProof("secret", "listener", transcript),
    makeProof("secret", "dialler", [new Uint8Array([1, 2]), new Uint8Array([4])]),
    // The same bytes, split differently.
    makeProof("secret", "dialler", [new Uint8Array([1]), new Uint8Array([2, 3])]),
    makeProof("secret", "dialler", [new Uint8Array([1, 2])]),
  ];
  for (const other of others) {
    notDeepEqual(other, proof);
    equal(proofsEqual(other, proof), false);
  }
});

Deno.test("proofsEqual() accepts an empty proof only if there is no secret", () => {
  const none = makeProof(undefined, "dialler", transcript);
  equal(none.byteLength, 0);
  equal(proofsEqual(none, makeProof(undefined, "listener", transcript)), true);
  equal(proofsEqual(none, makeProof("secret", "dialler", transcript)), false);
  equal(proofsEqual(new Uint8Array(5), new Uint8Array(5)), false);
});

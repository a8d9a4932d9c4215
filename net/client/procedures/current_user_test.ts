import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { callerText, TRUSTED_CALLER } from "../../../core/base/caller.ts";
import { claimsOf } from "../../server/access/callers.ts";
import { CALLER, currentUser } from "./current_user.ts";

Deno.test("currentUser() returns a token's large integers exactly, at any depth", () => {
  const payload = `{"team": 1234567890123456789, "a": [{"b": -9007199254740993}, 9007199254740991, 1e20],
    "text": "1234567890123456789", "tag": {"int64": "1"}}`;
  const claims = claimsOf(`header.${Buffer.from(payload).toString("base64url")}.signature`);
  const text = callerText({ ...TRUSTED_CALLER, user: { subject: "ann", claims } })!;
  assert.deepEqual(currentUser({ [CALLER]: () => text } as never)?.claims, {
    team: 1234567890123456789n,
    a: [{ b: -9007199254740993n }, 9007199254740991, 1e20],
    text: "1234567890123456789",
    tag: { int64: "1" },
  });
  // Modules that were bundled by an older version only parse the text.
  assert.equal(JSON.parse(text).user.claims.team, "1234567890123456789");
});

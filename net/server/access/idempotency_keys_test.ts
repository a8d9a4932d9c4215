/** Tests the idempotency keys in `end_users.ts`. */
import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import type { Principal } from "../../common/principal.ts";
import { storedKey, withSentKey } from "./end_users.ts";
import { sha256 } from "./tokens.ts";

const PROGRAM: Principal = {
  id: undefined,
  role: "client",
  grants: [],
  user: { subject: "ann", claims: "{}" },
};
const STORED = `\x1f${sha256('["ann","key"]').toHex()}`;

Deno.test("storedKey() gives only end users private keys, whose form no other client can send", () => {
  strictEqual(storedKey({ ...PROGRAM, isEndUser: true }, "key"), STORED);
  for (const key of ["key", STORED.slice(1)]) strictEqual(storedKey(PROGRAM, key), key);
  throws(() => storedKey(PROGRAM, STORED), { code: "bad_request", details: { field: "idempotency_key" } });
});

Deno.test("withSentKey() replaces a stored key literally, and leaves other errors unchanged", () => {
  const error = new NodeError("idempotency_mismatch", `key ${STORED} is in use`, { field: "f" });
  const { code, message, details } = withSentKey(error, "$&") as NodeError;
  deepStrictEqual([code, message, details], [error.code, "key $& is in use", error.details]);
  for (const other of [new NodeError("timeout", "late"), new TypeError(STORED)]) {
    strictEqual(withSentKey(other, "key"), other);
  }
});

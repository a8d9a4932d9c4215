import { deepStrictEqual, rejects } from "node:assert/strict";
import type { Caller } from "../../base/ports.ts";
import {
  decodeExactly,
  decodeResponse,
  encodeExactly,
  encodeRequest,
  type PeerHandlers,
  servePeerCall,
} from "./peer_calls.ts";

Deno.test("servePeerCall() preserves every type of parameter and response", async () => {
  const integers = [1, -1, 2 ** 40, 2 ** 53 - 1, 9_223_372_036_854_775_807n];
  const others = [0.1, "a\0b", null, true, { real: 3 }, Uint8Array.of(0, 255)];
  const statements = [integers, others, [-0, ...integers, ...others], { ":a": -0, ":b": 1 }].map(
    (parameters) => ({ sql: "SELECT ?1", parameters }),
  );
  const request = {
    database: "main",
    kind: "execute",
    statements,
    format: "json",
    rowShape: "arrays",
  } as const;
  const handlers = {
    write: (received: unknown, timeoutMs: number, from: Caller) => {
      deepStrictEqual(JSON.stringify([timeoutMs, from]), `[250,{"id":7}]`);
      return Promise.resolve({ received });
    },
  } as unknown as PeerHandlers;
  const bytes = await servePeerCall(handlers, { id: 7 }, "write", encodeRequest<"write">(request, 250));
  deepStrictEqual(decodeResponse<"write">(bytes) as unknown, { received: request });
});

Deno.test("servePeerCall() rejects unknown methods, including inherited object properties", async () => {
  for (const method of ["nonsense", "toString", "__proto__"]) {
    await rejects(servePeerCall({} as PeerHandlers, { id: 3 }, method, new Uint8Array(0)), {
      code: "not_found",
      details: { field: "method" },
      // Nodes that run released versions check for this suffix.
      message: /which this version lacks$/,
    });
  }
});

// Version 3.1.5 of @msgpack/msgpack rejects these keys, and replaces the surrogate with three characters.
Deno.test("decodeExactly() preserves a user's keys and a lone surrogate", () => {
  const value = { constructor: 1, prototype: "a\ud800" };
  deepStrictEqual(decodeExactly(encodeExactly(value)), value);
});

import { deepEqual, ok } from "node:assert/strict";
import { memberOrigins } from "./member_origins.ts";

const TOKEN = { isOpen: false, allowsProxies: false, schemes: ["http"] } as const;

Deno.test("memberOrigins() lists every loopback name for a node, but no other port", () => {
  deepEqual(memberOrigins({ ...TOKEN, addresses: ["127.0.0.1:4001", "[::1]:4002"] }), [
    ...["http://127.0.0.1:4001", "http://localhost:4001", "http://[::1]:4001"],
    ...["http://127.0.0.1:4002", "http://localhost:4002", "http://[::1]:4002"],
  ]);
});

Deno.test("memberOrigins() normalizes origins as browsers do", () => {
  const addresses = ["Node-1.Example:443", "10.0.0.2:4001", ""];
  deepEqual(memberOrigins({ ...TOKEN, schemes: ["https"], addresses }), [
    "https://node-1.example",
    "https://10.0.0.2:4001",
  ]);
});

Deno.test("memberOrigins() omits domain names when authentication is off", () => {
  const addresses = ["node-1.example:4001", "10.0.0.2:4001"];
  const open = { ...TOKEN, isOpen: true, addresses };
  deepEqual(memberOrigins(open), []);
  deepEqual(memberOrigins({ ...open, allowsProxies: true }), ["http://10.0.0.2:4001"]);
});

Deno.test("memberOrigins() keeps a node's own loopback address", () => {
  const origins = memberOrigins({
    addresses: ["127.0.0.2:4001"],
    schemes: ["http"],
    isOpen: true,
    allowsProxies: false,
  });
  ok(origins.includes("http://127.0.0.2:4001"));
});

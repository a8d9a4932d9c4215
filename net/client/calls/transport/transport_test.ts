import { equal } from "node:assert/strict";
import { fetchTransport } from "./transport.ts";

Deno.test("fetchTransport() accepts a response without a body", async () => {
  const transport = fetchTransport(() => Promise.resolve(new Response(null, { status: 204 })));
  equal(
    (await transport("http://a", "/v1", { method: "GET", headers: {} }, () => () => {}).response).status,
    204,
  );
});

import assert from "node:assert/strict";
import { selfSigned } from "../../../tests/support/self_signed.ts";
import { trustingFetch } from "./trusting_fetch.ts";

function serve(files: { cert: string; key: string }, respond: Deno.ServeHandler = () => new Response("ok")) {
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: () => {}, ...files }, respond);
  return { url: `https://127.0.0.1:${server.addr.port}/`, [Symbol.asyncDispose]: () => server.shutdown() };
}

Deno.test("trustingFetch() sends every kind of body to a server with a self-signed CA certificate", async () => {
  const [own, other] = [await selfSigned(), await selfSigned("127.0.0.2")];
  await using server = serve(own, async (request) => {
    if (request.method === "DELETE") return new Response(null, { status: 204 });
    const headers = { "x-length": request.headers.get("content-length") ?? "none" };
    return new Response(await request.text(), { status: 201, headers });
  });
  const send = trustingFetch(other.cert + own.cert);
  const bodies = [
    ["é", "2"],
    [new TextEncoder().encode("é"), "2"],
    [new Blob(["é"]).stream(), "none"],
  ] as const;
  for (const [body, length] of bodies) {
    const response = await send(server.url, { method: "PUT", body });
    const received = [response.status, response.headers.get("x-length"), await response.text()];
    assert.deepEqual(received, [201, length, "é"]);
  }
  assert.equal((await send(server.url, { method: "DELETE" })).status, 204);
});

Deno.test("trustingFetch() rejects a self-signed certificate that is unknown, expired or for another host", async () => {
  const [own, other] = [await selfSigned(), await selfSigned()];
  const [expired, elsewhere] = [await selfSigned("127.0.0.1", -1), await selfSigned("127.0.0.2")];
  const cases = {
    unknown: [other, own.cert],
    expired: [expired, expired.cert],
    "another host": [elsewhere, elsewhere.cert],
    "another host, in a bundle": [elsewhere, own.cert + elsewhere.cert],
  } as const;
  for (const [name, [presented, trusted]] of Object.entries(cases)) {
    let requests = 0;
    await using server = serve(presented, () => new Response(String(++requests)));
    const isRejection = (error: Error) => /cert/i.test(`${error} ${error.cause}`);
    await assert.rejects(trustingFetch(trusted)(server.url, {}), isRejection, name);
    assert.equal(requests, 0, name);
  }
});

Deno.test("trustingFetch() aborts a request before the response and during its body", async () => {
  const own = await selfSigned();
  const [early, late] = [new AbortController(), new AbortController()];
  await using server = serve(own, ({ url }) => {
    if (url.endsWith("early")) {
      early.abort(new Error("stopped early"));
      return new Response();
    }
    const start = (controller: ReadableStreamDefaultController) => {
      controller.enqueue(new Uint8Array(1));
      late.signal.addEventListener("abort", () => controller.close());
    };
    return new Response(new ReadableStream({ start }));
  });
  const send = trustingFetch(own.cert);
  await assert.rejects(send(`${server.url}early`, { signal: early.signal }), /stopped early/);
  const body = (await send(server.url, { signal: late.signal })).bytes();
  late.abort(new Error("stopped late"));
  await assert.rejects(body, /stopped late/);
});

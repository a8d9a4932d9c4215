/** Drives undici's handler interface by hand. `tests/build/node_client` uses undici itself. */
import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { Buffer } from "node:buffer";
import zlib from "node:zlib";
import type { Zlib } from "./content_decoding.ts";
import { poolTransport } from "./pool_transport.ts";
import type { OnHead } from "./transport.ts";

const TEXT = "é😀".repeat(20_000);

/** Sends a request, and returns the functions with which a dispatcher reports its progress. */
function open(onHead?: OnHead) {
  const seen = { options: {}, chunks: [] as Uint8Array[], heads: 0, cancels: 0 };
  let handler: { readonly [name: string]: (...args: unknown[]) => void } = {};
  const dispatch = (options: object, given: object): void =>
    void ([seen.options, handler] = [options, given as never]);
  const habits = { origin: "http://a", headers: { accept: "*/*", "user-agent": "node" } };
  const request = { method: "POST", headers: { accept: "application/json" }, body: "{}" };
  const exchange = poolTransport({ dispatch }, habits, zlib as unknown as Zlib)(
    "http://a/prefix",
    "/v1",
    request,
    (head) => {
      seen.heads++;
      return onHead?.(head) ?? ((chunk) => void seen.chunks.push(chunk));
    },
  );
  const abort = () => seen.cancels++;
  return {
    seen,
    exchange,
    start: () => handler.onRequestStart!({ abort }),
    head: (status: number, headers: Record<string, string> = {}) =>
      handler.onResponseStart!({}, status, headers),
    data: (chunk: string | Uint8Array) => handler.onResponseData!({}, Buffer.from(chunk)),
    end: () => handler.onResponseEnd!({}),
    fail: (error: unknown) => handler.onResponseError!({}, error),
  };
}

Deno.test("the pool sends the headers of fetch, and returns the final response", async () => {
  for (const [status, isOk] of [[200, true], [300, false]] as const) {
    const { seen, exchange, start, head, data, end } = open();
    start();
    head(103);
    head(status, { vary: "link", date: "today", link: "next" });
    data("body");
    end();
    const { ok, headers } = await exchange.response;
    deepStrictEqual([ok, headers.get("link"), headers.get("etag"), seen.heads], [isOk, "next", null, 1]);
    deepStrictEqual([String(seen.chunks), seen.cancels], ["body", 0]);
    deepStrictEqual(seen.options, {
      origin: "http://a",
      path: "/prefix/v1",
      method: "POST",
      headers: { accept: "application/json", "user-agent": "node" },
      body: "{}",
      maxRedirections: 0,
    });
  }
});

Deno.test("an aborted request is canceled once, even before it has a connection", async () => {
  for (const hasStarted of [true, false]) {
    const { seen, exchange, start, head, data } = open();
    if (hasStarted) [start, () => head(200)].forEach((step) => step());
    exchange.abort(new Error("first"));
    exchange.abort(new Error("second"));
    await rejects(exchange.response, /first/);
    if (!hasStarted) [start, () => head(200)].forEach((step) => step());
    data("late");
    deepStrictEqual([seen.cancels, seen.heads, seen.chunks], [1, Number(hasStarted), []]);
  }
});

Deno.test("an error from the network, the head's check or the sink fails the exchange", async () => {
  const cause = new Error("failed");
  const fail = (): never => {
    throw cause;
  };
  for (const onHead of [fail, () => fail]) {
    const { seen, exchange, start, head, data } = open(onHead);
    start();
    head(200);
    data("body");
    await rejects(exchange.response, cause);
    equal(seen.cancels, 1);
  }
  const broken = open();
  broken.fail(cause);
  await rejects(broken.exchange.response, { message: "fetch failed", cause });
});

Deno.test("the pool decodes the bodies that fetch decodes, and passes on the others", async () => {
  const receive = async (coding: string, bytes: string | Uint8Array): Promise<string> => {
    const { seen, exchange, head, data, end } = open();
    head(200, { "content-encoding": coding });
    for (const chunk of ["", bytes.slice(0, 1), bytes.slice(1)]) data(chunk);
    end();
    await exchange.response;
    return String(Buffer.concat(seen.chunks));
  };
  const gzipped = (count: number): Uint8Array => zlib.gzipSync(count === 1 ? TEXT : gzipped(count - 1));
  const decoded: [string, Uint8Array][] = [
    ["X-GZIP", gzipped(1)],
    ["gzip", gzipped(1).subarray(0, -8)],
    ["deflate", zlib.deflateSync(TEXT)],
    ["deflate", zlib.deflateRawSync(TEXT)],
    ["gzip, br", zlib.brotliCompressSync(gzipped(1))],
    [Array(5).fill("gzip").join(), gzipped(5)],
  ];
  for (const [coding, bytes] of decoded) equal(await receive(coding, bytes) === TEXT, true, coding);
  for (const coding of ["gzip, other", Array(6).fill("gzip").join()]) {
    equal(await receive(coding, "plain"), "plain");
  }
  equal(await receive("gzip", ""), "");
  await rejects(receive("gzip", "not gzip at all"), /fetch failed/);
});

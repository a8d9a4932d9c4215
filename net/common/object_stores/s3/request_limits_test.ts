import { deepStrictEqual, equal, notEqual, ok } from "node:assert/strict";
import { LIMITS } from "../../../../core/base/limits.ts";
import { TestAuthority } from "../../../../tests/support/certificates.ts";
import { ManualClock } from "../../../../tests/support/manual_clock.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { RequestLimits } from "./request_limits.ts";
import { S3Store } from "./s3_store.ts";

const KEYS = { accessKeyId: "id", secretAccessKey: "secret", sessionToken: undefined, region: undefined };

/** Skips the backoff after a timeout. Time passes only when the test advances it. */
class RetryingClock extends ManualClock {
  override after(delayMs: number, callback: () => void): () => void {
    if (delayMs > LIMITS.archivePauseMsMin) return super.after(delayMs, callback);
    queueMicrotask(callback);
    return () => {};
  }
}

for (const stall of ["headers", "body"] as const) {
  Deno.test(`S3Store retries on a new HTTP/2 connection after a short wait for the ${stall}`, async () => {
    using authority = await TestAuthority.create();
    const [clock, files] = [new RetryingClock(), await authority.sign("store")];
    const tls = { cert: await Deno.readTextFile(files.certificate), key: await Deno.readTextFile(files.key) };
    const [isStalled, end] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const ports: number[] = [];
    async function* firstHalf(): AsyncGenerator<Uint8Array> {
      yield new TextEncoder().encode("wh");
      isStalled.resolve();
      await end.promise;
    }
    const options = { hostname: "127.0.0.1", port: 0, onListen: () => {}, ...tls };
    const server = Deno.serve(options, async (_, { remoteAddr }) => {
      if (ports.push(remoteAddr.port) > 1) return new Response("whole");
      if (stall === "body") return new Response(ReadableStream.from(firstHalf()));
      isStalled.resolve();
      return await end.promise.then(() => new Response());
    });
    const settings = {
      ...KEYS,
      endpoint: `https://127.0.0.1:${server.addr.port}`,
      authority: authority.text,
    };
    const reading = new S3Store("bucket", "", () => settings, { clock, random: new SeededRandom(1) }).get(
      "a",
    );
    await isStalled.promise;
    clock.advance(LIMITS.storeSilenceMs);
    try {
      equal(new TextDecoder().decode(await reading), "whole");
      notEqual(ports[0], ports[1]);
    } finally {
      end.resolve();
      await server.shutdown();
    }
  });
}

Deno.test("RequestLimits doubles with each attempt, and adapts to a slow store for each kind of request", () => {
  const limits = new RequestLimits();
  const put = { method: "PUT", body: new Uint8Array() } as const;
  deepStrictEqual([1, 2, 3, 4, 5].map((each) => limits.of(put, each).headersMs / 1_000), [2, 4, 8, 16, 32]);
  ok(limits.of({ ...put, body: new Uint8Array(LIMITS.archivePieceBytesMax) }, 5).headersMs > 160_000);
  limits.record(put, 5_000);
  limits.record({ method: "GET" }, 1);
  deepStrictEqual([limits.of(put, 1).headersMs, limits.of({ method: "GET" }, 1).headersMs], [10_000, 2_000]);
  for (let count = 0; count < 3; count++) limits.record(put, 1);
  equal(limits.of(put, 1).headersMs, 2_000);
});

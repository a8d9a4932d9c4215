/** Tests the differences between stores against loopback mocks. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { LIMITS } from "../../../../core/base/limits.ts";
import { ManualClock } from "../../../../tests/support/manual_clock.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import type { ArchiveEncryption } from "../archive_encryption.ts";
import { openStore } from "../open_store.ts";
import { encryptionHeaders } from "./encryption.ts";
import { signForGoogle } from "./google_signature.ts";
import { objectUrl } from "./s3_requests.ts";
import { readDialect } from "./store_dialect.ts";

const SMALL = [new Uint8Array(3)];
const LARGE = [new Uint8Array(LIMITS.archivePieceBytesMax), ...SMALL];
const GOOGLE_ID = "GOOG".padEnd(24, "X");

function mock(respond: (request: Request, body: Uint8Array) => Response, accessKeyId = "key") {
  const options = { hostname: "127.0.0.1", port: 0, onListen: () => {} };
  const server = Deno.serve(options, async (request) => respond(request, await request.bytes()));
  const variables: Readonly<Record<string, string>> = {
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: "secret",
    AWS_ENDPOINT_URL_S3: `http://127.0.0.1:${server.addr.port}`,
  };
  const clock = new ManualClock();
  const open = (encryption?: ArchiveEncryption) =>
    openStore(
      "s3://bucket",
      { clock, random: new SeededRandom(1), encryption },
      { variable: (name) => variables[name], readFile: () => undefined },
    );
  return { open, clock, [Symbol.asyncDispose]: () => server.shutdown() };
}

const rejection = (status: number, code: string) =>
  new Response(`<Error><Code>${code}</Code><Message>no</Message></Error>`, { status });

Deno.test("S3Store sends the checksum that Object Lock requires with every object and part", async () => {
  let writes = 0;
  await using fixture = mock(({ method, headers }, body) => {
    if (method !== "PUT") return new Response("<UploadId>1</UploadId><CompleteMultipartUploadResult/>");
    writes++;
    const isValid = headers.get("content-md5") === createHash("md5").update(body).digest("base64");
    return isValid ? new Response() : rejection(400, "InvalidRequest");
  });
  for (const chunks of [[], SMALL, LARGE]) assert.equal(await fixture.open().put("a", chunks, 0), true);
  assert.equal(writes, 4);
});

Deno.test("S3Store waits for a multipart upload to complete while the store sends whitespace", async () => {
  let ticks = 0;
  await using fixture = mock(({ method, url }) => {
    if (method !== "POST" || !url.includes("uploadId")) return new Response("<UploadId>1</UploadId>");
    return new Response(ReadableStream.from(whitespace()));
  });
  const { clock } = fixture;
  const after = clock.after.bind(clock);
  let restarted = Promise.withResolvers<void>();
  clock.after = (...args) => (restarted.resolve(), after(...args));
  async function* whitespace(): AsyncGenerator<Uint8Array> {
    for (; ticks < 10; ticks++) {
      restarted = Promise.withResolvers();
      yield new TextEncoder().encode(" ");
      const hang = setTimeout(() => assert.fail("The timeout was not restarted"), 60_000);
      await restarted.promise.finally(() => clearTimeout(hang));
      clock.advance(LIMITS.archiveAnswerMsMax - 1);
    }
    yield new TextEncoder().encode("<CompleteMultipartUploadResult/>");
  }
  assert.deepEqual([await fixture.open().put("a", LARGE, 0), ticks], [true, 10]);
});

Deno.test("S3Store explains a rejected conditional write, addressing style or KMS key", async () => {
  const cases = [
    [() => new Response(null, { status: 501 }), /501; .* conditional writes \(If-None-Match: \*\), such as/],
    [() => rejection(400, "NotImplemented"), /conditional writes/],
    [() => rejection(403, "SecondLevelDomainForbidden"), /; set AWS_S3_ADDRESSING_STYLE=virtual$/],
  ] as const;
  for (const [respond, message] of cases) {
    await using fixture = mock(respond);
    await assert.rejects(fixture.open().put("a", SMALL, 0), { code: "archive_failed", message });
  }
  await using fixture = mock(() => rejection(400, "KMS.NotFoundException"));
  await assert.rejects(fixture.open({ kind: "kms", keyId: "k" }).put("a", SMALL, 0), /--archive-kms-key/);
});

Deno.test("objectUrl() follows the addressing style where the bucket can be part of the host name", () => {
  const url = (addressing: "virtual" | "path", bucket: string, endpoint?: string) =>
    objectUrl({ region: "r", endpoint, addressing }, bucket, "x").href;
  assert.equal(url("virtual", "b1", "https://s3.example:9000/"), "https://b1.s3.example:9000/x");
  assert.equal(url("virtual", "b.1", "https://s3.example"), "https://s3.example/b.1/x");
  assert.equal(url("virtual", "b1", "http://127.0.0.1:9000"), "http://127.0.0.1:9000/b1/x");
  assert.equal(url("virtual", "b1", "http://[::1]:9000"), "http://[::1]:9000/b1/x");
  assert.equal(url("path", "b1"), "https://s3.r.amazonaws.com/b1/x");
});

Deno.test("readDialect() reads the addressing style and recognizes Google Cloud Storage", () => {
  const none = () => undefined;
  const virtual = (name: string) => name === "AWS_S3_ADDRESSING_STYLE" ? "virtual" : undefined;
  assert.deepEqual(readDialect(none, "https://s3.example"), {});
  assert.deepEqual(readDialect(virtual, "https://s3.example"), { addressing: "virtual" });
  assert.deepEqual(readDialect(none, "https://storage.googleapis.com"), { isGoogle: true });
  assert.throws(() => readDialect(() => "host", undefined), /"host" is invalid/);
});

Deno.test("encryptionHeaders() rejects Google Cloud Storage and an endpoint that would expose the key", () => {
  const key = { kind: "customer", keys: [new Uint8Array(32).toBase64()] } as const;
  assert.throws(
    () => encryptionHeaders(key, { endpoint: "http://s3.example" }),
    /use an https:\/\/ endpoint/,
  );
  assert.throws(
    () => encryptionHeaders(key, { endpoint: undefined, isGoogle: true }),
    /bucket's default key/,
  );
});

/** Mocks Google's XML API, which evaluates only its own precondition header and rejects mixed headers. */
function googleMock() {
  const sizes = new Map<string, number>();
  let upload = { isConditional: false, bytes: 0 };
  const fixture = mock(({ url, method, headers }, body) => {
    const { pathname, searchParams } = new URL(url);
    if ([...headers.keys()].some((name) => name.startsWith("x-amz-"))) {
      return rejection(400, "ExcessHeaderValues");
    }
    const isResumable = method === "POST" || searchParams.has("upload_id");
    if (headers.has("content-md5") === isResumable) return rejection(400, "BadDigest");
    if (!searchParams.has("upload_id")) {
      upload = { isConditional: headers.get("x-goog-if-generation-match") === "0", bytes: 0 };
    }
    if (method === "POST" && headers.get("x-goog-resumable") === "start") {
      return new Response(null, { status: 201, headers: { location: `${url}?upload_id=1` } });
    }
    const [, from = "0", total] = /^bytes (\d+)-\d+\/(.+)$/.exec(headers.get("content-range") ?? "") ?? [];
    if (Number(from) !== upload.bytes) return rejection(400, "InvalidArgument");
    upload.bytes += body.length;
    if (total === "*") {
      return new Response(null, { status: 308, headers: { range: `bytes=0-${upload.bytes - 1}` } });
    }
    if (upload.isConditional && sizes.has(pathname)) return rejection(412, "PreconditionFailed");
    sizes.set(pathname, Number(total ?? upload.bytes));
    return new Response();
  }, GOOGLE_ID);
  return { ...fixture, sizes };
}

Deno.test("S3Store never overwrites a small or large object in Google Cloud Storage", async () => {
  await using fixture = googleMock();
  const store = fixture.open();
  assert.deepEqual([await store.put("small", SMALL, 0), await store.put("small", LARGE, 0)], [true, false]);
  assert.deepEqual([await store.put("large", LARGE, 0), await store.put("large", SMALL, 0)], [true, false]);
  assert.deepEqual([...fixture.sizes.values()], [3, LIMITS.archivePieceBytesMax + 3]);
});

Deno.test("S3Store does not finish a resumable upload after a long suspension", async () => {
  await using fixture = googleMock();
  function* suspended() {
    yield* [LARGE[0]!, ...LARGE];
    fixture.clock.advance(3_600_000);
  }
  await assert.rejects(fixture.open().put("large", suspended(), 0), /paused for over 15 minutes/);
  assert.equal(fixture.sizes.size, 0);
});

Deno.test("signForGoogle() computes the same signature as curl --aws-sigv4 goog:goog:auto:storage", () => {
  const { headers } = signForGoogle({
    method: "PUT",
    url: "http://127.0.0.1:28001/bucket/a%20b/1.ltx?upload_id=x",
    headers: { "x-goog-if-generation-match": "0", "content-type": "" },
    bodyHash: createHash("sha256").update("x").digest("hex"),
    accessKeyId: "key",
    secretAccessKey: "secret",
    region: "auto",
    datetime: "20260304T050607Z",
  });
  assert.equal(
    headers.get("authorization"),
    "GOOG4-HMAC-SHA256 Credential=key/20260304/auto/storage/goog4_request, " +
      "SignedHeaders=content-type;host;x-goog-content-sha256;x-goog-date;x-goog-if-generation-match, " +
      "Signature=f2512d981f1224dad8c6e4a64f8c6c0f77823b19710cbbb1c7967353367154c5",
  );
});

import assert from "node:assert/strict";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { Clock } from "../../../../core/base/ports.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import type { AwsSettings } from "./aws_settings.ts";
import { objectUrl } from "./s3_requests.ts";
import { S3Store } from "./s3_store.ts";

const TIME_MS = Date.parse("2026-03-04T05:06:07.890Z");
const KEYS = { accessKeyId: "key", secretAccessKey: "secret", sessionToken: undefined };

interface Asked {
  readonly method: string;
  /** The path and query string, relative to the bucket. */
  readonly path: string;
  readonly headers: Headers;
  readonly body: string;
}

/** A clock that records backoff delays and skips them. Timeouts fire only when the test calls `passLimits()`. */
class InstantClock implements Clock {
  readonly pauses: number[] = [];
  readonly limits = new Set<() => void>();
  wall = TIME_MS;
  readonly nowMs = () => 0;
  readonly wallMs = () => this.wall;

  passLimits(): void {
    for (const pass of [...this.limits]) pass();
  }

  after(delayMs: number, callback: () => void): () => void {
    // The longest backoff is the only one that exceeds the shortest limit, and its jitter leaves a fraction.
    if (delayMs >= LIMITS.storeSilenceMs && Number.isInteger(delayMs * 1_024)) {
      this.limits.add(callback);
      return () => this.limits.delete(callback);
    }
    this.pauses.push(delayMs);
    queueMicrotask(callback);
    return () => {};
  }
}

/** Starts a fake S3 server whose responses come from `respond`. */
function scripted(
  respond: (asked: Asked, count: number) => Response | Promise<Response>,
  clock: Clock = new InstantClock(),
) {
  const asked: Asked[] = [];
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: () => {} }, async (request) => {
    const { pathname, search } = new URL(request.url);
    const body = await request.text();
    const path = pathname.replace("/bucket", "") + search;
    asked.push({ method: request.method, path, headers: request.headers, body });
    return await respond(asked.at(-1)!, asked.length);
  });
  const settings: AwsSettings = {
    ...KEYS,
    region: undefined,
    endpoint: `http://127.0.0.1:${server.addr.port}/`,
    authority: undefined,
  };
  const deps = { clock, random: new SeededRandom(1) };
  const store = new S3Store("bucket", "a", () => settings, deps);
  return { asked, store, settings, server, deps, [Symbol.asyncDispose]: () => server.shutdown() };
}

const rejection = (status: number, code: string, message = code, more = "") =>
  new Response(
    `<?xml version="1.0"?><Error><Code>${code}</Code><Message>${message}</Message>${more}</Error>`,
    { status },
  );

const bytes = (text: string) => new TextEncoder().encode(text);

Deno.test("S3Store retries transient failures with exponential backoff", async () => {
  const clock = new InstantClock();
  const statuses = [503, 500, 429, 409];
  await using fixture = scripted((_, count) => {
    const status = statuses[count - 1];
    return status === undefined ? new Response() : rejection(status, "SlowDown");
  }, clock);
  assert.equal(await fixture.store.put("shop/0000/1.ltx", [bytes("x")], TIME_MS), true);
  assert.equal(fixture.asked.length, 5);
  assert.equal(clock.pauses.length, 4);
  for (const [at, pause] of clock.pauses.entries()) {
    const longest = LIMITS.archivePauseMsMin * 3 ** at;
    assert.ok(pause >= longest / 2 && pause <= longest, `${pause}`);
  }
  const [{ method, path, headers, body }] = fixture.asked as [Asked];
  assert.deepEqual([method, path, body], ["PUT", "/a/shop/0000/1.ltx", "x"]);
  assert.equal(headers.get("if-none-match"), "*");
  assert.equal(headers.get("content-length"), "1");
  assert.equal(headers.get("x-amz-meta-litestream-timestamp"), "2026-03-04T05:06:07.890Z");
  assert.equal(
    headers.get("x-amz-content-sha256"),
    "2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881",
  );
});

Deno.test("S3Store limits retries, does not retry permanent failures, and recovers on the next call", async () => {
  let status = 503;
  await using fixture = scripted(() =>
    status === 200 ? new Response("whole") : rejection(status, "XMinioStorageFull", "No room")
  );
  const get = () => fixture.store.get("shop/0000/1.ltx");
  await assert.rejects(get(), {
    code: "archive_failed",
    message:
      "Cannot read shop/0000/1.ltx from s3://bucket/a: the store returned 503 XMinioStorageFull (No room)",
  });
  assert.equal(fixture.asked.length, LIMITS.archiveAttemptsMax);
  status = 507;
  await assert.rejects(get(), { code: "archive_failed" });
  assert.equal(fixture.asked.length, LIMITS.archiveAttemptsMax + 1);
  status = 200;
  assert.equal(new TextDecoder().decode(await get()), "whole");
});

Deno.test("S3Store reports that the object exists after a lost response to a single or multipart upload", async () => {
  let written = 0;
  const clock = new InstantClock();
  await using fixture = scripted(({ method, path }) => {
    if (method === "GET") return new Response("x");
    if (path.endsWith("?uploads=")) return new Response("<A><UploadId>one&amp;two</UploadId></A>");
    if (path.includes("partNumber")) return new Response(null, { headers: { etag: '"tag"' } });
    if (written++ === 0) clock.passLimits();
    return method === "PUT" ? new Response(null, { status: 412 }) : rejection(404, "NoSuchUpload");
  }, clock);
  assert.equal(await fixture.store.put("shop/0000/1.ltx", [bytes("x")], TIME_MS), false);
  assert.equal(written, 2);
  written = 0;
  const large = [new Uint8Array(LIMITS.archivePieceBytesMax), bytes("rest")];
  assert.equal(await fixture.store.put("shop/0009/1.ltx", large, TIME_MS), false);
  const parts = fixture.asked.filter(({ path }) => path.includes("partNumber"));
  assert.deepEqual(parts.map(({ path, body }) => [path, body.length]), [
    ["/a/shop/0009/1.ltx?partNumber=1&uploadId=one%26two", LIMITS.archivePieceBytesMax],
    ["/a/shop/0009/1.ltx?partNumber=2&uploadId=one%26two", 4],
  ]);
});

Deno.test("S3Store detects an error sent with status 200 and aborts the upload", async () => {
  await using fixture = scripted(({ method, path }) => {
    if (path.endsWith("?uploads=")) return new Response("<UploadId>1</UploadId>");
    return method === "POST"
      ? rejection(200, "InternalError")
      : new Response(null, { headers: { etag: "tag" } });
  });
  const large = [new Uint8Array(LIMITS.archivePieceBytesMax), bytes("rest")];
  await assert.rejects(fixture.store.put("shop/0009/1.ltx", large, TIME_MS), /InternalError/);
  const last = fixture.asked.at(-1);
  assert.deepEqual([last?.method, last?.path], ["DELETE", "/a/shop/0009/1.ltx?uploadId=1"]);
});

const COMPLETED = "<CompleteMultipartUploadResult></CompleteMultipartUploadResult>";

/** Returns the outcome of a multipart upload, and its requests after the last part. */
async function completeWith(...responses: Response[]): Promise<[unknown, string]> {
  await using fixture = scripted(({ method, path }) => {
    if (path.endsWith("?uploads=")) return new Response("<UploadId>1</UploadId>");
    if (method === "GET") return rejection(404, "NoSuchKey");
    return method === "POST" && responses.shift() || new Response(null, { headers: { etag: "tag" } });
  });
  const large = [new Uint8Array(LIMITS.archivePieceBytesMax), bytes("rest")];
  const outcome = await fixture.store.put("shop/0009/1.ltx", large, TIME_MS).catch(({ message }) => message);
  const methods = fixture.asked.map(({ method }) => method);
  return [outcome, methods.slice(methods.lastIndexOf("PUT") + 1).join(" ")];
}

Deno.test("S3Store counts a multipart upload as stored only if the store confirms it", async () => {
  const aborted = [new Response('<?xml version="1.0"?>\n'), new Response("")];
  const slow = new Response(" ".repeat(100_000) + COMPLETED);
  assert.deepEqual(await completeWith(...aborted, slow), [true, "POST POST POST"]);
  assert.match((await completeWith()).join(), /200 without CompleteMultipartUploadResult.*POST DELETE$/);
});

Deno.test("S3Store accepts a multipart confirmation whose root element has another name", async () => {
  for (const root of ["CompleteMultipartUploadResponse", "CompleteMultipartUploadOutput", "Result"]) {
    const confirmation = new Response(`<?xml version="1.0"?><${root}><ETag>"tag-2"</ETag></${root}>`);
    assert.deepEqual(await completeWith(confirmation), [true, "POST"], root);
  }
});

Deno.test("S3Store does not mistake an error that names an ETag for a multipart confirmation", async () => {
  const error = '<Error><Code>InvalidPart</Code><ETag>"tag"</ETag>';
  for (const body of [error, `${" ".repeat(100_000)}${error}</Error>`]) {
    assert.deepEqual(await completeWith(new Response(body), new Response(COMPLETED)), [true, "POST POST"]);
  }
});

Deno.test("S3Store abandons a multipart upload after a conflict", async () => {
  const responses = [rejection(409, "ConditionalRequestConflict"), new Response(COMPLETED)];
  assert.match((await completeWith(...responses)).join(), /another request changed .*,POST GET DELETE$/);
  assert.deepEqual(await completeWith(rejection(412, "PreconditionFailed")), [false, "POST DELETE"]);
});

Deno.test("S3Store retries a request that times out", async () => {
  const clock = new InstantClock();
  await using fixture = scripted((_, count) => {
    if (count === 1) clock.passLimits();
    return new Response("whole");
  }, clock);
  assert.equal(new TextDecoder().decode(await fixture.store.get("shop/0000/1.ltx")), "whole");
  assert.equal(fixture.asked.length, 2);
});

Deno.test("S3Store retries after a truncated response", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const serve = async () => {
    for (const body of ["who", "whole"]) {
      using connection = await listener.accept();
      await connection.read(new Uint8Array(4_096));
      await connection.write(
        bytes(`HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 5\r\n\r\n${body}`),
      );
    }
  };
  const served = serve();
  const endpoint = `http://127.0.0.1:${listener.addr.port}`;
  const settings = { ...KEYS, region: undefined, endpoint, authority: undefined };
  const deps = { clock: new InstantClock(), random: new SeededRandom(1) };
  const store = new S3Store("bucket", "", () => settings, deps);
  assert.equal(new TextDecoder().decode(await store.get("shop/0000/1.ltx")), "whole");
  await served;
});

Deno.test("S3Store reconnects after an outage", async () => {
  const fixture = scripted(() => new Response("first"));
  const { port } = fixture.server.addr;
  await fixture.server.shutdown();
  const get = () => fixture.store.get("shop/0000/1.ltx");
  await assert.rejects(get(), {
    code: "archive_failed",
    message: /127\.0\.0\.1:\d+ cannot be reached \(.*refused/,
  });
  await using server = Deno.serve(
    { hostname: "127.0.0.1", port, onListen: () => {} },
    () => new Response("back"),
  );
  assert.equal(new TextDecoder().decode(await get()), "back");
  void server;
});

Deno.test("S3Store paginates listings and decodes URL-encoded names", async () => {
  const page = (items: string, token?: string) =>
    new Response(
      `<ListBucketResult><KeyCount>1</KeyCount><EncodingType>url</EncodingType><IsTruncated>${
        token !== undefined
      }</IsTruncated>` +
        `${
          token === undefined ? "" : `<NextContinuationToken>${token}</NextContinuationToken>`
        }${items}</ListBucketResult>`,
    );
  const item = (key: string) =>
    `<Contents><Key>${key}</Key><LastModified>2026-03-04T05:06:07.890Z</LastModified><Size>3</Size></Contents>`;
  await using fixture = scripted(({ path }) =>
    path.includes("continuation-token=t%2B1") ? page(item("a/x/2")) : page(item("a/x%2B+1"), "t+1")
  );
  const found = await Array.fromAsync(fixture.store.list("x", "x"));
  assert.deepEqual(found, [
    { name: "x+ 1", bytes: 3, writtenMs: TIME_MS },
    { name: "x/2", bytes: 3, writtenMs: TIME_MS },
  ]);
  assert.deepEqual(fixture.asked.map(({ path }) => new URLSearchParams(path.slice(2)).get("start-after")), [
    "a/x",
    "a/x",
  ]);
});

Deno.test("S3Store rejects a response that is not an object listing", async () => {
  await using fixture = scripted(() => new Response("<html>Welcome</html>"));
  await assert.rejects(Array.fromAsync(fixture.store.list("")), {
    code: "archive_failed",
    message: /not an object listing/,
  });
});

Deno.test("S3Store signs every attempt of a write with the original start time", async () => {
  const clock = new InstantClock();
  await using fixture = scripted(({ headers }, count) => {
    clock.wall += 3_600_000;
    assert.match(headers.get("authorization") ?? "", /Credential=key\/20260304\/us-east-1\/s3\//);
    return count < 3 ? rejection(503, "SlowDown") : rejection(403, "RequestTimeTooSkewed");
  }, clock);
  await assert.rejects(fixture.store.put("shop/0000/1.ltx", [bytes("x")], TIME_MS), /suspended/);
  assert.deepEqual(
    fixture.asked.map(({ headers }) => headers.get("x-amz-date")),
    Array(3).fill("20260304T050607Z"),
  );
});

Deno.test("S3Store signs each multipart request with the start time of the previous one", async () => {
  const clock = new InstantClock();
  await using fixture = scripted(({ method, path }) => {
    if (method !== "GET") clock.wall += 600_000;
    return new Response(path.endsWith("?uploads=") ? "<UploadId>1</UploadId>" : COMPLETED);
  }, clock);
  const large = [new Uint8Array(LIMITS.archivePieceBytesMax), bytes("rest")];
  await fixture.store.put("shop/0009/1.ltx", large, TIME_MS);
  const writes = fixture.asked.filter(({ method }) => method !== "GET");
  const times = writes.map(({ headers }) => headers.get("x-amz-date")?.slice(9, 13));
  assert.deepEqual(times, ["0506", "0506", "0516", "0526"]);
});

const uploadListing = (content: string) =>
  `<ListMultipartUploadsResult>${content}</ListMultipartUploadsResult>`;

Deno.test("S3Store removes the unfinished uploads on every page, and fails if it cannot", async () => {
  const key = "a/shop/0009/0000000000000001-0000000000000001.ltx";
  const upload = (id: string, name = key) => `<Upload><Key>${name}</Key><UploadId>${id}</UploadId></Upload>`;
  let respond = ({ path }: Asked) =>
    new Response(uploadListing(
      path.includes("upload-id-marker=1")
        ? upload("2") + upload("3", "a/film.mp4") + upload("4", key.replace("a/", "b/"))
        : `<IsTruncated>true</IsTruncated>${upload("1")}`,
    ));
  await using fixture = scripted((asked) => respond(asked));
  await fixture.store.removeUnfinished();
  const aborted = fixture.asked.filter(({ method }) => method === "DELETE").map(({ path }) => path);
  assert.deepEqual(aborted, [`/${key}?uploadId=1`, `/${key}?uploadId=2`]);

  respond = ({ path }) =>
    path.endsWith("prefix=") ? rejection(403, "AccessDenied") : new Response(uploadListing(""));
  await fixture.store.removeUnfinished();
  const failures = [
    () => new Response("<ListMultipartUploadsResult>"),
    () => new Response(uploadListing("<IsTruncated>true</IsTruncated>")),
    () => rejection(403, "AccessDenied"),
    ({ method }: Asked) =>
      method === "GET" ? new Response(uploadListing(upload("1"))) : rejection(403, "AccessDenied"),
  ];
  for (respond of failures) {
    await assert.rejects(fixture.store.removeUnfinished(), { code: "archive_failed" });
  }
});

Deno.test("S3Store aborts an upload although the node's stop has canceled its requests", async () => {
  const stopping = new AbortController();
  let aborting: Promise<void> | undefined;
  await using fixture = scripted(({ method }) => {
    if (method === "PUT") {
      stopping.abort(new Error("the node is stopping"));
      aborting = store.abortWrites();
    }
    return new Response("<UploadId>1</UploadId>");
  });
  const store: S3Store = new S3Store("bucket", "a", () => fixture.settings, {
    ...fixture.deps,
    signal: stopping.signal,
  });
  const large = [new Uint8Array(LIMITS.archivePieceBytesMax), bytes("rest")];
  await assert.rejects(store.put("shop/0009/1.ltx", large, TIME_MS), /stopping/);
  await aborting;
  assert.equal(
    fixture.asked.find(({ method }) => method === "DELETE")?.path,
    "/a/shop/0009/1.ltx?uploadId=1",
  );
});

Deno.test("S3Store counts a deletion as done only if the store confirms it", async () => {
  await using fixture = scripted(() => new Response('<?xml version="1.0"?>\n  '));
  await assert.rejects(fixture.store.remove(["shop/0000/1.ltx"]), /200 without DeleteResult/);
});

Deno.test("S3Store aborts its own stale multipart uploads once a day", async () => {
  const own = "a/shop/0009/0000000000000001-0000000000000001.ltx";
  const upload = (id: string, key: string, daysAgo: number) =>
    `<Upload><Key>${key}</Key><UploadId>${id}</UploadId><Initiated>${
      new Date(TIME_MS - daysAgo * 86_400_000).toISOString()
    }</Initiated></Upload>`;
  const uploads = upload("old", own, 8) + upload("running", own, 1) + upload("foreign", "a/film.mp4", 8);
  await using fixture = scripted(({ method }) =>
    new Response(method === "GET" ? uploadListing(uploads) : `<UploadId>1</UploadId>${COMPLETED}`)
  );
  const large = [new Uint8Array(LIMITS.archivePieceBytesMax), bytes("rest")];
  for (const name of ["shop/0009/1.ltx", "shop/0009/2.ltx"]) await fixture.store.put(name, large, TIME_MS);
  const others = fixture.asked.filter(({ method }) => method === "GET" || method === "DELETE");
  assert.deepEqual(others.map(({ path }) => path), ["?uploads=&prefix=a%2F", `/${own}?uploadId=old`]);
});

Deno.test("S3Store detects a truncated listing and handles an ignored Range header", async () => {
  const cutOff = "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>";
  await using fixture = scripted(({ path }) => new Response(path.startsWith("?") ? cutOff : "abcdef"));
  await assert.rejects(Array.fromAsync(fixture.store.list("")), { code: "archive_failed" });
  assert.deepEqual(await fixture.store.get("x", { from: 2, length: 2 }), bytes("cd"));
  assert.deepEqual(await fixture.store.get("x", { last: 2 }), bytes("ef"));
});

Deno.test("objectUrl() builds URLs for Amazon S3 and custom endpoints", () => {
  const url = (bucket: string, key: string | undefined, region = "eu-west-3", endpoint?: string) =>
    objectUrl({ region, endpoint }, bucket, key).href;
  assert.equal(url("b1", "a b/1.ltx"), "https://b1.s3.eu-west-3.amazonaws.com/a%20b/1.ltx");
  assert.equal(url("b1", undefined), "https://b1.s3.eu-west-3.amazonaws.com/");
  assert.equal(url("b.1", "x"), "https://s3.eu-west-3.amazonaws.com/b.1/x");
  assert.equal(url("b1", "x", "cn-north-1"), "https://b1.s3.cn-north-1.amazonaws.com.cn/x");
  assert.equal(url("b1", "x", "auto", "http://127.0.0.1:9000/s3/"), "http://127.0.0.1:9000/s3/b1/x");
});

Deno.test("S3Store switches to the bucket's region and picks up rotated credentials", async () => {
  let keys = KEYS;
  await using fixture = scripted(({ headers }) => {
    const [, key, region] = /Credential=(\w+)\/\d+\/([\w-]+)\//.exec(headers.get("authorization") ?? "") ??
      [];
    if (region !== "eu-west-3") {
      return rejection(400, "AuthorizationHeaderMalformed", "", "<Region>eu-west-3</Region>");
    }
    if (key === "new") return new Response("x");
    keys = { ...KEYS, accessKeyId: "new" };
    return rejection(403, "ExpiredToken");
  });
  const store = new S3Store("bucket", "a", () => ({ ...fixture.settings, ...keys }), fixture.deps);
  const found = await Promise.all([store.get("shop/0000/1.ltx"), store.get("shop/0000/2.ltx")]);
  assert.deepEqual(found, [bytes("x"), bytes("x")], "the concurrent request also succeeds");
});

Deno.test("S3Store cancels in-flight requests when the node stops", async () => {
  const closing = new AbortController();
  await using fixture = scripted(() => {
    closing.abort(new Error("the node stops"));
    return rejection(503, "SlowDown");
  });
  const deps = { ...fixture.deps, signal: closing.signal };
  const store = new S3Store("bucket", "a", () => fixture.settings, deps);
  await assert.rejects(store.get("shop/0000/1.ltx"), { message: "the node stops" });
  assert.equal(fixture.asked.length, 1);
});

Deno.test("S3Store takes a 404 for a missing object only if the store says so", async () => {
  await using fixture = scripted(({ path }) =>
    path.endsWith("missing") ? rejection(404, "NoSuchKey") : new Response("page not found", { status: 404 })
  );
  assert.equal(await fixture.store.get("missing"), undefined);
  await assert.rejects(fixture.store.get("proxied"), { code: "archive_failed", message: /returned 404/ });
});

Deno.test("S3Store retries any rejected request once if its key ID or secret has changed", async () => {
  const rejections = [
    [401, "Unauthorized"],
    [403, "SignatureDoesNotMatch"],
    [403, "AccessDenied"],
    [400, "ExpiredToken"],
  ] as const;
  for (const [status, code] of rejections) {
    let keys = KEYS;
    let count = 0;
    await using fixture = scripted(() => {
      count++;
      return rejection(status, code);
    });
    const store = new S3Store("bucket", "a", () => ({ ...fixture.settings, ...keys }), fixture.deps);
    for (
      const [change, expected] of [
        [{}, 1],
        [{ accessKeyId: "new" }, 2],
        [{ secretAccessKey: "new" }, 2],
      ] as const
    ) {
      keys = { ...keys, ...change };
      count = 0;
      await assert.rejects(store.get("x"), { code: "archive_failed" });
      assert.equal(count, expected, code);
    }
  }
});

Deno.test("S3Store counts a throttled write as lost only in a race", async () => {
  await using fixture = scripted(() => rejection(429, "TooManyRequests"));
  for (const isGoogle of [false, true]) {
    const store = new S3Store(
      "bucket",
      "a",
      () => ({ ...fixture.settings, ...isGoogle && { isGoogle } }),
      fixture.deps,
    );
    assert.equal(await store.put("x", [bytes("x")], 0, { isRace: true }), false);
    await assert.rejects(store.put("x", [bytes("x")], 0), { code: "archive_failed" });
  }
});

Deno.test("S3Store never reports its signed header, whatever the store returns", async () => {
  for (const more of ["", "<Region>eu-\nwest-1</Region>"]) {
    await using fixture = scripted(({ headers }) =>
      rejection(400, "InvalidArgument", `Cannot parse ${headers.get("authorization")}`, more)
    );
    await assert.rejects(fixture.store.get("a"), /returned 400 InvalidArgument \(Cannot parse …\)$/);
  }
});

import { deepStrictEqual, equal, match, ok } from "node:assert/strict";
import * as fc from "fast-check";
import { RequestReader, RequestRejected, type RequestText } from "./request_reader.ts";
import { sized } from "../../../tests/support/rotation.ts";

const UTF8 = new TextEncoder();
const BYTES_MAX = 1_000;

/** Everything that a reader produced from a stream. */
interface Outcome {
  readonly requests: RequestText[];
  readonly refusal: string | undefined;
  readonly isMidMessage: boolean;
}

/** @param chunks chunk sizes, used cyclically; by default the stream is one chunk */
function read(stream: string | Uint8Array, chunks: readonly number[] = []): Outcome {
  const bytes = typeof stream === "string" ? UTF8.encode(stream) : stream;
  const reader = new RequestReader(BYTES_MAX);
  const requests: RequestText[] = [];
  let refusal: string | undefined;
  try {
    for (let start = 0, at = 0; start < bytes.length; at += 1) {
      const end = Math.min(bytes.length, start + (chunks[at % chunks.length] ?? bytes.length));
      reader.push(bytes.slice(start, end));
      start = end;
      for (let next = reader.next(); next !== undefined; next = reader.next()) requests.push(next);
    }
  } catch (error) {
    ok(error instanceof RequestRejected, String(error));
    refusal = error.message;
  }
  return { requests, refusal, isMidMessage: refusal === undefined && reader.isMidMessage };
}

const headersOf = (stream: string) => read(stream).requests.map(({ headers }) => Object.fromEntries(headers));

Deno.test("RequestReader parses hand-typed requests and Bedrock's long form", () => {
  deepStrictEqual(headersOf("\n\nQuery: SELECT 1;\n\n\r\nquery:SELECT 2\r\nFORMAT : json\r\n\r\n"), [
    { query: "SELECT 1;" },
    { query: "SELECT 2", format: "json" },
  ]);
  deepStrictEqual(headersOf("Query\nquery: SELECT *\n  FROM note\n\tWHERE id = 1\nX: y\n\n"), [
    { query: "SELECT *\n  FROM note\n\tWHERE id = 1", x: "y" },
  ]);
  const [withBody] = read("Query\nContent-Length: 10\n\nSELECT\n\n1;").requests;
  equal(new TextDecoder().decode(withBody?.body), "SELECT\n\n1;");
});

const token = fc.stringMatching(/^[a-z][a-z0-9_-]{0,8}$/).filter((name) => name !== "content-length");
const value = fc.string({ unit: "grapheme", maxLength: 30 }).map((text) => text.replace(/\s/g, " ").trim());
const request = fc.record({
  sql: value,
  headers: fc.uniqueArray(fc.tuple(token, value), { selector: ([name]) => name, maxLength: 4 }),
  body: fc.uint8Array({ maxLength: 60 }),
  lineEnd: fc.constantFrom("\n", "\r\n"),
  emptyLines: fc.nat(3),
});
const chunks = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1, maxLength: 8 });

Deno.test("RequestReader decodes valid requests regardless of chunk boundaries", async () => {
  await fc.assert(fc.property(fc.array(request, { maxLength: 5 }), chunks, (all, sizes) => {
    const bytes: number[] = [];
    const expected = all.map(({ sql, headers, body, lineEnd, emptyLines }) => {
      const others = headers.filter(([name]) => name !== "query");
      const lines = [`Query: ${sql}`, ...others.map(([name, text]) => `${name}: ${text}`)];
      const head = [...lines, `Content-Length: ${body.length}`, "", ""].join(lineEnd);
      const before = bytes.length;
      bytes.push(...UTF8.encode(lineEnd.repeat(emptyLines) + head), ...body);
      const fields = [...(sql === "" ? [] : [["query", sql]]), ...others, [
        "content-length",
        `${body.length}`,
      ]];
      return {
        headers: new Map(fields as [string, string][]),
        problem: undefined,
        body,
        size: bytes.length - before,
      };
    });
    const { requests, refusal, isMidMessage } = read(new Uint8Array(bytes), sizes);
    deepStrictEqual([requests, refusal, isMidMessage], [expected, undefined, false]);
  }));
});

Deno.test("RequestReader gives the same result for arbitrary bytes regardless of chunk boundaries", async () => {
  const chunk = fc.oneof(
    fc.constantFrom(
      "Query",
      "Query: SELECT 1",
      ":",
      "\n",
      "\n\n",
      "\r\n\r\n",
      "\r",
      " x",
      "content-length: 3",
      "abc",
    ),
    fc.string({ unit: "binary", maxLength: 5 }),
    fc.constant("long ".repeat(150)),
  );
  await fc.assert(
    fc.property(fc.array(chunk, { maxLength: 20 }), fc.boolean(), chunks, (parts, isOurs, sizes) => {
      const stream = (isOurs ? "Query: " : "") + parts.join("");
      deepStrictEqual(read(stream, sizes), read(stream));
    }),
    { numRuns: sized(100, 500) },
  );
});

Deno.test("RequestReader rejects a request that it cannot frame, and all input after it", () => {
  const long = "x".repeat(BYTES_MAX);
  const rejected: readonly (readonly [string | Uint8Array, RegExp])[] = [
    [
      "POST / HTTP/1.1\r\nHost: x\r\n\r\nQuery: DROP TABLE note\n\n",
      /does not begin with "Query:" or "Call:"/,
    ],
    [
      "Query / HTTP/1.1\r\nHost: x\r\n\r\nQuery: DROP TABLE note\n\n",
      /does not begin with "Query:" or "Call:"/,
    ],
    [new Uint8Array([22, 3, 1, 0, 200]), /does not begin with "Query:" or "Call:"/],
    ["Query: SELECT 1\nContent-Length: -1\n\nQuery: DROP TABLE note\n\n", /its Content-Length is "-1"/],
    [`Query: ${long}`, /headers are longer than 1000 bytes/],
    ["\n".repeat(BYTES_MAX + 1) + "Query: SELECT 1\n\n", /headers are longer than 1000 bytes/],
    [`Query\nContent-Length: ${BYTES_MAX + 1}\n\n`, /body has 1001 bytes, and 1000 is the limit/],
    [new Uint8Array([...UTF8.encode("Query: "), 0xff, 10, 10]), /not UTF-8/],
  ];
  for (const [stream, reason] of rejected) {
    const { requests, refusal = "accepted" } = read(stream);
    match(refusal, reason);
    equal(requests.length, 0);
  }
});

Deno.test("RequestReader continues after an invalid header line", () => {
  const { requests } = read(
    "Query: SELECT *\nFROM note\n\nQuery: SELECT 1\nFormat: json\nformat: table\n\nQuery: SELECT 2\n\n",
  );
  const problems = requests.map(({ problem }) => problem?.replace(/;.*/, ""));
  deepStrictEqual(problems, [
    'the line "FROM note" is not a header',
    "the header format appears twice",
    undefined,
  ]);
});

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { decodeJsonBody, RealLiteral } from "./json_body.ts";

const utf8 = new TextEncoder();
const decode = (text: string) => decodeJsonBody(utf8.encode(text));

function rejection(bytes: Uint8Array): NodeError {
  try {
    decodeJsonBody(bytes);
  } catch (error) {
    assert(error instanceof NodeError && error.code === "bad_request", String(error));
    return error;
  }
  throw new Error("Accepted");
}

Deno.test("plain JSON decodes to the same value as with JSON.parse", async () => {
  await fc.assert(fc.property(fc.jsonValue({ maxDepth: 4 }), (value) => {
    const text = JSON.stringify(value);
    const decoded = JSON.stringify(
      decode(text),
      (_key, each) =>
        each instanceof RealLiteral ? each.value : typeof each === "bigint" ? Number(each) : each,
    );
    assert.equal(decoded, JSON.stringify(JSON.parse(text)));
  }));
});

Deno.test("input is rejected exactly when JSON.parse rejects it", async () => {
  const chunks = [
    ...'[]{}",:-+.eE0190\\u /\n\t\x07é\ufeff',
    ...["null", "true", "false", '"a"', '"abcdefghijklmnop"', "\\ud800", "1.5", "-0", '{"a":', "\u00a0"],
  ];
  const chunk = fc.constantFrom(...chunks);
  const corrupt = fc.tuple(fc.jsonValue({ maxDepth: 3 }), fc.nat(), fc.nat(2), chunk).map(
    ([value, at, removed, added]) => {
      const text = JSON.stringify(value);
      const place = at % (text.length + 1);
      return text.slice(0, place) + added + text.slice(place + removed);
    },
  );
  const accepts = (parse: () => unknown) => {
    try {
      parse();
      return true;
    } catch {
      return false;
    }
  };
  await fc.assert(
    fc.property(fc.oneof(corrupt, fc.array(chunk, { maxLength: 6 }).map((each) => each.join(""))), (text) => {
      // Encode and decode the text first, because UTF-8 encoding replaces lone surrogates.
      const sent = new TextDecoder("utf-8", { ignoreBOM: true }).decode(utf8.encode(text));
      assert.equal(
        accepts(() => decode(sent)),
        accepts(() => JSON.parse(sent.replace(/^\ufeff/, ""))),
        JSON.stringify(sent),
      );
    }),
    { numRuns: 2_000 },
  );
});

Deno.test("too many values are rejected before the rest is read", () => {
  const { requestValuesMax } = LIMITS;
  decode(`[${"1,".repeat(requestValuesMax - 2)}1]`);
  // The trailing text is invalid JSON, but the parser never reaches it.
  assert.throws(() => decode(`[${"1,".repeat(requestValuesMax)}nonsense`), (error) => {
    assert(error instanceof NodeError && error.code === "body_too_large");
    assert.deepEqual(error.details.limit, { name: "request_values", value: requestValuesMax });
    return true;
  });
});

Deno.test("integers beyond 2^53 are exact, and REAL literals differ from integers", () => {
  assert.deepEqual(
    decode(
      '[9007199254740991, 9007199254740993, -9223372036854775808, 3, 3.0, 1e2, 2.5, -0.0, 0.1e1, "1.0 1e5"]',
    ),
    [
      9007199254740991,
      9007199254740993n,
      -9223372036854775808n,
      3,
      new RealLiteral(3),
      new RealLiteral(100),
      2.5,
      new RealLiteral(-0),
      new RealLiteral(1),
      "1.0 1e5",
    ],
  );
});

Deno.test("a million-digit integer parses quickly and stays out of range", () => {
  const [positive, negative] = decode(`[${"9".repeat(1_000_000)},-${"9".repeat(1_000_000)}]`) as bigint[];
  assert.equal(Number(positive), Infinity);
  assert.equal(Number(negative), -Infinity);
});

Deno.test("nesting beyond the limit is rejected early", () => {
  const { requestDepthMax } = LIMITS;
  const nested = (depth: number) => "[".repeat(depth) + "]".repeat(depth);
  decode(nested(requestDepthMax));
  assert.deepEqual(rejection(utf8.encode(nested(requestDepthMax + 1))).details.limit, {
    name: "request_depth",
    value: requestDepthMax,
  });
  // The input is both too deep and invalid. A depth error proves that the depth is checked before the syntax
  // error is reached.
  for (const text of ["[".repeat(1_000_000), '{"a":'.repeat(200_000)]) {
    assert.equal(rejection(utf8.encode(text)).details.limit?.name, "request_depth");
  }
});

Deno.test("brackets inside strings do not count as nesting", () => {
  const text = JSON.stringify({
    sql: "[{".repeat(50) + '\\"' + "[".repeat(50),
    "[[[": '\\\\"[[[[[[[[[[[[[[[[[[[[',
  });
  assert.deepEqual(decode(text), JSON.parse(text));
});

Deno.test("invalid JSON is rejected", () => {
  for (
    const text of [
      "",
      "{",
      '{"a":1,}',
      "nope",
      '{"a":1}x',
      '"open',
      "\ufeff\ufeff{}",
      "{}\ufeff",
      "'a'",
      "[1,2",
      "01",
      "NaN",
    ]
  ) {
    rejection(utf8.encode(text));
  }
  rejection(Uint8Array.of(0x22, 0xff, 0x22));
  rejection(Uint8Array.of(0x22, 0xc0, 0x80, 0x22));
});

Deno.test("a short object decodes as it does inside an array, which only JsonReader reads", () => {
  const numbers = ["3.0", "-1e3", "2E0", "-0", "999999999999999", "9007199254740993", "-9007199254740993"];
  const nested = (depth: number) => "[".repeat(depth) + "]".repeat(depth);
  for (const value of [...numbers, '{"__proto__":1}', '{"a":1,"a":2}', '"\\ud800"']) {
    for (const text of [`{"a":${value}}`, `{"a":[\n ${value}]}`, `{"a":[1,${value}]}`]) {
      assert.deepStrictEqual([decode(text)], decode(`[${text}]`), text);
    }
  }
  assert.deepStrictEqual(decode("3.0"), new RealLiteral(3));
  decode(`{"a":${nested(LIMITS.requestDepthMax - 1)}}`);
  assert.match(rejection(utf8.encode(`{"a":${nested(LIMITS.requestDepthMax)}}`)).message, /nests deeper/);
});

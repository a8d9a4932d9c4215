import assert from "node:assert/strict";
import * as fc from "fast-check";
import * as own from "./all.ts";
import { sized } from "../../../../tests/support/rotation.ts";

const BASE = "https://user:pass@Example.com:8080/a/b?q=1#h";
const URLS: readonly (readonly [string, string?])[] = [
  ["https://example.com"],
  ["HTTPS://Example.COM:443/a/../b/./c?x=1&y=ü#Ä b"],
  ["http://user:p%40ss@host:81/"],
  ["http://[::1]:3000/x"],
  ["https:example.com/x"],
  ["https://example.com/a b/\u{1f600}?q=a b'c"],
  ["https://example.com\\windows\\path"],
  ["mailto:somebody@example.com?subject=x"],
  ["data:text/plain,a b"],
  ["file:///etc/../hosts"],
  ["custom://Host/Path/../x"],
  ["  https://example.com/trim\n "],
  ["", BASE],
  ["c", BASE],
  ["./c/../../d/", BASE],
  ["/root?x", BASE],
  ["?only=query", BASE],
  ["#only", BASE],
  ["//other.org/x", BASE],
  ["../../../../up", BASE],
  ["https://example.com/%7Euser/%2e%2e/x"],
  ["no scheme"],
  ["https://"],
  ["https://a b/"],
  ["https://host:99999/"],
  ["relative", "mailto:x@y"],
  ["blob:https://example.com/1"],
];
const PARTS = [
  "href",
  "origin",
  "protocol",
  "username",
  "password",
  "host",
  "hostname",
  "port",
  "pathname",
  "search",
  "hash",
] as const;

Deno.test("URL parses addresses as browsers do", () => {
  for (const [text, base] of URLS) {
    const expected = URL.parse(text, base);
    const found = own.URL.parse(text, base);
    for (const part of PARTS) {
      if (text.startsWith("blob:") && part === "origin") continue;
      assert.equal(found?.[part], expected?.[part], `${part} of ${text}`);
    }
  }
});

Deno.test("URL parses IPv4, IPv6 and ASCII hosts as Deno does", async () => {
  const joined = (parts: readonly string[], separator: string, maxLength: number) =>
    fc.array(fc.constantFrom(...parts), { minLength: 1, maxLength, size: "max" }).map((list) =>
      list.join(separator)
    );
  const numbers = "0 1 1 127 255 256 010 08 0x 0XfF 0xg 65535 65536 16777216 4294967295 4294967296 %31 a "
    .split(" ");
  const groups = "0 0 0 0 1 00aB ffff  ".split(" ");
  const ends = [
    "",
    "",
    "",
    ":1.2.3.4",
    ":0.0.0.0",
    ":1.2.3",
    ":1.2.3.256",
    ":01.2.3.4",
    ":12345",
    ":g",
    "%25en0",
  ];
  const hosts = fc.oneof(
    joined(numbers, ".", 5),
    fc.tuple(joined(groups, ":", 9), fc.constantFrom(...ends)).map(([start, end]) => `[${start}${end}]`),
    joined([...'aZ1.-_[]%"`{}<^|!~', "%41", "%2f", "%25", "%00"], "", 4),
  );
  let valid = 0;
  const property = fc.property(fc.constantFrom("http", "redis"), hosts, (scheme, host) => {
    const text = `${scheme}://${host}:81/`;
    const expected = URL.parse(text)?.href;
    if (expected !== undefined) valid++;
    assert.equal(own.URL.parse(text)?.href, expected);
  });
  await fc.assert(property, { seed: 1, numRuns: sized(2_500, 10_000) });
  assert.ok(valid > sized(400, 2_000));
});

Deno.test("URLSearchParams parses, modifies and serializes queries as browsers do", () => {
  const change = (url: URL | own.URL): string => {
    const { searchParams: params } = url;
    params.append("n ü", "1 & 2='~!*()");
    params.set("a", "3");
    params.delete("b");
    params.sort();
    return JSON.stringify([
      ...params,
      url.href,
      String(params),
      params.getAll("a"),
      params.has("b"),
      params.get("?"),
    ]);
  };
  for (const query of ["a=1&b=2&a=%C3%BC+x&=&c", "", "a=%&b=%zz&d=1=2"]) {
    const address = `https://example.com/?${query}`;
    assert.equal(change(new own.URL(address)), change(new URL(address)));
  }
  assert.equal(
    String(new own.URLSearchParams({ a: "1", b: " " })),
    String(new URLSearchParams({ a: "1", b: " " })),
  );
});

Deno.test("TextEncoder, TextDecoder, atob and btoa match the browser versions", () => {
  for (const text of ["", "aé€\u{1f600}", "half \ud800 pair", "\ufeffmark"]) {
    const bytes = new TextEncoder().encode(text);
    assert.deepEqual(new own.TextEncoder().encode(text), bytes);
    assert.equal(new own.TextDecoder().decode(bytes), new TextDecoder().decode(bytes));
  }
  const broken = [
    [0xc0, 0x80],
    [0xe2, 0x82],
    [0xf0, 0x9f, 0x98, 0x41],
    [0xed, 0xa0, 0x80],
    [0xff, 0x41],
    [0xf4, 0x90, 0x80, 0x80],
  ];
  for (const bytes of broken.map((each) => new Uint8Array(each))) {
    assert.equal(new own.TextDecoder().decode(bytes), new TextDecoder().decode(bytes));
    assert.throws(() => new own.TextDecoder("utf-8", { fatal: true }).decode(bytes), TypeError);
  }
  for (const text of ["", "a", "ab", "abc", "\xff\x00"]) {
    assert.equal(own.btoa(text), btoa(text));
    assert.equal(own.atob(btoa(text).replace(/=/, "")), text);
  }
  assert.throws(() => own.btoa("€"), /encode other text with TextEncoder first/);
});

Deno.test("structuredClone copies data with circular references", () => {
  const value = {
    at: new Date(5),
    map: new Map([[1, new Set([2n])]]),
    list: [1, null, new Uint8Array([1])],
    self: {},
  };
  value.self = value;
  const copy = own.structuredClone(value);
  assert.deepEqual(copy, value);
  assert.equal(copy.self, copy);
  assert.notEqual(copy.map, value.map);
  assert.equal(own.structuredClone(new RangeError("x")).message, "x");
  assert.throws(() => own.structuredClone(() => 1), /functions and symbols cannot be cloned/);
});

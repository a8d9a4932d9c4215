import assert from "node:assert/strict";
import { decode } from "@msgpack/msgpack";
import { API_FORMATS, ResultWriters } from "./result_formats.ts";
import type { ResultWriter } from "./result_writer.ts";
import { distinctNames } from "./api_result_writer.ts";
import { JsonEncoder } from "./json_encoder.ts";
import { MsgpackEncoder } from "./msgpack_encoder.ts";
import { writeStoredResult } from "./stored_result.ts";
import type { ValueEncoder } from "./value_encoder.ts";

const INTEGERS = [
  0,
  1,
  9,
  10,
  99,
  100,
  127,
  128,
  255,
  256,
  65_535,
  65_536,
  2 ** 31 - 1,
  2 ** 31,
  2 ** 32 - 1,
  2 ** 32,
]
  .flatMap((value) => [value, -value - 1])
  .concat([-32, -33, -128, -129, Number.MAX_SAFE_INTEGER, Number.MIN_SAFE_INTEGER]);

function json(write: (writer: ValueEncoder) => void): string {
  const writer = new JsonEncoder();
  write(writer);
  return new TextDecoder().decode(writer.take());
}

function msgpack(write: (writer: ValueEncoder) => void): unknown {
  const writer = new MsgpackEncoder();
  write(writer);
  return decode(writer.take(), { useBigInt64: true });
}

Deno.test("integers are exact in both formats, even beyond 2^53", () => {
  for (const value of INTEGERS) {
    assert.equal(json((writer) => writer.integer(value)), String(value));
    assert.equal(Number(msgpack((writer) => writer.integer(value))), value, String(value));
  }
  for (const value of [2n ** 63n - 1n, -(2n ** 63n), 2n ** 53n]) {
    assert.equal(json((writer) => writer.integer(value)), `{"int64":"${value}"}`);
    assert.equal(msgpack((writer) => writer.integer(value)), value);
  }
});

Deno.test("a REAL is never encoded as an INTEGER", () => {
  const cases: [number, string][] = [
    [3, "3.0"],
    [-0, "-0.0"],
    [0.1, "0.1"],
    [1e21, "1e+21"],
    [5e-324, "5e-324"],
  ];
  cases.push(
    [1e20, "100000000000000000000.0"],
    [Infinity, '{"real":"Infinity"}'],
    [-Infinity, '{"real":"-Infinity"}'],
  );
  for (const [value, text] of cases) {
    assert.equal(json((writer) => writer.real(value)), text);
    assert.ok(Object.is(msgpack((writer) => writer.real(value)), value), String(value));
  }
});

Deno.test("strings round-trip with NUL, quotes, control characters, a byte order mark and astral characters", () => {
  for (
    const text of ["", "plain", 'a"b\\c', "\0\u0001\n\t\u001f", "\uFEFFbom", "äöü€𝄞", "x".repeat(5_000) + "€"]
  ) {
    const utf8 = new TextEncoder().encode(text);
    assert.equal(JSON.parse(json((writer) => writer.text(utf8))), text);
    assert.equal(JSON.parse(json((writer) => writer.string(text))), text);
    assert.equal(msgpack((writer) => writer.text(utf8)), text);
  }
  assert.ok(json((writer) => writer.text(Uint8Array.of(0))).includes("\\u0000"));
});

Deno.test("bytes that are not UTF-8 become U+FFFD", () => {
  const broken = Uint8Array.of(0x61, 0xff, 0x62, 0xc3);
  assert.equal(JSON.parse(json((writer) => writer.text(broken))), "a\uFFFDb\uFFFD");
  assert.equal(msgpack((writer) => writer.text(broken)), "a\uFFFDb\uFFFD");
});

Deno.test("blobs round-trip at every length modulo 3 and at large sizes", () => {
  for (const length of [0, 1, 2, 3, 4, 255, 256, 70_000]) {
    const blob = Uint8Array.from({ length }, (_, index) => (index * 7) % 256);
    const { base64 } = JSON.parse(json((writer) => writer.blob(blob))) as { base64: string };
    assert.deepEqual(Uint8Array.from(atob(base64), (character) => character.charCodeAt(0)), blob);
    assert.deepEqual(msgpack((writer) => writer.blob(blob)), blob);
  }
});

Deno.test("duplicate column names get a numeric suffix that avoids existing names", () => {
  assert.deepEqual(distinctNames(["a", "b"]), ["a", "b"]);
  assert.deepEqual(distinctNames(["id", "id", "id"]), ["id", "id_2", "id_3"]);
  assert.deepEqual(distinctNames(["id", "id", "id_2"]), ["id", "id_3", "id_2"]);
});

const COLUMNS = ["TEXT", undefined].map((declaredType) => ({ name: "a", declaredType }));

/** Writes rows that contain every kind of value. */
function writeSample(writer: ResultWriter): void {
  writer.beginRows(COLUMNS);
  const rows: ((writer: ResultWriter) => void)[][] = [
    [(to) => to.integer(5), (to) => to.real(5)],
    [(to) => to.integer(2n ** 63n - 1n), (to) => to.text(Uint8Array.of(0, 0x22))],
    [(to) => to.null(), (to) => to.blob(Uint8Array.of(1, 2, 3, 4))],
    [(to) => to.integer(-70_000), (to) => to.real(-0)],
  ];
  for (const row of rows) {
    writer.startRow();
    for (const value of row) value(writer);
  }
  writer.endRows();
  writer.outcome(300, 7);
}

function writeBatch(writer: ResultWriter): void {
  writer.beginBatch(3);
  writer.outcome(1, 2n ** 60n);
  writeSample(writer);
  writer.beginRows([]);
  writer.endRows();
  writer.outcome(0, 0);
  writer.endBatch();
}

const textOf = (writer: ResultWriter): string => `{${new TextDecoder().decode(writer.take().bytes)}}`;

Deno.test("a response lists the outcome, then columns, types and rows", () => {
  const writers = new ResultWriters();
  const arrays = writers.get("json", "arrays");
  writeSample(arrays);
  const rows =
    '[[5,5.0],[{"int64":"9223372036854775807"},"\\u0000\\""],[null,{"base64":"AQIDBA=="}],[-70000,-0.0]]';
  const head = '"changes":300,"last_insert_rowid":7,"columns":["a","a"],"types":["TEXT",null]';
  assert.equal(textOf(arrays), `{${head},"rows":${rows}}`);
  const objects = writers.get("json", "objects");
  writeSample(objects);
  const { columns, rows: [first] } = JSON.parse(textOf(objects));
  assert.deepEqual([columns, first], [["a", "a_2"], { a: 5, a_2: 5 }]);
  writeBatch(arrays);
  const { results } = JSON.parse(textOf(arrays));
  assert.deepEqual(results.map((result: object) => Object.keys(result).length), [2, 5, 5]);
});

Deno.test("a stored response is replayed identically in every format and row shape (promise 5)", () => {
  const writers = new ResultWriters();
  for (const write of [writeSample, writeBatch, (writer: ResultWriter) => writer.outcome(3, 9)]) {
    const first = writers.get("msgpack", "arrays");
    write(first);
    const { count, bytes } = first.take();
    const stored = Uint8Array.of(0x80 | count, ...bytes);
    for (const format of Object.keys(API_FORMATS)) {
      for (const shape of ["arrays", "objects"] as const) {
        const writer = writers.get(format, shape);
        write(writer);
        const expected = writer.take();
        writeStoredResult(stored, writer);
        assert.deepEqual(writer.take(), expected);
      }
    }
  }
});

Deno.test("moveTailTo() moves the last bytes written to an earlier position", () => {
  const writer = new JsonEncoder();
  writer.raw(new TextEncoder().encode("begin|rows rows rows"));
  const middle = writer.length;
  writer.raw(new TextEncoder().encode("types|"));
  writer.moveTailTo("begin|".length, middle);
  assert.equal(new TextDecoder().decode(writer.take()), "begin|types|rows rows rows");
});

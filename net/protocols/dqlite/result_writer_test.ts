import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { addValues, encodeRows, plainColumns } from "../../../tests/support/encode_rows.ts";
import { ValueType } from "./tuple/tuple.ts";
import { FrameReader } from "./codec/frame_reader.ts";
import { decodeResponse, tupleOf } from "../../../tests/dqlite/client_codec.ts";
import type { RowsResponse } from "./codec/response.ts";
import { DqliteResultWriter } from "./result_writer.ts";

function decodePart(part: Uint8Array): RowsResponse {
  const reader = new FrameReader();
  reader.push(part);
  const frame = reader.next();
  ok(frame !== undefined && !reader.isMidMessage, "a part is one frame");
  const response = decodeResponse(frame);
  ok(response.kind === "rows");
  return response;
}

Deno.test("DqliteResultWriter splits parts like dqlite: 255 single-integer rows per 4 KiB", () => {
  const rows = Array.from({ length: 600 }, (_, index) => tupleOf([index]));
  const parts = encodeRows(plainColumns(["i"]), rows, 4_096);
  deepEqual(parts.map((part) => decodePart(part).rows.length), [255, 255, 90]);
  deepEqual(parts.map((part) => part.byteLength), [513 * 8 + 8, 513 * 8 + 8, 8 + 16 + 90 * 16 + 8]);
});

Deno.test("DqliteResultWriter keeps rows in order, includes column names in every part and marks the last part", () => {
  const columns = ["id", "name of a column"];
  const rows = Array.from({ length: 5_000 }, (_, index) => tupleOf([index, `row ${index}`]));
  const parts = encodeRows(plainColumns(columns), rows).map(decodePart);
  ok(parts.length > 1);
  parts.forEach((part, index) => {
    deepEqual(part.columns, columns);
    equal(part.isLast, index === parts.length - 1);
  });
  deepEqual(parts.flatMap((part) => part.rows.map(({ values }) => values)), rows.map(({ values }) => values));
});

Deno.test("DqliteResultWriter encodes results without rows and without columns", () => {
  deepEqual(encodeRows(plainColumns(["i", "s"]), []).map((part) => part.toHex()), [
    "0400000007000000020000000000000069000000000000007300000000000000ffffffffffffffff",
  ]);
  // If the result had no columns, go-dqlite would read the end marker as a row.
  deepEqual(encodeRows(plainColumns([]), []).map(decodePart), [
    { kind: "rows", columns: [""], rows: [], isLast: true },
  ]);
});

Deno.test("DqliteResultWriter puts a row in every part even if the column names exceed the part size", () => {
  const parts = encodeRows(plainColumns(["x".repeat(1_000)]), [tupleOf([1]), tupleOf([2])], 100).map(
    decodePart,
  );
  deepEqual(parts.map(({ rows }) => rows.length), [1, 1]);
});

Deno.test("DqliteResultWriter sends text that contains a NUL as a blob", () => {
  const [part] = encodeRows(plainColumns(["a", "b"]), [tupleOf(["é\0b", "plain"])]).map(decodePart);
  const [row] = part?.rows ?? [];
  deepEqual(Array.from(row?.types ?? []), [ValueType.blob, ValueType.text]);
  deepEqual(row?.values.map((value) => value instanceof Uint8Array ? value.toHex() : value), [
    "c3a90062",
    "plain",
  ]);
});

Deno.test("DqliteResultWriter applies declared time and boolean types only to compatible values", () => {
  const columns = [
    { name: "d", declaredType: "datetime" },
    { name: "b", declaredType: "Boolean" },
    { name: "n", declaredType: undefined },
  ];
  const rows = [
    tupleOf([5, 2, 1]),
    tupleOf(["2024-01-02", 0, "x"]),
    tupleOf(["soon", "no", { real: 1 }]),
    tupleOf([null, null, null]),
  ];
  const [part] = encodeRows(columns, rows).map(decodePart);
  const { integer, float, text, null: nothing, unixTime, iso8601, boolean } = ValueType;
  deepEqual(part?.rows.map(({ types }) => Array.from(types)), [
    [unixTime, boolean, integer],
    [iso8601, boolean, text],
    [text, text, float],
    [nothing, nothing, nothing],
  ]);
  deepEqual(part?.rows.map(({ values }) => values), [
    [5, true, 1],
    ["2024-01-02", false, "x"],
    ["soon", "no", 1],
    [null, null, null],
  ]);
});

Deno.test("DqliteResultWriter rejects incomplete rows and is empty after take()", () => {
  const writer = new DqliteResultWriter();
  throws(() => writer.startRow(), /Columns come before rows/);
  const columns = plainColumns(["a", "b"]);
  writer.beginRows(columns);
  writer.startRow();
  writer.integer(1);
  throws(() => writer.startRow(), /A row has 1 values, but the result has 2 columns/);
  writer.clear();
  const encode = () => {
    writer.beginRows(columns);
    writer.startRow();
    addValues(writer, tupleOf([1, "x".repeat(2 * 1024 * 1024)]));
    writer.endRows();
    return writer.take().bytes;
  };
  const first = encode();
  equal(writer.length, 0);
  deepEqual(encode(), first);
});

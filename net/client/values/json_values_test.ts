import assert from "node:assert/strict";
import * as fc from "fast-check";
import {
  decodeRowArrays,
  decodeValue,
  encodeParameter,
  encodeParameters,
  markReals,
  toRowObjects,
} from "./json_values.ts";
import type { SqlParameter, SqlValue } from "./row_types.ts";
import { isWalraftError } from "../walraft_error.ts";

const overTheWire = (value: SqlParameter): SqlValue =>
  decodeValue(JSON.parse(JSON.stringify(encodeParameter(value, "params[0]"))));

Deno.test("encodeParameter() and decodeValue() round-trip every value but -0 through JSON", async () => {
  const value = fc.oneof(
    fc.constant(null),
    fc.string({ unit: "binary" }),
    fc.double({ noNaN: true }).filter((number) => !Object.is(number, -0)),
    fc.integer(),
    fc.uint8Array({ maxLength: 100 }),
  );
  await fc.assert(fc.property(value, (one) => assert.deepStrictEqual(overTheWire(one), one)));
  await fc.assert(fc.property(fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }), (one) => {
    const back = overTheWire(one);
    assert.equal(BigInt(back as number | bigint), one);
    assert.equal(typeof back, Number.isSafeInteger(Number(one)) ? "number" : "bigint");
  }));
});

Deno.test("encodeParameter() writes the documented forms", () => {
  const forms: [SqlParameter, unknown][] = [
    [3, 3],
    [3n, 3],
    [9_007_199_254_740_991n, 9_007_199_254_740_991],
    [9_007_199_254_740_992n, { int64: "9007199254740992" }],
    [-(2n ** 63n), { int64: "-9223372036854775808" }],
    [1e300, { real: 1e300 }],
    [2 ** 53, { real: 9_007_199_254_740_992 }],
    [{ real: 3 }, { real: 3 }],
    [{ real: -0 }, { real: "-0.0" }],
    [Infinity, { real: "Infinity" }],
    [-Infinity, { real: "-Infinity" }],
    [true, true],
    [new Uint8Array([0, 1, 255]), { base64: "AAH/" }],
    [new Float32Array([9, 1, 9]).subarray(1, 2), { base64: "AACAPw==" }],
    ["\0", "\0"],
  ];
  for (const [value, form] of forms) assert.deepEqual(encodeParameter(value, "p"), form);
});

Deno.test("encodeParameters() names the parameter that it rejects", () => {
  const rejected: [unknown, RegExp][] = [
    [[1, undefined], /params\[1\]: undefined/],
    // deno-lint-ignore no-sparse-arrays
    [[1, , 3], /params\[1\]/],
    [{ a: Number.NaN }, /params\.a: NaN/],
    [[2n ** 63n], /params\[0\]: 9223372036854775808/],
    [
      [new Date(0)],
      /params\[0\]: object Date is not a SQLite value; use date\.toISOString\(\), or set the client option dates/,
    ],
    [[[1]], /params\[0\]/],
    [[() => 1], /params\[0\]: function/],
  ];
  for (const [params, message] of rejected) {
    assert.throws(() => encodeParameters(params as SqlParameter[]), (error) => {
      assert.ok(isWalraftError(error, "invalid_argument"));
      assert.match(error.message, message);
      return true;
    });
  }
  assert.equal(JSON.stringify(encodeParameters(JSON.parse('{"__proto__":1}'))), '{"__proto__":1}');
});

Deno.test("markReals() tags integer-valued reals and leaves strings unchanged", () => {
  const rows = (text: string) => decodeRowArrays(JSON.parse(markReals(`{"rows":${text}}`)).rows, true);
  assert.deepEqual(rows('[[3,3.0,-4.0,0.5,1e+21,{"int64":"9223372036854775807"}]]'), [
    [3n, 3, -4, 0.5, 1e21, 9223372036854775807n],
  ]);
  const strings = ["[3.0]", '",3.0,"', "\\", '\\",5.0,"', "\n", ""];
  assert.deepEqual(rows(JSON.stringify([[...strings, null]]).replace("null", "7.0")), [[...strings, 7]]);
  assert.deepEqual(rows("[[5]]"), [[5n]]);
});

Deno.test("markReals() reads strings of any length", () => {
  for (const text of ["x".repeat(20_000_000), '\\" 4.0, \n'.repeat(2_000_000)]) {
    const json = JSON.stringify({ rows: [[text, 3]] }).replace(",3]", ",3.0]");
    assert.equal(markReals(json), json.replace(",3.0]", ',{"real":3.0}]'));
  }
});

Deno.test("decodeValue() rejects an unknown tag", () => {
  assert.throws(() => decodeValue({ date: "x" }), (error) => isWalraftError(error, "invalid_answer"));
});

Deno.test("toRowObjects() keeps a column named __proto__ and the last of duplicate names", () => {
  const rows = toRowObjects(decodeRowArrays([[1, { int64: "9223372036854775807" }, 3]]), [
    "__proto__",
    "a",
    "a",
  ]);
  assert.deepEqual(Object.entries(rows[0] ?? {}), [["__proto__", 1], ["a", 3]]);
  assert.equal(Object.getPrototypeOf(rows[0]), Object.prototype);
});

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { pack, unpack } from "./packed_json.ts";

const overTheWire = (value: unknown): unknown => unpack(JSON.parse(JSON.stringify(pack(value))));

Deno.test("pack() and unpack() round-trip any value, including objects that look like tags", async () => {
  const leaf = fc.oneof(
    fc.constant(null),
    fc.boolean(),
    fc.string(),
    fc.double(),
    fc.bigInt(),
    fc.uint8Array({ maxLength: 10 }),
  );
  const key = fc.oneof(fc.constantFrom("int64", "base64", "real", "object", "__proto__"), fc.string());
  const { tree } = fc.letrec((tie) => ({
    tree: fc.oneof(
      { maxDepth: 4 },
      leaf,
      fc.array(tie("tree"), { maxLength: 4 }),
      fc.array(fc.tuple(key, tie("tree")), { maxLength: 3 }).map((fields) => {
        const object = {};
        for (const [name, value] of fields) {
          Object.defineProperty(object, name, {
            value,
            enumerable: true,
            writable: true,
            configurable: true,
          });
        }
        return object;
      }),
    ),
  }));
  await fc.assert(fc.property(tree, (value) => assert.deepStrictEqual(overTheWire(value), value)), {
    numRuns: 2_000,
  });
});

Deno.test("pack() uses the API's tags for special values and plain JSON otherwise", () => {
  const value = { blob: new Uint8Array([0, 1, 2]), big: 2n, when: new Date(0), nothing: undefined };
  const packed = '{"blob":{"base64":"AAEC"},"big":{"int64":"2"},"when":"1970-01-01T00:00:00.000Z"}';
  assert.equal(JSON.stringify(pack(value)), packed);
  assert.equal(JSON.stringify(pack({ base64: "x" })), '{"object":{"base64":"x"}}');
});

Deno.test("unpack() reads a malformed tag as an ordinary object", () => {
  for (
    const json of [
      { base64: "a" },
      { base64: "a b=" },
      { int64: 5 },
      { int64: "x" },
      { int64: "" },
      { real: "estate" },
      { real: null },
      { object: "invoice" },
      { object: [1] },
    ]
  ) {
    assert.deepEqual(unpack(structuredClone(json)), json);
  }
});

Deno.test("pack() names the path of a value that JSON cannot represent", () => {
  const cycle: unknown[] = [];
  cycle.push(cycle);
  class Hidden {
    readonly #amount = 1;
    get amount(): number {
      return this.#amount;
    }
  }
  const values = [
    new Set([1]),
    new Map(),
    new WeakMap(),
    new RangeError("x"),
    new ArrayBuffer(1),
    new Float32Array(1),
    new DataView(new ArrayBuffer(1)),
    () => 1,
    Symbol("x"),
    /x/,
    Promise.resolve(),
    new Date(NaN),
    new URLSearchParams("a=1"),
    [1].values(),
    Object(1),
    new Hidden(),
    cycle,
  ];
  for (const value of values) {
    assert.throws(() => pack({ to: [0, { "a b": [value] }] }, "data"), /TypeError: data\.to\[1\]\["a b"\]/);
  }
});

Deno.test("pack() accepts class instances, toJSON, undefined properties and shared objects", () => {
  class Point {
    x = 1;
  }
  const point = new Point();
  const error = Object.assign(new Error(), { toJSON: () => "failed" });
  const value = [point, point, new URL("http://a/"), error, undefined, { int64: "5", other: undefined }];
  assert.deepEqual(overTheWire(value), [{ x: 1 }, { x: 1 }, "http://a/", "failed", null, { int64: "5" }]);
});

Deno.test("the bound methods of an instance are omitted", () => {
  class Order {
    id = 7;
    describe = () => `order ${this.id}`;
  }
  assert.equal(JSON.stringify(pack(new Order())), '{"id":7}');
});

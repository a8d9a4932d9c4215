import { deepStrictEqual, ok, strictEqual, throws } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { PipeDecoder } from "./pipe_decoder.ts";
import { PipeEncoder } from "./pipe_encoder.ts";

function decoded(chunks: readonly Uint8Array[], chunkBytes = Infinity): unknown[] {
  const arrived: unknown[] = [];
  const decoder = new PipeDecoder((message) => arrived.push(message));
  const bytes = Buffer.concat(chunks);
  for (let at = 0; at < bytes.length; at += chunkBytes) decoder.push(bytes.subarray(at, at + chunkBytes));
  return arrived;
}

function across(messages: readonly object[], chunkBytes?: number): unknown[] {
  const encoder = new PipeEncoder();
  return decoded(messages.flatMap((message) => encoder.encode(message)), chunkBytes);
}

const SCALARS = [
  ...[null, true, false, 0, -0, -1, 1.5, NaN, Infinity, -Infinity, 2n ** 64n, -(2n ** 63n)],
  ...[27, 28, 31, 32, 53].flatMap((bits) => [2 ** bits - 1, 2 ** bits, -(2 ** bits), -(2 ** bits) - 1]),
  ...[new Uint8Array(0), Uint8Array.of(1, 2, 3, 4).subarray(1), Uint32Array.of(1, 2 ** 32 - 1)],
  Float64Array.of(0.1, -0, NaN),
];
const TEXTS = [
  "",
  "kind",
  "__proto__",
  "toString",
  "7",
  '\uFEFFä "quoted" \0 \ud800 \u{1f600}',
  "x".repeat(600),
];

/** There are more distinct strings than the table holds. */
function randomText(random: SeededRandom): string {
  return random.chance(0.5) ? random.pick(TEXTS) : `text ${random.integer(0, 2_000)}`;
}

function randomValue(random: SeededRandom, depth: number): unknown {
  if (depth === 0 || random.chance(0.4)) {
    return random.chance(0.5) ? random.pick(SCALARS) : randomText(random);
  }
  const values = Array.from({ length: random.integer(0, 6) }, () => randomValue(random, depth - 1));
  return random.chance(0.3) ? values : Object.fromEntries(values.map((value) => [randomText(random), value]));
}

Deno.test("pipe: random messages survive a round trip at any chunk size", () => {
  const random = new SeededRandom(84);
  const messages = Array.from({ length: 500 }, () => ({ value: randomValue(random, 4) }));
  for (const chunkBytes of [1, 7, Infinity]) deepStrictEqual(across(messages, chunkBytes), messages);
});

Deno.test("pipe: undefined and functions are treated as in JSON", () => {
  const message = { absent: undefined, run: () => {}, list: [undefined, () => {}] };
  deepStrictEqual(across([message]), [{ list: [null, null] }]);
});

Deno.test("pipe: a repeated string is sent only once", () => {
  const encoder = new PipeEncoder();
  const hasSql = (): boolean => Buffer.concat(encoder.encode({ sql: "SELECT 1" })).includes("SELECT");
  deepStrictEqual([hasSql(), hasSql()], [true, false]);
});

Deno.test("pipe: a message that cannot be encoded does not affect later ones", () => {
  const encoder = new PipeEncoder();
  const first = encoder.encode({ first: "a" });
  const cyclic = { name: "b", bytes: Uint8Array.of(1), self: {} };
  cyclic.self = cyclic;
  throws(() => encoder.encode(cyclic), RangeError);
  const later = { name: "b", first: "a", bytes: Uint8Array.of(2) };
  deepStrictEqual(decoded([...first, ...encoder.encode(later)]), [{ first: "a" }, later]);
});

Deno.test("pipe: large messages survive, and their parts are sent without copying", () => {
  const large = new Uint8Array(100_000).map((_, at) => at);
  ok(new PipeEncoder().encode({ large }).some(({ buffer }) => buffer === large.buffer));
  const messages = [
    { large, rows: Array.from({ length: 10_000 }, (_, at) => ({ at: at / 2 })) },
    { after: 1 },
  ];
  deepStrictEqual(across(messages, 65_536), messages);
});

Deno.test("pipe: retaining one message does not keep others in memory", () => {
  const [first] = across([{ body: new Uint8Array(10) }, { body: new Uint8Array(50_000) }]);
  strictEqual((first as { body: Uint8Array }).body.buffer.byteLength < 200, true);
});

import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { ManualRuntime } from "../../../tests/support/manual_runtime.ts";
import { Client, connect } from "../client.ts";

const HEAD = '{"columns":["a"]}\n';
const END = '{"index":7}\n';
const ROWS = `["${"x".repeat(300_000)}"]\n`;

type Body = readonly (string | Uint8Array | Error)[];

/** Returns a database whose requests get these bodies in turn. */
function open(bodies: Body[], answerBytesMax = 1_000_000) {
  const seen = { chunks: 0 };
  function* chunksOf(body: Body) {
    for (const chunk of body) {
      seen.chunks++;
      if (chunk instanceof Error) throw chunk;
      yield typeof chunk === "string" ? new TextEncoder().encode(chunk) : chunk;
    }
  }
  const fetch = () => Promise.resolve(new Response(ReadableStream.from(chunksOf(bodies.shift()!))));
  return { db: connect("http://a", { database: "main", discover: false, fetch, answerBytesMax }), seen };
}

Deno.test("a stream has the same rows wherever its bytes are split", async () => {
  const bytes = new TextEncoder().encode(`\n\n${HEAD}["é"]\n[2]\n${END}`);
  for (let at = 0; at < bytes.length; at++) {
    const { db } = open([[bytes.slice(0, at), bytes.slice(at)]]);
    deepStrictEqual([await Array.fromAsync(db.stream("")), db.lastIndex], [[{ a: "é" }, { a: 2 }], 7]);
  }
});

Deno.test("a cut stream throws, and runs again only before its first row", async () => {
  for (const cut of [[new Error("reset")], [], ["[1"], [END.trim()]]) {
    const bodies = [[HEAD, ...cut], [HEAD, ROWS, ...cut], [HEAD, END]];
    const rows = open(bodies).db.stream("");
    equal((await rows.next()).done, false);
    await rejects(rows.next(), { code: "network_error" });
    equal(bodies.length, 1);
  }
  const bodies = Array(4).fill([HEAD]);
  await rejects(open(bodies).db.stream("").next(), { code: "network_error" });
  equal(bodies.length, 1);
});

Deno.test("a stream reads a small result immediately, and a large one as the loop advances", async () => {
  for (const [row, chunks] of [["[1]\n", 12], [ROWS, 2]] as const) {
    const { db, seen } = open([[HEAD, ...Array(10).fill(row), END]]);
    for await (const _ of db.stream("")) break;
    equal(seen.chunks, chunks);
  }
});

Deno.test("a stream rejects another program's response and an endless line", async () => {
  for (const body of [["<html>\n"], ["{}\n"], [HEAD, "[", "1".repeat(60), "1".repeat(60)]]) {
    await rejects(open([body], 100).db.stream("").next(), { code: "invalid_answer" });
  }
});

Deno.test("a stream that is aborted before its first row does not run again", async () => {
  const controller = new AbortController();
  const runtime = new ManualRuntime();
  const body = new ReadableStream({ pull: () => controller.abort() }, { highWaterMark: 0 });
  runtime.fetch = () => Promise.resolve(new Response(body));
  const db = new Client("http://a", { discover: false }, runtime).database("main");
  await rejects(db.stream("", [], { signal: controller.signal }).next(), { code: "cancelled" });
  deepStrictEqual(runtime.pauses, []);
});

Deno.test("a stream keeps the parts of a row that spans several chunks", async () => {
  const { db } = open([[HEAD, ROWS, ROWS.slice(0, 10), ROWS.slice(10, 20), ROWS.slice(20), END]]);
  deepStrictEqual((await Array.fromAsync(db.stream<{ a: string }>(""))).map(({ a }) => a.length), [
    300_000,
    300_000,
  ]);
});

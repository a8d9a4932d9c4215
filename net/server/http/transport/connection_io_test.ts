import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { ConnectionIo } from "./connection_io.ts";
import { LengthBody } from "./request_body.ts";

/** A socket whose reads complete when the test delivers bytes. */
function connection() {
  const reads: { into: Uint8Array; done: (count: number | null) => void }[] = [];
  const stream = {
    read: (into: Uint8Array) => new Promise<number | null>((done) => reads.push({ into, done })),
    write: (bytes: Uint8Array) => Promise.resolve(bytes.length),
    closeWrite: () => Promise.resolve(),
    close: () => reads.splice(0).forEach(({ done }) => done(null)),
  };
  const deliver = (...bytes: number[]): void => {
    equal(reads.length, 1, "one read is in flight");
    const { into, done } = reads.shift()!;
    into.set(bytes);
    done(bytes.length);
  };
  const io = new ConnectionIo(stream, 64 * 1024, 1_000);
  return { io, deliver, body: new LengthBody(io, 4, 1_000, false, () => {}) };
}

Deno.test("ConnectionIo asserts that reads do not overlap or overtake buffered input", async () => {
  const { io, deliver } = connection();
  io.readAhead();
  await rejects(io.readDirect(new Uint8Array(1)), /overlaps/);
  deliver(1);
  await Promise.resolve();
  await rejects(io.readDirect(new Uint8Array(1)), /overtake/);
});

Deno.test("a body takes its first bytes from the previous request's read-ahead", async () => {
  const { io, deliver, body } = connection();
  io.readAhead();
  for (const bytes of [[1, 2], [3, 4]]) {
    const chunk = body.read();
    deliver(...bytes);
    deepStrictEqual([...(await chunk)!], bytes);
  }
});

Deno.test("a body fails if the connection ends during the previous request's read-ahead", async () => {
  const { io, body } = connection();
  io.readAhead();
  const chunk = body.read();
  io.close();
  await rejects(chunk, { code: "cancelled" });
});

Deno.test("a body fails instead of skipping the bytes that a closing connection discards", async () => {
  const { io, body } = connection();
  const closed = io.linger(1_000, 1_000);
  await rejects(body.read(), { code: "cancelled" });
  await new Promise((resolve) => setTimeout(resolve, 0));
  await rejects(body.read(), { code: "cancelled" });
  io.close();
  await closed;
});

import { deepStrictEqual, equal, match, rejects } from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import { SharedBudget } from "../../../core/base/resources/shared_budget.ts";
import type { ByteStream } from "./byte_stream.ts";
import { type MessageReader, MessageStream, STREAM_LIMITS } from "./message_stream.ts";

/** A reader that splits any input into messages of the given lengths. */
class Lengths implements MessageReader<number> {
  readonly #lengths: number[];
  #bytes = 0;

  constructor(...lengths: number[]) {
    this.#lengths = lengths;
  }

  get isMidMessage(): boolean {
    return this.#bytes > 0;
  }

  push(_chunk: Uint8Array, end: number): void {
    this.#bytes += end;
  }

  next(): number | undefined {
    const [length = Infinity] = this.#lengths;
    if (this.#bytes < length) return undefined;
    this.#bytes -= length;
    return this.#lengths.shift();
  }
}

const client: ByteStream = {
  read: (into) => Promise.resolve(Math.min(1_000, into.length)),
  write: (bytes) => Promise.resolve(bytes.length),
  closeWrite: () => Promise.resolve(),
  close() {},
};

Deno.test("MessageStream rejects only messages larger than the connection buffer when the shared budget is full", async () => {
  const budget = new SharedBudget({ bytesMax: 100_000 });
  budget.bytes = 100_000;
  const stream = new MessageStream(
    client,
    STREAM_LIMITS,
    budget,
    new Lengths(1_000, 9_000, 2 * LIMITS.connectionBufferBytes),
  );
  const served: (number | undefined)[] = [];
  for (let i = 0; i < 3; i++) {
    const length = await stream.next();
    served.push(length);
    stream.release(length ?? 0);
  }
  deepStrictEqual(served, [1_000, 9_000, undefined]);
  match(String(stream.refusal), /too many large requests/);
  stream.close();
  equal(budget.bytes, 100_000);
});

Deno.test("MessageStream has one read in flight, also while it discards the rest of the input", async () => {
  const reads: ((count: number | null) => void)[] = [];
  const socket = { ...client, read: () => new Promise<number | null>((done) => reads.push(done)) };
  const stream = new MessageStream(
    socket,
    STREAM_LIMITS,
    new SharedBudget({ bytesMax: 100 }),
    new Lengths(10),
  );
  const next = stream.next();
  await rejects(stream.next(), /overlaps/);
  const closed = stream.linger();
  for (const count of [1, 1, null]) {
    await new Promise((resolve) => setTimeout(resolve, 0));
    equal(reads.length, 1);
    reads.shift()!(count);
  }
  equal(await next, undefined);
  await closed;
});

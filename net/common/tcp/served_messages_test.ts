import { deepStrictEqual, equal, ok } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { NodeError } from "../../../core/base/errors.ts";
import type { CancelSignal } from "../../../core/base/ports.ts";
import type { ByteStream } from "./byte_stream.ts";
import { type MessageReader, MessageStream, STREAM_LIMITS } from "./message_stream.ts";
import { ServedMessages } from "./served_messages.ts";
import { until } from "../../../tests/support/waits.ts";
import { SharedBudget } from "../../../core/base/resources/shared_budget.ts";

const UTF8 = { encoder: new TextEncoder(), decoder: new TextDecoder() };

/** A fake client that sends single-letter messages and records everything it receives. */
class Letters implements ByteStream, MessageReader<string> {
  readonly #sent: string[];
  #chunk = "";
  /** Resolves a read that is waiting for input. */
  #end = Promise.withResolvers<null>();
  heard = "";
  isMidMessage = false;

  /** @param sent the data for each read; later reads block */
  constructor(...sent: string[]) {
    this.#sent = sent;
  }

  leave(): void {
    this.#end.resolve(null);
  }

  read(into: Uint8Array): Promise<number | null> {
    const next = this.#sent.shift();
    if (next === undefined) return this.#end.promise;
    into.set(UTF8.encoder.encode(next));
    return Promise.resolve(next.length);
  }

  write(bytes: Uint8Array): Promise<number> {
    this.heard += UTF8.decoder.decode(bytes);
    return Promise.resolve(bytes.length);
  }

  closeWrite(): Promise<void> {
    this.heard += ".";
    return Promise.resolve();
  }

  close(): void {
    this.leave();
  }

  push(chunk: Uint8Array, end: number): void {
    this.#chunk += UTF8.decoder.decode(chunk.subarray(0, end));
  }

  next(): string | undefined {
    const [letter] = this.#chunk;
    this.#chunk = this.#chunk.slice(1);
    return letter;
  }
}

/** A protocol that echoes each letter in uppercase. A few letters trigger errors, waiting or closing instead. */
class Capitals extends ServedMessages<string> {
  static readonly budget = new SharedBudget({ bytesMax: 1_000 });
  readonly defects: unknown[];
  hasEnded = false;

  constructor(client: Letters) {
    const responses = Object.assign(new SharedBudget({ bytesMax: Infinity }), { refusal: () => undefined });
    const defects: unknown[] = [];
    super(new MessageStream(client, STREAM_LIMITS, Capitals.budget, client), {
      memory: { requests: Capitals.budget, responses },
      onFailure: (error) => defects.push(error),
    });
    this.defects = defects;
  }

  protected override async serve(letter: string, signal: CancelSignal): Promise<boolean> {
    if (letter === "e") throw new NodeError("read_only", "");
    if (letter === "d") throw new TypeError("a defect");
    if (letter === "w") await new Promise<void>((stop) => signal.addEventListener("abort", stop));
    await this.send(1, [UTF8.encoder.encode(letter.toUpperCase())]);
    return letter !== "q";
  }

  protected override async refuse(): Promise<boolean> {
    await this.send(1, [UTF8.encoder.encode("!")]);
    return true;
  }

  protected override sizeOf(): number {
    return 1;
  }

  protected override isInterrupt(letter: string): boolean {
    return letter === "i";
  }

  protected override end(): Promise<void> {
    this.hasEnded = true;
    return Promise.resolve();
  }
}

Deno.test("ServedMessages responds in order, continues after errors and reports only internal errors", async () => {
  const client = new Letters("ae", "db");
  const connection = new Capitals(client);
  const over = connection.run();
  await until(() => client.heard.length >= 4, "four responses");
  client.leave();
  await over;
  equal(client.heard, "A!!B");
  deepStrictEqual(connection.defects.map(String), ["TypeError: a defect"]);
  ok(connection.hasEnded);
  equal(Capitals.budget.bytes, 0);
});

Deno.test("ServedMessages closes on request and ignores later messages", async () => {
  const client = new Letters("aqb");
  const over = new Capitals(client).run();
  await until(() => client.heard.endsWith("."), "the last response");
  client.leave();
  await over;
  equal(client.heard, "AQ.");
});

Deno.test("ServedMessages cancels an interrupted request and then serves the interrupting message", async () => {
  const client = new Letters("w", "ib");
  const over = new Capitals(client).run();
  await until(() => client.heard.length >= 3, "three responses");
  client.leave();
  await over;
  equal(client.heard, "WIB");
});

Deno.test("ServedMessages drains an idle connection immediately and a busy one after its response", async () => {
  const idle = new Capitals(new Letters());
  const idleOver = idle.run();
  await setImmediate();
  idle.drain();
  await idleOver;
  const client = new Letters("w");
  const busy = new Capitals(client);
  const busyOver = busy.run();
  await setImmediate();
  busy.drain();
  await setImmediate();
  equal(client.heard, "");
  busy.interrupt();
  await busyOver;
  equal(client.heard, "W");
});

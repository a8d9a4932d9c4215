import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { LogQueue } from "./server_log.ts";

function fixture(beforeWrite: () => Promise<void>) {
  const written: string[] = [];
  const writeSync = (bytes: Uint8Array): number => {
    written.push(new TextDecoder().decode(bytes.subarray(0, 5_000)));
    return Math.min(bytes.length, 5_000);
  };
  const write = (bytes: Uint8Array) => beforeWrite().then(() => writeSync(bytes));
  const queue: LogQueue = new LogQueue(
    { write, writeSync },
    { event: (_, { count }) => queue.add(`${count}`) },
  );
  return { queue, lines: () => written.join("").split("\n").slice(0, -1) };
}

Deno.test("LogQueue keeps the oldest lines for a blocked reader, and counts the rest", async () => {
  const reader = Promise.withResolvers<void>();
  const { queue, lines } = fixture(() => reader.promise);
  const added = Array.from({ length: 3_000 }, (_, at) => String(at).padEnd(1_000));
  for (const line of added) queue.add(line);
  await queue.flush();
  queue.flushSync();
  deepStrictEqual(lines(), []);
  reader.resolve();
  await new Promise((resolve) => setTimeout(resolve));
  const droppedCount = Number(lines().at(-1));
  ok(droppedCount > 1_000);
  deepStrictEqual(lines().slice(0, -1), added.slice(0, -droppedCount));
});

Deno.test("LogQueue survives a failed write, and writes the last line before a sudden exit", async () => {
  const { queue, lines } = fixture(() => Promise.reject(new Deno.errors.BrokenPipe()));
  queue.add("lost");
  await queue.flush();
  queue.add("fatal");
  queue.flushSync();
  strictEqual(lines().join(), "fatal");
});

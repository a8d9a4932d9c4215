import { deepEqual, equal, rejects } from "node:assert/strict";
import { readAhead } from "./script_input.ts";

const never = (): AbortSignal => new AbortController().signal;

async function* failingAfter(...texts: string[]): AsyncGenerator<string> {
  yield* texts;
  throw new Error("invalid");
}

Deno.test("readAhead() yields nothing if the input fails before a limit", async () => {
  await rejects(readAhead(failingAfter("a", "b"), never).next(), /invalid/);
});

Deno.test("readAhead() yields every text and then the error, once its size limit is reached", async () => {
  const seen: string[] = [];
  await rejects(async () => {
    for await (const text of readAhead(failingAfter("a", "b", "c"), never, 2)) seen.push(text);
  }, /invalid/);
  deepEqual(seen, ["a", "b", "c"]);
});

Deno.test("readAhead() stops waiting for an idle pipe, and can be closed while it is idle", async () => {
  const timeout = new AbortController();
  async function* idle(): AsyncGenerator<string> {
    yield "SELECT 1;\n";
    timeout.abort();
    await new Promise(() => {});
  }
  const texts = readAhead(idle(), () => timeout.signal);
  equal((await texts.next()).value, "SELECT 1;\n");
  await texts.return(undefined);
});

import { strictEqual } from "node:assert/strict";
import { Interruption } from "./interruption.ts";

/** Adds two listeners, removes one of them, and returns the listeners that fire when `next` resolves. */
async function heardOf(next: Promise<string | undefined>): Promise<string> {
  const interruption = new Interruption(() => next, (message) => message === "stop");
  const heard: string[] = [];
  const leaves = () => void heard.push("left");
  interruption.addEventListener("abort", () => void heard.push("stays"));
  interruption.addEventListener("abort", leaves);
  interruption.removeEventListener("abort", leaves);
  strictEqual(interruption.aborted, false);
  await next;
  await Promise.resolve();
  strictEqual(interruption.aborted, heard.length > 0);
  return heard.join();
}

Deno.test("Interruption notifies listeners on a cancel message or a disconnect", async () => {
  strictEqual(await heardOf(Promise.resolve("stop")), "stays");
  strictEqual(await heardOf(Promise.resolve(undefined)), "stays");
  strictEqual(await heardOf(Promise.resolve("query")), "");
});

Deno.test("Interruption reads ahead only when watched and reads each message once", async () => {
  const messages = ["first", "second"];
  const read = () => Promise.resolve(messages.shift());
  const ignored = new Interruption(read, () => false);
  strictEqual(messages.length, 2);
  strictEqual(await ignored.next, "first");
  const watched = new Interruption(read, () => false);
  strictEqual(watched.aborted, false);
  strictEqual(messages.length, 0);
  strictEqual(await watched.next, "second");
});

Deno.test("Interruption detects a disconnect that happened before it was watched", async () => {
  const interruption = new Interruption(() => Promise.resolve(undefined), () => false);
  await Promise.resolve();
  strictEqual(interruption.aborted, false);
  await Promise.resolve();
  strictEqual(interruption.aborted, true);
});

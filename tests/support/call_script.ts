/** Records the calls that code makes to its ports, and lets a test intervene before any of them. */
import { notStrictEqual, rejects } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import type { ObjectStore } from "../../core/archive/object_store.ts";
import { NodeError } from "../../core/base/errors.ts";
import type { ManualClock } from "./manual_clock.ts";
import { MemoryObjectStore } from "./memory_object_store.ts";

export class CallScript {
  #calls: string[] = [];
  readonly #actions: { readonly prefix: string; readonly action: () => unknown }[] = [];

  /** A fake port awaits this before the call takes effect. */
  async call(name: string): Promise<void> {
    this.#calls.push(name);
    const at = this.#actions.findIndex(({ prefix }) => name.startsWith(prefix));
    if (at >= 0) await this.#actions.splice(at, 1)[0]!.action();
  }

  /** Returns the matching calls since the last `take`, and forgets all calls. */
  take(pattern = /^/): string[] {
    const calls = this.#calls;
    this.#calls = [];
    return calls.filter((call) => pattern.test(call));
  }

  /** Runs `action` before the next call that has the prefix and no earlier action. */
  before(prefix: string, action: () => unknown): void {
    this.#actions.push({ prefix, action });
  }

  fail(prefix: string, code: NodeError["code"] = "archive_failed"): void {
    this.before(prefix, () => Promise.reject(new NodeError(code, "it failed")));
  }

  /** Delays the next matching call until the returned function is called. */
  hold(prefix: string): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.before(prefix, () => promise);
    return resolve;
  }
}

/** A store whose calls are `put NAME`, `get NAME`, `list PREFIX` and `remove NAME...`. */
export class ScriptedStore extends MemoryObjectStore {
  constructor(readonly script = new CallScript()) {
    super();
  }

  override async put(...given: Parameters<MemoryObjectStore["put"]>) {
    await this.script.call(`put ${given[0]}`);
    return await super.put(...given);
  }

  override async get(...given: Parameters<ObjectStore["get"]>) {
    await this.script.call(`get ${given[0]}`);
    return await super.get(...given);
  }

  override async *list(...given: Parameters<ObjectStore["list"]>) {
    await this.script.call(`list ${given[0]}`);
    yield* super.list(...given);
  }

  override async remove(names: readonly string[]) {
    await this.script.call(`remove ${names.join(" ")}`);
    await super.remove(names);
  }

  /** Stores an object without a call, even if it exists. A plain object becomes JSON. */
  set(name: string, value: Uint8Array | object = {}, writtenMs = 0): void {
    const bytes = value instanceof Uint8Array ? value : new TextEncoder().encode(JSON.stringify(value));
    this.objects.set(name, { bytes, writtenMs });
  }
}

/** Resolves when all work that waits for neither a clock nor a held call has ended. */
export function idle(): Promise<void> {
  return setImmediate();
}

/** Advances the clock in one step, and lets the work before and after the step run. */
export async function pass(clock: ManualClock, milliseconds: number): Promise<void> {
  await idle();
  clock.advance(milliseconds);
  await idle();
}

/** Returns a function that gives the state of the work: `pending`, `done`, or its error code. */
export function watch(work: Promise<unknown>): () => Promise<string> {
  let state = "pending";
  work.then(() => state = "done", (error) => state = error.code ?? String(error));
  return () => idle().then(() => state);
}

/**
 * Runs the work once for each call that it makes, and fails that call. The work must fail too, which shows that it
 * waits for the call.
 * @param optional the calls whose failure the work may ignore
 */
export async function assertNeedsEveryCall<Started extends { readonly script: CallScript }>(
  start: () => Started | Promise<Started>,
  work: (started: Started) => Promise<unknown>,
  optional = /^$/,
): Promise<void> {
  const first = await start();
  first.script.take();
  await work(first);
  const calls = first.script.take();
  notStrictEqual(calls.length, 0);
  for (const [at, call] of calls.entries()) {
    if (optional.test(call)) continue;
    const started = await start();
    for (let skipped = 0; skipped < at; skipped++) started.script.before("", () => {});
    started.script.fail("");
    await rejects(work(started), Error, `The work ignored the failure of ${call}`);
  }
}

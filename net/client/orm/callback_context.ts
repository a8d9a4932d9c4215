/** Tracks the callbacks that started the running code, in runtimes that have `AsyncLocalStorage`. */

interface Storage {
  getStore(): readonly object[] | undefined;
  run<T>(store: readonly object[], work: () => T): T;
  disable?(): void;
}

interface Process {
  getBuiltinModule?(name: "node:async_hooks"): { AsyncLocalStorage: new () => Storage } | undefined;
}

const runtime = globalThis as { readonly process?: Process };
const hooks = runtime.process?.getBuiltinModule?.("node:async_hooks");
const storage = hooks && new hooks.AsyncLocalStorage();
const running = new Set<object>();

/** Runs a callback on behalf of `owner`. */
export async function runAs<T>(owner: object, work: () => Promise<T>): Promise<T> {
  if (storage === undefined) return await work();
  running.add(owner);
  try {
    return await storage.run([...storage.getStore() ?? [], owner].filter((each) => running.has(each)), work);
  } finally {
    running.delete(owner);
    // In Node.js, an enabled storage slows down every promise. In workerd, this method throws.
    if (running.size === 0 && !("WebSocketPair" in globalThis)) storage.disable?.();
  }
}

/** Whether the callback of `owner` started the running code. Undefined if the runtime cannot tell. */
export function isStartedBy(owner: object): boolean | undefined {
  return storage && storage.getStore()?.includes(owner) === true;
}

/** Tracks the callbacks that started the running code, in runtimes that have `AsyncLocalStorage`. */

interface Storage {
  getStore(): readonly object[] | undefined;
  run<T>(store: readonly object[], work: () => T): T;
  disable(): void;
}

interface Process {
  getBuiltinModule(name: "node:async_hooks"): { AsyncLocalStorage: new () => Storage };
}

/** Null if the runtime has none. */
let storage: Storage | null | undefined;
/** The owners that have not been released. */
const owners = new Set<object>();

/** Runs a callback on behalf of `owner`, which the caller must release later. */
export function runAs<T>(owner: object, work: () => T): T {
  if (storage === undefined) storage = newStorage();
  if (storage === null) return work();
  owners.add(owner);
  return storage.run([...storage.getStore() ?? [], owner].filter((each) => owners.has(each)), work);
}

export function release(owner: object): void {
  // In Node.js, an enabled storage slows down every promise. workerd cannot disable one.
  if (owners.delete(owner) && owners.size === 0 && !("WebSocketPair" in globalThis)) storage?.disable();
}

/** Returns the owners whose callbacks started the running code. Undefined if the runtime cannot tell. */
export function currentOwners(): readonly object[] | undefined {
  return storage ? storage.getStore() ?? [] : undefined;
}

function newStorage(): Storage | null {
  try {
    const { process } = globalThis as unknown as { readonly process: Process };
    return new (process.getBuiltinModule("node:async_hooks").AsyncLocalStorage)();
  } catch {
    return null;
  }
}

import type { WaSqliteModule } from "./wa_sqlite_instance.ts";

/**
 * Matches the synchronous imports through which wa-sqlite calls JavaScript. The letters encode the result and
 * parameter types.
 */
const RELAY_NAME = /^_[iv]p[pij]+$/;

type Callback = (...values: number[]) => number;

/**
 * Speeds up wa-sqlite's calls into JavaScript by replacing the relay functions that carry those calls.
 *
 * On every VFS call, the original relays decode the method name from C memory and spread their arguments
 * twice. An autocommit insert makes about eight VFS calls, and would spend half of its time in those relays.
 * The method names are constants, so the replacements cache them by address.
 *
 * The relays are found by their Emscripten function names. If a build strips those names, the engine keeps
 * the slower original relays.
 */
export function replaceCallbackRelays(imports: WebAssembly.Imports): {
  attach(module: WaSqliteModule): void;
} {
  let module: WaSqliteModule | undefined;
  const methodNames = new Map<number, string>();

  const relay = (key: number, a: number, b: number, c: number, d: number, e: number, f: number): number => {
    const target = module!.getCallback(key);
    if (typeof target === "function") return (target as Callback)(a, b, c, d, e, f);
    let method = methodNames.get(a);
    if (method === undefined) {
      method = module!.UTF8ToString(a);
      methodNames.set(a, method);
    }
    return (target as Record<string, Callback>)[method]!(b, c, d, e, f);
  };

  for (const namespace of Object.values(imports)) {
    for (const [key, value] of Object.entries(namespace)) {
      if (typeof value !== "function" || !RELAY_NAME.test(value.name)) continue;
      namespace[key] = relay;
    }
  }
  return { attach: (loaded) => module = loaded };
}

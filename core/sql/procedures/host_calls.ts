import { type QuickJSContext, type QuickJSHandle, WeakLifetime } from "quickjs-emscripten-core";

/** The private members of a context, in the version of the bindings that is pinned in `deno.json`. */
interface ContextInternals {
  readonly cToHostCallbacks: {
    callFunction(context: number, self: number, count: number, values: number, id: number): number;
  };
  readonly ffi: {
    QTS_ArgvGetJSValueConstPointer(values: number, index: number): number;
    QTS_DupValuePointer(context: number, value: number): number;
    QTS_Throw(context: number, error: number): number;
  };
  readonly memory: { copyJSValue(value: number): number; freeJSValue(value: number): void };
  getFunction(id: number): (...args: unknown[]) => QuickJSHandle | undefined;
}

/**
 * Replaces the bindings' dispatcher for host functions. To support asynchronous functions, the original
 * creates two generator functions per call, which is slow in V8. Host functions receive no `this`, must
 * return a handle or nothing, and must `dup` any argument that they keep.
 */
export function useSynchronousHostCalls(context: QuickJSContext): void {
  const internals = context as unknown as ContextInternals;
  const { ffi, memory: { copyJSValue, freeJSValue } } = internals;
  internals.cToHostCallbacks.callFunction = (address, _self, count, values, id) => {
    const args: unknown[] = [];
    for (let i = 0; i < count; i++) {
      const value = ffi.QTS_ArgvGetJSValueConstPointer(values, i);
      args.push(new WeakLifetime(value, copyJSValue, freeJSValue, context.runtime));
    }
    try {
      const result = internals.getFunction(id)(...args);
      return result ? result.consume(({ value }) => ffi.QTS_DupValuePointer(address, value)) : 0;
    } catch (error) {
      return context.newError(error as Error).consume(({ value }) => ffi.QTS_Throw(address, value));
    }
  };
}

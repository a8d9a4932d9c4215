import {
  newQuickJSWASMModuleFromVariant,
  newVariant,
  type QuickJSContext,
  type QuickJSHandle,
  type QuickJSSyncVariant,
  type QuickJSWASMModule,
} from "quickjs-emscripten-core";
import { QuickJSFFI } from "@jitl/quickjs-wasmfile-release-sync/ffi";
import loadModule from "@jitl/quickjs-wasmfile-release-sync/emscripten-module";
import { describeRejection, PENDING_WORK } from "../../base/async_failure.ts";
import { LIMITS } from "../../base/limits.ts";
import { AsyncWork } from "./async_work.ts";
import { INSTALL_LOCALE_METHODS, runLocaleMethod } from "./locale_methods.ts";
import { QuickJsInstance } from "./quickjs_instance.ts";
import {
  type Script,
  SCRIPT_FILE_NAME,
  type ScriptEngine,
  ScriptError,
  type ScriptHost,
  type ScriptLimits,
  type ScriptMemory,
  ScriptStopped,
} from "./script_engine.ts";

const PAGE_BYTES = 65_536;
/** The initial memory size that the QuickJS build requires. */
const FIRST_PAGES = 256;

/** The number of promise jobs to run between checks of the time limit. */
const JOBS_PER_CHECK = 64;

const NO_BYTES = new Uint8Array();
const UTF8 = new TextEncoder();
const UTF8_TEXT = new TextDecoder("utf-8", { ignoreBOM: true });

/** The Emscripten memory and string helpers that the build exposes. */
interface Heap {
  HEAPU8: Uint8Array;
  _malloc(bytes: number): number;
  lengthBytesUTF8(text: string): number;
  stringToUTF8(text: string, address: number): void;
  UTF8ToString(address: number): string;
}

/**
 * Loads the QuickJS build and replaces its string and allocation helpers. The new string helpers use the
 * host's encoder, which is faster than the original loops. If an allocation fails, the new allocator throws.
 * The original allocator returns 0 in that case, and QuickJS would then write to address 0.
 */
async function loadHeap(options: object): Promise<Heap> {
  const quiet = { print: () => {}, printErr: () => {} };
  const heap = await (loadModule as unknown as (options: object) => Promise<Heap>)({
    ...options,
    ...quiet,
  });
  const allocate = heap._malloc;
  heap._malloc = (bytes) => {
    const address = allocate(bytes);
    if (address === 0) throw new ScriptError("InternalError: out of memory");
    return address;
  };
  // The library always calls `lengthBytesUTF8` just before `stringToUTF8`, so encode the string only once.
  let encoded = NO_BYTES;
  heap.lengthBytesUTF8 = (text) => (encoded = UTF8.encode(text)).length;
  heap.stringToUTF8 = (_, address) => {
    heap.HEAPU8.set(encoded, address);
    heap.HEAPU8[address + encoded.length] = 0;
    encoded = NO_BYTES;
  };
  heap.UTF8ToString = (address) =>
    address === 0 ? "" : UTF8_TEXT.decode(heap.HEAPU8.subarray(address, heap.HEAPU8.indexOf(0, address)));
  return heap;
}

/** The build is imported statically so that the bundler includes all of it. */
const BUILD = {
  type: "sync",
  importFFI: () => Promise.resolve(QuickJSFFI),
  importModuleLoader: () => Promise.resolve(loadHeap),
} as unknown as QuickJSSyncVariant;

/**
 * Runs QuickJS as WebAssembly. QuickJS's own memory limit is not effective, so the WebAssembly memory is
 * capped instead.
 *
 * @param compile returns the result of `compileQuickJs`; called once
 */
export function quickJs(compile: () => WebAssembly.Module, limits?: ScriptLimits): ScriptEngine["open"] {
  let wasmModule: WebAssembly.Module | undefined;
  /** The open WebAssembly memories, least recently used first. */
  const open = new Set<Memory>();
  return async () => {
    wasmModule ??= compile();
    const maximum = (limits?.memoryBytesMax ?? LIMITS.procedureMemoryBytesMax) / PAGE_BYTES;
    const wasmMemory = new WebAssembly.Memory({ initial: FIRST_PAGES, maximum });
    const instance = new QuickJsInstance(wasmModule, wasmMemory);
    const instantiateWasm = (imports: WebAssembly.Imports, done: (made: WebAssembly.Instance) => void) => {
      const made = instance.instantiate(imports);
      done(made);
      return made.exports;
    };
    const variant = newVariant(BUILD, { wasmMemory, emscriptenModule: { instantiateWasm } });
    const memory = new Memory(await newQuickJSWASMModuleFromVariant(variant), instance, open);
    for (const oldest of open) {
      if (open.size <= (limits?.memoryCountMax ?? LIMITS.procedureMemoriesMax)) break;
      oldest.close();
    }
    return memory;
  };
}

class Memory implements ScriptMemory {
  #engine: QuickJSWASMModule | undefined;
  #instance: QuickJsInstance | undefined;
  readonly #open: Set<Memory>;
  readonly #scripts = new Set<QuickJsScript>();

  constructor(engine: QuickJSWASMModule, instance: QuickJsInstance, open: Set<Memory>) {
    this.#engine = engine;
    this.#instance = instance;
    this.#open = open;
    open.add(this);
  }

  get isSpent(): boolean {
    return this.#instance === undefined ||
      this.#instance.memory.buffer.byteLength > LIMITS.procedureMemoryKeptBytesMax;
  }

  /** Drops all references to the memory so that it can be garbage collected. */
  close(): void {
    this.#engine = this.#instance = undefined;
    this.#open.delete(this);
    for (const script of this.#scripts) script.forget();
    this.#scripts.clear();
  }

  load(code: string, host: ScriptHost): Script {
    const engine = this.#engine;
    if (engine === undefined) throw new ScriptError("The script memory is closed");
    return this.use(() => {
      const script = new QuickJsScript(engine, this.#instance!, host, this);
      this.#scripts.add(script);
      try {
        script.load(code);
        return script;
      } catch (error) {
        script.close();
        throw error;
      }
    });
  }

  leave(script: QuickJsScript): void {
    this.#scripts.delete(script);
  }

  use<T>(work: () => T): T {
    this.#open.delete(this);
    this.#open.add(this);
    try {
      return work();
    } catch (error) {
      // After an unexpected error, the state of the memory is unknown.
      if (!(error instanceof ScriptError || error instanceof ScriptStopped)) this.close();
      throw error;
    }
  }
}

class QuickJsScript implements Script {
  readonly #memory: Memory;
  #context: QuickJSContext | undefined;
  #function: QuickJSHandle | undefined;
  #asyncWork: AsyncWork | undefined;
  #wasStopped = false;
  readonly #shouldStop: () => boolean;

  constructor(engine: QuickJSWASMModule, instance: QuickJsInstance, host: ScriptHost, memory: Memory) {
    this.#memory = memory;
    this.#shouldStop = () => this.#wasStopped ||= host.shouldStop();
    const runtime = engine.newRuntime({ maxStackSizeBytes: LIMITS.procedureStackBytesMax });
    const context = this.#context = runtime.newContext();
    const { global } = context;
    context.newFunction(
      "walraftAsk",
      (sql = context.undefined, values = context.undefined) =>
        context.newString(host.ask(context.getString(sql), context.getString(values))),
    )
      .consume((ask) => context.setProp(global, "walraftAsk", ask));
    context.newFunction("walraftPrint", (line = context.undefined) => host.print(context.getString(line)))
      .consume((print) => context.setProp(global, "walraftPrint", print));
    this.#asyncWork = new AsyncWork(context, instance, () => this.#abortIfStopped());
    this.#installLocaleMethods(context);
    runtime.setInterruptHandler(this.#shouldStop);
  }

  get isClosed(): boolean {
    return this.#context === undefined;
  }

  #installLocaleMethods(context: QuickJSContext): void {
    using install = this.#take(context.evalCode(INSTALL_LOCALE_METHODS, "walraft"));
    using run = context.newFunction("intl", (settings, values) => {
      // Check the time limit on every call to a locale method. QuickJS checks the limit only every few
      // thousand calls, and a few thousand locale calls can take seconds.
      if (this.#shouldStop()) throw new Error("interrupted");
      return context.newString(runLocaleMethod(context.getString(settings), context.getString(values)));
    });
    this.#take(context.callFunction(install, context.undefined, run)).dispose();
  }

  load(code: string): void {
    const context = this.#openContext();
    this.#take(context.evalCode(code, SCRIPT_FILE_NAME)).dispose();
    // A module cannot write while it loads, so rejected and pending promises can safely be ignored.
    this.#runJobs();
    this.#asyncWork!.reset();
    this.#function = context.getProp(context.global, "walraft");
    if (context.typeof(this.#function) === "function") return;
    throw new ScriptError("The code defines no function walraft; build the module with walraft deploy");
  }

  run(name: string, input: string, caller?: string): string {
    this.#openContext();
    this.#wasStopped = false;
    return this.#memory.use(() => {
      try {
        const text = this.#call(caller === undefined ? [name, input] : [name, input, caller]);
        // On timeout, a locale method throws an error to stop the script. The module may have caught that
        // error, so check the flag too.
        if (this.#wasStopped) throw new ScriptStopped("The script was stopped", "");
        const failure = text.startsWith("=") ? this.#finishAsyncWork() : undefined;
        this.#endCall();
        return failure === undefined ? text : `!${JSON.stringify(failure)}`;
      } catch (error) {
        // Clean up only after script errors. Any other error leaves the instance unusable.
        if (error instanceof ScriptError || error instanceof ScriptStopped) this.#endCall();
        throw error;
      }
    });
  }

  #call(texts: readonly string[]): string {
    const context = this.#openContext();
    const given = texts.map((text) => context.newString(text));
    const result = context.callFunction(this.#function!, context.undefined, ...given);
    for (const handle of given) handle.dispose();
    const text = this.#take(result).consume((returned) =>
      context.typeof(returned) === "string" ? context.getString(returned) : undefined
    );
    if (text !== undefined) return text;
    throw new ScriptError("The function walraft did not return a string; it cannot be async");
  }

  /** @returns the error of the call, if its asynchronous work failed or cannot finish */
  #finishAsyncWork(): object | undefined {
    this.#runJobs();
    const { rejection, isPending } = this.#asyncWork!;
    if (rejection !== undefined) return describeRejection(rejection.reason);
    return isPending ? { message: PENDING_WORK } : undefined;
  }

  #runJobs(): void {
    const { runtime } = this.#openContext();
    while (runtime.hasPendingJob() && !this.#shouldStop()) {
      const { error } = runtime.executePendingJobs(JOBS_PER_CHECK);
      if (error !== undefined) throw this.#toError(error);
    }
    if (this.#wasStopped) throw new ScriptStopped("The script was stopped", "");
  }

  /**
   * Aborts the script if a stop was requested. A normal interrupt is not enough: an async function turns the
   * interrupt into a rejected promise, and its caller keeps running. This method throws through WebAssembly
   * instead. That always stops the script, but leaves the instance unusable.
   */
  #abortIfStopped(): void {
    if (!this.#wasStopped) return;
    this.#memory.close();
    throw new ScriptStopped("The script was stopped", "");
  }

  /**
   * Cleans up after a call. Unfinished asynchronous work must not resume during a later call, and closing the
   * runtime is the only way to discard that work.
   */
  #endCall(): void {
    if (this.#asyncWork?.isPending) this.close();
    else this.#asyncWork?.reset();
  }

  #openContext(): QuickJSContext {
    if (this.#context === undefined) throw new ScriptError("The script memory is closed");
    return this.#context;
  }

  #take(result: ReturnType<QuickJSContext["callFunction"]>): QuickJSHandle {
    if (result.error === undefined) return result.value;
    throw this.#toError(result.error);
  }

  #toError(handle: QuickJSHandle): Error {
    const thrown = handle.consume((error) => this.#openContext().dump(error));
    const { name = "Error", message = String(thrown), stack = "" } = thrown ?? {};
    if (this.#wasStopped) return new ScriptStopped("The script was stopped", String(stack));
    return new ScriptError(`${name}: ${message}`, String(stack));
  }

  close(): void {
    const context = this.#context;
    this.#memory.leave(this);
    try {
      this.#asyncWork?.close();
      this.#function?.dispose();
      context?.dispose();
      context?.runtime.dispose();
    } catch {
      // A script can leak objects when it runs out of memory or time, and the leak makes disposal fail.
      // Discard the whole memory instead.
      this.#memory.close();
    }
    this.forget();
  }

  /**
   * Drops the handles without disposing of them. Used when the memory is closed or about to be garbage
   * collected.
   */
  forget(): void {
    this.#context = undefined;
    this.#function = undefined;
    this.#asyncWork = undefined;
  }
}

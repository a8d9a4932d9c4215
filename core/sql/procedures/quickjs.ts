import { randomBytes } from "node:crypto";
import {
  newQuickJSWASMModuleFromVariant,
  newVariant,
  type QuickJSContext,
  type QuickJSHandle,
  type QuickJSSyncVariant,
  type QuickJSWASMModule,
  StaticLifetime,
} from "quickjs-emscripten-core";
import { QuickJSFFI } from "@jitl/quickjs-wasmfile-release-sync/ffi";
import loadModule from "@jitl/quickjs-wasmfile-release-sync/emscripten-module";
import { describeRejection, PENDING_WORK } from "../../base/failures/async_failure.ts";
import { LIMITS } from "../../base/limits.ts";
import { AsyncWork } from "./async_work.ts";
import { useSynchronousHostCalls } from "./host_calls.ts";
import { INSTALL_LOCALE_METHODS, runLocaleMethod } from "./locale_methods.ts";
import { type MemoryChanges, type MemoryImage, stateBytes, USED_STACK_BYTES } from "./memory_image.ts";
import { installBase64 } from "./native_base64.ts";
import { QuickJsInstance } from "./quickjs_instance.ts";
import { SCRIPT_FILE_NAME, ScriptError, type ScriptHost, ScriptStopped } from "./script_engine.ts";

const PAGE_BYTES = 65_536;
/** The initial memory size that the QuickJS build requires. */
const FIRST_PAGES = 256;
/** An estimate of a sandbox's JavaScript objects and of its occupant's buffer for saved changes. */
const OBJECT_BYTES = 256 * 1024;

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
 * @param module the result of `compileQuickJs`
 */
export async function openSandbox(module: WebAssembly.Module, bytesMax: number): Promise<Sandbox> {
  const wasmMemory = new WebAssembly.Memory({ initial: FIRST_PAGES, maximum: bytesMax / PAGE_BYTES });
  const instance = new QuickJsInstance(module, wasmMemory);
  const instantiateWasm = (imports: WebAssembly.Imports, done: (made: WebAssembly.Instance) => void) => {
    const made = instance.instantiate(imports);
    done(made);
    return made.exports;
  };
  const variant = newVariant(BUILD, { wasmMemory, emscriptenModule: { instantiateWasm } });
  return new Sandbox(await newQuickJSWASMModuleFromVariant(variant), instance);
}

interface LoadedCode {
  /** The address of the module's function `walraft`. */
  readonly entry: number;
  /** Whether every load gives this state, because the code used neither the clock nor random numbers. */
  readonly isRepeatable: boolean;
}

/**
 * A QuickJS instance that holds one script at a time. The constructor allocates the same addresses in every
 * sandbox, and no other handle outlives a call, so a memory can be restored into any sandbox.
 */
export class Sandbox {
  readonly memory: WebAssembly.Memory;
  readonly #instance: QuickJsInstance;
  readonly #context: QuickJSContext;
  readonly #contextAddress: number;
  readonly #asyncWork: AsyncWork;
  /** Set while a script runs. */
  #host: ScriptHost | undefined;
  #hasAsked = false;
  #wasStopped = false;
  #hasCrashed = false;
  /** Whether the script can be called again. If not, its memory must be replaced. */
  isIntact = true;
  /** The most memory that the sandbox has used, because WebAssembly memory never shrinks. */
  residentBytes = 0;

  constructor(engine: QuickJSWASMModule, instance: QuickJsInstance) {
    this.memory = instance.memory;
    this.#instance = instance;
    const runtime = engine.newRuntime({ maxStackSizeBytes: LIMITS.procedureStackBytesMax });
    // One script may delete a host function, but the next one still needs it.
    runtime.hostRefs.delete = () => {};
    const context = this.#context = runtime.newContext();
    this.#contextAddress = (context as unknown as { ctx: { value: number } }).ctx.value;
    useSynchronousHostCalls(context);
    const { global } = context;
    context.newFunction("walraftAsk", (sql = context.undefined, values = context.undefined) => {
      this.#hasAsked = true;
      return context.newString(this.#host!.ask(context.getString(sql), context.getString(values)));
    }).consume((ask) => context.setProp(global, "walraftAsk", ask));
    context.newFunction(
      "walraftPrint",
      (line = context.undefined) => this.#host!.print(context.getString(line)),
    )
      .consume((print) => context.setProp(global, "walraftPrint", print));
    this.#asyncWork = new AsyncWork(context, instance, () => this.#abortIfStopped());
    this.#installLocaleMethods(context);
    installBase64(context, () => this.#checkTime());
    runtime.setInterruptHandler(() => this.#shouldStop());
    this.measureGrowth();
  }

  get isRunning(): boolean {
    return this.#host !== undefined;
  }

  /** Whether the sandbox has crashed or grown too large. It should be replaced before the next request. */
  get isSpent(): boolean {
    return this.#hasCrashed || this.memory.buffer.byteLength > LIMITS.procedureMemoryKeptBytesMax;
  }

  /** Updates `residentBytes`, and returns the increase. */
  measureGrowth(): number {
    const before = this.residentBytes;
    this.residentBytes = Math.max(before, OBJECT_BYTES + USED_STACK_BYTES + stateBytes(this.memory));
    return this.residentBytes - before;
  }

  restore(image: MemoryImage, changes: MemoryChanges | undefined): void {
    if (this.#hasCrashed) this.#instance.erase();
    this.#asyncWork.forget();
    image.restore(this.memory, changes);
    this.isIntact = true;
  }

  /** Gives `Math.random` a new sequence, and returns the seed. */
  seedRandom(): bigint {
    // The generator would never leave the state 0.
    const seed = randomBytes(8).readBigUInt64LE() || 1n;
    this.#instance.setRandomState(this.#contextAddress, seed);
    return seed;
  }

  #shouldStop(): boolean {
    return this.#wasStopped ||= this.#host!.shouldStop();
  }

  /** QuickJS checks the time limit only every few thousand calls, and as many host calls can take seconds. */
  #checkTime(): void {
    if (this.#shouldStop()) throw new Error("interrupted");
  }

  #installLocaleMethods(context: QuickJSContext): void {
    using install = this.#take(context.evalCode(INSTALL_LOCALE_METHODS, "walraft"));
    using run = context.newFunction("intl", (settings, values) => {
      this.#checkTime();
      return context.newString(runLocaleMethod(context.getString(settings), context.getString(values)));
    });
    this.#take(context.callFunction(install, context.undefined, run)).dispose();
  }

  /** See `ScriptRuntime.load`. The sandbox must be blank. */
  load(code: string, host: ScriptHost): LoadedCode {
    const context = this.#context;
    const instance = this.#instance;
    const seed = this.seedRandom();
    this.#hasAsked = instance.hasReadClock = false;
    return this.#withHost(host, () => {
      this.#take(context.evalCode(code, SCRIPT_FILE_NAME)).dispose();
      // A module cannot write while it loads, so rejected and pending promises can safely be ignored.
      this.#runJobs();
      const entry = context.getProp(context.global, "walraft");
      this.#asyncWork.reset();
      if (context.typeof(entry) !== "function") {
        throw new ScriptError("The code defines no function walraft; build the module with walraft deploy");
      }
      const usedRandom = this.#hasAsked || instance.randomState(this.#contextAddress) !== seed;
      return { entry: entry.value, isRepeatable: !usedRandom && !instance.hasReadClock };
    });
  }

  /** See `Script.run`. */
  run(entry: number, texts: readonly string[], host: ScriptHost): string {
    return this.#withHost(host, () => {
      try {
        const text = this.#call(new StaticLifetime(entry) as QuickJSHandle, texts);
        // On timeout, a host function throws an error to stop the script. The module may have caught that
        // error, so check the flag too.
        if (this.#wasStopped) throw new ScriptStopped("The script was stopped", "");
        const failure = text.startsWith("=") ? this.#finishAsyncWork() : undefined;
        this.#endCall();
        return failure === undefined ? text : `!${JSON.stringify(failure)}`;
      } catch (error) {
        if (isScriptFailure(error)) this.#endCall();
        throw error;
      }
    });
  }

  #withHost<T>(host: ScriptHost, work: () => T): T {
    this.#host = host;
    this.#wasStopped = false;
    try {
      return work();
    } catch (error) {
      // After an unexpected error, the state of the memory is unknown.
      if (!isScriptFailure(error)) this.#crash();
      throw error;
    } finally {
      // A host function that runs out of memory while it reports an error also throws through WebAssembly.
      if (!this.#instance.isStackEmpty) this.#crash();
      this.#host = undefined;
    }
  }

  #crash(): void {
    this.#hasCrashed = true;
    this.isIntact = false;
  }

  #call(entry: QuickJSHandle, texts: readonly string[]): string {
    const context = this.#context;
    const given = texts.map((text) => context.newString(text));
    const result = context.callFunction(entry, context.undefined, ...given);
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
    const { rejection, isPending } = this.#asyncWork;
    if (rejection !== undefined) return describeRejection(rejection.reason);
    return isPending ? { message: PENDING_WORK } : undefined;
  }

  #runJobs(): void {
    const { runtime } = this.#context;
    while (runtime.hasPendingJob() && !this.#shouldStop()) {
      const { error } = runtime.executePendingJobs(JOBS_PER_CHECK);
      if (error !== undefined) throw this.#toError(error);
    }
    if (this.#wasStopped) throw new ScriptStopped("The script was stopped", "");
  }

  /**
   * Aborts the script if a stop was requested. A normal interrupt is not enough: an async function turns the
   * interrupt into a rejected promise, and its caller keeps running. This method throws through WebAssembly
   * instead. That always stops the script, but leaves its memory unusable.
   */
  #abortIfStopped(): void {
    if (!this.#wasStopped) return;
    this.#crash();
    throw new ScriptStopped("The script was stopped", "");
  }

  /**
   * Cleans up after a call. Unfinished asynchronous work must not resume during a later call, and closing the
   * script is the only way to discard that work.
   */
  #endCall(): void {
    this.isIntact &&= !this.#asyncWork.isPending;
    if (this.isIntact) this.#asyncWork.reset();
  }

  #take(result: ReturnType<QuickJSContext["callFunction"]>): QuickJSHandle {
    if (result.error === undefined) return result.value;
    throw this.#toError(result.error);
  }

  #toError(handle: QuickJSHandle): Error {
    const thrown = handle.consume((error) => this.#context.dump(error));
    const { name = "Error", message = String(thrown), stack = "" } = thrown ?? {};
    if (this.#wasStopped) return new ScriptStopped("The script was stopped", String(stack));
    return new ScriptError(`${name}: ${message}`, String(stack));
  }
}

function isScriptFailure(error: unknown): boolean {
  return error instanceof ScriptError || error instanceof ScriptStopped;
}

/** The interface between walraft and the engine that runs user JavaScript. */

/** The file name of a module's code in stack traces. */
export const SCRIPT_FILE_NAME = "module.js";

export interface ScriptEngine {
  /** Receives each call's printed output, for the server log. */
  readonly onPrinted?: ((procedure: string, printed: string) => void) | undefined;
  /** Receives the error message of each failed call, for the server log. */
  readonly onFailed?: ((procedure: string, error: string) => void) | undefined;
  /** Whether `--memory` has lowered the size limit of each memory. */
  readonly isLowered?: boolean | undefined;
  /** Undefined before the first `open`. */
  readonly runtime: ScriptRuntime | undefined;
  /** Loads the engine if necessary, makes it ready and performs its upkeep. No script may be running. */
  open(): Promise<ScriptRuntime>;
}

/** Runs the scripts of all sessions. A script can access nothing except its own memory and its `ScriptHost`. */
export interface ScriptRuntime {
  /** Whether scripts can start. Unlike `isReady`, this stays true until the end of a request. */
  readonly isOpen: boolean;
  /** False if a memory has failed or grown too large. Call `ScriptEngine.open` before the next request. */
  readonly isReady: boolean;
  /** Whether `ScriptEngine.open` may add or release a memory. */
  readonly needsUpkeep: boolean;
  /** The memory that is kept between calls. */
  readonly keptBytes: number;
  /**
   * Evaluates a module's code, which must define the function `walraft`.
   *
   * @param codeId identifies exactly this code, so that `start` can reuse the result
   * @throws ScriptError, ScriptStopped
   */
  load(code: string, host: ScriptHost, codeId?: string): Script;
  /** Returns a new script from a copy of an earlier `load`, or undefined if the code must be loaded. */
  start(codeId: string, host: ScriptHost): Script | undefined;
  /** Closes all scripts and releases their memory. No script may be running. */
  clear(): void;
}

export interface Script {
  /**
   * Whether the script was evicted, crashed or left unfinished asynchronous work. A closed script must be
   * replaced before the next call.
   */
  isClosed(): boolean;
  /**
   * Calls `walraft(name, input, caller)`, runs the queued promise jobs, and returns the call's output. If a
   * promise rejection is unhandled or asynchronous work cannot finish, the output is `!` followed by the error.
   * @param caller see `callerText`
   * @throws ScriptError, ScriptStopped
   */
  run(name: string, input: string, caller?: string): string;
  close(): void;
}

/** The host functions exposed to scripts as `walraftAsk` and `walraftPrint`. No method may throw. */
export interface ScriptHost {
  /** Runs a statement. Both `values` and the result are JSON. */
  ask(sql: string, values: string): string;
  print(line: string): void;
  /** Polled while a script runs. */
  shouldStop(): boolean;
}

/** The script threw an uncaught exception or ran out of memory. */
export class ScriptError extends Error {
  override name = "ScriptError";

  /** @param scriptStack the script's stack trace, if it threw */
  constructor(message: string, readonly scriptStack?: string) {
    super(message);
  }
}

/** The script was interrupted because `ScriptHost.shouldStop` returned true. */
export class ScriptStopped extends Error {
  override name = "ScriptStopped";

  /** @param scriptStack the script's stack trace when it was interrupted */
  constructor(message: string, readonly scriptStack: string) {
    super(message);
  }
}

/** The limits for the procedure runtimes of one executor. */
export interface ScriptLimits {
  /** The limit for one script. */
  readonly memoryBytesMax?: number;
  /** The limit for `ScriptRuntime.keptBytes`. */
  readonly keptBytesMax?: number;
}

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
  /**
   * Opens a WebAssembly memory for one database's scripts. The scripts can access nothing outside that memory
   * except their `ScriptHost`.
   */
  open(): Promise<ScriptMemory>;
}

export interface ScriptMemory {
  /**
   * Whether the memory has failed, grown too large or been evicted. If so, open a new one before the next
   * request.
   */
  readonly isSpent: boolean;
  /**
   * Evaluates a module's code, which must define the function `walraft`.
   *
   * @throws ScriptError, ScriptStopped
   */
  load(code: string, host: ScriptHost): Script;
  /** Releases the memory and all its scripts. */
  close(): void;
}

export interface Script {
  /**
   * Whether the script has closed itself. This happens when a failed call leaves unfinished asynchronous
   * work. A closed script must be loaded again before the next call.
   */
  readonly isClosed: boolean;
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
  readonly memoryBytesMax: number;
  readonly memoryCountMax: number;
}

/** The narrow seam between walraft and whatever runs the JavaScript of users. */

/** What scripts call the text that they were loaded from, in the lines of an error. */
export const SCRIPT_FILE_NAME = "module.js";

export interface ScriptEngine {
  /** Hears what each call has printed, for the log of the node. */
  readonly onPrinted?: ((procedure: string, printed: string) => void) | undefined;
  /** A memory for the scripts of one database. Nothing in it reaches anything but its `ScriptHost`. */
  open(): Promise<ScriptMemory>;
}

export interface ScriptMemory {
  /** The engine has failed, or has taken much, or others needed the room: open another one before the next request. */
  readonly isSpent: boolean;
  /**
   * Runs the text of a module, which has to define the function `walraft`.
   *
   * @throws ScriptError, ScriptStopped
   */
  load(code: string, host: ScriptHost): Script;
  /** Gives it back, with all its scripts. */
  close(): void;
}

export interface Script {
  /** A script closes itself when a failed call leaves asynchronous work behind. Load it again for the next call. */
  readonly isClosed: boolean;
  /**
   * Calls `walraft(name, input)`, runs the promise jobs that it queued, and returns its text. If a rejection is unhandled or work
   * cannot finish, returns `!` and that error instead.
   *
   * @throws ScriptError, ScriptStopped
   */
  run(name: string, input: string): string;
  close(): void;
}

/** What a script finds as the functions `walraftAsk` and `walraftPrint`. None of these may throw. */
export interface ScriptHost {
  /** Runs a statement with its values, a list as JSON; answers in JSON. */
  ask(sql: string, values: string): string;
  print(line: string): void;
  /** Asked again and again while a script runs. */
  shouldStop(): boolean;
}

/** The script has thrown where it must not, or its memory is full. */
export class ScriptError extends Error {
  override name = "ScriptError";

  /** @param scriptStack where the script was, if it has thrown */
  constructor(message: string, readonly scriptStack?: string) {
    super(message);
  }
}

/** `ScriptHost.shouldStop` has said so. */
export class ScriptStopped extends Error {
  override name = "ScriptStopped";

  /** @param scriptStack where the script was */
  constructor(message: string, readonly scriptStack: string) {
    super(message);
  }
}

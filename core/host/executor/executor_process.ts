import { setPriority } from "node:os";
import { setImmediate } from "node:timers";
import { fileURLToPath } from "node:url";
import { messageOf } from "../../base/thrown.ts";
import type { EngineName } from "../../sql/engine.ts";
import type { ExecutorBudget } from "../../executor/executor_memory.ts";
import type { MessageFromExecutor, MessageToExecutor } from "../../executor/messages.ts";
import type { SessionLimits } from "../../sql/session_limits.ts";
import type { Executor, StartExecutor } from "../../executor/pool/slots.ts";
import type { ExecutorFile } from "./executor_file.ts";
import type { LogLevel } from "../../base/monitoring/log_events.ts";
import type { LogFormat } from "../console_events.ts";
import { allow, childCommand } from "../child_command.ts";
import { OTHER_VERSION_EXIT_CODE, OWN_VERSION } from "../child_version.ts";
import { IS_COMPILED } from "../compiled.ts";
import { bufferCollector } from "../process_memory.ts";
import { ProcessPipe } from "../process_pipe.ts";
import { DenoDisk } from "../deno_disk.ts";
import { type ChildProcess, spawnChild } from "../spawn_child.ts";
import { endHung } from "./end_hung.ts";
import { executorProgram, programFilesCheck } from "./program_files.ts";
import { makeTemporaryDirectory, spillPath } from "./temporary_disk.ts";

/** An executor's startup settings, passed as a JSON argument to the `executor` command. */
export interface ExecutorSettings {
  readonly dataDirectory: string;
  /** See `DenoDisk.blockBytes`. An executor has no permission to measure it. */
  readonly blockBytes?: number | undefined;
  /** Index of this executor's record in the `executors` file. */
  readonly record: number;
  readonly nodeProcessId: number;
  readonly nodeVersion: string;
  /** Whether the executor writes files. Only a compiled binary needs this setting. */
  readonly mayWrite: boolean;
  /** The SQLite build to use for all databases except UTF-16 ones. */
  readonly engine: EngineName;
  readonly engineFiles: Readonly<Record<EngineName, string>>;
  /** Path of the JavaScript engine that runs procedures. */
  readonly scriptFile: string;
  readonly limits: Partial<SessionLimits>;
  /** See `ExecutorCoreOptions`. */
  readonly sessionBytesMax?: number | undefined;
  /** Set if the node has a memory budget. */
  readonly budget?: ExecutorBudget | undefined;
  /** The node's log settings. Executors use the same settings and share its standard error. */
  readonly log: readonly [LogLevel, LogFormat];
}

export interface ExecutorOptions
  extends Omit<ExecutorSettings, "record" | "nodeProcessId" | "nodeVersion" | "engine" | "mayWrite"> {
  /**
   * Returns the SQLite build to use. It is called each time an executor starts, because the node does not
   * know the build until it joins a cluster.
   */
  readonly engine: () => EngineName;
  /** URL of main.ts or the bundle. See `executorProgram`. */
  readonly program: string;
  /** It needs two records for each executor, because an executor can outlive the start of its replacement by seconds. */
  readonly file: ExecutorFile;
  /** Called if the program's files are gone or replaced, so that no executor can start until the node restarts. */
  readonly onFatal: (error: Error) => void;
}

/**
 * Starts executors as processes that can read the data directory and the engine files. With `mayWrite`, a
 * process can also write to the data directory. Otherwise, it can write only its temporary files.
 */
export function executorProcesses({ program, file, onFatal, ...settings }: ExecutorOptions): StartExecutor {
  // A compiled binary can only start itself. If it is another program that embeds walraft, it would start that
  // program again instead of an executor.
  if (IS_COMPILED && program !== Deno.mainModule) {
    throw new Error(
      "Cannot run SQL: walraft/embedded does not work in a binary built with `deno compile`; start the program with `deno run -A`",
    );
  }
  // On a terminal, Deno prompts for the permission.
  if (Deno.permissions.requestSync({ name: "run", command: Deno.execPath() }).state !== "granted") {
    throw new Error(
      "Cannot run SQL without permission to start executor processes; start the program with `deno run --allow-run`",
    );
  }
  const dataDirectory = Deno.realPathSync(settings.dataDirectory);
  const collect = settings.budget && bufferCollector("results");
  const disk = new DenoDisk(dataDirectory);
  const assets = [settings.scriptFile, ...Object.values(settings.engineFiles)];
  const entry = executorProgram(program);
  const requireProgramFiles = programFilesCheck([fileURLToPath(entry), ...assets], onFatal);
  const onExit = (code: number | null): void => {
    if (code !== OTHER_VERSION_EXIT_CODE) return;
    const reason = `${fileURLToPath(entry)} was replaced by another version`;
    onFatal(new Error(`Cannot start executors: ${reason}; start the node again`));
  };
  return (options): Executor => {
    const fail = (reason: string): void => options.onDied(`did not start: ${reason}`, false);
    let record: number | undefined;
    try {
      requireProgramFiles();
      record = file.take();
      if (record === undefined) throw new Error(`${file.recordCount} executors are running or still exiting`);
      const permissions = [allow("read", dataDirectory, ...assets)];
      const writable = options.mayWrite ? dataDirectory : `${dataDirectory}/${spillPath(record)}`;
      permissions.push(allow("write", writable), "--allow-sys=statfs");
      makeTemporaryDirectory(disk);
      const engine = settings.engine();
      const given: ExecutorSettings = {
        ...settings,
        engine,
        dataDirectory,
        blockBytes: disk.blockBytes,
        record,
        nodeProcessId: Deno.pid,
        nodeVersion: OWN_VERSION,
        mayWrite: options.mayWrite,
      };
      const command = [
        ...childCommand(entry, permissions, given.budget?.heapBytesMax),
        "executor",
        JSON.stringify(given),
      ];
      const child = spawnChild(command, given.budget && RETURNS_MEMORY);
      child.on("error", (error) => fail(error.message));
      child.on("close", onExit);
      if (collect !== undefined) child.stdout?.on("data", collect);
      if (child.pid !== undefined) return connect(child, file, record, options);
    } catch (error) {
      setImmediate(fail, messageOf(error));
    }
    if (record !== undefined) file.ended(record);
    return NOT_STARTED;
  };
}

/**
 * A no-op executor, returned when a process could not be created. The caller learns of the failure later,
 * through `onDied`.
 */
const NOT_STARTED: Executor = {
  post: () => {},
  stopJob: () => {},
  lowerPriority: () => {},
  terminate: () => {},
};

function connect(
  child: ChildProcess,
  file: ExecutorFile,
  record: number,
  { onMessage, onDied }: Parameters<StartExecutor>[0],
): Executor {
  file.started(record, child.pid!);
  const pipe = new ProcessPipe(child.stdout, child.stdin);
  // Ignore the end of the pipe. The `close` handler below reports the exit and its reason.
  pipe.listen((message) => onMessage(message as MessageFromExecutor), () => {});
  let wasComputing: Promise<boolean> | undefined;
  // `close` fires only after all of the process's output has been read.
  child.on("close", async (code, signal) => {
    file.ended(record);
    if (code === OTHER_VERSION_EXIT_CODE) {
      return onDied("is another version of walraft; start the node again", false);
    }
    const isCulprit = await wasComputing ?? (signal === null ? code !== 0 : FAULTS.has(signal));
    onDied(`ended with ${signal ?? `code ${code}`}`, isCulprit);
  });
  return {
    post: (message: MessageToExecutor) => pipe.send(message),
    stopJob: (jobId) => file.setWord(record, jobId),
    pause: (until) => {
      child.stdout.pause();
      void until.then(() => child.stdout.resume());
    },
    lowerPriority: () => lowerPriority(child.pid),
    terminate: (isHung) => {
      if (!isHung) return void child.kill("SIGKILL");
      wasComputing = endHung(child.pid!).finally(() => child.kill("SIGKILL"));
    },
  };
}

/** Signals that indicate a crash. Other signals have an external cause, such as an operator or the OOM killer. */
const FAULTS: ReadonlySet<string> = new Set(["SIGABRT", "SIGBUS", "SIGFPE", "SIGILL", "SIGSEGV", "SIGTRAP"]);

/**
 * Makes glibc return large freed blocks to the operating system immediately. By default, it keeps much of the
 * peak size of the temporary files.
 */
const RETURNS_MEMORY = { MALLOC_MMAP_THRESHOLD_: "65536", MALLOC_ARENA_MAX: "1" };

/** The nice value for low-priority work. The maximum, 19, would starve the process on a busy machine. */
const LOW_PRIORITY = 10;

function lowerPriority(processId: number | undefined): void {
  try {
    if (processId !== undefined) setPriority(processId, LOW_PRIORITY);
  } catch {
    // The process has exited, or the system does not support priorities. Neither is a problem.
  }
}

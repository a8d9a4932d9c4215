import { type ChildProcessByStdio, execFile, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { setPriority } from "node:os";
import { dirname } from "node:path";
import type { Readable, Writable } from "node:stream";
import { setImmediate } from "node:timers";
import { fileURLToPath } from "node:url";
import type { EngineName } from "../../sql/engine.ts";
import type { MessageFromExecutor, MessageToExecutor } from "../../executor/messages.ts";
import type { SessionLimits } from "../../sql/session_limits.ts";
import type { Executor, StartExecutor } from "../../executor/slots.ts";
import { ExecutorFile } from "./executor_file.ts";
import type { LogFormat, LogLevel } from "../console_events.ts";
import { ProcessPipe } from "../process_pipe.ts";

/** What an executor is told at its start, as JSON behind the command `executor`. */
export interface ExecutorSettings {
  readonly dataDirectory: string;
  /** Of the file through which it is told to stop. */
  readonly record: number;
  readonly nodeProcessId: number;
  /** For databases that are not in UTF-16. */
  readonly engine: EngineName;
  readonly engineFiles: Readonly<Record<EngineName, string>>;
  /** Of what runs procedures. */
  readonly scriptFile: string;
  readonly limits: Partial<SessionLimits>;
  /** How the node logs: an executor does the same, on the same standard error. */
  readonly log: readonly [LogLevel, LogFormat];
}

export interface ExecutorOptions extends Omit<ExecutorSettings, "record" | "nodeProcessId" | "engine"> {
  /** Asked when an executor starts: a node that joins a cluster learns it there. */
  readonly engine: () => EngineName;
  /** URL of main.ts, or of the bundle: the program is its own executor, so one file is enough for everything. */
  readonly program: string;
  /** The most executors that the pool has at one time. */
  readonly countMax: number;
}

/** Starts executors as processes that may read the data folder and SQLite's files. Only one with `mayWrite` may write, and only there. */
export function executorProcesses({ program, countMax, ...settings }: ExecutorOptions): StartExecutor {
  // It would start itself instead, with all its permissions.
  if (Deno.build.standalone) {
    throw new Error(
      "Cannot run SQL in a program made by `deno compile`; `deno task build` makes one file that can",
    );
  }
  // Where there is a terminal, Deno asks there.
  if (Deno.permissions.requestSync({ name: "run", command: Deno.execPath() }).state !== "granted") {
    throw new Error(
      "Cannot run SQL without processes of its own: start the program with `deno run --allow-run`",
    );
  }
  const dataDirectory = Deno.realPathSync(settings.dataDirectory);
  // An executor keeps its record until it has exited, which can be seconds after its replacement started.
  const file = new ExecutorFile(dataDirectory, 2 * countMax);
  return (options): Executor => {
    const fail = (reason: string): void => options.onDied(`did not start: ${reason}`, false);
    let record: number | undefined;
    try {
      record = file.take();
      if (record === undefined) throw new Error(`${file.recordCount} executors are running or still exiting`);
      const permissions = [
        allow("read", dataDirectory, settings.scriptFile, ...Object.values(settings.engineFiles)),
      ];
      if (options.mayWrite) permissions.push(allow("write", dataDirectory));
      const engine = settings.engine();
      const given: ExecutorSettings = { ...settings, engine, dataDirectory, record, nodeProcessId: Deno.pid };
      const command = [...selfArguments(program, permissions), "executor", JSON.stringify(given)];
      const [starter = "", ...words] = [...FIRST_TO_END, Deno.execPath(), ...command];
      const child = spawn(starter, words, { stdio: ["pipe", "pipe", "inherit"] });
      child.on("error", (error) => fail(error.message));
      if (child.pid !== undefined) return connect(child, file, record, options);
    } catch (error) {
      setImmediate(fail, error instanceof Error ? error.message : String(error));
    }
    if (record !== undefined) file.ended(record);
    return NOT_STARTED;
  };
}

/** Stands in for a process that could not be created, until `onDied` is called. */
const NOT_STARTED: Executor = { post: () => {}, stopJob: () => {}, giveWay: () => {}, terminate: () => {} };

function connect(
  child: ChildProcessByStdio<Writable, Readable, null>,
  file: ExecutorFile,
  record: number,
  { onMessage, onDied }: Parameters<StartExecutor>[0],
): Executor {
  file.started(record, child.pid!);
  const pipe = new ProcessPipe(child.stdout, child.stdin);
  // That it ended is told below, with the reason.
  pipe.listen((message) => onMessage(message as MessageFromExecutor), () => {});
  let wasComputing: Promise<boolean> | undefined;
  // Everything it said has arrived then.
  child.on("close", async (code, signal) => {
    file.ended(record);
    const isCulprit = await wasComputing ?? (signal === null ? code !== 0 : FAULTS.has(signal));
    onDied(`ended with ${signal ?? `code ${code}`}`, isCulprit);
  });
  return {
    post: (message: MessageToExecutor) => pipe.send(message),
    stopJob: (jobId) => file.stopJob(record, jobId),
    giveWay: () => giveWay(child.pid),
    terminate: (isHung) => {
      if (!isHung) return void child.kill("SIGKILL");
      wasComputing = new Promise((resolve) =>
        void execFile("/bin/sh", ["-c", END_HUNG, String(child.pid)], (error) => {
          child.kill("SIGKILL");
          resolve(error === null);
        })
      );
    },
  };
}

/** What the system ends a process with that has failed. Others come from outside: from people, or when the machine has no memory left. */
const FAULTS: ReadonlySet<string> = new Set(["SIGABRT", "SIGBUS", "SIGFPE", "SIGILL", "SIGSEGV", "SIGTRAP"]);

/**
 * Ends process `$0`, with code 0 if that has computed for 0.2 s since: SQL that can be stopped needs less to find out that its time is
 * up, however busy the machine is. Within 5 s, one that was stopped or waits for a disk has not. A shell does it, because Deno lets
 * nobody read below /proc who has not all permissions. Without /proc, nothing is known.
 */
const END_HUNG = `first=
for look in $(seq 50); do
  read -r line <"/proc/$0/stat" || exit 1
  set -- \${line##*) }
  ticks=$((\${12} + \${13}))
  if [ $((ticks - \${first:=$ticks})) -ge 20 ]; then kill -9 "$0"; exit 0; fi
  sleep 0.1
done
kill -9 "$0"; exit 1`;

/**
 * When memory runs out, Linux is to end an executor and not the node. A process may always say so of itself, but Deno lets nobody
 * write below /proc who has not all permissions.
 */
const FIRST_TO_END: readonly string[] = Deno.build.os === "linux"
  ? ["/bin/sh", "-c", '{ echo 500 >/proc/self/oom_score_adj; } 2>/dev/null; exec "$0" "$@"']
  : [];

/** Of 19, which gets nearly nothing while others want the processor. */
const LOW_PRIORITY = 10;

function giveWay(processId: number | undefined): void {
  try {
    if (processId !== undefined) setPriority(processId, LOW_PRIORITY);
  } catch {
    // It has ended, or the system has no priorities: then it takes its share.
  }
}

/** Where a path has a comma, which Deno takes for its end, all paths are allowed. */
function allow(what: "read" | "write", ...paths: string[]): string {
  return paths.some((path) => path.includes(",")) ? `--allow-${what}` : `--allow-${what}=${paths.join(",")}`;
}

/** How Deno starts this program with some permissions. */
function selfArguments(program: string, permissions: readonly string[]): string[] {
  const path = fileURLToPath(program);
  const flags = ["--v8-flags=--max-semi-space-size=2", "--no-prompt", "--cached-only"];
  // A bundle needs nothing else.
  if (path.endsWith(".js")) flags.push("--no-config", "--no-lock", "--no-npm", "--no-remote");
  // Else Deno looks for newer packages than those that the node has loaded.
  else flags.push(hasLockFile(dirname(path)) ? "--frozen" : "--no-lock");
  return ["run", ...flags, ...permissions, path];
}

/** Where Deno looks: beside the nearest configuration. */
function hasLockFile(directory: string): boolean {
  if (["deno.json", "deno.jsonc"].some((name) => existsSync(`${directory}/${name}`))) {
    return existsSync(`${directory}/deno.lock`);
  }
  return directory !== dirname(directory) && hasLockFile(dirname(directory));
}

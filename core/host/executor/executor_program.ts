/**
 * The entry point of an executor process. It creates the executor's components and then runs a loop: one
 * blocking read, the requested work, and one write. Bypassing the event loop in this way takes a third as
 * long as asynchronous I/O. The process exits at the end of its input.
 */
import process from "node:process";
import type { MessageFromExecutor, MessageToExecutor } from "../../executor/messages.ts";
import { LIMITS } from "../../base/limits.ts";
import type { ScriptEngine } from "../../sql/procedures/script_engine.ts";
import { scriptsOf } from "../../sql/procedures/script_file.ts";
import { enginesOf } from "../../sql/wasm/load_engine.ts";
import { ExecutorCore, type ExecutorCoreOptions } from "../../executor/process/executor_core.ts";
import { MemoryKeeper } from "../../executor/executor_memory.ts";
import type { CpuCounters } from "../../executor/process/statement_cpu.ts";
import { parseChildSettings } from "../child_version.ts";
import { IS_COMPILED, revokePermissions } from "../compiled.ts";
import { ConsoleEvents } from "../console_events.ts";
import { DenoDisk } from "../deno_disk.ts";
import { processMemory } from "../process_memory.ts";
import { SystemClock } from "../system_clock.ts";
import { SystemRandom } from "../system_random.ts";
import { StopWord } from "./executor_file.ts";
import type { ExecutorSettings } from "./executor_process.ts";
import { heapGuard } from "./heap_guard.ts";
import { PipeDecoder } from "../../codec/pipe/pipe_decoder.ts";
import { PipeEncoder } from "../../codec/pipe/pipe_encoder.ts";
import { openedAhead, spillPath, temporaryDisk } from "./temporary_disk.ts";

const READ_BYTES = 256 * 1024;

/**
 * @param settings the JSON that `executor_process.ts` passes on the command line
 * @param protocols the result formats and SQL functions that client protocols add
 */
export async function runExecutor(
  settings: string,
  { sleptMs, ...protocols }:
    & Pick<ExecutorCoreOptions, "formats" | "functions">
    & Pick<CpuCounters, "sleptMs">,
): Promise<void> {
  // Ignore these signals. They are meant for the node, and the node waits for running work to finish before
  // it stops.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) Deno.addSignalListener(signal, () => {});
  const given = parseChildSettings<ExecutorSettings>(settings);
  // This fails if the data directory was removed after the node died. `DenoDisk` would recreate it.
  const stopWord = new StopWord(given.dataDirectory, given.record, given.nodeProcessId);
  const disk = new DenoDisk(given.dataDirectory, given.blockBytes);
  let spills = temporaryDisk(disk, spillPath(given.record));
  // A compiled binary, or a path with a comma, gives permission to write anywhere.
  if (!given.mayWrite && Deno.permissions.querySync({ name: "write" }).state === "granted") {
    spills = openedAhead(spills);
    Deno.permissions.revokeSync({ name: "write" });
  }
  if (IS_COMPILED) revokePermissions("write");
  const engineFor = enginesOf(given.engine, given.engineFiles);
  // Load SQLite now. If the first job had to load it, the job would look slow and the node would assign
  // another executor.
  void engineFor(false);
  const scripts = scriptsFor(given);
  const { budget } = given;
  const clock = new SystemClock();
  const checkHeap = IS_COMPILED ? heapCheckFor(given) : undefined;
  const core = new ExecutorCore({
    engineFor,
    disk,
    temporaryDisk: spills,
    clock,
    random: new SystemRandom(),
    cpu: cpuCounters(sleptMs),
    jobToStop(nowMs) {
      checkHeap?.(nowMs);
      return stopWord.look(nowMs);
    },
    limits: given.limits,
    sessionBytesMax: given.sessionBytesMax,
    keeper: budget && new MemoryKeeper(processMemory(), budget.keptBytesMax, budget.statementBytes),
    scripts,
    ...protocols,
    post,
  });
  post({ kind: "ready" });
  const messages: MessageToExecutor[] = [];
  const decoder = new PipeDecoder<MessageToExecutor>((message) => messages.push(message));
  const buffer = new Uint8Array(READ_BYTES);
  for (;;) {
    const count = Deno.stdin.readSync(buffer);
    if (count === null) return;
    decoder.push(buffer.subarray(0, count));
    for (const message of messages.splice(0)) {
      // Discard buffered messages if the node has exited.
      if (stopWord.isLeft) return;
      await core.handle(message);
      if (scripts.runtime?.needsUpkeep) await scripts.open();
      core.trimMemory();
      checkHeap?.(clock.nowMs());
    }
  }
}

function heapCheckFor({ budget, log }: ExecutorSettings): ((nowMs: number) => void) | undefined {
  return budget && heapGuard(budget.heapBytesMax, {
    usedBytes: () => Deno.memoryUsage().heapUsed,
    collectGarbage: processMemory().collectGarbage,
    onExceeded(bytes) {
      new ConsoleEvents(...log).event("executor_heap_exceeded", { bytes, limit: budget.heapBytesMax });
      Deno.exit(1);
    },
  });
}

function scriptsFor({ scriptFile, log, budget, sessionBytesMax = Infinity }: ExecutorSettings): ScriptEngine {
  const events = new ConsoleEvents(...log);
  return scriptsOf(
    scriptFile,
    {
      onPrinted: (procedure, printed) => events.event("procedure_printed", { procedure, printed }),
      // The full message may contain values. `ProcedureFailures` logs a summary at the default level.
      onFailed: (procedure, error) => events.event("procedure_failed", { procedure, error }, "debug"),
    },
    { ...budget?.scripts, keptBytesMax: Math.min(sessionBytesMax / 2, LIMITS.procedureKeptBytesMax) },
  );
}

function cpuCounters(sleptMs: CpuCounters["sleptMs"]): CpuCounters {
  const totalMs = ({ user, system }: { user: number; system: number }): number => (user + system) / 1_000;
  const threadMs = (): number => totalMs(process.threadCpuUsage());
  // Detect whether the system reports CPU time per thread. Startup has already used some CPU time, so a
  // reading of zero means that the counter is unsupported.
  const hasThreadTime = "threadCpuUsage" in process && threadMs() > 0;
  return {
    processMs: () => totalMs(process.cpuUsage()),
    threadMs: hasThreadTime ? threadMs : undefined,
    sleptMs,
  };
}

/** The encoder for standard output. */
const encoder = new PipeEncoder();

function post(message: MessageFromExecutor): void {
  try {
    for (const chunk of encoder.encode(message)) {
      for (let at = 0; at < chunk.length;) at += Deno.stdout.writeSync(chunk.subarray(at));
    }
  } catch (error) {
    // The node has exited, so the message has no recipient.
    if (error instanceof Deno.errors.BrokenPipe) Deno.exit();
    throw error;
  }
}

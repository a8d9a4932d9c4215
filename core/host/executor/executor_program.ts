/**
 * A process that runs SQL, and its composition root. It waits without an event loop: one blocking read, the work, one write.
 * That takes a third of the time that the same pipes take otherwise. When its input ends, so does the process.
 */
import process from "node:process";
import type { MessageFromExecutor, MessageToExecutor } from "../../executor/messages.ts";
import { scriptsOf } from "../../sql/procedures/script_file.ts";
import { enginesOf } from "../../sql/wasm/load_engine.ts";
import { ExecutorCore, type ExecutorCoreOptions } from "../../executor/executor_core.ts";
import type { CpuCounters } from "../../executor/statement_cpu.ts";
import { ConsoleEvents } from "../console_events.ts";
import { DenoDisk } from "../deno_disk.ts";
import { SystemClock } from "../system_clock.ts";
import { SystemRandom } from "../system_random.ts";
import { StopWord } from "./executor_file.ts";
import type { ExecutorSettings } from "./executor_process.ts";
import { encodeFrame, FrameReader } from "../../codec/frames.ts";

const READ_BYTES = 256 * 1024;

/**
 * @param settings as `executor_process.ts` writes them
 * @param protocols what they add where SQL runs
 */
export async function runExecutor(
  settings: string,
  { sleptMs, ...protocols }:
    & Pick<ExecutorCoreOptions, "formats" | "functions">
    & Pick<CpuCounters, "sleptMs">,
): Promise<void> {
  // They are meant for the node, which lets what runs come to its end.
  for (const signal of ["SIGINT", "SIGTERM"] as const) Deno.addSignalListener(signal, () => {});
  const given = JSON.parse(settings) as ExecutorSettings;
  const stopWord = new StopWord(given.dataDirectory, given.record, given.nodeProcessId);
  const engineFor = enginesOf(given.engine, given.engineFiles);
  // Before the first job, whose time is measured: one that seems slow is given another executor.
  void engineFor(false);
  const disk = new DenoDisk(given.dataDirectory);
  const events = new ConsoleEvents(...given.log);
  const core = new ExecutorCore({
    engineFor,
    diskOf: () => disk,
    clock: new SystemClock(),
    random: new SystemRandom(),
    cpu: cpuCounters(sleptMs),
    jobToStop: stopWord.look,
    limits: given.limits,
    scripts: scriptsOf(
      given.scriptFile,
      (procedure, printed) => events.event("procedure_printed", { procedure, printed }),
    ),
    ...protocols,
    post,
  });
  post({ kind: "ready" });
  const messages: MessageToExecutor[] = [];
  const reader = new FrameReader<MessageToExecutor>((message) => messages.push(message));
  const buffer = new Uint8Array(READ_BYTES);
  for (;;) {
    const count = Deno.stdin.readSync(buffer);
    if (count === null) return;
    reader.push(buffer.subarray(0, count));
    for (const message of messages.splice(0)) {
      // What is still in the pipe is void when the node is gone.
      if (stopWord.isLeft) return;
      await core.handle(message);
    }
  }
}

function cpuCounters(sleptMs: CpuCounters["sleptMs"]): CpuCounters {
  const totalMs = ({ user, system }: { user: number; system: number }): number => (user + system) / 1_000;
  const threadMs = (): number => totalMs(process.threadCpuUsage());
  // Startup has used CPU time by now, so zero means that the system does not report it per thread.
  const hasThreadTime = "threadCpuUsage" in process && threadMs() > 0;
  return {
    processMs: () => totalMs(process.cpuUsage()),
    threadMs: hasThreadTime ? threadMs : undefined,
    sleptMs,
  };
}

function post(message: MessageFromExecutor): void {
  try {
    for (const chunk of encodeFrame(message)) {
      for (let at = 0; at < chunk.length;) at += Deno.stdout.writeSync(chunk.subarray(at));
    }
  } catch (error) {
    // The node is gone, and with it whoever wanted to know.
    if (error instanceof Deno.errors.BrokenPipe) Deno.exit();
    throw error;
  }
}

/** Makes in-thread executors take simulated time, so that tests can saturate a node. */
import { sleep } from "../../core/base/async/sleep.ts";
import type { Clock } from "../../core/base/ports.ts";
import type { MessageFromExecutor, MessageToExecutor, ReadMessage } from "../../core/executor/messages.ts";
import type { Executor, StartExecutor } from "../../core/executor/pool/slots.ts";
import type { Statement } from "../../core/sql/values.ts";
import { statementsOf, STEP_MS } from "./node_cluster.ts";

const START_MS = 300;
/** Like a real executor, this one reports CPU time and returns the queries behind a slow one. */
const REPORT_MS = 100;
const RETURN_MS = 10;

/** A statement costs what its SQL or a parameter says, as in "50 ms". Each has a core to itself. */
function costOf(statements: readonly Statement[]): number {
  const costs = statements.map(({ sql, parameters }) => /([\d.]+) ms/.exec(`${sql} ${parameters}`)?.[1]);
  return costs.reduce((sum, cost) => sum + Number(cost ?? 0.1), 0);
}

function costOfJob(message: ReadMessage, job: ReadMessage["jobs"][number]): number {
  return job.kind === "pages" || job.kind === "changes"
    ? 3
    : costOf(statementsOf({ ...message, jobs: [job] }));
}

class TimedExecutor implements Executor {
  readonly #inner: Executor;
  readonly #costs = new Map<number, number>();
  #work: Promise<void>;
  #owedMs = 0;
  #jobToStop = 0;
  #isAlive = true;

  constructor(
    start: StartExecutor,
    readonly clock: Clock,
    readonly options: Parameters<StartExecutor>[0],
    readonly onPost: OnPost | undefined,
  ) {
    this.#work = sleep(clock, START_MS);
    this.#inner = start({ ...options, onMessage: (message) => this.#onMessage(message) });
  }

  #onMessage(message: MessageFromExecutor): void {
    const cost = (jobId: number): number => this.#costs.get(jobId) ?? 0;
    if (message.kind === "ready") this.clock.after(START_MS, () => this.#send(message));
    else if (message.kind === "read_results") this.#send({ ...message, cpuMs: message.jobIds.map(cost) });
    else if (message.kind === "write_results") this.#send({ ...message, cpuMs: cost(message.jobId) });
    else this.#send(message);
  }

  #send(message: MessageFromExecutor): void {
    if (this.#isAlive) this.options.onMessage(message);
  }

  post(message: MessageToExecutor): void {
    this.onPost?.(this.options.name, message);
    this.#work = this.#work.then(async () => {
      if (message.kind === "read") return await this.#read(message);
      if ("jobId" in message) await this.#spend(message.jobId, costOf(statementsOf(message)));
      this.#inner.post(message);
    });
  }

  async #read(message: ReadMessage): Promise<void> {
    const slowAt = message.jobs.findIndex((job) => costOfJob(message, job) > RETURN_MS);
    const fast = slowAt < 0 ? message.jobs : message.jobs.slice(0, slowAt);
    for (const job of fast) await this.#spend(job.jobId, costOfJob(message, job));
    this.#inner.post({ ...message, jobs: fast });
    const [slow, ...behind] = message.jobs.slice(fast.length);
    if (slow === undefined) return;
    const jobIds = behind.map(({ jobId }) => jobId);
    if (jobIds.length > 0) this.clock.after(RETURN_MS, () => this.#send({ kind: "reads_returned", jobIds }));
    await this.#spend(slow.jobId, costOfJob(message, slow));
    this.#inner.post({ ...message, updates: [], jobs: [slow] });
  }

  async #spend(jobId: number, costMs: number): Promise<void> {
    let cpuMs = 0;
    while (cpuMs < costMs && this.#isAlive && this.#jobToStop !== jobId) {
      if (cpuMs > 0) this.#send({ kind: "cpu_used", cpuMs });
      const stepMs = Math.min(REPORT_MS, costMs - cpuMs);
      // A timer ends at the next step of the test's clock, which is far more than the shortest costs.
      if ((this.#owedMs += stepMs) >= STEP_MS) await sleep(this.clock, this.#takeOwed());
      cpuMs += stepMs;
    }
    this.#costs.set(jobId, cpuMs);
  }

  #takeOwed(): number {
    const ms = this.#owedMs - this.#owedMs % STEP_MS;
    this.#owedMs -= ms;
    return ms;
  }

  stopJob(jobId: number): void {
    this.#inner.stopJob(this.#jobToStop = jobId);
  }

  lowerPriority(): void {}

  terminate(): void {
    this.#isAlive = false;
    this.#inner.terminate();
  }
}

export type OnPost = (executor: string, message: MessageToExecutor) => void;

export function timedExecutors(start: StartExecutor, clock: Clock, onPost?: OnPost): StartExecutor {
  return (options) => new TimedExecutor(start, clock, options, onPost);
}

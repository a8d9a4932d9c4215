/** The parts of `tenants_bench.ts` that use the installed client in Node.js. Linux only. */
import { BenchCluster } from "../support/bench_cluster.ts";
import { JobProcess } from "../support/job_process.ts";
import { childProcessIds, processMemory, processSeconds } from "../support/process_memory.ts";
import { whole } from "../support/report.ts";
import { installProject } from "./install_project.ts";

const MIB = 1024 * 1024;
/** These make machines with different numbers of cores comparable. */
const NODE_OPTIONS = ["--readers", "2", "--processes", "0", "--log-level", "error", "--exit-with-parent"];
const BUDGET = ["--memory", "640MiB"];
const NEIGHBORS = ["scans", "scans of 1,100 characters", "scans with literals", "slow queries"];

export const WORKLOADS_HEAD = [
  "workload",
  "per second",
  "CPU µs each",
  "peak MiB",
  "processes",
  "longest ms",
];

/** See `JOBS` in `tenants.mjs`. */
interface Job {
  readonly kind: "create" | "repeat" | "overload" | "scan";
  readonly ms: number;
  readonly [option: string]: unknown;
}

interface Outcome {
  readonly count: number;
  readonly longestMs?: number;
}

/** One node with many tenants, and the table rows that were measured on it. */
export class TenantWorkloads {
  readonly rows: string[][] = [];
  readonly #cluster: BenchCluster;
  readonly #application: JobProcess<Job, Outcome>;
  readonly #tenants: number;
  readonly #ms: number;

  constructor(
    cluster: BenchCluster,
    application: JobProcess<Job, Outcome>,
    tenants: number,
    ms: number,
  ) {
    this.#cluster = cluster;
    this.#application = application;
    this.#tenants = tenants;
    this.#ms = ms;
  }

  /** @param ms the duration of each measurement, and of its warm-up */
  static async start(
    stack: AsyncDisposableStack,
    source: string,
    tenants: number,
    ms: number,
  ): Promise<TenantWorkloads> {
    const project = installProject(stack, source, ["tenants.mjs"]);
    const program = `${project}/node_modules/walraft/dist/npm/program/walraft.js`;
    const cluster = stack.use(await BenchCluster.start(1, NODE_OPTIONS, program));
    const application = stack.use(new JobProcess<Job, Outcome>(`${project}/tenants.mjs`, ["node"]));
    const workloads = new TenantWorkloads(cluster, application, tenants, ms);
    await workloads.#ask({ kind: "create", ms: 100 * tenants });
    return workloads;
  }

  async neighbors(): Promise<void> {
    await this.#restart([]);
    for (const neighbor of NEIGHBORS) {
      await this.#measure(`a scan next to 20 ${neighbor}`, { kind: "scan", neighbor, ms: 2 * this.#ms });
    }
  }

  async costs(): Promise<void> {
    for (const options of [BUDGET, []]) {
      await this.#restart(options);
      const suffix = options.length === 0 ? "" : `, ${options.join(" ")}`;
      const all = this.#tenants;
      for (const tenants of [1, 32, all]) await this.#repeat("writes", { tenants }, `${tenants}${suffix}`);
      await this.#repeat("writes", { isZipf: true }, `${all}, Zipf${suffix}`);
      await this.#repeat("reads", {}, `${all}${suffix}`);
      await this.#restart(options);
      await this.#repeat("transactions", { ms: 2 * this.#ms }, `${all}${suffix}`);
    }
  }

  /** Offers three times as many writes as the node finishes with 64 at a time. */
  async overload(): Promise<void> {
    await this.#restart(BUDGET);
    const perSecond = 3 * await this.#repeat("writes", { calls: 64 }, `${this.#tenants}, 64 at a time`);
    for (const hasRetries of [false, true]) {
      const job = { kind: "overload", perSecond, hasRetries, ms: this.#ms } as const;
      const { count } = await this.#ask(job);
      const title = `successes of ${whole(perSecond)} writes per second${hasRetries ? ", with retries" : ""}`;
      this.rows.push([title, whole(count / job.ms * 1_000), "", "", "", ""]);
    }
  }

  async #restart(options: readonly string[]): Promise<void> {
    const node = this.#cluster.nodes[0]!;
    await node.stop();
    node.extra.splice(NODE_OPTIONS.length, Infinity, ...options);
    node.start();
    await this.#cluster.ready();
  }

  #ask(job: Job): Promise<Outcome> {
    const { url } = this.#cluster.nodes[0]!;
    return this.#application.ask({ url, tenants: this.#tenants, ...job }, 2 * job.ms);
  }

  async #repeat(workload: string, options: object, tenants: string): Promise<number> {
    const job = { kind: "repeat", workload, calls: 16, ms: this.#ms, ...options } as const;
    await this.#ask(job);
    return await this.#measure(`${workload}, tenants: ${tenants}`, job);
  }

  /** Adds a row, and returns its rate. */
  async #measure(title: string, job: Job): Promise<number> {
    const { processId } = this.#cluster.nodes[0]!;
    let [peakBytes, processCount] = [0, 0];
    const sample = (): void => {
      peakBytes = Math.max(peakBytes, processMemory(processId).resident);
      processCount = Math.max(processCount, 1 + childProcessIds(processId).length);
    };
    const timer = setInterval(sample, 1_000);
    const before = processSeconds(processId);
    const { count, longestMs } = await this.#ask(job).finally(() => clearInterval(timer));
    const cpuUs = (processSeconds(processId) - before) * 1e6 / count;
    sample();
    const perSecond = count / job.ms * 1_000;
    // The CPU time next to a busy tenant is mostly that tenant's.
    const [cpu, longest] = longestMs === undefined ? [whole(cpuUs), ""] : ["", whole(longestMs)];
    this.rows.push([title, whole(perSecond), cpu, whole(peakBytes / MIB), String(processCount), longest]);
    return perSecond;
  }
}

/** An executor for `SqlPool` tests. The test decides when the executor responds. */
import { encodeCreate, encodePages } from "../../core/pages/entry_body.ts";
import type { CheckpointOrder } from "../../core/pages/checkpoint_plan.ts";
import { Database, type View } from "../../core/pages/database.ts";
import { PageStore } from "../../core/pages/page_store.ts";
import type {
  MessageFromExecutor,
  MessageToExecutor,
  ReadMessage,
  TransactionResults,
  TransactionStep,
  WriteMessage,
  WriteResults,
} from "../../core/executor/messages.ts";
import { packResponses } from "../../core/executor/packed_results.ts";
import { SqlPool } from "../../core/executor/pool/pool.ts";
import type { ExecutorLost, PoolQuery, Running, WriteWork } from "../../core/executor/pool/job.ts";
import { SlowStatements } from "../../core/executor/monitoring/slow_statements.ts";
import { Quarantine } from "../../core/executor/scheduling/quarantine.ts";
import type { MemoryShares } from "../../core/base/resources/memory_budget.ts";
import type { WriteJob } from "../../core/sql/writer/writer_session.ts";
import { SETTINGS_DATABASE } from "../../core/base/settings.ts";
import { ManualClock } from "./manual_clock.ts";

export class ScriptedExecutor {
  readonly messages: MessageToExecutor[] = [];
  isTerminated = false;
  stoppedJobId = 0;
  isEvictable = false;
  isUp = false;
  isFull = false;
  hasReturned = false;
  /** The CPU time reported for each query. */
  cpuMs = 10;

  constructor(
    readonly name: string,
    readonly mayWrite: boolean,
    readonly answer: (message: MessageFromExecutor) => void,
    readonly die: (reason: string, isCulprit?: boolean) => void,
  ) {}

  get reads(): ReadMessage[] {
    return this.messages.filter((message) => message.kind === "read");
  }

  get writes(): WriteMessage[] {
    return this.messages.filter((message) => message.kind === "write");
  }

  /** Responds to the latest write, or to the latest write to one database. */
  finishWrite(ending: Partial<WriteResults> = {}, to?: number): void {
    const { jobId, databaseId } = this.writes.findLast((write) =>
      write.databaseId === (to ?? write.databaseId)
    )!;
    const nothing = {
      responses: packResponses([]),
      replayed: [],
      bodies: [],
      runMs: 0.1,
      cpuMs: 0.1,
      ...ending,
    };
    this.answer({ kind: "write_results", jobId, databaseId, batchNumber: 1, ...nothing });
  }

  /** Responds to the latest transaction step. */
  finishStep(ending: Partial<TransactionResults> = {}): void {
    const { jobId, databaseId } = this.messages.findLast(({ kind }) =>
      kind === "transaction"
    ) as WriteMessage;
    const nothing = { responses: packResponses([]), isOpen: true, bodies: [], died: false, ...ending };
    this.answer({ kind: "transaction_results", jobId, databaseId, batchNumber: 1, ...nothing });
  }

  /** Responds to every job in the latest read message, using the job's SQL as the result. */
  finish(): void {
    const jobs = this.reads.at(-1)?.jobs ?? [];
    this.answer({
      kind: "read_results",
      isFull: this.isFull,
      jobIds: jobs.map(({ jobId }) => jobId),
      cpuMs: jobs.map(() => this.cpuMs),
      responses: packResponses(
        jobs.map(({ sql }) => ({
          ok: true,
          value: { format: "json", count: 1, bytes: new TextEncoder().encode(sql) },
        })),
      ),
    });
  }

  /** Responds to the latest checkpoint or file check. */
  finishLongJob(): void {
    const { jobId } = this.messages.at(-1) as { jobId: number };
    this.answer({ kind: "job_done", jobId, outcome: { ok: true, value: { pageSize: 512, pageCount: 1 } } });
  }
}

/** An empty checkpoint. */
export const COPY: CheckpointOrder = {
  ...{
    databaseId: 1,
    index: 1,
    file: "db/main.db",
    pageSize: 512,
    record: undefined,
    versions: [],
  },
};

export class PoolFixture {
  readonly clock = new ManualClock();
  readonly executors: ScriptedExecutor[] = [];
  readonly store = new PageStore();
  /** The IDs of the databases whose writer sessions were opened, in order. */
  readonly opened: number[] = [];
  /** The work that was lost when an executor crashed. */
  readonly lost: [databaseId: number, isCulprit: boolean][] = [];
  /** The writes that returned results, in order. */
  readonly finished: [databaseId: number, runMs: number][] = [];
  readonly fatal: string[] = [];
  readonly quarantine = new Quarantine({ clock: this.clock, events: { event: () => {} }, report: () => {} });
  readonly pool: SqlPool;
  sizeQuota: number | undefined;
  executorPercent: number | undefined;
  readonly #databases = new Map<number, Database>();
  #index = 0;

  /**
   * Additional executors start when work is queued. They receive no work until they report that they are
   * ready.
   */
  constructor(executorCount = 3, memory?: MemoryShares) {
    this.#append(encodeCreate({ name: "main", staged: false, pageSize: 512, wallMs: 0 }));
    this.store.publish(1);
    this.pool = new SqlPool({
      executorCount,
      memory,
      endOfTurn: (callback) => callback(),
      clock: this.clock,
      events: { event: () => {} },
      slow: new SlowStatements({ clock: this.clock, events: { event: () => {} } }),
      quarantine: this.quarantine,
      hasSeveralDatabases: () =>
        this.store.list().filter(({ name }) => name !== SETTINGS_DATABASE).length > 1,
      sizeQuota: () => this.sizeQuota,
      executorPercent: () => this.executorPercent,
      start: ({ name, mayWrite, onMessage, onDied }) => {
        const die = (reason: string, isCulprit = false): void => onDied(reason, isCulprit);
        const executor = new ScriptedExecutor(name, mayWrite, onMessage, die);
        this.executors.push(executor);
        return {
          post: (message) => executor.messages.push(message),
          lowerPriority: () => {
            executor.isEvictable = true;
          },
          stopJob: (jobId) => {
            executor.stoppedJobId = jobId;
          },
          terminate: () => {
            executor.isTerminated = true;
          },
        };
      },
      segments: () => ({ version: 1, list: [] }),
      onFatal: (message) => this.fatal.push(message),
    });
    this.pool.supervisor.warm();
  }

  /** Returns a fixture with three idle executors. */
  static async withAll(): Promise<PoolFixture> {
    const bench = new PoolFixture();
    const responses = ["first", "second"].map((sql) => bench.read(sql));
    for (const at of [0, 1, 2]) {
      bench.reader(at).answer({ kind: "ready" });
      bench.reader(at).isUp = true;
    }
    for (const at of [0, 2]) bench.reader(at).finish();
    await Promise.all(responses);
    // Skip the warm-up period, during which the pool ignores an executor's timings.
    bench.clock.advance(1_000);
    for (const { messages } of bench.executors) messages.length = 0;
    return bench;
  }

  /** Returns the SQL of an executor's reads, grouped by message. */
  sqlOf(at: number): string[][] {
    return this.reader(at).reads.map(({ jobs }) => jobs.map(({ sql }) => sql));
  }

  #append(body: Uint8Array): void {
    this.#index++;
    this.store.append({ index: this.#index, body, bodyPosition: this.#index * 10_000 });
  }

  /** Publishes a change to page 1. */
  change(): number {
    const frames = [{ pageNumber: 1, bytes: new Uint8Array(512) }];
    const options = { databaseId: 1, pageSize: 512, pageCount: 1, entryBytesMax: 10_000, wallMs: 0 };
    for (const body of encodePages(frames, options)) this.#append(body);
    this.store.publish(this.#index);
    return this.#index;
  }

  /**
   * Returns a database. It need not be in the page store, because the pool never looks up databases there.
   */
  database(id: number): Database {
    const known = this.store.get(id) ?? this.#databases.get(id) ??
      new Database(id, `database-${id}`, 512, true);
    this.#databases.set(id, known);
    return known;
  }

  write(databaseId: number, sql = "w", runMsMax = 1_000): void {
    const statements = [{ sql, parameters: [] }];
    const requests: WriteJob[] = [
      { kind: "execute", statements, format: "json", rowShape: "arrays", runMsMax },
    ];
    const work = { kind: "write", batchNumber: 1, requests, ...this.#opening(databaseId) } as const;
    this.#watch(databaseId, this.pool.write(this.database(databaseId), work));
  }

  step(databaseId: number, step: TransactionStep, mayBeLong = false): Running<TransactionResults> {
    const work = { kind: "transaction", batchNumber: 1, step, ...this.#opening(databaseId) } as const;
    const onLost = (): void => void this.lost.push([databaseId, false]);
    const running = this.pool.transaction(this.database(databaseId), { ...work, onLost, mayBeLong });
    this.#watch(databaseId, running);
    return running;
  }

  #opening(databaseId: number): Pick<WriteWork, "beforeOpen"> {
    return { beforeOpen: () => void this.opened.push(databaseId) };
  }

  #watch(databaseId: number, { results }: Running<WriteResults | TransactionResults>): void {
    Promise.resolve(results).then(
      (value) => value.kind === "write_results" && this.finished.push([databaseId, value.runMs]),
      ({ isCulprit }: ExecutorLost) => this.lost.push([databaseId, isCulprit]),
    );
  }

  /** Returns the newest executor that received a write for the database. */
  writerOf(databaseId: number): ScriptedExecutor | undefined {
    return this.executors.findLast(({ messages }) =>
      messages.some((one) =>
        (one.kind === "write" || one.kind === "transaction") && one.databaseId === databaseId
      )
    );
  }

  reader(index: number): ScriptedExecutor {
    return this.executors.filter((executor) => executor.name === `executor-${index + 1}`).at(-1)!;
  }

  /** Returns the newest executor that received a message of this kind. */
  executorOf(kind: MessageToExecutor["kind"]): ScriptedExecutor {
    return this.executors.findLast(({ messages }) => messages.some((message) => message.kind === kind))!;
  }

  /** Adds an empty database to the page store. */
  create(name: string): void {
    this.#append(encodeCreate({ name, staged: false, pageSize: 512, wallMs: 0 }));
    this.store.publish(this.#index);
  }

  view(name = "main"): View {
    return this.store.find(name)!.openView();
  }

  async read(
    sql: string,
    { database, ...options }:
      & { signal?: AbortSignal; deadlineMs?: number; database?: string }
      & Pick<PoolQuery, "parts" | "onPart" | "share"> = {},
  ): Promise<string> {
    const query = { sql, parameters: [], format: "json", rowShape: "arrays", deadlineMs: 60_000 } as const;
    const fields = await this.pool.read(this.view(database), { ...query, ...options });
    return new TextDecoder().decode(fields.bytes);
  }
}

import { CommitQueue } from "../../core/group/writes/commit_queue.ts";
import { DatabaseWriter } from "../../core/group/writes/database_writer.ts";
import type { PendingWrite, WriteCommitted } from "../../core/group/writes/pending_write.ts";
import type { Transaction, WriteRequest } from "../../core/service/sql.ts";
import type { NodeError } from "../../core/base/errors.ts";
import { Database } from "../../core/pages/database.ts";
import type { TransactionResults, WriteResults } from "../../core/executor/messages.ts";
import { packResponses } from "../../core/executor/packed_results.ts";
import { SlowStatements } from "../../core/executor/monitoring/slow_statements.ts";
import {
  ExecutorLost,
  type Running,
  type TransactionWork,
  type WriteWork,
} from "../../core/executor/pool/job.ts";

const FIELDS = { format: "json", count: 1, bytes: new Uint8Array(0) } as const;

/** A `DatabaseWriter` on a fake leader whose log is an array. The test decides when entries commit. */
export class WriterFixture {
  nowMs = 0;
  readonly sent: WriteWork[] = [];
  readonly steps: TransactionWork[] = [];
  /** The batch numbers of the writes and transaction steps that received a stop request. */
  readonly stopped: number[] = [];
  readonly proposed: Uint8Array[] = [];
  /** The number of entries in each proposal. */
  readonly proposals: number[] = [];
  rejection: NodeError | undefined;
  /** Whether the writer has a session. Proposed entries are appended to the log before a new session opens. */
  hasSession = false;
  /** Whether an open session can be pinned, so that a transaction skips its `begin` step. */
  mayPin = false;
  isPinned = false;
  lacksExecutor = false;
  /** The error to return when proposed entries are appended. */
  appendRejection: NodeError | undefined;
  /** Called when proposed entries are appended. */
  onAppend = () => {};
  appends = 0;
  closedSessions = 0;
  readonly #waiting: ((failure?: NodeError) => void)[] = [];
  #batchNumber = 0;
  /** How many times the writer confirmed its leadership before sending a response that had no log entry. */
  confirmedCount = 0;
  readonly commits = new CommitQueue({
    clock: { nowMs: () => this.nowMs },
    store: { publishedIndex: 0 },
    log: { termAt: () => 1 },
  });
  /** The executor result that the writer is waiting for. */
  #running = Promise.withResolvers<WriteResults | TransactionResults>();
  readonly writer = new DatabaseWriter(new Database(1, "main", 512, true), {
    quotas: {
      of: () => ({}),
      countWrite: () => {},
      requireWithinQuota: () => {},
      requireFit: async () => {},
    },
    clock: { nowMs: () => this.nowMs, wallMs: () => this.nowMs, after: () => () => {} },
    endOfTurn: (callback) => callback(),
    slow: new SlowStatements({ clock: { nowMs: () => this.nowMs }, events: { event: () => {} } }),
    concurrent: { rowidsOf: () => undefined },
    quarantine: { admit: () => false, exonerate: () => {} },
    nextBatchNumber: () => ++this.#batchNumber,
    commits: this.commits,
    events: { event: () => {} },
    largeCommits: { enter: noParts, leave: noParts, requireSpaceOnOthers: noParts },
    repair: { hasUnrepairedPage: () => false },
    systemTables: {
      rejection: () => undefined,
      add: () => Promise.resolve(),
      addFrom: () => Promise.resolve([]),
      keep: () => {},
    },
    pool: {
      pages: { readPages: (_view, _first, count) => Promise.resolve(new Uint8Array(512 * count)) },
      write: (_database, work) => this.#run<WriteResults, WriteWork>(this.sent, work),
      isWriterWaiting: () => this.lacksExecutor,
      writerSpilledBytes: () => undefined,
      pinWriter: () => this.isPinned = this.hasSession && this.mayPin,
      unpinWriter: () => void (this.isPinned = false),
      transaction: (_database, work) => this.#run<TransactionResults, TransactionWork>(this.steps, work),
      code: { bring: () => Promise.resolve(false) },
      closeWriter: () => {
        this.hasSession = false;
        this.closedSessions++;
      },
    },
    log: {
      hasSpace: true,
      overwriteBytesMax: Infinity,
      proposePart: noParts,
      requireSpaceFor: noParts,
      appendProposed: () => {
        this.appends++;
        this.onAppend();
        return this.appendRejection;
      },
      isFull: false,
      proposePages: (bodies) => {
        if (bodies.length > 0) {
          if (this.rejection !== undefined) throw this.rejection;
          this.proposals.push(bodies.length);
          this.proposed.push(...bodies);
        }
        return { index: this.proposed.length, term: 1 };
      },
      termAt: () => 1,
      tip: () => ({ index: this.proposed.length, term: 1 }),
      committed: ({ index }) => this.#untilCommitted(index),
      confirmed: ({ index }) => {
        this.confirmedCount++;
        return this.#untilCommitted(index);
      },
    },
  });

  #run<R, W extends WriteWork | TransactionWork>(sent: W[], work: W): Running<R> {
    const running = this.#running = Promise.withResolvers();
    const rejection = this.hasSession ? undefined : work.beforeOpen();
    if (rejection !== undefined) running.reject(rejection);
    else {
      this.hasSession = true;
      sent.push(work);
    }
    return { results: running.promise as Promise<R>, stop: () => this.stopped.push(work.batchNumber) };
  }

  /** Resolves once the writer has received the results. */
  async #respond(results: WriteResults | TransactionResults): Promise<void> {
    this.#running.resolve(results);
    await this.#running.promise;
  }

  loseExecutor(isCulprit: boolean): Promise<void> {
    return this.failJob(new ExecutorLost(isCulprit));
  }

  async failJob(error: ExecutorLost | NodeError): Promise<void> {
    const { promise, reject } = this.#running;
    this.hasSession = false;
    reject(error);
    await promise.catch(() => {});
  }

  write(name: string, options: Partial<WriteRequest> = {}, runsAlone = false): Promise<WriteCommitted> {
    return new Promise((resolve, reject) => {
      const request = {
        database: "main",
        kind: "execute",
        statements: [{ sql: name, parameters: [] }],
        timeoutMs: 1_000,
        format: "json",
        rowShape: "arrays",
        ...options,
      } as const;
      const deadlineMs = this.nowMs + 1_000;
      const write: PendingWrite = {
        request,
        runsAlone,
        bytes: 10,
        deadlineMs,
        queuedMs: this.nowMs,
        resolve,
        reject,
      };
      this.writer.add(write);
    });
  }

  /** Responds to the latest batch on behalf of the executor. */
  answer(results: Partial<WriteResults> = {}): Promise<void> {
    const message = this.sent.at(-1)!;
    const ok = { ok: true, value: FIELDS } as const;
    return this.#respond({
      kind: "write_results",
      jobId: 1,
      databaseId: 1,
      batchNumber: message.batchNumber,
      responses: packResponses(message.requests.map(() => ok)),
      replayed: [],
      runMs: 0,
      cpuMs: 0,
      bodies: [new Uint8Array([message.batchNumber])],
      ...results,
    });
  }

  begin(timeoutMs = 1_000): Promise<Transaction> {
    return new Promise((resolve, reject) =>
      this.writer.add({
        client: undefined,
        deadlineMs: this.nowMs + timeoutMs,
        queuedMs: this.nowMs,
        resolve,
        reject,
      })
    );
  }

  /** The kinds of all steps sent so far. */
  get stepKinds(): string[] {
    return this.steps.map(({ step }) => step.kind);
  }

  /** Responds to the latest step on behalf of the executor. */
  respondToStep(results: Partial<TransactionResults> = {}): Promise<void> {
    const message = this.steps.at(-1)!;
    const { kind } = message.step;
    return this.#respond({
      kind: "transaction_results",
      jobId: 1,
      databaseId: 1,
      batchNumber: message.batchNumber,
      responses: packResponses([{ ok: true, value: FIELDS }]),
      isOpen: kind === "begin" || kind === "run",
      bodies: kind === "commit" ? [new Uint8Array([message.batchNumber])] : [],
      died: false,
      ...results,
    });
  }

  /** @param failure if given, the pending commits fail with this error */
  commit(failure?: NodeError): void {
    if (failure === undefined) this.commits.published(this.proposed.length);
    else this.commits.expire(this.nowMs, failure);
    for (const settle of this.#waiting.splice(0)) settle(failure);
  }

  #untilCommitted(index: number): Promise<number> {
    return new Promise((resolve, reject) =>
      this.#waiting.push((failure) => failure === undefined ? resolve(index) : reject(failure))
    );
  }

  names(batch: number): string[] {
    return this.sent[batch]!.requests.map((request) => request.statements[0]!.sql);
  }
}

function noParts(): never {
  throw new Error("This fixture's transactions never spill");
}

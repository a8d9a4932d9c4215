/**
 * A node's storage stack without Raft or a network: the log, page store, checkpoints and an executor on a
 * simulated disk. The test decides when entries commit.
 */
import { fromErrorRecord } from "../../core/base/errors.ts";
import { LIMITS } from "../../core/base/limits.ts";
import { Log } from "../../core/log/log.ts";
import { chainHash } from "../../core/log/record.ts";
import { readCheckpoints } from "../../core/group/storage/checkpoints.ts";
import { writeCheckpointMeta } from "../../core/pages/checkpoint_meta.ts";
import { orderCheckpoint } from "../../core/pages/checkpoint_plan.ts";
import type { Database, View } from "../../core/pages/database.ts";
import { encodeCreate } from "../../core/pages/entry_body.ts";
import { FeedCursor } from "../../core/pages/feed.ts";
import type { PageCorruption } from "../../core/pages/page_corruption.ts";
import { PageStore } from "../../core/pages/page_store.ts";
import { EntryType } from "../../core/raft/message.ts";
import type { MessageFromExecutor, PagesJob, ReadTask, WriteResults } from "../../core/executor/messages.ts";
import { unpackResponses } from "../../core/executor/packed_results.ts";
import { enginesOf } from "../../core/sql/wasm/load_engine.ts";
import { ExecutorCore } from "../../core/executor/process/executor_core.ts";
import type { LiveJob, LiveOutcome, LiveOutcomes } from "../../core/executor/jobs/live_job.ts";
import { fromBytes } from "../../core/codec/frames.ts";
import { ManualClock } from "./manual_clock.ts";
import { SeededRandom } from "./seeded_random.ts";
import { SimDisk } from "./sim_disk.ts";

const CLUSTER_ID = "0123456789abcdef0123456789abcdef";

export interface BenchRow {
  readonly columns: readonly string[];
  readonly rows: readonly (readonly unknown[])[];
}

export class StoreFixture {
  readonly disk: SimDisk;
  readonly store: PageStore;
  readonly log: Log;
  readonly clock = new ManualClock();
  readonly #executor: ExecutorCore;
  readonly #responses: MessageFromExecutor[] = [];
  readonly #corruption: PageCorruption[] = [];
  #term: number;
  #nextJobId = 1;
  #batchNumber = 0;
  /** The writer session's cursor, or undefined if no session is open. */
  #writer: FeedCursor | undefined;
  #reader: FeedCursor | undefined;
  readonly #pageSize: number;

  constructor(disk: SimDisk, store: PageStore, log: Log, pageSize: number) {
    this.disk = disk;
    this.store = store;
    this.log = log;
    this.#pageSize = pageSize;
    this.#term = Math.max(1, log.termAt(log.lastIndex()) ?? 1);
    this.#executor = this.#newExecutor();
  }

  /** Opens the disk's contents and treats every entry in the log as committed. */
  static async open(disk: SimDisk, pageSize = 4_096): Promise<StoreFixture> {
    disk.makeDirectory("db");
    const store = new PageStore(readCheckpoints(disk));
    const { log } = await Log.open(disk, {
      clusterId: CLUSTER_ID,
      base: { index: 0, term: 0, hash: 0 },
      onEntry: (entry, bodyPosition) =>
        void store.append({ index: entry.index, body: entry.data, bodyPosition }),
    });
    store.publish(log.lastIndex());
    return new StoreFixture(disk, store, log, pageSize);
  }

  #newExecutor(): ExecutorCore {
    const random = new SeededRandom(7);
    return new ExecutorCore({
      engineFor: enginesOf(),
      disk: this.disk,
      clock: this.clock,
      random,
      jobToStop: () => 0,
      // This limit is small enough that the writer's WAL is reset constantly.
      limits: { walBytesMax: 64 * 1024 },
      post: (message) => {
        if (message.kind === "page_damaged") this.#corruption.push(structuredClone(message.corruption));
        else this.#responses.push(structuredClone(message));
      },
    });
  }

  /** The database `main`, created on first use. */
  get database(): Database {
    const found = this.store.findAtTip("main");
    if (found !== undefined) return found;
    this.#append(encodeCreate({ name: "main", staged: false, pageSize: this.#pageSize, wallMs: 0 }));
    return this.store.findAtTip("main") as Database;
  }

  /**
   * Runs the statements as one batch against the latest state, which includes uncommitted entries. Appends
   * the changes to the log without committing them.
   */
  async write(...statements: string[]): Promise<WriteResults> {
    const { database } = this;
    this.#batchNumber++;
    const isNew = this.#writer === undefined;
    this.#writer ??= new FeedCursor(database, "tip");
    // Send updates only with every second batch, to simulate entries that reach the log late.
    const updates = isNew || this.#batchNumber % 2 === 0 ? this.#writer.readAll() : [];
    await this.#executor.handle({
      kind: "write",
      jobId: this.#nextJobId++,
      databaseId: database.id,
      batchNumber: this.#batchNumber,
      requests: statements.map((sql) => ({
        kind: "execute",
        statements: [{ sql, parameters: [] }],
        format: "json",
        rowShape: "arrays",
        runMsMax: LIMITS.statementMsMax,
      })),
      isNew,
      updates,
      segments: this.log.segments().list,
    });
    const results = this.#responses.pop() as WriteResults;
    for (const body of results.bodies) this.#append(body);
    if (results.diedAt !== undefined) this.dropSession();
    return results;
  }

  async commit(): Promise<number> {
    await this.log.sync();
    this.store.publish(this.log.lastIndex());
    return this.log.lastIndex();
  }

  /** Replaces the uncommitted tail, as a new leader would. */
  async loseTail(): Promise<void> {
    const from = this.store.publishedIndex + 1;
    if (this.log.lastIndex() < from) return;
    this.dropSession();
    this.store.dropFrom(from);
    this.#term++;
    this.#append(encodeCreate({ name: `term-${this.#term}`, staged: false, pageSize: 512, wallMs: 0 }), from);
    await this.commit();
  }

  dropSession(): void {
    this.#writer = undefined;
  }

  openView(): View {
    return (this.store.find("main") as Database).openView();
  }

  /** @throws NodeError if the query fails */
  async read(view: View, sql: string): Promise<BenchRow> {
    return JSON.parse(`{${new TextDecoder().decode(await this.#run(view, { sql }))}}`);
  }

  /** Runs a page-level job on the executor. */
  async runPagesJob(view: View, pages: PagesJob): Promise<Uint8Array> {
    return await this.#run(view, { sql: "", kind: "pages", pages });
  }

  async runLiveJob(view: View, live: LiveJob): Promise<readonly LiveOutcome[]> {
    return (fromBytes(await this.#run(view, { sql: "", kind: "live", live })) as LiveOutcomes).outcomes;
  }

  async #run(view: View, what: { readonly sql: string } & ReadTask): Promise<Uint8Array> {
    const { database } = view;
    this.#reader ??= new FeedCursor(database, "published");
    await this.#executor.handle({
      kind: "read",
      jobs: [{
        ...what,
        jobId: this.#nextJobId++,
        databaseId: database.id,
        viewIndex: view.index,
        parameters: [],
        format: "json",
        rowShape: "arrays",
        runMsMax: LIMITS.statementMsMax,
      }],
      updates: this.#reader.readAll(),
      segments: this.log.segments().list,
    });
    const response = this.#responses.pop();
    if (response?.kind !== "read_results") throw new Error(`Expected results, got ${response?.kind}`);
    const outcome = unpackResponses(response.responses)[0]!;
    if (!outcome.ok) throw fromErrorRecord(outcome.error);
    return outcome.value.bytes;
  }

  /** Applies an archive file to a `.db` file. Both arguments are paths on the simulated disk. */
  async unpack(ltx: string, into: string): Promise<unknown> {
    await this.#executor.handle({ kind: "unpack", jobId: this.#nextJobId++, ltx, into });
    const response = this.#responses.pop();
    if (response?.kind !== "job_done") throw new Error(`Expected job_done, got ${response?.kind}`);
    if (!response.outcome.ok) throw fromErrorRecord(response.outcome.error);
    return response.outcome.value;
  }

  /** Returns the corrupt pages that the executor has found since the last call. */
  takeCorruption(): PageCorruption[] {
    return this.#corruption.splice(0);
  }

  /**
   * Runs a checkpoint up to the oldest log index that a view or branch still needs, as
   * `core/group/storage/checkpoints.ts` does.
   * @throws NodeError `data_damaged` if a page in the log is corrupt
   */
  async checkpoint(): Promise<void> {
    const { database } = this;
    const index = database.oldestView;
    if (index <= database.checkpoint.index) return;
    const job = {
      kind: "checkpoint",
      jobId: this.#nextJobId++,
      ...orderCheckpoint(database, index),
    } as const;
    await this.#executor.handle({ ...job, segments: this.log.segments().list });
    const response = this.#responses.pop();
    if (response?.kind !== "job_done") throw new Error(`Checkpoint ended with ${JSON.stringify(response)}`);
    if (!response.outcome.ok) throw fromErrorRecord(response.outcome.error);
    const { id, pageSize } = database;
    const state = { index, pageCount: response.outcome.value.pageCount, hasSums: true };
    await writeCheckpointMeta(this.disk, "main", { databaseId: id, pageSize, ...state });
    database.checkpointed(state);
  }

  async close(): Promise<void> {
    await this.log.close();
  }

  #append(body: Uint8Array, index = this.log.lastIndex() + 1): void {
    const type = EntryType.data;
    const hash = chainHash(this.log.hashAt(index - 1) ?? 0, this.#term, index, type, body);
    this.log.append([{ index, term: this.#term, type, data: body, hash }], this.store.publishedIndex);
    this.store.append({ index, body, bodyPosition: this.log.positionOf(index) });
  }
}

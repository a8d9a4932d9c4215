/** A `BorrowedViews` and its `LentViews` on a node of a `NodeCluster`, connected as a serving process is. */
import { SQL_ADDITIONS } from "../../net/node/sql_additions.ts";
import type { LogIndex, Milliseconds, NodeId } from "../../core/base/ids.ts";
import type { Clock, Disk, DiskFile } from "../../core/base/ports.ts";
import { inlineEngines } from "../../core/executor/inline/inline_runner.ts";
import { SESSION_BYTES_DEFAULT } from "../../core/executor/process/open_sessions.ts";
import { BorrowedViews } from "../../core/node/view_lending/borrowed_views.ts";
import { LentViews } from "../../core/node/view_lending/lent_views.ts";
import type { Notice, ViewRequest, ViewUpdate } from "../../core/node/view_lending/view_messages.ts";
import type { PageStore } from "../../core/pages/page_store.ts";
import { Channel } from "../../core/service/channel.ts";
import type { QueryRequest } from "../../core/service/sql.ts";
import { inlineEngine } from "./inline_engine.ts";
import { MemoryPipe } from "./memory_pipe.ts";
import type { NodeCluster } from "./node_cluster.ts";
import { SeededRandom } from "./seeded_random.ts";
import type { SimDisk } from "./sim_disk.ts";

/** The number of rows in a test database. Each row has its own page. */
export const ROW_COUNT = 6;

/** Creates the table that `ViewBorrower` reads, with `value` in every row. Returns the index of the write. */
export async function createRows(
  cluster: NodeCluster,
  database: string,
  value: number,
  via = cluster.leaderId,
): Promise<LogIndex> {
  const rows = Array.from({ length: ROW_COUNT }, () => `(${value}, zeroblob(3000))`);
  const statements = [
    "CREATE TABLE t (id INTEGER PRIMARY KEY, v, padding)",
    `INSERT INTO t (v, padding) VALUES ${rows.join(", ")}`,
  ].map((sql) => ({ sql, parameters: [] }));
  return (await cluster.finish(cluster.write(via, "", { database, kind: "batch", statements }))).index;
}

/** Writes about `bytes` to the Raft log, in a database of its own. */
export async function fillLog(cluster: NodeCluster, bytes: number, via = cluster.leaderId): Promise<void> {
  await cluster.execute("CREATE TABLE IF NOT EXISTS t (a)", "filler", via);
  for (let done = 0; done < bytes; done += 100_000) {
    await cluster.execute("REPLACE INTO t (rowid, a) VALUES (1, randomblob(100000))", "filler", via);
    await cluster.advance(100, 50);
  }
}

/** Returns a stale read of all rows of `main`, with the given changes. */
export function rowQuery(options: Partial<QueryRequest> = {}): QueryRequest {
  return {
    database: "main",
    sql: "SELECT v FROM t WHERE id BETWEEN ? AND ?",
    parameters: [1, ROW_COUNT],
    level: "stale",
    timeoutMs: 2_000,
    format: "json",
    rowShape: "arrays",
    ...options,
  };
}

export interface BorrowedRows {
  readonly values: unknown[];
  readonly index: LogIndex;
  readonly ageMs: Milliseconds;
}

/** What a suspended borrower last observed. */
interface Suspension {
  readonly disk: SimDisk;
  readonly notice: Notice;
  readonly nowMs: Milliseconds;
  /** The number of further file or notice reads that see this state. */
  readsLeft: number;
}

interface LenderMethods {
  lend(request: ViewRequest): Promise<void>;
}

interface BorrowerMethods {
  update(update: ViewUpdate): void;
  seen(_: null): number;
}

export class ViewBorrower {
  readonly lender: LentViews;
  readonly views: BorrowedViews;
  readonly toBorrower: MemoryPipe;
  readonly toLender: MemoryPipe;
  readonly requests: ViewRequest[] = [];
  /** Unexpected exceptions on either side of the channel. */
  readonly failures: unknown[] = [];
  notice: Notice = 0;
  /** Called before the borrower closes a file. */
  onClose: () => void = () => {};
  readonly #cluster: NodeCluster;
  readonly #id: NodeId;
  readonly #channel: Channel<LenderMethods, BorrowerMethods>;
  readonly #openFiles = new Map<DiskFile, string>();
  #suspension: Suspension | undefined;

  constructor(cluster: NodeCluster, id: NodeId, sessionBytesMax = SESSION_BYTES_DEFAULT) {
    this.#cluster = cluster;
    this.#id = id;
    const { clock } = cluster.network;
    [this.toBorrower, this.toLender] = MemoryPipe.pair(clock);
    this.lender = new LentViews(cluster.node(id), {
      sessionBytesMax,
      send: (update) => this.#channel.notify("update", update),
      setNotice: (notice) => void (this.notice = notice),
    });
    const shared = {
      endOfTurn: queueMicrotask,
      onFailure: (error: unknown) => void this.failures.push(error),
      onClosed: () => {},
    };
    const lend = (request: ViewRequest): Promise<void> => {
      this.requests.push(request);
      return this.lender.lend(request);
    };
    this.#channel = new Channel({ ...shared, pipe: this.toBorrower, methods: { lend } });
    const channel = new Channel<BorrowerMethods, LenderMethods>({
      ...shared,
      pipe: this.toLender,
      methods: { update: (update) => this.views.apply(update), seen: () => this.views.seen },
    });
    // Each process has its own monotonic clock.
    const ownClock: Clock = {
      nowMs: () => (this.#suspension?.nowMs ?? clock.nowMs()) + 1_000_000,
      wallMs: () => clock.wallMs(),
      after: (delayMs, callback) => clock.after(delayMs, callback),
    };
    const disk = {
      openFile: (path) => this.#openFile(path),
      exists: (path) => cluster.member(id).disk.exists(path),
    } as Partial<Disk> as Disk;
    this.views = new BorrowedViews({
      ...SQL_ADDITIONS,
      engineFor: inlineEngines(inlineEngine()),
      disk,
      random: new SeededRandom(id),
      sessionBytesMax,
      clock: ownClock,
      endOfTurn: (callback) => queueMicrotask(callback),
      cacheKib: 1024,
      ask: (request) => channel.call("lend", request),
      readNotice: () => this.#observe()?.notice ?? this.notice,
    });
  }

  get store(): PageStore {
    return this.#cluster.node(this.#id).member.group.options.store;
  }

  get openPaths(): string[] {
    return [...this.#openFiles.values()];
  }

  /** Starts a query. The result is undefined if the borrower leaves the query to the node. */
  async start(options: Partial<QueryRequest> = {}): Promise<BorrowedRows | undefined> {
    const response = await this.views.query(rowQuery(options));
    if (response === undefined) return undefined;
    const { rows } = JSON.parse(`{${new TextDecoder().decode(response.fields.bytes)}}`);
    return { values: rows.flat(), index: response.index, ageMs: response.ageMs };
  }

  /** Like `start`, but advances the clock until the query ends. */
  read(options: Partial<QueryRequest> = {}): Promise<BorrowedRows | undefined> {
    return this.#cluster.finish(this.start(options));
  }

  /** Runs a query on the node and passes on the ID of its database, as a serving process does. */
  async runOnNode(options: Partial<QueryRequest> = {}): Promise<void> {
    const request = rowQuery(options);
    await this.#cluster.node(this.#id).query(request);
    const id = this.lender.inlineDatabaseOf(request);
    if (id !== undefined) this.views.learn(request.database, id);
  }

  /** Repeats a query until the borrower runs it. */
  async warm(options: Partial<QueryRequest> = {}): Promise<BorrowedRows> {
    for (let round = 0; round < 200; round++) {
      const rows = await this.read(options);
      if (rows !== undefined) return rows;
      await this.#cluster.finish(this.runOnNode(options));
    }
    throw new Error("The borrower never ran the query");
  }

  /** Recalls the views and acknowledges the recall, as the node does once a second. */
  async recall(): Promise<void> {
    this.lender.recall();
    this.lender.acknowledge(await this.#channel.call("seen", null));
  }

  /**
   * Simulates a process that is suspended in the middle of its next query. Until it has read files or the notice
   * `readCount` times, the borrower sees the disk, the notice and the clock as they are now.
   */
  suspendAfter(readCount: number): void {
    const disk = this.#cluster.member(this.#id).disk.clone(1);
    const nowMs = this.#cluster.network.clock.nowMs();
    this.#suspension = { disk, notice: this.notice, nowMs, readsLeft: readCount };
  }

  /** Ends the suspension. Returns whether all reads since `suspendAfter` saw the earlier state. */
  wake(): boolean {
    const wasSuspended = this.#suspension !== undefined;
    this.#suspension = undefined;
    return wasSuspended;
  }

  /** Simulates the exit of the borrower's process. */
  close(): void {
    this.toBorrower.close();
    this.lender.close();
    if (this.failures.length > 0) throw this.failures[0];
  }

  /** Counts a read, and returns the suspension if the read precedes it. */
  #observe(): Suspension | undefined {
    if (this.#suspension !== undefined && this.#suspension.readsLeft-- <= 0) this.#suspension = undefined;
    return this.#suspension;
  }

  #openFile(path: string): DiskFile {
    const { disk } = this.#cluster.member(this.#id);
    const opened = (disk.exists(path) ? disk : this.#suspension?.disk ?? disk).openFile(path, "read");
    const file: DiskFile = {
      ...opened,
      readAt: (into, offset) => {
        const earlier = this.#observe()?.disk;
        return (earlier?.exists(path) ? earlier.openFile(path, "read") : opened).readAt(into, offset);
      },
      close: () => {
        this.onClose();
        this.#openFiles.delete(file);
        opened.close();
      },
    };
    this.#openFiles.set(file, path);
    return file;
  }
}

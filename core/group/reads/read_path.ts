import { type ErrorCode, NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds, NodeId } from "../../base/ids.ts";
import type { Clock, Disk } from "../../base/ports.ts";
import { AS_ROWS, toRows } from "../../base/settings.ts";
import type { Log } from "../../log/log.ts";
import { Database, notCopied, type View } from "../../pages/database.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { SqlPool } from "../../executor/pool/pool.ts";
import { SpooledResults } from "../../executor/spool/spooled_results.ts";
import { MODULE_TABLE } from "../../sql/procedures/built_in/modules.ts";
import type { EncodedFields } from "../../sql/values.ts";
import type { Driver } from "../driver.ts";
import type { GroupCalls } from "../group_calls.ts";
import { indexAt, type SearchDeps } from "./index_at.ts";
import { requireOwnPoint, requireOwnState } from "./arrival.ts";
import { DataAge } from "./data_age.ts";
import { FileView } from "./file_view.ts";
import { IndexWaiters } from "./index_waiters.ts";
import { droppedBeforeToken, isHiddenInLog } from "./name_history.ts";
import type { ReadGate } from "./read_gate.ts";
import { isReplacedBeforeToken, replacedBeforeToken } from "./replaced_states.ts";
import type { DatabaseDescription } from "../../service/databases.ts";
import type { AsOf, QueryRequest, QueryResponse, ReadConfirmation, ReadLevel } from "../../service/sql.ts";

interface ReadPathDeps {
  readonly store: PageStore;
  readonly pool: SqlPool;
  readonly disk: Disk;
  readonly nodeId: NodeId;
  /** See `GroupOptions`. */
  readonly firstNumber: number;
  readonly quotas: { of(database: string): { readonly sizeBytes?: number | undefined } };
  readonly gate: ReadGate;
  readonly driver: Pick<Driver, "leader" | "executed">;
  readonly calls: GroupCalls;
  readonly clock: Clock;
  readonly log: Log;
  readonly repair: SearchDeps["repair"];
  /** See `SnapshotInstall`. */
  readonly install: { readonly isChangingOver: boolean };
  /** Called when a request may start waiting, so that its timeout is enforced. */
  readonly watch: () => void;
}

/** A query that ran while its read round was in flight. */
interface QueryAhead {
  /** The published index at that time. */
  readonly index: LogIndex;
  /** See `SqlPool.readAhead`. */
  readonly accept: () => EncodedFields;
}

/** The errors of a forwarded query that concern the leader or the connection, not the query. */
export const FORWARDING_FAILURES: ReadonlySet<ErrorCode> = new Set([
  "not_leader",
  "no_leader",
  "stopping",
  "commit_unknown",
]);

/** A request for the commit index is abandoned after this long, because a notice has normally arrived by then. */
const COMMIT_REQUEST_MS_MAX = 100;

const HAS_MODULES = `SELECT 1 FROM sqlite_schema WHERE name = '${MODULE_TABLE.name}'`;

/** A placeholder for a database that does not exist yet. No log entry refers to its id. */
export const NOTHING = new Database(0, "", 4_096, true);

/** Serves queries at the requested consistency level on any node. */
export class ReadPath {
  readonly #deps: ReadPathDeps;
  readonly #waiters = new IndexWaiters();
  readonly #listeners = new Set<() => void>();
  /**
   * The databases that had no files at startup and whose drop is in the log. The node may have deleted the files
   * and then lost its commit index in a crash, so these databases could wrongly appear empty.
   */
  readonly #maybeDeleted: WeakSet<Database>;
  /** The age of this node's published data. */
  readonly age: DataAge;
  readonly spools: SpooledResults;

  constructor(deps: ReadPathDeps) {
    this.#deps = deps;
    this.#maybeDeleted = new WeakSet(
      Iterator.from(deps.store.visible()).filter(({ id, droppedAt, checkpoint }) =>
        droppedAt !== undefined && checkpoint.index === 0 && id < deps.log.firstIndex()
      ),
    );
    this.spools = new SpooledResults({
      ...deps,
      firstId: deps.firstNumber,
      sizeQuota: ({ name }) => deps.quotas.of(name).sizeBytes,
      read: (view, query) => deps.pool.read(view, query),
    });
    this.age = new DataAge(deps.clock, (deadlineMs) => this.#probe(deadlineMs));
  }

  /**
   * Catches up for `DataAge`. A routine probe sets no timer, because it normally completes before the next
   * tick, which starts the timer otherwise. A node that is not ready needs the timer's prompt retries.
   */
  async #probe(deadlineMs: Milliseconds): Promise<unknown> {
    if (!this.age.isReady) this.#deps.watch();
    return this.#published(await this.#deps.gate.confirm(deadlineMs), deadlineMs);
  }

  get waitingCount(): number {
    return this.#waiters.size;
  }

  /** See `NodeService`. */
  query(request: QueryRequest): QueryResponse | Promise<QueryResponse> {
    return this.#queryInline(request, false) ?? this.#queryLater(request);
  }

  async #queryLater(request: QueryRequest): Promise<QueryResponse> {
    const { level, confirmation, asOf = { index: 0 } } = request;
    const startMs = confirmation?.startMs ?? this.#deps.clock.nowMs();
    const deadlineMs = startMs + (request.spooling?.stallMs ?? request.timeoutMs);
    if (level === "as_of") {
      return await this.#queryExecutor(
        request,
        await this.indexAsOf(request.database, asOf, deadlineMs),
        deadlineMs,
      );
    }
    // A moved query cannot be canceled, and a spooled one may run for a long time.
    let isMovable = request.spooling === undefined;
    let reaching = this.#reachFor(request, deadlineMs, isMovable);
    let ahead: QueryAhead | undefined;
    if (level === "linearizable" && confirmation === undefined && this.#deps.gate.hasLoneRead) {
      [ahead] = await Promise.all([this.#queryAhead(request), reaching]);
    }
    while (await reaching === "moved") {
      try {
        return await this.#queryLeader(request, deadlineMs);
      } catch (error) {
        if (!(error instanceof NodeError) || !FORWARDING_FAILURES.has(error.code)) throw error;
        // A result that exceeds the limit for calls between nodes can only be read here.
        isMovable = error.details.limit === undefined;
      }
      reaching = this.#reachFor(request, deadlineMs, isMovable);
    }
    // If nothing was published during the round, running the query again would read the same state.
    if (ahead?.index === this.#deps.store.publishedIndex && request.signal?.aborted !== true) {
      return { fields: ahead.accept(), index: ahead.index, ageMs: 0 };
    }
    return this.#queryInline(request, true) ?? await this.#queryAfterDelay(request) ??
      await this.#queryExecutor(request, undefined, deadlineMs);
  }

  #queryAfterDelay(request: QueryRequest): Promise<QueryResponse | undefined> | undefined {
    const database = request.isDescribed ? undefined : this.findInline(request.database);
    return database &&
      this.#deps.pool.readAfterDelay(database, request, () => this.#queryInline(request, true));
  }

  #reachFor(
    { level, confirmation, index, maxAgeMs }: QueryRequest,
    deadlineMs: Milliseconds,
    isMovable: boolean,
  ): Promise<unknown> | undefined {
    if (confirmation?.index === undefined) return this.reach(level, index, maxAgeMs, deadlineMs, isMovable);
    this.#deps.watch();
    return this.#published(confirmation.index, deadlineMs, isMovable);
  }

  /** Runs a query inline while its round's messages travel, unless a commit is likely to outdate the result. */
  async #queryAhead(request: QueryRequest): Promise<QueryAhead | undefined> {
    const { driver, log, store, pool } = this.#deps;
    await driver.executed;
    const index = store.publishedIndex;
    const database = request.isDescribed || log.lastIndex() > index
      ? undefined
      : this.findInline(request.database);
    const accept = database && pool.readAhead(database, request);
    return accept && { index, accept };
  }

  #queryLeader(request: QueryRequest, deadlineMs: Milliseconds): Promise<QueryResponse> {
    const { calls, driver, clock } = this.#deps;
    if (request.signal?.aborted) throw new NodeError("cancelled", "The query was cancelled");
    return calls.to(driver.leader, "query", forwardable(request), Math.max(1, deadlineMs - clock.nowMs()));
  }

  /** Runs the query inline at the published index. Returns undefined if it needs an executor. */
  #queryInline(request: QueryRequest, hasWaited: boolean): QueryResponse | undefined {
    const { store, pool } = this.#deps;
    if (request.isDescribed || request.signal?.aborted) return undefined;
    const database = this.findInline(request.database);
    if (database === undefined || (!hasWaited && !this.#isReached(request))) return undefined;
    const fields = pool.readInline(database, request);
    return fields && { fields, index: store.publishedIndex, ageMs: this.#ageMs(request.level) };
  }

  /** Returns the named database if it can be read now, without waiting for a snapshot or a branch copy. */
  findInline(name: string): Database | undefined {
    const { install, store } = this.#deps;
    if (install.isChangingOver || store.placements.rejection(name, store.publishedIndex)) return undefined;
    const database = store.find(name);
    return database?.origin === undefined ? database : undefined;
  }

  async #queryExecutor(
    request: QueryRequest,
    at: LogIndex | undefined,
    deadlineMs: Milliseconds,
  ): Promise<QueryResponse> {
    const { database, sql, parameters, caller, level, format, rowShape, signal, tokenId, isDescribed } =
      request;
    const { pool, store } = this.#deps;
    if (store.uncopied.size > 0) await this.copied(database, deadlineMs);
    const view = this.openView(database, at, request.mayBeMissing);
    const index = at ?? store.publishedIndex;
    const ageMs = this.#ageMs(level);
    const query = {
      sql,
      options: request.options,
      parameters,
      caller,
      format,
      rowShape,
      deadlineMs,
      timeoutMs: request.timeoutMs,
      signal,
      tokenId,
      isDescribed,
    };
    try {
      const fields =
        await (request.spooling ? this.spools.run(view, query, request.spooling) : pool.read(view, query));
      return { fields, index, ageMs };
    } catch (error) {
      throw explainingMissingData(error, view, database);
    } finally {
      view.close();
    }
  }

  /** Resolves with an index that covers everything committed before the call. */
  confirm(deadlineMs: Milliseconds): Promise<LogIndex> {
    return this.#deps.gate.confirm(deadlineMs);
  }

  /** See `Sql.confirmReads`. */
  confirmReads(timeoutMs: Milliseconds): Promise<ReadConfirmation> | undefined {
    const { gate, clock, watch } = this.#deps;
    if (gate.confirmed !== undefined) return undefined;
    watch();
    const startMs = clock.nowMs();
    return gate.confirm(startMs + timeoutMs).then(
      (index) => ({ startMs, index }),
      () => ({ startMs, index: undefined }),
    );
  }

  /** Resolves once everything committed before the call is published on this node. */
  catchUp(deadlineMs: Milliseconds): Promise<unknown> {
    return this.reach("linearizable", undefined, undefined, deadlineMs);
  }

  /**
   * Waits until this node may serve a read at the given level.
   * @param isMovable whether to resolve with "moved" if the read would wait for this node's stalled disk
   */
  async reach(
    level: ReadLevel,
    index: LogIndex | undefined,
    maxAgeMs: Milliseconds | undefined,
    deadlineMs: Milliseconds,
    isMovable = false,
  ): Promise<unknown> {
    this.#deps.watch();
    switch (level) {
      case "linearizable":
        return this.#published(await this.#deps.gate.confirm(deadlineMs), deadlineMs, isMovable);
      case "index":
        return this.#requested(index ?? 0, deadlineMs, isMovable);
      case "stale":
        return maxAgeMs === undefined ? undefined : this.age.limit(maxAgeMs, deadlineMs);
      case "as_of":
        return;
    }
  }

  /**
   * Waits until this node has copied the branch. A branch becomes visible once a majority has copied it, and
   * this node may not be part of that majority.
   */
  async copied(name: string, deadlineMs: Milliseconds): Promise<void> {
    const { store, watch } = this.#deps;
    while (store.find(name)?.origin !== undefined) {
      watch();
      await this.#waiters.wait(0, deadlineMs, () => notCopied(name));
    }
  }

  #isReached({ level, confirmation, index = 0, maxAgeMs = Infinity }: QueryRequest): boolean {
    const { gate, store } = this.#deps;
    switch (level) {
      case "linearizable":
        return (confirmation?.index ?? gate.confirmed ?? Infinity) <= store.publishedIndex;
      case "index":
        return index <= store.publishedIndex;
      case "stale":
        return maxAgeMs === Infinity || this.age.ms <= maxAgeMs;
      case "as_of":
        return false;
    }
  }

  /**
   * Opens a view of the named database at the published index or an earlier one. Its pages stay readable
   * until the view is closed.
   * @param mayBeMissing see `QueryRequest`
   */
  openView(name: string, at?: LogIndex, mayBeMissing = false): View {
    const { install, store } = this.#deps;
    store.placements.requireServed(name, store.publishedIndex);
    if (mayBeMissing && at === undefined && !install.isChangingOver && store.find(name) === undefined) {
      return NOTHING.openView();
    }
    if (at === undefined) return this.#intact(this.find(name)).openView();
    const database = install.isChangingOver ? undefined : store.findAt(name, at);
    if (database !== undefined) return this.#intact(database).openView(Math.min(at, store.publishedIndex));
    throw new NodeError(
      "database_not_found",
      `Database ${name} did not exist at index ${at}, or the name belonged to another database: ` +
        `this one begins at index ${this.find(name).visibleFrom}`,
    );
  }

  /** See `PageStore.holdPresent`. */
  holdPresent(): () => void {
    return this.#deps.store.holdPresent();
  }

  #intact(database: Database): Database {
    if (database.droppedAt === undefined || !this.#maybeDeleted.has(database)) return database;
    throw new NodeError(
      "index_not_reached",
      `Cannot read ${database.name}: this node restarted while the database was being dropped or replaced; ` +
        "try again or use another node",
    );
  }

  /** Opens a view as the pages of a plain `.db` file. */
  openPages(name: string, at?: LogIndex): FileView {
    return new FileView(this.openView(name, at), this.#deps.pool.pages);
  }

  /**
   * Like `openPages`, but embeds any shared module code in the file, so that the file also works in another
   * cluster.
   */
  async openFile(name: string, at: LogIndex | undefined, deadlineMs: Milliseconds): Promise<FileView> {
    const { pool } = this.#deps;
    const view = this.openView(name, at);
    try {
      const { bytes } = await pool.read(view, {
        sql: HAS_MODULES,
        parameters: [],
        deadlineMs,
        share: "none",
        ...AS_ROWS,
      });
      return new FileView(
        view,
        pool.pages,
        toRows(bytes).length === 0 ? undefined : await pool.pages.pagesWithCode(view),
      );
    } catch (error) {
      // Return the pages anyway, because a backup is especially important for a database that SQLite cannot
      // read.
      if (error instanceof NodeError && error.code === "sql_error") return new FileView(view, pool.pages);
      view.close();
      throw error;
    }
  }

  find(name: string): Database {
    if (this.#deps.install.isChangingOver) {
      throw new NodeError(
        "index_not_reached",
        "Cannot read: this node is installing a snapshot; try again",
      );
    }
    const { store } = this.#deps;
    store.placements.requireServed(name, store.publishedIndex);
    const database = store.find(name);
    if (database === undefined) throw notFound(name);
    return database;
  }

  /** Calls the listener synchronously after each publish, until the returned function is called. */
  onEachPublish(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  onPublished(commitIndex: LogIndex): void {
    for (const listener of this.#listeners) listener();
    this.#waiters.published(commitIndex);
  }

  /** @param isLeftBehind see `Group` */
  tick(isLeftBehind: boolean): void {
    this.#waiters.expire(this.#deps.clock.nowMs());
    if (isLeftBehind) this.#waiters.move();
    this.spools.tick();
  }

  stop(): void {
    this.#waiters.stop();
    this.spools.stop();
  }

  /**
   * Returns the log index of a point in time.
   * @throws NodeError if the client may not read the state that this name had at that time
   */
  async indexAsOf(name: string, asOf: AsOf, deadlineMs: Milliseconds): Promise<LogIndex> {
    const { store } = this.#deps;
    requireOwnPoint(store, name, asOf);
    if ("index" in asOf) await this.#requested(asOf.index, deadlineMs);
    const index = "index" in asOf ? asOf.index : await indexAt(name, asOf.wallMs, this.#deps);
    requireOwnState(store, name, asOf, store.findAt(name, index)?.namedAt(index));
    if (isHiddenInLog(store, name, index, asOf.tokenCreatedMs)) throw droppedBeforeToken(name);
    if (isReplacedBeforeToken(this.#deps, store.findAt(name, index), index, asOf.storedTokenMs)) {
      throw replacedBeforeToken(name);
    }
    return index;
  }

  /** Waits for an index that a client named. A follower requests the commit index, because notices may be delayed. */
  #requested(index: LogIndex, deadlineMs: Milliseconds, isMovable = false): Promise<unknown> | undefined {
    const { store, gate, clock, driver: { leader }, nodeId } = this.#deps;
    if (index > store.publishedIndex && leader !== 0 && leader !== nodeId) {
      // The response commits the entries. If there is none, the read waits for the next notice or heartbeat.
      gate.confirm(clock.nowMs() + COMMIT_REQUEST_MS_MAX).catch(() => {});
    }
    return this.#published(index, deadlineMs, isMovable);
  }

  /** Waits for the index to be published. Returns undefined if it already is. */
  #published(index: LogIndex, deadlineMs: Milliseconds, isMovable = false): Promise<unknown> | undefined {
    const { store } = this.#deps;
    if (index <= store.publishedIndex) return undefined;
    return this.#waiters.wait(index, deadlineMs, () =>
      new NodeError(
        "index_not_reached",
        `Cannot read at index ${index}: this node has only reached ${store.publishedIndex}; try again or use another node`,
      ), isMovable);
  }

  /** A linearizable query has age 0 because it waits for everything committed before it. */
  #ageMs(level: ReadLevel): Milliseconds {
    return level === "linearizable" ? 0 : this.age.ms;
  }
}

/** Returns a query without the fields that only this node can use. */
export function forwardable(
  { signal: _signal, confirmation: _confirmation, ...request }: QueryRequest,
): Omit<QueryRequest, "signal" | "confirmation"> {
  return request;
}

export function notFound(name: string): NodeError {
  return new NodeError("database_not_found", `There is no database ${name}`);
}

/**
 * Replaces a misleading "no such table" error of a database that does not exist with `database_not_found`. The
 * message keeps SQLite's words, by which applications detect their first start.
 */
export function asMissingDatabase<Thrown>(error: Thrown, name: string): Thrown | NodeError {
  if (!(error instanceof NodeError) || error.code !== "sql_error") return error;
  const reason = /no such table: .*/s.exec(error.message)?.[0];
  if (reason === undefined) return error;
  const { statement_index } = error.details;
  const details = statement_index === undefined ? {} : { statement_index };
  return new NodeError("database_not_found", `There is no database ${name}: ${reason}`, details);
}

/** Applies `asMissingDatabase` if the view shows no database. */
export function explainingMissingData(error: unknown, { database }: View, name: string): unknown {
  return database === NOTHING ? asMissingDatabase(error, name) : error;
}

export function describeDatabase(database: Database): DatabaseDescription {
  const { name, id, pageSize, pageCount, published, visibleFrom, tip, checkpoint } = database;
  return {
    name,
    id,
    pageSize,
    pages: pageCount,
    bytes: pageCount * pageSize,
    index: Math.max(published, visibleFrom ?? id),
    tip,
    checkpointIndex: checkpoint.index,
    ...(visibleFrom === undefined || visibleFrom === id ? {} : { uploadedIndex: visibleFrom }),
    ...database.state === "undone" && { isUndone: true },
    ...database.state !== "live" && { isPaused: true },
  };
}

/** Describes a database, including how far back its history reaches on this node. */
export function describeWithHistory(database: Database, store: PageStore): DatabaseDescription {
  const { times, placements, publishedIndex } = store;
  const index = Math.max(database.historyFrom, database.visibleFrom ?? database.id);
  const description = { ...describeDatabase(database), history: { index, wallMs: times.notBefore(index) } };
  if (placements.membership(publishedIndex) === undefined) return description;
  return { ...description, epoch: placements.at(description.name, publishedIndex)?.epoch ?? 0 };
}

import { type Activity, type CancelOutcome, toActivity } from "./cluster/activity_types.ts";
import { downloadStream } from "./calls/bounded_body.ts";
import {
  mayRead,
  type SqlText,
  toNodeTimeoutMs,
  toPointInTime,
  toStatement,
  vacuums,
} from "./values/call_arguments.ts";
import type { Json } from "./calls/attempt.ts";
import { type Cache, cacheOf } from "./jobs/cache.ts";
import { type Jobs, jobsOf } from "./jobs/jobs.ts";
import type { CallRunner } from "./calls/call_runner.ts";
import { encodeParameters } from "./values/json_values.ts";
import { checkOptions } from "./values/method_options.ts";
import {
  type RowOptions,
  toColumns,
  toNumber,
  toRows,
  toStatementResult,
  toWriteFacts,
} from "./values/results.ts";
import { diff, diffAll } from "./diff_calls.ts";
import type { Diff, DiffAllOptions, DiffOptions, WholeDiff } from "./values/diff.ts";
import { databaseCalls, type ModuleCallOptions, type UnknownModule } from "./module_calls.ts";
import {
  type BranchOptions,
  type HistoryOptions,
  type PastChange,
  type RestoreAsOfOptions,
  type RestoreAsOfResult,
  type RollbackOptions,
  type RollbackResult,
  toPastChanges,
  toRestoreAsOfResult,
  toRollbackResult,
} from "./values/past.ts";
import type { ModuleCalls } from "./procedures/procedure_types.ts";
import { migrate, type Migration, toSteps } from "./migrate.ts";
import type {
  AsOf,
  BackupOptions,
  BatchOptions,
  BatchResult,
  CallOptions,
  CheckpointOptions,
  CheckpointResult,
  ExecuteResult,
  MigrateOptions,
  QueryOptions,
  QueryResult,
  QueueOptions,
  ReadLevel,
  RunOptions,
  SqlParameters,
  SqlQuery,
  SqlRow,
  SqlRowArray,
  SqlStatement,
  WriteOptions,
  WriteOutcome,
} from "./values/row_types.ts";
import { runTransaction, type Transaction } from "./transactions/transaction.ts";
import { invalidArgument, isWalraftError, toWalraftError, type WalraftError } from "./walraft_error.ts";

/**
 * Bytes of a `.db` file. A browser reads a `Blob`, such as a file that somebody has chosen, from the disk as it sends it. A
 * function gives a fresh stream for each attempt; a stream can be sent once only.
 */
export type RestoreSource =
  | Uint8Array
  | Blob
  | ReadableStream<Uint8Array>
  | (() => ReadableStream<Uint8Array>);

/** What the client's options say about the calls of its databases. */
export interface DatabaseDefaults {
  readonly timeoutMs: number;
  readonly idempotencyKeys: boolean;
  readonly level: ReadLevel | undefined;
}

/** Uploads and downloads may take this long by default. */
const TRANSFER_MS_DEFAULT = 600_000;

/** `undefined` parameters are left out, so that a request without any stays short. */
function toStatementJson(statement: SqlStatement, path: string): Json {
  const params = statement.params ?? [];
  const encoded = encodeParameters(params, path);
  const isEmpty = Array.isArray(encoded) ? encoded.length === 0 : Object.keys(encoded).length === 0;
  return isEmpty ? { sql: statement.sql } : { sql: statement.sql, params: encoded };
}

function toStatementList(statements: readonly (string | SqlStatement)[]): Json[] {
  return statements.map((statement, i) =>
    toStatementJson(typeof statement === "string" ? { sql: statement } : statement, `statements[${i}].params`)
  );
}

/** One database of a cluster, over HTTP. */
export class Database {
  readonly name: string;
  readonly #runner: CallRunner;
  readonly #defaults: DatabaseDefaults;
  readonly #path: string;
  #jobs: Jobs | undefined;
  #cache: Cache | undefined;

  constructor(name: string, runner: CallRunner, defaults: DatabaseDefaults) {
    if (typeof name !== "string" || name === "") {
      throw invalidArgument("Cannot open a database: the name is empty");
    }
    this.name = name;
    this.#runner = runner;
    this.#defaults = defaults;
    this.#path = `/v1/databases/${encodeURIComponent(name)}`;
  }

  /** The highest log index this client has seen, in any of its databases. */
  get lastIndex(): number {
    return this.#runner.seenIndex;
  }

  /** Its queue: `db.jobs.add("mail.receipt", data)`, and `for await (const job of db.jobs("mail.*"))` in another program. */
  get jobs(): Jobs {
    return this.#jobs ??= jobsOf(this, this.#runner, this.#path);
  }

  /** Values that programs share for a while: `db.cache.set("user:7", user, { ttlMs: 60_000 })`. */
  get cache(): Cache {
    return this.#cache ??= cacheOf(this, this.#runner.runtime);
  }

  /** Does nothing: requests hold no sockets that would have to be closed. */
  close(): void {}

  /** Runs one statement that reads. A statement that writes is refused with `read_only`. */
  query(
    text: string | SqlQuery<object>,
    params: SqlParameters | undefined,
    options: QueryOptions & { readonly rows: "arrays" },
  ): Promise<QueryResult<SqlRowArray>>;
  query<Row extends object = SqlRow>(
    text: SqlText<Row>,
    params?: SqlParameters,
    options?: QueryOptions,
  ): Promise<QueryResult<Row>>;
  async query<Row extends object = SqlRow>(
    text: SqlText<Row>,
    params?: SqlParameters,
    options: QueryOptions = {},
  ): Promise<QueryResult<Row>> {
    checkOptions("query", options);
    const statement = toStatementJson(toStatement(text, params), "params");
    const pointInTime = options.asOf === undefined ? undefined : toPointInTime(options.asOf);
    const level = options.level ?? (pointInTime === undefined ? this.#defaults.level : "as_of");
    const index = options.index ?? (level === "index" ? this.#runner.seenIndex : undefined);
    const fields = {
      ...statement,
      rows: "arrays",
      ...(level === undefined ? {} : { level }),
      ...(index === undefined ? {} : { index }),
      ...(options.maxAgeMs === undefined ? {} : { max_age_ms: Math.round(options.maxAgeMs) }),
      ...(pointInTime === undefined ? {} : { as_of: pointInTime }),
    };
    const response = await this.#runner.run({
      method: "POST",
      path: `${this.#path}/query`,
      body: (remainingMs) => JSON.stringify({ ...fields, timeout_ms: toNodeTimeoutMs(remainingMs) }),
      marksReals: options.integers === "bigint",
      isWrite: false,
      repeat: "always",
      purpose: level === undefined || level === "linearizable" ? "leader" : "any",
      timeoutMs: options.timeoutMs ?? this.#defaults.timeoutMs,
      signal: options.signal,
    });
    return {
      rows: toRows<Row>(response, options),
      columns: toColumns(response),
      types: (response.types ?? []) as (string | null)[],
      index: toNumber(response.index),
      level: (response.level ?? level ?? "linearizable") as ReadLevel,
      ageMs: typeof response.age_ms === "number" ? response.age_ms : undefined,
      timeMs: toNumber(response.time_ms),
    };
  }

  /** The first row of a query, or undefined. The whole result is fetched: say LIMIT 1. */
  async first<Row extends object = SqlRow>(
    text: SqlText<Row>,
    params?: SqlParameters,
    options?: Omit<QueryOptions, "rows">,
  ): Promise<Row | undefined> {
    return (await this.query<Row>(text, params, options)).rows[0];
  }

  /** Runs one statement that writes, in a transaction of its own. */
  async execute<Row extends object = SqlRow>(
    text: SqlText<Row>,
    params?: SqlParameters,
    options: WriteOptions = {},
  ): Promise<ExecuteResult<Row>> {
    const body = toStatementJson(toStatement(text, params), "params");
    const response = await this.#write("execute", body, options);
    return {
      ...toStatementResult<Row>(response, options),
      index: toNumber(response.index),
      replayed: response.replayed === true,
      timeMs: toNumber(response.time_ms),
      ...toWriteFacts(response),
    };
  }

  /**
   * Runs one statement of either kind: for programs that do not know what they were given. A read is sent as a query, and
   * its `changes` are 0.
   */
  async run<Row extends object = SqlRow>(
    text: SqlText<Row>,
    params?: SqlParameters,
    options: RunOptions = {},
  ): Promise<ExecuteResult<Row>> {
    checkOptions("run", options);
    const isPast = options.asOf !== undefined;
    if (isPast || mayRead(toStatement(text, params).sql)) {
      try {
        const { rows, columns, types, index, timeMs } = await this.query<Row>(text, params, options);
        return { rows, columns, types, index, timeMs, changes: 0, lastInsertRowid: 0, replayed: false };
      } catch (error) {
        // WITH may lead to an INSERT, a PRAGMA may set something, and only its module knows what a CALL does.
        if (isPast || !isWalraftError(error, "read_only")) throw error;
      }
    }
    return await this.execute<Row>(text, params, options);
  }

  /** Runs statements as one transaction: all of them or none. The error of a failure names the statement. */
  async batch<Row extends object = SqlRow>(
    statements: readonly (string | SqlStatement)[],
    options: BatchOptions = {},
  ): Promise<BatchResult<Row>> {
    const { foreignKeys = "on" } = options;
    const body = {
      statements: toStatementList(statements),
      // Older nodes do not know the field.
      ...(foreignKeys === "on" ? {} : { foreign_keys: foreignKeys }),
    };
    const response = await this.#write("batch", body, options);
    return {
      results: ((response.results ?? []) as Json[]).map((result) => toStatementResult<Row>(result, options)),
      index: toNumber(response.index),
      replayed: response.replayed === true,
      timeMs: toNumber(response.time_ms),
      ...toWriteFacts(response),
    };
  }

  /**
   * The procedures of a module that `walraft deploy` has stored, as methods: `db.module<typeof orders>("orders").buy({ item: 7 })`.
   * Each call is one transaction beside the data, and is repeated as a write is.
   */
  module<Deployed = UnknownModule>(name: string, options: ModuleCallOptions = {}): ModuleCalls<Deployed> {
    return databaseCalls({ runner: this.#runner, defaults: this.#defaults, path: this.#path }, name, options);
  }

  /**
   * Runs `work` in one transaction: commits when it resolves, rolls back when it throws. While it writes, other writers of
   * the database wait, so nothing slow belongs in it.
   *
   * When the cluster loses the transaction before COMMIT was sent, such as by a change of leader, `work` runs again from its
   * beginning. When the outcome of COMMIT is not known, the error has `mayHaveCommitted`. `timeoutMs` is for all of that.
   */
  async transaction<T>(work: (tx: Transaction) => Promise<T>, options: CallOptions = {}): Promise<T> {
    const timeoutMs = options.timeoutMs ?? this.#defaults.timeoutMs;
    checkOptions("transaction", options);
    const { signal } = options;
    return await runTransaction({ runner: this.#runner, path: this.#path, timeoutMs, signal }, work);
  }

  /**
   * Applies the migrations that this database has not seen, in order, each in a transaction of its own, and gives their
   * number. Call it at every start: programs that start at the same time, or die halfway, apply each migration once.
   * Append to the list and never change what was applied: another text is refused. `timeoutMs` is for each migration.
   *
   * To rebuild a table that others refer to, begin with `PRAGMA foreign_keys = OFF`, as drizzle-kit and Prisma do.
   */
  async migrate(migrations: readonly Migration[], options: MigrateOptions = {}): Promise<number> {
    checkOptions("migrate", options);
    let count = 0;
    await migrate(this, toSteps(migrations), options, () => count++);
    return count;
  }

  /**
   * Sends one statement, or several as one transaction, and does not wait until they have run: resolves when they are in the queue
   * of the leader. `queue_full` says that they come faster than they are written.
   *
   * @returns the key by which `outcome` tells what became of them
   */
  async queue(
    statements: string | SqlStatement | readonly (string | SqlStatement)[],
    options: QueueOptions = {},
  ): Promise<string> {
    checkOptions("queue", options);
    const list = Array.isArray(statements) ? statements : [statements];
    const body = { statements: toStatementList(list), queued: true };
    const idempotencyKey = options.idempotencyKey ?? this.#runner.runtime.newIdempotencyKey();
    await this.#write("batch", body, { ...options, idempotencyKey });
    return idempotencyKey;
  }

  /** What became of a write, by its idempotency key: of `queue`, or of any other. Also after the loss of the leader. */
  async outcome<Row extends object = SqlRow>(
    idempotencyKey: string,
    options: CallOptions & RowOptions = {},
  ): Promise<WriteOutcome<Row>> {
    checkOptions("outcome", options);
    const timeoutMs = options.timeoutMs ?? this.#defaults.timeoutMs;
    const response = await this.#runner.run({
      method: "GET",
      path: `${this.#path}/outcome?timeout_ms=${toNodeTimeoutMs(timeoutMs)}`,
      marksReals: options.integers === "bigint",
      isWrite: false,
      idempotencyKey,
      repeat: "always",
      purpose: "leader",
      timeoutMs,
      signal: options.signal,
    });
    const { outcome: state, results = [response] } = response as { outcome: string; results?: Json[] };
    switch (state) {
      case "committed": {
        const read = results.map((result) => toStatementResult<Row>(result, options));
        return { state, results: read, index: toNumber(response.index) };
      }
      case "failed":
        return { state, error: toWalraftError(200, response) as WalraftError };
      default:
        return { state: state === "waiting" ? "waiting" : "not_done" };
    }
  }

  #write(call: "execute" | "batch", fields: Json, options: WriteOptions): Promise<Json> {
    checkOptions(call, options);
    const { idempotencyKey: chosen, guard, dryRun = false } = options;
    const mayHaveKey = !dryRun && (typeof fields.sql !== "string" || !vacuums(fields.sql));
    const makesKey = chosen === undefined && this.#defaults.idempotencyKeys && mayHaveKey;
    const key = makesKey ? this.#runner.runtime.newIdempotencyKey() : chosen === false ? undefined : chosen;
    const timeoutMs = options.timeoutMs ?? this.#defaults.timeoutMs;
    // The same bytes at every attempt: a key stands for one request.
    const text = JSON.stringify({
      ...fields,
      // Older nodes do not know these, and refuse the request.
      ...(guard === true ? { guard } : {}),
      ...(dryRun ? { dry_run: true } : {}),
      rows: "arrays",
      timeout_ms: toNodeTimeoutMs(timeoutMs),
    });
    return this.#runner.run({
      method: "POST",
      path: `${this.#path}/${call}`,
      body: () => text,
      marksReals: options.integers === "bigint",
      isWrite: !dryRun,
      idempotencyKey: key,
      repeat: key === undefined && !dryRun ? "if_refused" : "always",
      purpose: "leader",
      timeoutMs,
      signal: options.signal,
    });
  }

  /**
   * A consistent `.db` file as a stream. The request starts with the first read; cancelling the stream ends it.
   * `timeoutMs` bounds the wait for the first byte and every pause between chunks.
   */
  backup(options: BackupOptions = {}): ReadableStream<Uint8Array> {
    const timeoutMs = options.timeoutMs ?? TRANSFER_MS_DEFAULT;
    checkOptions("backup", options);
    const open = (signal: AbortSignal) =>
      this.#runner.open({
        method: "GET",
        path: this.#backupPath(options, timeoutMs),
        isWrite: false,
        repeat: "always",
        purpose: "any",
        timeoutMs,
        signal,
      });
    const { startTimer } = this.#runner.runtime;
    return downloadStream(open, { signal: options.signal, idleMs: timeoutMs, startTimer });
  }

  /**
   * A link to a backup for a browser, which sends no token with a link. It works once, within a minute, on every node: `path` is
   * what stands behind the address of a node.
   */
  async backupLink(options: BackupOptions = {}): Promise<{ path: string; expires: Date }> {
    const timeoutMs = options.timeoutMs ?? this.#defaults.timeoutMs;
    checkOptions("backup", options);
    const { path, expires } = await this.#runner.run({
      method: "POST",
      path: this.#backupPath(options, timeoutMs),
      isWrite: false,
      repeat: "always",
      purpose: "any",
      timeoutMs,
      signal: options.signal,
    });
    return { path: path as string, expires: new Date(expires as string) };
  }

  #backupPath({ level, asOf }: BackupOptions, timeoutMs: number): string {
    // Older nodes do not know the further parameters.
    const isStale = level === "stale" ? "&level=stale" : "";
    const pointInTime = asOf === undefined ? "" : `&as_of=${encodeURIComponent(toPointInTime(asOf))}`;
    return `${this.#path}/backup?timeout_ms=${toNodeTimeoutMs(timeoutMs)}${isStale}${pointInTime}`;
  }

  /**
   * Brings the `.db` file of one node up to date; each node has its own and does so by itself from time to time. It is
   * the leader's, or, with `discover: false` and one URL, that of the node at the URL. A `full` one fails with `timeout`
   * when older queries go on for longer.
   */
  async checkpoint(options: CheckpointOptions = {}): Promise<CheckpointResult> {
    const timeoutMs = options.timeoutMs ?? this.#defaults.timeoutMs;
    checkOptions("checkpoint", options);
    const mode = options.mode ?? "passive";
    const response = await this.#runner.run({
      method: "POST",
      path: `${this.#path}/checkpoint?mode=${encodeURIComponent(mode)}&timeout_ms=${
        toNodeTimeoutMs(timeoutMs)
      }`,
      isWrite: false,
      repeat: "always",
      purpose: "leader",
      timeoutMs,
      signal: options.signal,
    });
    return { checkpointIndex: toNumber(response.checkpoint_index), complete: response.complete === true };
  }

  /** Statements and transactions that run or wait, on all members, with who waits for whom. Longest first. */
  async activity(options: CallOptions = {}): Promise<Activity> {
    return toActivity(await this.#ask("GET", `${this.#path}/activity`, options));
  }

  /**
   * Stops one of these wherever it runs; a transaction is rolled back. Its client gets the error `cancelled`, and does not try
   * again by itself.
   */
  async cancel(id: string, options: CallOptions = {}): Promise<CancelOutcome> {
    const response = await this.#ask("DELETE", `${this.#path}/activity/${encodeURIComponent(id)}`, options);
    return response.outcome as CancelOutcome;
  }

  /** Any node can answer. */
  #ask(method: "GET" | "DELETE", path: string, options: CallOptions): Promise<Json> {
    return this.#runner.run({
      method,
      path,
      isWrite: false,
      repeat: "always",
      purpose: "any",
      timeoutMs: options.timeoutMs ?? this.#defaults.timeoutMs,
      signal: options.signal,
    });
  }

  /**
   * Replaces or creates the database from the bytes of a SQLite file, atomically, after the node has checked it.
   * Browsers send streams over HTTP/2 only; give them a Blob or a Uint8Array.
   *
   * With `ifUnchangedSince`, the `index` of an answer, it fails with `database_exists` when somebody has changed the
   * database after that index. 0: when there is such a database.
   *
   * With `undone`, the database is marked as one that a rollback kept: its timers are paused, and patterns skip it.
   */
  async restore(
    source: RestoreSource,
    options: CallOptions & { readonly ifUnchangedSince?: number; readonly undone?: boolean } = {},
  ): Promise<{ index: number; pages: number }> {
    checkOptions("restore", options);
    const { timeoutMs = TRANSFER_MS_DEFAULT, ifUnchangedSince: since } = options;
    const condition = since === undefined ? "" : `&if_unchanged_since=${since}`;
    const mark = options.undone === true ? "&undone=true" : "";
    const response = await this.#runner.run({
      method: "PUT",
      path: `${this.#path}?timeout_ms=${toNodeTimeoutMs(timeoutMs)}${condition}${mark}`,
      body: () => typeof source === "function" ? source() : source,
      contentType: "application/vnd.sqlite3",
      isWrite: true,
      // A repeat could undo a write made in between.
      repeat: source instanceof ReadableStream ? "never" : "if_refused",
      purpose: "leader",
      timeoutMs,
      signal: options.signal,
    });
    return { index: toNumber(response.index), pages: toNumber(response.pages) };
  }

  /**
   * Makes the database what it was at a moment, or what another one was: `db.restoreAsOf("2026-12-20T10:00:00Z", { replace: true })`. The
   * nodes have the past in their log, and beyond it in their archive. The database changes in one step, or not at all.
   */
  async restoreAsOf(asOf: AsOf, options: RestoreAsOfOptions = {}): Promise<RestoreAsOfResult> {
    checkOptions("restoreAsOf", options);
    const { from, replace = false, ...rest } = options;
    return toRestoreAsOfResult(
      await this.#make("restore", { as_of: toPointInTime(asOf), from, replace }, rest),
    );
  }

  /**
   * Makes a writable copy under a name that is free: `const { database: test } = await db.branch("shop-test")`. With `asOf`, the copy
   * shows the past.
   */
  async branch(name: string, options: BranchOptions = {}): Promise<BranchResult> {
    checkOptions("branch", options);
    const { asOf, ...rest } = options;
    const pointInTime = asOf === undefined ? undefined : toPointInTime(asOf);
    const hasKey = asOf === undefined && this.#defaults.idempotencyKeys;
    const key = hasKey ? this.#runner.runtime.newIdempotencyKey() : undefined;
    const made = toRestoreAsOfResult(await this.#make("branches", { name, as_of: pointInTime }, rest, key));
    return { ...made, database: new Database(name, this.#runner, this.#defaults) };
  }

  /**
   * Takes the database back to a moment: `const { keptAs } = await db.rollback({ asOf: "2026-12-20T10:00:00Z" })`. In the same step
   * the database as it is gets the name `keptAs`, so no write is lost. `db.rollback({ to: keptAs })` undoes that.
   */
  async rollback(options: RollbackOptions): Promise<RollbackResult> {
    checkOptions("rollback", options);
    const { asOf, to, keepAs, ...rest } = options;
    const pointInTime = asOf === undefined ? undefined : toPointInTime(asOf);
    return toRollbackResult(await this.#make("rollback", { as_of: pointInTime, to, keep_as: keepAs }, rest));
  }

  async #make(route: string, request: Json, options: CallOptions, key?: string): Promise<Json> {
    const { timeoutMs = TRANSFER_MS_DEFAULT, signal } = options;
    const fields = { ...request, timeout_ms: toNodeTimeoutMs(timeoutMs) };
    return await this.#runner.run({
      method: "POST",
      path: `${this.#path}/${route}`,
      body: () => JSON.stringify(fields),
      isWrite: true,
      idempotencyKey: key,
      // Without a key, a repeat could undo a write made in between.
      repeat: key === undefined ? "if_refused" : "always",
      purpose: "leader",
      timeoutMs,
      signal,
    });
  }

  /** What has changed from another database or moment to this one: `db.diff({ fromAsOf: yesterday })`, `test.diff({ from: "shop" })`. */
  async diff(options: DiffOptions): Promise<Diff> {
    checkOptions("diff", options);
    return await diff(this.#runner, this.#path, options);
  }

  /** As `diff`, with every row: `for await (const { table, row } of (await db.diffAll(options)).rows) …`. */
  async diffAll(options: DiffAllOptions): Promise<WholeDiff> {
    checkOptions("diff", options);
    return await diffAll(this.#runner, this.#path, options);
  }

  /**
   * When the database has changed, the oldest change first: recent ones one by one, older ones together, some 300 in all. Any of these
   * moments can be read `asOf`, or restored.
   */
  async history(options: HistoryOptions = {}): Promise<PastChange[]> {
    checkOptions("history", options);
    const until = options.until === undefined
      ? ""
      : `?until=${encodeURIComponent(toPointInTime(options.until))}`;
    return toPastChanges(await this.#ask("GET", `${this.#path}/history${until}`, options));
  }
}

export interface BranchResult extends RestoreAsOfResult {
  /** The copy. */
  readonly database: Database;
}

/** What a program asks of one database, whatever carries it. */
export type SqlDatabase = Pick<
  Database,
  "name" | "lastIndex" | "query" | "first" | "execute" | "batch" | "module" | "close"
>;

import type { ErrorRecord } from "../base/errors.ts";
import type { LogIndex, Milliseconds, NodeId } from "../base/ids.ts";
import type { CancelSignal } from "../base/ports.ts";
import type { ActiveStatement, ActivityState, CancelOutcome } from "../executor/active_statement.ts";
import type {
  ClientState,
  EncodedFields,
  ResultFormat,
  RowShape,
  SqlParameters,
  Statement,
} from "../sql/values.ts";

export type { ActivityState, CancelOutcome };

/** Statements and transactions on databases. */
export interface Sql {
  /** Answers in the same turn where there is nothing to wait for: the query is short, and its state is here and confirmed. */
  query(request: QueryRequest): QueryAnswer | Promise<QueryAnswer>;
  write(request: WriteRequest): Promise<WriteResponse>;
  /** What became of the write with an idempotency key. Any member says it. */
  writeOutcome(request: WriteOutcomeRequest): Promise<WriteOutcome>;
  /** Begins a transaction where its access needs it, whichever member is asked. Whoever begins one ends it: `commit` or `rollback`. */
  beginTransaction(database: string, options: TransactionOptions): Promise<Transaction>;
  /**
   * Whether this node would run such a transaction itself, as far as it knows: `write` on the leader, `read` on all members but spares.
   * For protocols that pass on more than a statement, or send their clients to the leader.
   */
  runsHere(access: TransactionAccess): boolean;
  /**
   * Statements that run, or wait for an executor, the writer or a majority, on all members. Left out are statements that are answered
   * at once, that wait for a leader, or that belong to a backup.
   */
  activity(database: string): Promise<ActivityReport>;
  /** Stops a statement on any member. Its client gets `cancelled`; a transaction is rolled back. @throws NodeError not_found */
  cancel(database: string, id: string): Promise<CancelOutcome>;
}

export type ReadLevel = "linearizable" | "index" | "stale" | "as_of";

/** A moment of the retained history: a log index, or a time, which means the last change made until then. */
export type AsOf = ({ readonly index: LogIndex } | { readonly wallMs: Milliseconds }) & {
  /** Set for clients that are not admins: databases that were dropped up to this time are hidden. */
  readonly tokenCreatedMs?: Milliseconds;
};

export interface QueryRequest {
  readonly database: string;
  readonly sql: string;
  readonly parameters: SqlParameters;
  readonly level: ReadLevel;
  /** Level `index`: serve at this index or later. */
  readonly index?: LogIndex | undefined;
  /** Level `stale`: refuse when something that was committed longer ago may be missing. */
  readonly maxAgeMs?: Milliseconds | undefined;
  /** Level `as_of`: the moment whose state is shown. `view_expired` when the history does not reach back to it. */
  readonly asOf?: AsOf | undefined;
  /** For waiting and running together. */
  readonly timeoutMs: Milliseconds;
  readonly format: ResultFormat;
  readonly rowShape: RowShape;
  readonly signal?: CancelSignal | undefined;
  /** Id of the client's token, for `activity`. */
  readonly tokenId?: string | undefined;
  /** A database that does not exist yet is read as an empty one: programs look for tables before they make them. */
  readonly mayBeMissing?: boolean | undefined;
  /** Say what the statement takes and gives, without running it (`core/sql/statement_description.ts`); it may write. */
  readonly isDescribed?: boolean | undefined;
}

export interface QueryAnswer {
  /** `columns`, `types`, `rows`. */
  readonly fields: EncodedFields;
  /** State the rows show; at level `as_of` the moment that was chosen. */
  readonly index: LogIndex;
  /** Nothing is missing that was committed so long before the query ran; Infinity when that is not known yet. */
  readonly ageMs: Milliseconds;
}

export interface WriteRequest {
  readonly database: string;
  /** `execute` has one statement, `batch` any number in one transaction. */
  readonly kind: "execute" | "batch";
  readonly statements: readonly Statement[];
  readonly idempotencyKey?: string;
  /**
   * Run it on the leader's writer, and take everything back. The answer is that of the real one; in the formats of the API with
   * `would_change`, the rows by table, where the engine can tell.
   */
  readonly isDry?: boolean | undefined;
  /**
   * Answer when the write is in the queue of the leader, with no fields. It needs an idempotency key: `writeOutcome` tells by it what
   * became of the write.
   */
  readonly isQueued?: boolean | undefined;
  readonly client?: ClientState | undefined;
  /** The id by which `activity` shows the write and `cancel` finds it, unique in the cluster. Left out: the node chooses one. */
  readonly activityId?: string | undefined;
  /** Id of the client's token, for `activity`. */
  readonly tokenId?: string | undefined;
  readonly timeoutMs: Milliseconds;
  readonly format: ResultFormat;
  readonly rowShape: RowShape;
}

export interface WriteResponse {
  /** `execute`: `changes`, `last_insert_rowid` and, with RETURNING, `columns`, `types`, `rows`. `batch`: `results`. */
  readonly fields: EncodedFields;
  readonly index: LogIndex;
  /** The idempotency key was known: this is the first answer, nothing was written now. */
  readonly replayed: boolean;
  /** On the clock of this node, for what it counts; undefined when another member led, or nothing was changed. */
  readonly committedMs?: Milliseconds | undefined;
}

export interface WriteOutcomeRequest
  extends Pick<WriteRequest, "database" | "timeoutMs" | "format" | "rowShape"> {
  readonly idempotencyKey: string;
}

/**
 * - `committed`: with the first answer.
 * - `failed`: why it was not done, as long as the leader is the same and remembers it.
 * - `waiting`: in the queue, or in the log of the leader and not on a majority yet.
 * - `not_done`: it has changed nothing, and never will unless it is sent again.
 */
export type WriteOutcome =
  | { readonly state: "committed"; readonly fields: EncodedFields; readonly index: LogIndex }
  | { readonly state: "failed"; readonly error: ErrorRecord }
  | { readonly state: "waiting" | "not_done" };

/**
 * What a transaction may do, which also tells where it runs:
 * - `read`: queries alone. Any member with databases serves it from its own copy; what writes is refused with `read_only`.
 * - `deferred`: writes as well, and takes the writer only then (`core/group/writes/deferred_transaction.ts`). At the leader.
 * - `write`: waits for the writer, and keeps it from its beginning. At the leader.
 */
export type TransactionAccess = "read" | "deferred" | "write";

export interface TransactionOptions {
  readonly access: TransactionAccess;
  /** Bounds the wait for the writer, and for a leader. */
  readonly timeoutMs: Milliseconds;
  readonly client?: ClientState | undefined;
  /** The same as `QueryRequest.mayBeMissing`. */
  readonly mayBeMissing?: boolean | undefined;
  /** The same as `WriteRequest.activityId`. */
  readonly activityId?: string | undefined;
  readonly tokenId?: string | undefined;
  /** Ends the wait for the writer with `cancelled`. */
  readonly signal?: CancelSignal | undefined;
}

export interface TransactionRunOptions {
  /** The statement writes, or asks for what only the writer's connection can say. A deferred transaction takes the writer for it. */
  readonly needsWriter?: boolean | undefined;
  /** The same as `QueryRequest.isDescribed`. */
  readonly isDescribed?: boolean | undefined;
  readonly format: ResultFormat;
  readonly rowShape: RowShape;
  readonly timeoutMs: Milliseconds;
  /** Stops the statement with `cancelled`. SQLite then rolls the transaction back if the statement had begun to write. */
  readonly signal?: CancelSignal | undefined;
}

/** A transaction over several requests. From its beginning, or its first write, it has the writer of its database: others wait. */
export interface Transaction {
  /**
   * Runs one statement in it. With the writer, fields as those of an `execute`, with rows also for a plain query; before, those of
   * a query. A NodeError leaves the transaction open as SQLite does, unless `isOpen` is false afterwards.
   */
  run(statement: Statement, options: TransactionRunOptions): Promise<EncodedFields>;
  /** False from `commit`, `rollback`, a time limit, or the loss of the writer or of leadership on. */
  readonly isOpen: boolean;
  /** The state that its queries have shown; undefined before the first, and from its first write on. */
  readonly shownIndex?: LogIndex | undefined;
  /** The access is `read`, because the client said so or may do no more. */
  readonly isReadOnly?: boolean | undefined;
  /**
   * Resolves when it is committed on a majority. Errors as of a write (`commit_unknown`, `not_leader`, …). With a foreign
   * key that still fails the transaction stays open, as in SQLite.
   */
  commit(timeoutMs: Milliseconds): Promise<{ index: LogIndex }>;
  /** Does nothing when it is not open any more. */
  rollback(): Promise<void>;
}

/** A statement or a transaction that runs or waits. */
export interface Activity {
  /** The `activityId` that its protocol has chosen, else `MEMBER-NUMBER`. */
  readonly id: string;
  readonly kind: ActiveStatement["kind"];
  readonly state: ActivityState;
  /** The id of the statement that holds the writer. Of several writes that run together, it is the first. */
  readonly waitsFor?: string | undefined;
  /** Id of its client's token. Undefined for the admin of `--token`, and where clients need no token. */
  readonly tokenId?: string | undefined;
  /** Time since it arrived. */
  readonly ms: Milliseconds;
  /** Time in its present state. */
  readonly stateMs: Milliseconds;
  /** Beginning of the statement, with `?` for each value; of an idle transaction, the last one. */
  readonly sql: string;
}

export interface ActivityReport {
  /** Longest first, so many of each member at most (`LIMITS.activitiesMax`). */
  readonly activities: readonly Activity[];
  /** Members that did not answer in time, or are too old to. */
  readonly silent: readonly NodeId[];
}

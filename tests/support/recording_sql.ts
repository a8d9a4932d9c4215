/** A node without SQL for tests of sessions. It records each call, and a test can fail or delay any of them. */
import { setImmediate } from "node:timers/promises";
import type {
  CancelOutcome,
  QueryRequest,
  QueryResponse,
  Transaction,
  TransactionOptions,
  TransactionRunOptions,
  WriteRequest,
  WriteResponse,
} from "../../core/service/sql.ts";
import type { EncodedFields, Statement } from "../../core/sql/values.ts";
import type { SessionNode } from "../../net/server/sessions/session.ts";

export class RecordingSql implements SessionNode {
  readonly queries: QueryRequest[] = [];
  readonly writes: WriteRequest[] = [];
  readonly transactions: RecordingTransaction[] = [];
  /** The result of every statement. */
  fields: EncodedFields = {
    format: "json",
    count: 1,
    bytes: new TextEncoder().encode('"rows":[]'),
    outcome: { rowCount: 0, changes: 0, lastInsertRowid: 0, totalChanges: 0 },
  };
  /** Each successful query, write and commit increments this log index, and returns it. */
  index = 0;
  readonly #calls: string[] = [];
  #pendingCount = 0;
  readonly #actions = new Map<string, () => unknown>();

  /** The latest transaction. */
  get transaction(): RecordingTransaction {
    return this.transactions.at(-1)!;
  }

  /** Returns and forgets the calls so far, such as `query SQL`, `write SQL`, `begin ACCESS`, `run SQL` and `commit`. */
  takeCalls(): string[] {
    return [...this.#calls.splice(0), ...this.#pendingCount > 0 ? ["(unfinished)"] : []];
  }

  /** Makes the next such call wait for the action, or fail with its error. */
  before(call: string, action: () => unknown): void {
    this.#actions.set(call, action);
  }

  /** @param endsTransaction whether the failure also rolls back the latest transaction */
  fail(call: string, error: Error, endsTransaction = false): void {
    this.before(call, () => {
      if (endsTransaction) this.transaction.isOpen = false;
      throw error;
    });
  }

  /** A call takes one turn of the event loop, so that `takeCalls` shows a call that was not awaited. */
  async record(call: string): Promise<void> {
    const action = this.#actions.get(call);
    this.#actions.delete(call);
    this.#calls.push(this.#pendingCount++ > 0 ? `${call} (overlapping)` : call);
    await setImmediate();
    this.#pendingCount--;
    await action?.();
  }

  async query(request: QueryRequest): Promise<QueryResponse> {
    this.queries.push(request);
    await this.record(`query ${request.sql}`);
    return { fields: this.fields, index: ++this.index, ageMs: 0 };
  }

  async write(request: WriteRequest): Promise<WriteResponse> {
    this.writes.push(request);
    await this.record(`write ${request.statements[0]?.sql}`);
    return { fields: this.fields, index: ++this.index, replayed: false };
  }

  async beginTransaction(database: string, options: TransactionOptions): Promise<Transaction> {
    await this.record(`begin ${options.access}`);
    this.transactions.push(new RecordingTransaction(this, database, options));
    return this.transaction;
  }

  async cancel(database: string, id: string): Promise<CancelOutcome> {
    await this.record(`cancel ${database} ${id}`);
    return "cancelled";
  }
}

class RecordingTransaction implements Transaction {
  readonly runs: (Statement & TransactionRunOptions)[] = [];
  readonly isReadOnly: boolean;
  readonly shownIndex = undefined;
  readonly spooledMs = undefined;
  isOpen = true;
  hasWriter: boolean | undefined;
  isConcurrent = false;
  isKeyed = false;
  isProvisional = false;
  commitMs: number | undefined;
  rollbackMs: number | undefined;

  constructor(readonly node: RecordingSql, readonly database: string, readonly options: TransactionOptions) {
    this.isReadOnly = options.access === "read";
  }

  async run(statement: Statement, options: TransactionRunOptions): Promise<EncodedFields> {
    this.runs.push({ ...statement, ...options });
    await this.node.record(`run ${statement.sql}`);
    return this.node.fields;
  }

  async commit(timeoutMs: number): Promise<{ index: number }> {
    this.commitMs = timeoutMs;
    await this.node.record("commit");
    this.isOpen = false;
    return { index: ++this.node.index };
  }

  async rollback(timeoutMs?: number): Promise<void> {
    this.rollbackMs = timeoutMs;
    this.isOpen = false;
    await this.node.record("rollback");
  }
}

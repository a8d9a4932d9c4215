import { ERROR_CODES, NodeError } from "../../../core/base/errors.ts";
import type { LogIndex, Milliseconds, NodeId } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { counterOf } from "./change_counter.ts";
import { GrpcError, GrpcStatus } from "./grpc_status.ts";
import type { FileWrite, PageWriters, WriterCall, WriterRequest, WriterResponse } from "./page_writers.ts";

/**
 * Maximum number of attempts to commit one batch. Each retry follows a leader change, so only an unstable
 * cluster reaches this limit.
 */
const COMMITS_MAX = 3;

/**
 * A database that one client has claimed for writing. The claim commits through a page writer on the leader.
 * A leader change closes that writer, and the claim opens another on the new leader. If a different client
 * wrote in between, the claim is lost, because its client's cached pages are stale.
 */
export class Claim {
  readonly lease: string;
  readonly #request: Pick<WriterRequest, "database" | "holder" | "principal">;
  readonly #writers: Pick<PageWriters, "ask">;
  #writer: WriterResponse;
  #index: LogIndex;
  /** The change counter that the client sees on page 1 and increments on commit. */
  #counter: number;
  #committing: Promise<unknown> = Promise.resolve();
  /** The most recent request to the writer. Requests are serialized so that the writer's state is always known. */
  #last: Promise<unknown> = Promise.resolve();
  #isLost = false;

  constructor(
    request: Pick<WriterRequest, "database" | "holder" | "principal">,
    writers: Pick<PageWriters, "ask">,
    writer: WriterResponse,
  ) {
    this.#request = request;
    this.#writers = writers;
    this.#writer = writer;
    this.lease = writer.id;
    this.#index = writer.index;
    this.#counter = writer.index % 2 ** 32;
  }

  /** @throws NodeError `database_mounted` if another client has claimed the database */
  static async open(
    request: Pick<WriterRequest, "database" | "holder" | "principal">,
    writers: Pick<PageWriters, "ask">,
  ): Promise<Claim> {
    return new Claim(request, writers, await writers.ask("leader", "open", request, LIMITS.requestMsDefault));
  }

  get database(): string {
    return this.#request.database;
  }

  get pageSize(): number {
    return this.#writer.pageSize;
  }

  /** The log index that the client sees, which is the index of its last commit. */
  get index(): LogIndex {
    return this.#index;
  }

  /**
   * Waits for any pending commit and then returns the log index. The client must see the outcome of its
   * commit even if the commit call timed out.
   */
  async settledIndex(): Promise<LogIndex> {
    await this.#committing;
    this.requireRetained();
    return this.#index;
  }

  /**
   * Returns the change counter to report on page 1. For an outdated index the counter is 0, which causes any
   * commit based on that index to be rejected.
   */
  counterAt(index: LogIndex): number {
    return index === this.#index ? this.#counter : 0;
  }

  /** Whether the writes are based on the latest state. */
  isNextOf(writes: readonly FileWrite[]): boolean {
    return counterOf(writes) === (this.#counter + 1) % 2 ** 32;
  }

  get isLost(): boolean {
    return this.#isLost;
  }

  /**
   * @param base the log index of the client's copy of page 1
   * @throws if the writes were not committed or the outcome is unknown
   */
  commit(base: LogIndex, writes: readonly FileWrite[]): Promise<void> {
    const committed = this.#inTurn(() => this.#commit(base, writes));
    this.#committing = this.#last;
    return committed;
  }

  async #commit(base: LogIndex, writes: readonly FileWrite[]): Promise<void> {
    for (let attempt = 1;; attempt++) {
      this.requireRetained();
      const { member, id } = this.#writer;
      let logged: WriterResponse | undefined;
      try {
        logged = await this.#ask(member, "commit", { id, base, writes });
        await this.#ask(member, "settle", { id });
      } catch (error) {
        if (attempt === COMMITS_MAX || isRejected(error)) throw error;
        logged = await this.#recover(logged);
      }
      if (logged === undefined) continue;
      this.#index = logged.index;
      this.#counter = counterOf(writes) ?? this.#counter;
      return;
    }
  }

  /** Extends the claim by `pagesHoldMs`. Once the claim expires, other clients can write. */
  renew(): Promise<void> {
    return this.#inTurn(async () => {
      this.requireRetained();
      const { member, id } = this.#writer;
      try {
        await this.#ask(member, "renew", { id }, LIMITS.pagesHoldMs);
      } catch {
        await this.#recover();
      }
    });
  }

  requireRetained(): void {
    if (this.#isLost) throw leaseLost();
  }

  /** Releases the claim. If the leader is unreachable, the writer expires on its own. */
  close(): Promise<void> {
    return this.#inTurn(() => this.#giveUp());
  }

  async #giveUp(): Promise<void> {
    this.#isLost = true;
    const { member, id } = this.#writer;
    await this.#ask(member, "close", { id }).catch(() => {});
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const turn = this.#last.then(work);
    this.#last = turn.catch(() => {});
    return turn;
  }

  /**
   * Opens a new writer. The claim is lost if the database no longer matches the state that the client sees.
   * @param logged a commit that the previous leader had appended to its log
   * @returns `logged` if the commit survived the leader change
   */
  async #recover(logged?: WriterResponse): Promise<WriterResponse | undefined> {
    this.requireRetained();
    this.#writer = await this.#ask("leader", "open", { ...this.#request, id: this.#writer.id });
    const { index, term } = this.#writer;
    if (index === logged?.index && term === logged.term) return logged;
    if (index === this.#index) return undefined;
    await this.#giveUp();
    throw leaseLost();
  }

  /**
   * Sends a request to the writer. If an operator has canceled the claim or dropped the database, the claim
   * is lost permanently.
   */
  async #ask(
    to: NodeId | "leader",
    kind: WriterCall,
    request: Partial<WriterRequest>,
    timeoutMs: Milliseconds = LIMITS.requestMsDefault,
  ): Promise<WriterResponse> {
    try {
      return await this.#writers.ask(to, kind, request, timeoutMs);
    } catch (error) {
      const code = error instanceof NodeError ? error.code : undefined;
      this.#isLost ||= code === "cancelled" || code === "database_not_found";
      this.requireRetained();
      throw error;
    }
  }
}

export function leaseLost(): GrpcError {
  return new GrpcError(
    GrpcStatus.failedPrecondition,
    "The database is no longer mounted, and other clients may have written to it; open it again",
  );
}

/**
 * Whether the writer rejected the request but is still open. In that case, retrying with a new writer would
 * not help.
 */
function isRejected(error: unknown): boolean {
  return error instanceof NodeError && error.code !== "not_found" &&
    (error.code === "rate_limited" || ERROR_CODES[error.code].retry === "never");
}

import { ERROR_CODES, NodeError } from "../../../core/base/errors.ts";
import type { LogIndex, Milliseconds, NodeId } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { counterOf } from "./change_counter.ts";
import { GrpcError, GrpcStatus } from "./grpc_status.ts";
import type { FileWrite, PageWriters, WriterCall, WriterRequest, WriterResponse } from "./page_writers.ts";

/** Commits of one batch, each with another leader. A cluster that changes leaders more often than this has other problems. */
const COMMITS_MAX = 3;

/**
 * A database that one client has mounted to write. The writer is lost with its leader; the mount then takes a new one from the next
 * leader, and goes on if nobody has written meanwhile. Otherwise it is lost: its client remembers pages that were changed.
 */
export class Mount {
  readonly lease: string;
  readonly #request: Pick<WriterRequest, "database" | "holder" | "principal">;
  readonly #writers: Pick<PageWriters, "ask">;
  #writer: WriterResponse;
  #index: LogIndex;
  /** What the client finds on page 1, and counts on from. */
  #counter: number;
  #committing: Promise<unknown> = Promise.resolve();
  /** The last request to the writer. They go one by one, so that the state of the writer is known. */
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

  /** @throws NodeError `database_mounted` when another client has it */
  static async open(
    request: Pick<WriterRequest, "database" | "holder" | "principal">,
    writers: Pick<PageWriters, "ask">,
  ): Promise<Mount> {
    return new Mount(request, writers, await writers.ask("leader", "open", request, LIMITS.requestMsDefault));
  }

  get database(): string {
    return this.#request.database;
  }

  get pageSize(): number {
    return this.#writer.pageSize;
  }

  /** Of the state that the client sees: its last commit. */
  get index(): LogIndex {
    return this.#index;
  }

  /** Waits for a commit that is under way: a client that gave up on it begins anew, and has to see what became of it. */
  async settledIndex(): Promise<LogIndex> {
    await this.#committing;
    this.mustBeKept();
    return this.#index;
  }

  /** To be shown on page 1. After 0 no commit can follow: the state is not the newest any more. */
  counterAt(index: LogIndex): number {
    return index === this.#index ? this.#counter : 0;
  }

  /** Whether a transaction was made on the newest state. */
  isNextOf(writes: readonly FileWrite[]): boolean {
    return counterOf(writes) === (this.#counter + 1) % 2 ** 32;
  }

  get isLost(): boolean {
    return this.#isLost;
  }

  /**
   * @param base index of the page 1 that the client has
   * @throws anything when the writes were not committed, or may not have been
   */
  commit(base: LogIndex, writes: readonly FileWrite[]): Promise<void> {
    const committed = this.#inTurn(() => this.#commit(base, writes));
    this.#committing = this.#last;
    return committed;
  }

  async #commit(base: LogIndex, writes: readonly FileWrite[]): Promise<void> {
    for (let attempt = 1;; attempt++) {
      this.mustBeKept();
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

  /** Keeps the mount for `pagesHoldMs`. After that, others may write. */
  renew(): Promise<void> {
    return this.#inTurn(async () => {
      this.mustBeKept();
      const { member, id } = this.#writer;
      try {
        await this.#ask(member, "renew", { id }, LIMITS.pagesHoldMs);
      } catch {
        await this.#recover();
      }
    });
  }

  mustBeKept(): void {
    if (this.#isLost) throw leaseLost();
  }

  /** Where the leader cannot be told, the writer ends by itself. */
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
   * Takes a new writer. The mount is lost if the database is not in the state that the client sees.
   *
   * @param logged a commit that the last leader had in its log; the new one knows whether it counts
   * @returns the same if it does
   */
  async #recover(logged?: WriterResponse): Promise<WriterResponse | undefined> {
    this.mustBeKept();
    this.#writer = await this.#ask("leader", "open", { ...this.#request, id: this.#writer.id });
    const { index, term } = this.#writer;
    if (index === logged?.index && term === logged.term) return logged;
    if (index === this.#index) return undefined;
    await this.#giveUp();
    throw leaseLost();
  }

  /** Whoever looks after the cluster can end a mount for good: others shall write, or the database is dropped. */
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
      this.mustBeKept();
      throw error;
    }
  }
}

export function leaseLost(): GrpcError {
  return new GrpcError(
    GrpcStatus.failedPrecondition,
    "The database is not mounted any more, and others may have written: open it again",
  );
}

/** Whether the writer has refused the request, and goes on: another writer would refuse it as well. */
function isRejected(error: unknown): boolean {
  return error instanceof NodeError && error.code !== "not_found" &&
    (error.code === "rate_limited" || ERROR_CODES[error.code].retry === "never");
}

import { NodeError } from "../../base/errors.ts";
import type { Milliseconds, PageNumber } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Database } from "../../pages/database.ts";
import { encodePart, type Frame } from "../../pages/entry_body.ts";
import { addMark } from "../../pages/external_mark.ts";
import type { MountCommitPart } from "../../service/mounts.ts";
import type { EntryAt } from "../writes/commit_queue.ts";
import { rejected } from "../writes/outside_pages.ts";
import { PARTS_PER_CHECK } from "../writes/part_sender.ts";
import type { MountDeps } from "./mount_deps.ts";

/** Moves one transaction of a mount to the Raft log, part by part. Before the last part, a failure changes nothing. */
export class StreamedCommit {
  /** The database header after the transaction. */
  readonly header: Uint8Array;
  /** The number of parts in the Raft log, apart from the last. */
  proposedCount = 0;
  /** Whether the transaction is waiting for its next part. */
  isWaiting = false;
  lastPage: PageNumber = 0;
  /** When the transaction is abandoned, because its parts pin the Raft log. */
  untilMs: Milliseconds = Infinity;
  readonly #deps: MountDeps;
  readonly #database: Database;
  readonly #pageCount: number;
  readonly #inFlight: EntryAt[] = [];
  #receivedBytes = 0;
  #interrupt: (() => void) | undefined;

  constructor(deps: MountDeps, database: Database, pageCount: number, header: Uint8Array) {
    this.#deps = deps;
    this.#database = database;
    this.#pageCount = pageCount;
    this.header = header;
  }

  /** An estimate for `LargeCommits`. It assumes that the rest of the file has the same share of changed pages. */
  get remainingBytes(): number {
    return this.#receivedBytes * (this.#pageCount - this.lastPage) / this.lastPage;
  }

  /**
   * Resolves when the next part may be sent, or when the last part is committed.
   * @param requireFence is called in the same turn as the proposal
   * @returns the database's version
   */
  async add(part: MountCommitPart, deadlineMs: Milliseconds, requireFence: () => void): Promise<number> {
    const { clock, writes: { log } } = this.#deps;
    const { id: databaseId, pageSize, tipPageCount } = this.#database;
    const { number, isLast, pageCount } = part;
    if (pageCount !== this.#pageCount || part.pageSize !== pageSize) {
      throw rejected("the parts of a transaction differ in their page count or page size");
    }
    this.isWaiting = false;
    this.untilMs = deadlineMs;
    this.lastPage = part.pageNumbers.at(-1)!;
    this.#receivedBytes += part.pages.length;
    if (number === 0 && !isLast) await this.#enter();
    await this.#requireSpace(part);
    if (this.#inFlight.length === LIMITS.transactionPartsInFlightMax) {
      await log.committed(this.#inFlight.shift()!, deadlineMs);
    }
    if (!log.hasSpace) await log.committed(log.tip(), deadlineMs);
    requireFence();
    const options = { databaseId, pageSize, pageCount, wallMs: Math.floor(clock.wallMs()) };
    const body = encodePart(framesOf(part), options, number === 0, isLast);
    if (isLast) return await log.committed(log.proposePages([body], tipPageCount), deadlineMs);
    this.#inFlight.push(log.proposePart(body, pageCount <= tipPageCount));
    this.proposedCount++;
    this.isWaiting = true;
    this.untilMs = clock.nowMs() + LIMITS.mountPartPauseMsMax;
    return part.version;
  }

  #enter(): Promise<void> {
    return new Promise((resolve, reject) => {
      const message =
        `Cannot commit to ${this.#database.name}: another large transaction is being replicated; try again`;
      this.#interrupt = () => reject(new NodeError("timeout", message));
      this.#deps.writes.largeCommits.enter(this).then(resolve);
    });
  }

  async #requireSpace({ number, isLast, pages, pageSize, pageCount }: MountCommitPart): Promise<void> {
    const { log, largeCommits } = this.#deps.writes;
    const addedBytes = (pageCount - this.#database.tipPageCount) * pageSize;
    if (isLast && addedBytes <= pages.length) return;
    log.requireSpaceFor(pages.length, addedBytes);
    // Like any small write, a transaction that would fit in memory needs only a majority.
    if (
      number % PARTS_PER_CHECK > 0 || Math.max(addedBytes, this.#receivedBytes) <= LIMITS.transactionBytesMax
    ) return;
    await largeCommits.requireSpaceOnOthers(PARTS_PER_CHECK * pages.length + Math.max(0, addedBytes));
  }

  /** Always call this, whatever the outcome. */
  close(): void {
    this.#interrupt?.();
    this.#deps.writes.largeCommits.leave(this);
  }
}

function framesOf({ pageNumbers, pages, pageSize }: MountCommitPart): Frame[] {
  return pageNumbers.map((pageNumber, at) => {
    const bytes = pages.subarray(at * pageSize, (at + 1) * pageSize);
    if (pageNumber > 1) return { pageNumber, bytes };
    const stored = new Uint8Array(bytes);
    addMark(stored);
    return { pageNumber, bytes: stored };
  });
}

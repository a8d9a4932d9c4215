import { bufferLimits } from "../../base/resources/buffer_limits.ts";
import type { Milliseconds, PageNumber } from "../../base/ids.ts";
import { sleep } from "../../base/async/sleep.ts";
import { toError } from "../../base/thrown.ts";
import { PatchError } from "../../codec/page_patch.ts";
import { chainHash } from "../../log/record.ts";
import { EntryBodyError } from "../../pages/entry_body.ts";
import type { AppendMessage, Entry, LinkProbe } from "../../raft/message.ts";
import type { Driver } from "../driver.ts";
import type { GroupContext } from "../group_context.ts";
import type { BasePages, MissingBases } from "./base_pages.ts";
import { ColdReads } from "./cold_reads.ts";
import { EntryPatcher, EntryRebuild } from "./entry_patch.ts";

type Deps = Pick<GroupContext, "clock" | "log" | "transport" | "events" | "memory" | "onFatal"> & {
  readonly driver: Driver;
};
type EntryId = Pick<Entry, "index" | "term" | "hash">;
type Rejection = MissingBases | "unreadable" | "malformed" | "wrong_hash";

/** Entries are rebuilt for this long per turn. */
const TURN_MS = 10;
/** The memory of a waiting message or entry, apart from its data. */
const OVERHEAD_BYTES = 256;

/** Passes appends to Raft in their order of arrival, after rebuilding the entries that arrived as patches. */
export class PatchReceiver {
  savedBytes = 0;
  rejectionCount = 0;
  readonly #deps: Deps;
  readonly #bases: BasePages;
  readonly #patcher = new EntryPatcher();
  readonly #coldReads: ColdReads;
  /** The first append is in progress. */
  readonly #waiting: AppendMessage[] = [];
  #waitingBytes = 0;
  readonly #waitingBytesMax: number;
  #turnEndMs: Milliseconds = 0;

  constructor(deps: Deps, bases: BasePages) {
    this.#deps = deps;
    this.#bases = bases;
    this.#coldReads = new ColdReads(deps.clock.nowMs());
    this.#waitingBytesMax = bufferLimits(deps.memory).appendBytesInFlightMax;
  }

  receive(message: AppendMessage): void {
    if (message.patches === undefined && this.#waiting.length === 0) return this.#deps.driver.step(message);
    // Raft retransmits a dropped append.
    if (this.#waitingBytes > this.#waitingBytesMax) return;
    this.#waitingBytes += sizeOf(message);
    if (this.#waiting.push(message) === 1) void this.#work();
  }

  /** The echo does not wait for queued appends, because it measures only the link. */
  onProbe({ from, to, id }: LinkProbe): void {
    const { transport, driver } = this.#deps;
    transport.send({ kind: "link_echo", from: to, to: from, term: driver.raft.term, id });
  }

  async #work(): Promise<void> {
    const { clock, driver, onFatal } = this.#deps;
    this.#turnEndMs = clock.nowMs() + TURN_MS;
    driver.pauseSyncs();
    try {
      for (let message = this.#waiting[0]; message !== undefined; message = this.#waiting[0]) {
        if (message.patches === undefined) driver.step(message);
        else await this.#stepEntries(message);
        this.#waitingBytes -= sizeOf(this.#waiting.shift()!);
      }
    } catch (error) {
      onFatal(toError(error));
    } finally {
      driver.run();
      driver.resumeSyncs();
    }
  }

  /** Ends the turn. The entries that are already rebuilt are synced meanwhile. */
  async #yieldUntil(done: Promise<void>): Promise<void> {
    const { clock, driver } = this.#deps;
    driver.resumeSyncs();
    await done;
    driver.pauseSyncs();
    this.#turnEndMs = clock.nowMs() + TURN_MS;
  }

  /** Passes the entries to Raft one at a time, because each is the base of the next. */
  async #stepEntries(message: AppendMessage): Promise<void> {
    let previous: EntryId = {
      index: message.previousIndex,
      term: message.previousTerm,
      hash: message.previousHash,
    };
    for (let at = 0; at < message.entries.length; at++) {
      const entry = message.entries[at]!;
      const patch = message.patches![at];
      if (patch === undefined) {
        this.#step(message, previous, [entry]);
      } else if (this.#isDuplicate(entry)) {
        // Its base is gone, but Raft needs only its hash.
        this.#step(message, entry, []);
      } else {
        const data = await this.#rebuild(previous, entry, patch);
        // Raft finds out whether this is a gap, a fork or a former leader.
        if (data === undefined) return this.#step(message, previous, []);
        if (typeof data === "string") return this.#reject(message, entry, data);
        this.savedBytes += data.length - patch.length;
        const { index, term, type, hash } = entry;
        this.#step(message, previous, [{ index, term, type, hash, data }]);
      }
      previous = entry;
    }
  }

  /** Returns undefined if `previous` is not, or is no longer, the last entry of the log. */
  async #rebuild(
    previous: EntryId,
    entry: Entry,
    patch: Uint8Array,
  ): Promise<Uint8Array | Rejection | undefined> {
    const { clock } = this.#deps;
    let rebuild: EntryRebuild | undefined;
    let isPrefetched = false;
    try {
      do {
        if (clock.nowMs() > this.#turnEndMs) await this.#yieldUntil(sleep(clock, 0));
        if (!this.#isTip(previous)) return undefined;
        rebuild ??= new EntryRebuild(patch, this.#patcher);
        const tip = this.#bases.indexOf(rebuild.databaseId, entry.index);
        if (tip === "indexing") continue;
        if (typeof tip === "string") return tip;
        const readBase = (pageNumber: PageNumber, into: Uint8Array): boolean =>
          this.#bases.read(tip, pageNumber, into);
        for (let nowMs = clock.nowMs(); !rebuild.isDone && nowMs <= this.#turnEndMs;) {
          if (!isPrefetched && this.#coldReads.areLikely(nowMs)) {
            await this.#yieldUntil(this.#bases.prefetch(tip, rebuild.remainingPages));
            isPrefetched = true;
            break;
          }
          if (!rebuild.addPage(readBase)) return "unreadable";
          const startMs = nowMs;
          nowMs = clock.nowMs();
          this.#coldReads.record(startMs, nowMs);
        }
      } while (!rebuild.isDone);
    } catch (error) {
      if (error instanceof PatchError || error instanceof EntryBodyError) return "malformed";
      throw error;
    }
    // Raft would mistake a wrong result for a fork.
    const hash = chainHash(previous.hash, entry.term, entry.index, entry.type, rebuild.bytes);
    return hash === entry.hash ? rebuild.bytes : "wrong_hash";
  }

  #isDuplicate({ index, term }: Entry): boolean {
    const { driver, log } = this.#deps;
    driver.run();
    return index < log.firstIndex() || log.termAt(index) === term;
  }

  #isTip({ index, term, hash }: EntryId): boolean {
    const { driver, log } = this.#deps;
    return driver.isReceiving && log.lastIndex() === index && log.termAt(index) === term &&
      log.hashAt(index) === hash;
  }

  #step({ from, to, term, commitIndex }: AppendMessage, previous: EntryId, entries: readonly Entry[]): void {
    const { index: previousIndex, term: previousTerm, hash: previousHash } = previous;
    this.#deps.driver.step(
      { from, to, term, kind: "append", previousIndex, previousTerm, previousHash, commitIndex, entries },
    );
  }

  #reject({ from, to }: AppendMessage, { index }: Entry, reason: Rejection): void {
    const { events, transport, driver } = this.#deps;
    this.rejectionCount++;
    events.event("patch_rejected", { index, reason });
    transport.send({ kind: "patch_rejected", from: to, to: from, term: driver.raft.term, index });
  }
}

function sizeOf({ entries, patches }: AppendMessage): number {
  return entries.reduce(
    (sum, { data }, at) => sum + OVERHEAD_BYTES + (patches?.[at] ?? data).length,
    OVERHEAD_BYTES,
  );
}

import { assert } from "../base/assert.ts";
import { isDiskFull } from "../base/errors.ts";
import type { LogIndex, NodeId, Term } from "../base/ids.ts";
import type { EventSink, Transport } from "../base/ports.ts";
import { toError } from "../base/thrown.ts";
import type { HardStateFile } from "../log/hard_state.ts";
import type { Log } from "../log/log.ts";
import { decodeEntryBody, type EntryBody } from "../pages/entry_body.ts";
import type { PageStore } from "../pages/page_store.ts";
import { type Entry, EntryType, type Message, type SnapshotMetadata } from "../raft/message.ts";
import type { Membership } from "../raft/membership.ts";
import type { Fork, Output, ReadState, Role } from "../raft/output.ts";
import type { DiskReserve } from "./disk_reserve.ts";
import type { Raft } from "../raft/raft.ts";

/** Receives the driver's events. The methods are called synchronously, in log order. */
export interface DriverListener {
  /** New entries were appended to the log but are not durable yet. */
  onAppended(): void;
  /** The log is durable on this node up to `index`. */
  onSynced(index: LogIndex): void;
  onPublished(commitIndex: LogIndex): void;
  onReadState(state: ReadState): void;
  /** Reports whether any follower holds committed entries but has not been sent the new commit index. */
  onCommitNotice(hasNotice: boolean): void;
  onRole(role: Role, term: Term, leader: NodeId): void;
  onMembership(membership: Membership): void;
  /**
   * Two logs differ in a way that is impossible under Raft. The Raft core ignored the message that revealed
   * the difference (promise 4).
   */
  onFork(fork: Fork): void;
  /**
   * This node must fetch a snapshot at the given index or later, because the leader's log no longer has the
   * entries that this node needs.
   */
  onSnapshot(snapshot: SnapshotMetadata): void;
  /** The process must exit because the data on disk can no longer be trusted (promise 1). */
  onFatal(error: Error): void;
}

interface DriverDeps {
  readonly raft: Raft;
  readonly log: Log;
  readonly hardState: HardStateFile;
  readonly store: PageStore;
  readonly transport: Pick<Transport, "send">;
  readonly events: EventSink;
  readonly reserve: DiskReserve;
  readonly listener: DriverListener;
  /** See `PatchSender`. */
  readonly patches?: { beginDiffs(): boolean; diff(entry: Entry, body: EntryBody): void };
}

/**
 * After this many ticks without an append, the driver writes a log record that marks the last entries as
 * durable. The record costs one extra sync each time the log becomes idle, and nothing under load.
 */
const NOTE_TICKS = 10;

/**
 * Executes the Raft core's output in the order that core/raft/README.md prescribes. This is the only place
 * where Raft touches the disk and the network. All inputs in one event loop turn produce a single output.
 * Entries that are proposed together therefore share one write and one sync (group commit).
 */
export class Driver {
  readonly raft: Raft;
  readonly #deps: DriverDeps;
  /** Outputs whose entries or hard state are not durable yet, oldest first. */
  #unsynced: Output[] = [];
  #syncing = false;
  /** See `pauseSyncs`. */
  #syncPause: PromiseWithResolvers<void> | undefined;
  #scheduled = false;
  #executed: Promise<void> = Promise.resolve();
  /**
   * The output whose entries did not fit on the disk. Until they are appended, this node neither sends nor
   * receives messages.
   */
  #stalled: Output | undefined;
  /**
   * Whether the Raft core is paused so that the log can be replaced. During the pause, this node neither
   * sends nor receives messages.
   */
  #suspended = false;
  #stopped = false;
  #failed = false;
  #syncDone: Promise<void> = Promise.resolve();
  #role: Role = "follower";
  #term: Term = 0;
  #leader: NodeId = 0;
  #hadCommitNotice = false;
  /** Ticks since the last append. */
  #quietTicks = 0;

  constructor(deps: DriverDeps) {
    this.#deps = deps;
    this.raft = deps.raft;
  }

  get role(): Role {
    return this.#role;
  }

  get term(): Term {
    return this.#term;
  }

  /** Whether the disk is full. Writes in flight are still logged, but new ones must be rejected. */
  get rejectsWrites(): boolean {
    return this.#stalled !== undefined || this.#deps.reserve.isFull;
  }

  /** Whether the disk has space for a single append of this size. */
  hasSpaceFor(bytes: number): boolean {
    return this.#stalled === undefined && this.#deps.reserve.hasSpaceFor(bytes);
  }

  /** See `DiskReserve`. */
  hasSpaceToShrink(bytes: number): boolean {
    return this.#stalled === undefined && this.#deps.reserve.hasSpaceToShrink(bytes);
  }

  /** See `DiskReserve`. */
  missingForCheckpoint(bytes: number, addedBytes: number): number {
    return this.#deps.reserve.missingForCheckpoint(bytes, addedBytes);
  }

  /** See `DiskReserve`. */
  get recentlyUnclaimedBytes(): number {
    return this.#deps.reserve.recentlyUnclaimedBytes;
  }

  /** See `DiskReserve`. */
  get spareBytes(): number {
    return this.#deps.reserve.spareBytes;
  }

  /** The leader's id, or 0 if unknown. */
  get leader(): NodeId {
    return this.#leader;
  }

  /** If false, `step` drops messages. */
  get isReceiving(): boolean {
    return !this.#stopped && !this.#suspended && this.#stalled === undefined;
  }

  step(message: Message): void {
    if (!this.isReceiving) return;
    this.#guard(() => this.raft.step(message));
    this.schedule();
  }

  /** Makes the outputs until `resumeSyncs` share one sync. Both calls must be in the same event loop turn. */
  pauseSyncs(): void {
    this.#syncPause ??= Promise.withResolvers();
  }

  resumeSyncs(): void {
    this.#syncPause?.resolve();
    this.#syncPause = undefined;
  }

  /** See `Raft.tick`. */
  tick(hasLongWrite = false): void {
    if (this.#stopped || this.#suspended) return;
    if (this.#stalled !== undefined) return this.#retry();
    this.#guard(() => this.raft.tick(hasLongWrite));
    this.schedule();
    if (++this.#quietTicks >= NOTE_TICKS) this.#deps.log.noteEnd().catch((error) => this.#fail(error));
  }

  /** Call after passing any input directly to the core. */
  schedule(): void {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    this.#executed = Promise.resolve().then(() => {
      this.#scheduled = false;
      this.run();
    });
  }

  /** Resolves once the scheduled output has been executed, and the transport has had its chance to write the messages. */
  get executed(): Promise<void> {
    return this.#executed;
  }

  /**
   * Executes all pending output of the Raft core. This method never throws. It treats every failure as fatal,
   * because a partly executed output leaves the core and the disk inconsistent. A listener may re-enter this
   * method from `onPublished`.
   */
  run(): void {
    this.#guard(() => {
      while (this.isReceiving) {
        const output = this.raft.takeOutput();
        if (output === undefined) break;
        this.#carryOut(output);
      }
      const { hasCommitNotice } = this.raft;
      if (hasCommitNotice !== this.#hadCommitNotice) this.#deps.listener.onCommitNotice(hasCommitNotice);
      this.#hadCommitNotice = hasCommitNotice;
    });
  }

  /**
   * Pauses the Raft core's input and output until `resume`, so that the log can be replaced. Resolves when
   * all output in progress is durable.
   * @throws Error if the node has had a fatal error, because the output can then never become durable
   */
  async suspend(): Promise<void> {
    this.#suspended = true;
    while (!this.#failed && (this.#syncing || this.#unsynced.length > 0)) await this.#syncDone;
    if (this.#failed) throw new Error("Cannot replace the log: the node has failed");
  }

  resume(): void {
    this.#suspended = false;
    this.schedule();
  }

  /** Stops the driver and waits for writes in flight to finish. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#syncDone;
  }

  #carryOut(output: Output): void {
    const { events } = this.#deps;
    for (const { name, facts } of output.events) events.event(name, facts);
    if (output.fork !== undefined) {
      this.#deps.listener.onFork(output.fork);
      // If the node stopped because of the log divergence, it must not send any part of this output.
      if (this.#stopped) return;
    }
    if (output.entries.length > 0 && !this.#append(output)) {
      this.#stalled = output;
      events.event("log_append_stalled", { from: output.entries[0]?.index, entries: output.entries.length });
      return;
    }
    this.#afterAppend(output);
  }

  /**
   * Retries the append that failed on a full disk. The retry must write the same entries, because the failed
   * attempt may have left some of them on disk, where they could survive a crash.
   */
  #retry(): void {
    this.#guard(() => {
      const output = this.#stalled as Output;
      const bytes = output.entries.reduce((sum, { data }) => sum + data.length, 0);
      const { reserve } = this.#deps;
      if (reserve.isFull || !reserve.hasSpaceFor(bytes) || !this.#append(output)) return;
      this.#stalled = undefined;
      this.#deps.events.event("log_append_resumed", {});
      this.#afterAppend(output);
      this.run();
    });
  }

  #afterAppend(output: Output): void {
    const { transport, listener, log, store } = this.#deps;
    if (output.membership !== undefined) listener.onMembership(output.membership);
    for (const message of output.sendNow) transport.send(message);
    const isDurable = output.entries.length === 0 && output.hardState === undefined;
    if (isDurable && !this.#syncing && this.#unsynced.length === 0) {
      this.raft.persisted(output.sequence);
      for (const message of output.sendAfterSync) this.#sendDurable(message);
    } else {
      this.#unsynced.push(output);
      if (!this.#syncing) this.#syncDone = this.#sync();
    }
    // Report the role before publishing. Publishing can re-enter `run`, which would execute the next output
    // before this output's role was reported.
    if (output.role !== this.#role || output.term !== this.#term || output.leader !== this.#leader) {
      this.#role = output.role;
      this.#term = output.term;
      this.#leader = output.leader;
      listener.onRole(output.role, output.term, output.leader);
    }
    if (output.commitIndex > store.publishedIndex) {
      assert(output.commitIndex <= log.syncedIndex, "An entry was published before it was durable");
      store.publish(output.commitIndex);
      listener.onPublished(output.commitIndex);
    }
    for (const state of output.readStates) listener.onReadState(state);
    if (output.snapshot !== undefined) listener.onSnapshot(output.snapshot);
  }

  /** Returns false if the disk is full. */
  #append(output: Output): boolean {
    const { log, store, listener, reserve, patches } = this.#deps;
    const first = output.entries[0] as Entry;
    this.#quietTicks = 0;
    if (first.index <= log.lastIndex()) store.dropFrom(first.index);
    try {
      log.append(output.entries, output.commitIndex);
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      return reserve.release() && this.#append(output);
    }
    const makesPatches = patches?.beginDiffs();
    for (const entry of output.entries) {
      if (entry.type === EntryType.empty) store.beginTerm(entry.index);
      if (entry.type !== EntryType.data) continue;
      const bodyPosition = log.positionOf(entry.index);
      const body = decodeEntryBody(entry.data);
      if (makesPatches) patches?.diff(entry, body);
      store.append({ index: entry.index, body: entry.data, bodyPosition }, body);
    }
    reserve.onAppended();
    listener.onAppended();
    return true;
  }

  /** Makes outputs durable, oldest first. Outputs that arrive during a sync share the next one. */
  async #sync(): Promise<void> {
    this.#syncing = true;
    try {
      if (this.#syncPause !== undefined) await this.#syncPause.promise;
      while (this.#unsynced.length > 0) {
        const outputs = this.#unsynced;
        this.#unsynced = [];
        const hardState = outputs.findLast((output) => output.hardState !== undefined)?.hardState;
        const { hardState: file, log } = this.#deps;
        if (hardState !== undefined) await this.#untilSpace(() => file.save(hardState));
        if (outputs.some((output) => output.entries.length > 0)) await this.#untilSpace(() => log.sync());
        // A fatal error occurred during the sync, so nothing more may be acknowledged.
        if (this.#failed) return;
        this.#deps.listener.onSynced(this.#deps.log.syncedIndex);
        if (this.#role !== "leader") log.shrinkCache();
        const newest = outputs.at(-1) as Output;
        this.raft.persisted(newest.sequence);
        for (const output of outputs) {
          for (const message of output.sendAfterSync) this.#sendDurable(message);
        }
        this.run();
      }
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#syncing = false;
    }
  }

  /** Runs an action. If the action fails because the disk is full, releases the disk reserve and retries. */
  async #untilSpace(action: () => Promise<void>): Promise<void> {
    const { reserve } = this.#deps;
    for (;;) {
      try {
        return await action();
      } catch (error) {
        if (!isDiskFull(error)) throw error;
        if (!reserve.release()) await reserve.whenTried();
      }
    }
  }

  /** Sends a message after asserting that it acknowledges only durable entries (promise 1). */
  #sendDurable(message: Message): void {
    const { log, transport } = this.#deps;
    // Drop a reply from an earlier term, because a newer leader may have truncated the acknowledged entries
    // during the sync. The stale term makes the reply invalid anyway.
    if (message.term < this.raft.term && message.kind === "append_reply") return;
    if (message.kind === "append_reply" && !message.rejected) {
      assert(
        message.index <= log.syncedIndex,
        () => `Cannot acknowledge entry ${message.index}: the log is durable only up to ${log.syncedIndex}`,
      );
    }
    transport.send(message);
  }

  #guard(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    if (this.#failed) return;
    this.#failed = true;
    this.#stopped = true;
    this.#deps.listener.onFatal(toError(error));
  }
}

import { assert } from "../../base/assert.ts";
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, NodeId } from "../../base/ids.ts";
import type { Clock, Disk, EventSink } from "../../base/ports.ts";
import { sleep } from "../../base/async/sleep.ts";
import { toError } from "../../base/thrown.ts";
import type { HardStateFile } from "../../log/hard_state.ts";
import type { Log } from "../../log/log.ts";
import { nameInFile } from "../../pages/checkpoint_meta.ts";
import type { Database } from "../../pages/database.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { SnapshotMetadata } from "../../raft/message.ts";
import type { SqlPool } from "../../executor/pool/pool.ts";
import type { SnapshotDatabase } from "../call_types.ts";
import type { Checkpoints } from "./checkpoints.ts";
import type { Driver } from "../driver.ts";
import type { GroupCalls } from "../group_calls.ts";
import type { Retention } from "./retention.ts";
import { type OwnPages, SnapshotFetch } from "./snapshot_fetch.ts";
import {
  type Manifest,
  placeSnapshot,
  removeManifest,
  SNAPSHOT_DIRECTORY,
  writeManifest,
} from "./snapshot_files.ts";

interface SnapshotInstallDeps {
  readonly nodeId: NodeId;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly events: EventSink;
  readonly driver: Driver;
  readonly log: Log;
  readonly hardState: HardStateFile;
  readonly store: PageStore;
  readonly pool: SqlPool;
  readonly checkpoints: Checkpoints;
  readonly retention: Retention;
  readonly calls: GroupCalls;
  readonly onPublished: (index: LogIndex) => void;
  readonly onFatal: (error: Error) => void;
}

const ATTEMPTS_MAX = 20;
const ATTEMPT_PAUSE_MS = 200;

/**
 * Installs a snapshot on this node. A snapshot is needed when the leader's log no longer has the entries that
 * this node lacks. The node serves its old state during the download, and then switches to the new state in
 * one step.
 */
export class SnapshotInstall {
  readonly #deps: SnapshotInstallDeps;
  #fetching = false;
  #isSettling = false;
  #isChangingOver = false;
  #stopped = false;
  count = 0;

  constructor(deps: SnapshotInstallDeps) {
    this.#deps = deps;
  }

  /** Whether the log and the files are about to be replaced. Anything that would modify them must wait. */
  get isSettling(): boolean {
    return this.#isSettling;
  }

  /** Whether the databases are being replaced right now. No reads are possible during that time. */
  get isChangingOver(): boolean {
    return this.#isChangingOver;
  }

  /** Starts fetching a snapshot at the given index or later. */
  begin(snapshot: SnapshotMetadata): void {
    if (this.#fetching || this.#stopped) return;
    this.#fetching = true;
    this.#run(snapshot).catch((error) => {
      this.#deps.onFatal(toError(error));
    }).finally(() => {
      this.#fetching = false;
    });
  }

  /**
   * Installs this node's own state as a snapshot at a higher index. See `Raft.seal`.
   * @returns false if nothing changed, because the log is not sealed or is still needed
   */
  async skipTo(index: LogIndex): Promise<boolean> {
    const { driver, onFatal } = this.#deps;
    if (this.#fetching || this.#stopped || driver.raft.skippingTo(index) === undefined) return false;
    this.#fetching = this.#isSettling = true;
    try {
      await driver.suspend();
      const isSkipped = await this.#checkpointAll() && await this.#putOwn(index);
      driver.raft.reclaimLeadership();
      driver.resume();
      return isSkipped;
    } catch (error) {
      onFatal(toError(error));
      throw error;
    } finally {
      this.#fetching = this.#isSettling = false;
    }
  }

  /** Returns whether the `.db` files now hold all data. */
  async #checkpointAll(): Promise<boolean> {
    const { checkpoints, log, store } = this.#deps;
    if (store.snapshotIndex !== log.lastIndex() || store.uncopied.size > 0) return false;
    for (const database of [...store.uncheckpointed]) {
      if (database.droppedAt !== undefined) continue;
      // A failed checkpoint, as on a full disk, leaves all data in the log.
      if (!await checkpoints.now(database).catch(() => false)) return false;
    }
    return true;
  }

  #putOwn(index: LogIndex): Promise<boolean> {
    const { checkpoints, disk, driver, retention, store } = this.#deps;
    return checkpoints.alone(async () => {
      await retention.stop();
      const metadata = driver.raft.skippingTo(index);
      if (metadata === undefined || this.#stopped) return false;
      disk.makeDirectory(SNAPSHOT_DIRECTORY);
      await this.#put({ metadata, catalog: { ...store.catalog(), index }, staged: [], discardLog: false });
      return true;
    });
  }

  stop(): void {
    this.#stopped = true;
  }

  async #run(snapshot: SnapshotMetadata): Promise<void> {
    const { driver, events } = this.#deps;
    const leader = driver.leader;
    for (let attempt = 1; !this.#stopped && driver.leader === leader && leader !== 0; attempt++) {
      try {
        const manifest = await this.#fetch(leader, snapshot.index, attempt);
        if (this.#stopped) return;
        return await this.#changeOver(manifest);
      } catch (error) {
        if (!(error instanceof NodeError) || this.#isChangingOver) throw error;
        events.event("snapshot_attempt_failed", { attempt, reason: error.message });
        if (attempt === ATTEMPTS_MAX) break;
      }
      await sleep(this.#deps.clock, ATTEMPT_PAUSE_MS);
    }
    driver.raft.snapshotFailed();
    driver.schedule();
  }

  #fetch(leader: NodeId, atLeast: LogIndex, attempt: number): Promise<Manifest> {
    const { disk, events, calls, nodeId } = this.#deps;
    const snapshot = new SnapshotFetch({
      disk,
      events,
      member: nodeId,
      call: (method, request) => calls.to(leader, method, request),
      isCurrent: (database) => this.#isCurrent(database),
      ownPages: (database) => this.#ownPages(database),
    }, attempt);
    return snapshot.fetch(atLeast, false);
  }

  #own({ id }: Pick<SnapshotDatabase, "id">): Database | undefined {
    const database = this.#deps.store.get(id);
    return database?.published === 0 || database?.origin !== undefined ? undefined : database;
  }

  /**
   * Whether the local file already matches the snapshot. The database is checkpointed first, because the
   * install discards the local log.
   */
  async #isCurrent(database: SnapshotDatabase): Promise<boolean> {
    const own = this.#own(database);
    if (own === undefined || own.published !== database.index) return false;
    return await this.#deps.checkpoints.now(own) && nameInFile(own.fileName) === database.name;
  }

  #ownPages(database: SnapshotDatabase): OwnPages | undefined {
    // For a branch that has not been copied yet, use its source, which has mostly the same pages.
    const own = this.#own(this.#deps.store.get(database.id)?.origin?.source ?? database);
    if (own === undefined) return undefined;
    const view = own.openView();
    return {
      pageCount: own.pageCountAt(view.index),
      read: (first, count) => this.#deps.pool.pages.readPages(view, first, count),
      close: () => view.close(),
    };
  }

  async #changeOver(manifest: Manifest): Promise<void> {
    const { driver, checkpoints, retention } = this.#deps;
    // Block log compaction and checkpoints from here on.
    this.#isSettling = true;
    await checkpoints.alone(async () => {
      await retention.stop();
      await driver.suspend();
      if (!this.#stopped && !this.#holds(manifest.metadata)) await this.#put(manifest);
      else driver.raft.snapshotFailed();
    });
    this.#isSettling = false;
    driver.resume();
  }

  /**
   * Whether this node already has the snapshot's last entry. If so, the snapshot is unnecessary. Another
   * leader may have sent the entry during the download.
   *
   * An entry with the same index but a different term does not count. That entry and all later ones were
   * never committed, so the install discards the local log even if it extends past the snapshot (Raft paper,
   * section 7).
   */
  #holds({ index, term }: SnapshotMetadata): boolean {
    const { log, store } = this.#deps;
    return store.publishedIndex >= index || log.termAt(index) === term;
  }

  /**
   * Writing the manifest is the point of no return. If anything fails after that, the next startup completes
   * the install.
   */
  async #put(manifest: Manifest): Promise<void> {
    const { disk, driver, log, hardState, store, pool, onPublished, events } = this.#deps;
    const { metadata } = manifest;
    assert(!this.#deps.checkpoints.isCopying, "A snapshot was installed during a checkpoint");
    this.#isChangingOver = true;
    await writeManifest(disk, manifest);
    store.expireViews();
    pool.forgetDatabases();
    const checkpoints = await placeSnapshot(disk, hardState, manifest);
    log.restart(metadata);
    await log.sync();
    store.install(checkpoints, manifest.catalog);
    assert(
      store.publishedIndex === log.lastIndex(),
      "A snapshot left the databases and the log at different indexes",
    );
    await removeManifest(disk);
    this.#isChangingOver = false;
    this.count++;
    events.event("snapshot_installed", { index: metadata.index, databases: manifest.staged.length });
    driver.raft.snapshotInstalled(metadata);
    onPublished(metadata.index);
  }
}

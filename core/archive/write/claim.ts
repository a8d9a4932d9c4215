import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { RecentMap } from "../../base/recent_map.ts";
import { parseProgressName, PROGRESS_PREFIX, progressName } from "../names.ts";
import type { ObjectInfo, ObjectStore } from "../object_store.ts";
import { claimArchive } from "../owners.ts";
import { decodeProgress, encodeProgress, noProgress, type Progress } from "../progress.ts";

export interface ClaimDeps {
  readonly store: ObjectStore;
  readonly clusterId: string;
  readonly clock: Clock;
  readonly claimMs: Milliseconds;
  /** Whether the cluster has committed the index, under this leader or another one. */
  readonly isCommitted: (index: LogIndex) => Promise<boolean>;
}

/** In `claimMs`: work begins under a claim that is no older than the first, and writes under one that is no older than the second. */
const FRESH = 2;
const VALID = 10;
/** Clusters that had the archive before: few, but stock Litestream looks like another one in each file. */
const PREDECESSORS_MAX = 16;

/**
 * A leader's right to write into the archive: its cluster owns the archive, and nobody else has written there since the leader looked.
 * It is renewed while there is work, with a note of the progress, and lapses without a request while there is none.
 */
export class Claim {
  readonly #deps: ClaimDeps;
  readonly #predecessors = new RecentMap<number, true>(PREDECESSORS_MAX);
  /** The last note in the archive. */
  #number: number;
  #renewed: { readonly nowMs: Milliseconds; readonly wallMs: Milliseconds };
  #isDoubted = false;
  #hasEnded = false;
  /** What the archive says of itself. */
  progress: Progress;
  /** By the clock of the store, the time is this or later. */
  storeMs: Milliseconds = 0;

  /** @throws NodeError `archive_failed` when the cluster must not write into the archive, or the store fails */
  static async take(deps: ClaimDeps): Promise<Claim> {
    const { store, clusterId } = deps;
    const notes = await lookAsOwner(deps);
    const last = notes.at(-1);
    const bytes = last === undefined ? undefined : await store.get(last.name);
    const found = bytes === undefined ? undefined : decodeProgress(bytes);
    const progress = found?.clusterId === clusterId ? found : noProgress(clusterId);
    const claim = new Claim(deps, last?.number ?? 0, progress);
    if (progress.isForked) throw forked(store, progress);
    if (!await deps.isCommitted(progress.index)) {
      // Later leaders could not tell, once the log has grown.
      await claim.#note({ ...progress, isForked: true }, notes);
      throw forked(store, progress);
    }
    // Whoever led before learns from it that this member has written.
    await claim.#note(progress, notes);
    return claim;
  }

  constructor(deps: ClaimDeps, number: number, progress: Progress) {
    this.#deps = deps;
    this.#number = number;
    this.progress = progress;
    this.#renewed = this.#now();
  }

  /** Nothing that was learned under it can be trusted: a new one has to be taken. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  get isDue(): boolean {
    return this.#isDoubted || this.#age >= 1;
  }

  get isFresh(): boolean {
    return !this.#hasEnded && !this.#isDoubted && this.#age < FRESH;
  }

  /** The monotonic clock stands still while a machine sleeps. */
  get #age(): number {
    const { nowMs, wallMs } = this.#now();
    return Math.max(nowMs - this.#renewed.nowMs, wallMs - this.#renewed.wallMs) / this.#deps.claimMs;
  }

  #now(): { nowMs: Milliseconds; wallMs: Milliseconds } {
    const { clock } = this.#deps;
    return { nowMs: clock.nowMs(), wallMs: clock.wallMs() };
  }

  /** The store has failed: no more work begins until it has answered again. */
  doubt(): void {
    this.#isDoubted = true;
  }

  end(): void {
    this.#hasEnded = true;
  }

  /** To be called right before anything is written or removed. */
  mustHold(): void {
    if (!this.#hasEnded && this.#age < VALID) return;
    const { name } = this.#deps.store;
    throw new NodeError("archive_failed", `Cannot write to ${name}: another member may have gone on with it`);
  }

  /** A file of another cluster was met. Either this cluster has taken the archive over from that one, or the other way round. */
  async mustSucceed(clusterHash: number): Promise<void> {
    if (this.#predecessors.get(clusterHash) === true) return;
    await mustOwn(this.#deps);
    this.#predecessors.set(clusterHash, true);
  }

  /** Ends the claim when somebody else has written a note, or has emptied the archive. */
  async renew(progress: Progress): Promise<void> {
    const began = this.#now();
    const notes = await lookAsOwner(this.#deps);
    if (notes.at(-1)?.number !== this.#number) return this.end();
    await this.#note(progress, notes);
    this.#renewed = began;
    this.#isDoubted = false;
  }

  async #note(progress: Progress, before: readonly Note[]): Promise<void> {
    const { store, clock } = this.#deps;
    if (this.#hasEnded) return;
    const isWritten = await store.put(
      progressName(this.#number + 1),
      [encodeProgress(progress)],
      clock.wallMs(),
    );
    if (!isWritten) return this.end();
    this.#number++;
    this.progress = progress;
    this.storeMs = before.at(-1)?.writtenMs ?? 0;
    await store.remove(before.map(({ name }) => name));
  }
}

interface Note extends ObjectInfo {
  readonly number: number;
}

function forked({ name }: ObjectStore, { index }: Progress): NodeError {
  return new NodeError(
    "archive_failed",
    `Cannot write to ${name}: it has changes up to index ${index} that this cluster has lost, as when data folders were put back ` +
      "from older copies; keep it for restores, and name another place in --archive",
  );
}

async function mustOwn({ store, clusterId, clock }: ClaimDeps): Promise<void> {
  const refusal = await claimArchive(store, clusterId, clock.wallMs());
  if (refusal !== undefined) throw new NodeError("archive_failed", refusal);
}

/** @returns the notes of progress, the oldest first */
async function lookAsOwner(deps: ClaimDeps): Promise<Note[]> {
  await mustOwn(deps);
  const notes: Note[] = [];
  for await (const object of deps.store.list(PROGRESS_PREFIX)) {
    const number = parseProgressName(object.name);
    if (number !== undefined) notes.push({ ...object, number });
  }
  return notes;
}

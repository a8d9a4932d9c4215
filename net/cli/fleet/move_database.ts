/**
 * Drives one attempt to move a database. It keeps no state that matters: if it stops at any point, the two leaders
 * finish or abort the move. It uses only its ports, so the simulator runs it too.
 */
import type { Clock } from "../../../core/base/ports.ts";
import type { FleetStep, FleetSteps, PageChunk, Round } from "../../../core/service/fleet.ts";

/** Runs a step on a cluster's leader. It may retry, because every step is idempotent. */
export type RunStep = <S extends FleetStep>(
  step: S,
  request: FleetSteps[S]["request"],
) => Promise<FleetSteps[S]["response"]>;

/** Writes to the target's settings database, unless the attempt has ended. Calls must not overlap. */
export type WriteSettings = (statements: FleetSteps["settings"]["request"]["statements"]) => Promise<void>;

export interface MovePlan {
  readonly name: string;
  /** The target cluster's name. */
  readonly to: string;
  /** A random ID for this attempt. */
  readonly move: string;
  readonly source: RunStep;
  readonly target: RunStep;
  /** Copies the database's settings. It is called before the seal, and again while the database is sealed. */
  readonly copySettings: (write: WriteSettings) => Promise<void>;
  /** Either check prevents the move if it throws. `hasChanged` refers to a point before `checkConsumers`. */
  readonly dependents?: {
    checkConsumers(): Promise<void>;
    checkSealed(hasChanged: boolean): Promise<void>;
  };
  readonly clock: Pick<Clock, "after">;
  readonly onProgress?: (progress: MoveProgress) => void;
}

export interface MoveProgress {
  readonly phase: "copying" | "verifying" | "sealed" | "decided";
  /** The bytes that the phase has processed, and its total. */
  readonly bytes: number;
  readonly totalBytes: number;
}

export interface MoveResult {
  /** False if the source aborted the move, and still has the database. */
  readonly isMoved: boolean;
  readonly bytes: number;
  readonly rounds: number;
}

/** The database is sealed once a round is this small, or after this many rounds. */
const LAST_ROUND_BYTES = 512 * 1024;
const ROUNDS_MAX = 8;
const DIGEST_BYTES = 1024 * 1024;
/** The interval between pings, of which several fit in `LIMITS.moveAbandonedMs`. */
const PING_MS = 500;
/** The source gets this many more pings after the target's last response. A target that is down then ends the pause. */
const UNCONFIRMED_PINGS_MAX = 4;

export class PagesDiffer extends Error {
  override name = "PagesDiffer";
}

/** After an error, the move may or may not have happened. Another attempt finds out. */
export async function moveDatabase(requested: MovePlan): Promise<MoveResult> {
  const { name, to, source, target } = requested;
  const opened = await source("open", { move: requested.move, name, to });
  const { move } = opened;
  const plan = { ...requested, move };
  try {
    const { receipt } = await target("stage", { name, to, ...opened });
    const copy = new Copy(plan, opened.size, receipt);
    await Promise.all([copy.catchUp(), plan.copySettings(copy.writeSettings)]);
    await copy.verify();
    await copy.catchUp();
    await plan.dependents?.checkConsumers();
    return await switchOwner(plan, copy);
  } finally {
    await Promise.allSettled([source("close", { move }), target("close", { move })]);
  }
}

async function switchOwner(plan: MovePlan, copy: Copy): Promise<MoveResult> {
  const { move, name, source, target, onProgress } = plan;
  const copiedCount = copy.pageCount;
  const stopPings = startPings(plan);
  let arrived: FleetSteps["arrive"]["response"];
  try {
    const { epoch, ...last } = await source("seal", { move, round: ++copy.rounds });
    onProgress?.({ phase: "sealed", bytes: 0, totalBytes: last.pages * copy.pageSize });
    // Every round has the first page.
    await Promise.all([
      copy.send(last),
      plan.copySettings(copy.writeSettings),
      plan.dependents?.checkSealed(last.pages > 1 || last.count !== copiedCount),
    ]);
    const { chunkCount: chunks, receipt } = copy;
    arrived = await target("arrive", { move, name, epoch, count: last.count, chunks, receipt });
  } catch (error) {
    // Clients are waiting, so do not leave the abort to the source's timer.
    await source("settle", { name, abort: true }).catch(() => {});
    throw error;
  } finally {
    stopPings();
  }
  // The target has decided, so the source only has to read the record. Some stores delay a second write to one key.
  let { state } = await source("settle", { name, abort: false });
  if (state === "sealed") ({ state } = await source("settle", { name, abort: true }));
  const bytes = copy.pageCount * copy.pageSize;
  onProgress?.({ phase: "decided", bytes, totalBytes: bytes });
  // After an abort, another mover may have sent the database to a third cluster.
  return { isMoved: state === "away" && arrived.state !== "away", bytes, rounds: copy.rounds };
}

/** Keeps the source from aborting the move while the mover waits for the target. Returns a function that stops. */
function startPings({ move, name, source, target, clock }: MovePlan): () => void {
  let unconfirmedCount = 0;
  const ping = (): void => {
    // A ping does not wait for the previous one.
    target("ping", { move, name }).then(() => unconfirmedCount = 0, () => {});
    if (unconfirmedCount++ < UNCONFIRMED_PINGS_MAX) source("ping", { move, name }).catch(() => {});
    cancel = clock.after(PING_MS, ping);
  };
  let cancel = clock.after(PING_MS, ping);
  return () => cancel();
}

/** Sends pages and settings. The target reads each chunk back, and compares it with the source's digest. */
class Copy {
  readonly #plan: MovePlan;
  readonly pageSize: number;
  readonly receipt: string;
  readonly writeSettings: WriteSettings;
  rounds = 0;
  pageCount = 0;
  /** The number of chunks that the source has announced. */
  chunkCount = 0;
  #sequence = 0;

  constructor(plan: MovePlan, pageSize: number, receipt: string) {
    this.#plan = plan;
    this.pageSize = pageSize;
    this.receipt = receipt;
    let sequence = 0;
    this.writeSettings = async (statements) => {
      await plan.target("settings", { move: plan.move, receipt, sequence: sequence++, statements });
    };
  }

  async catchUp(): Promise<void> {
    const { move, source, onProgress } = this.#plan;
    for (let count = 0; count < ROUNDS_MAX; count++) {
      const round = await source("round", { move, round: ++this.rounds });
      const totalBytes = round.pages * this.pageSize;
      await this.send(round, (bytes) => onProgress?.({ phase: "copying", bytes, totalBytes }));
      if (totalBytes <= LAST_ROUND_BYTES) return;
    }
  }

  /** Reads each chunk while the previous one is being stored. */
  async send({ first, chunks, count }: Round, onSent?: (bytes: number) => void): Promise<void> {
    const { move, source, target } = this.#plan;
    let bytes = 0;
    for (let [number, chunk] = [1, first]; chunk !== undefined; number++) {
      bytes += chunk.numbers.length * this.pageSize;
      const [next]: [PageChunk | undefined, unknown] = await Promise.all([
        number < chunks ? source("read", { move, round: this.rounds, chunk: number }) : undefined,
        target("store", { move, sequence: this.#sequence++, ...chunk }),
      ]);
      chunk = next;
      onSent?.(bytes);
    }
    this.pageCount = count;
    this.chunkCount += chunks;
  }

  /** Compares the whole copy with the source, which would also reveal a change that no round included. */
  async verify(): Promise<void> {
    const { move, name, source, target, onProgress } = this.#plan;
    const [perDigest, totalBytes] = [DIGEST_BYTES / this.pageSize, this.pageCount * this.pageSize];
    for (let first = 1; first <= this.pageCount; first += perDigest) {
      const count = Math.min(perDigest, this.pageCount - first + 1);
      const request = { move, first, count, chunks: this.chunkCount };
      const [original, copy] = await Promise.all([source("digest", request), target("digest", request)]);
      const last = first + count - 1;
      if (original.digest !== copy.digest) {
        throw new PagesDiffer(
          `Cannot move ${name}: pages ${first} to ${last} of the copy differ from the original`,
        );
      }
      onProgress?.({ phase: "verifying", bytes: last * this.pageSize, totalBytes });
    }
  }
}

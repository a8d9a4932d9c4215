import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { GroupOptions } from "../../group/group_options.ts";
import { deleteLapsed } from "../../group/holds/hold_table.ts";
import type { Statement } from "../../sql/values.ts";
import type { SettingsAccess } from "../settings_access.ts";
import type { Mark } from "./generation.ts";
import {
  addGeneration,
  deleteUnused,
  type Generation,
  type GenerationRow,
  holdGenerations,
  type Owner,
  selectGeneration,
  toGeneration,
  updateGeneration,
} from "./generation_table.ts";

/** Expiry times are rounded up to this unit, so that the replicas of an idle database rarely cause a write. */
const RENEWAL_MS = 3_600_000;
/** Marks are collected for this long and stored in one write. */
const FLUSH_DELAY_MS = 1_000;
/** The time limit for that write, which covers an election. */
const FLUSH_MS_MAX = 5_000;
/** Maximum number of marks in that write. Further marks are dropped, and a later sync reports them again. */
const PENDING_MAX = 250;
/** First generations are drawn from this range. The client counts in 32 bits, which leaves 2^31 successors. */
const FIRST_MIN = 2 ** 20;
const FIRST_END = 2 ** 31;

/** Reads and writes the replicated generations of embedded replicas, along with the hold on their history. */
export class GenerationStore {
  readonly #settings: SettingsAccess;
  readonly #options: Pick<GroupOptions, "clock" | "events" | "random">;
  readonly #pending = new Map<string, readonly [Owner, Generation]>();
  /** Set while a flush is scheduled or running. */
  #cancelFlush: (() => void) | undefined;
  #isStopped = false;

  constructor(settings: SettingsAccess, options: Pick<GroupOptions, "clock" | "events" | "random">) {
    this.#settings = settings;
    this.#options = options;
  }

  async find(
    owner: Owner,
    number: number | "newest",
    deadlineMs: Milliseconds,
  ): Promise<Generation | undefined> {
    const [row] = await this.#settings.read<GenerationRow>(selectGeneration(owner, number), deadlineMs);
    return row && toGeneration(row);
  }

  /**
   * Starts a sequence of generations at a random number, so that a position from any other history is almost
   * certainly unknown. Does nothing if a concurrent request has added a generation after `newest`.
   */
  async begin(
    owner: Owner,
    start: LogIndex,
    newest: Generation | undefined,
    deadlineMs: Milliseconds,
  ): Promise<void> {
    const number = FIRST_MIN + Math.floor(this.#options.random.next() * (FIRST_END - FIRST_MIN));
    await this.#settings.write([
      ...addGeneration(owner, { number, start, expiresMs: this.#expiresMs }, newest?.start ?? 0),
      deleteUnused(owner, this.#wallMs),
      ...holdGenerations(owner, this.#wallMs),
      deleteLapsed(this.#wallMs),
    ], deadlineMs);
  }

  /** Stores the end of a complete generation, and adds its successor. */
  async complete(owner: Owner, generation: Generation, end: Mark, deadlineMs: Milliseconds): Promise<void> {
    const expiresMs = this.#expiresMs;
    await this.#settings.write([
      updateGeneration(owner, { ...generation, ...end, expiresMs }),
      ...addGeneration(owner, { number: generation.number + 1, start: end.index, expiresMs }),
      ...holdGenerations(owner, this.#wallMs),
    ], deadlineMs);
  }

  /**
   * Records that a replica uses the generation. The write happens in the background: without it, the position
   * only expires sooner.
   * @param isForced stores the mark even if it has no new frames
   */
  use(owner: Owner, generation: Generation, mark: Mark, isForced = false): void {
    const expiresMs = this.#expiresMs;
    if (!isForced && mark.frames === generation.frames && expiresMs <= generation.expiresMs) return;
    const key = `${owner} ${generation.number}`;
    const queued = this.#pending.get(key)?.[1];
    if (queued === undefined ? this.#pending.size >= PENDING_MAX : queued.index > mark.index) return;
    this.#pending.set(key, [owner, { ...generation, ...mark, expiresMs }]);
    this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelFlush?.();
  }

  #schedule(): void {
    if (this.#isStopped || this.#pending.size === 0) return;
    this.#cancelFlush ??= this.#options.clock.after(FLUSH_DELAY_MS, () => void this.#flush());
  }

  async #flush(): Promise<void> {
    const { clock, events } = this.#options;
    const pending = [...this.#pending.values()];
    this.#pending.clear();
    const statements: Statement[] = pending.flatMap(([owner, generation]) => [
      updateGeneration(owner, generation),
      ...holdGenerations(owner, this.#wallMs),
    ]);
    await this.#settings.write(statements, clock.nowMs() + FLUSH_MS_MAX).catch((error) => {
      if (!this.#isStopped) {
        events.event("history_not_held", { database: pending[0]![0][0], error: String(error) });
      }
    });
    this.#cancelFlush = undefined;
    this.#schedule();
  }

  get #wallMs(): Milliseconds {
    return Math.floor(this.#options.clock.wallMs());
  }

  get #expiresMs(): Milliseconds {
    return Math.ceil((this.#wallMs + LIMITS.replicaHistoryMs) / RENEWAL_MS) * RENEWAL_MS;
  }
}

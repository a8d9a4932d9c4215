import type { ActivityEntry, Database } from "../../client/mod.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import type { Output } from "./output.ts";

/** The interval between activity requests. Faster statements show no progress. */
const POLL_MS = 1_000;

interface Watched {
  readonly database: Pick<Database, "name" | "activity">;
  readonly startMs: number;
}

/** Shows the progress of long statements on standard error, if that is a terminal. */
export class StatementProgress {
  readonly #output: Output;
  /** The work in progress, oldest first. Only the oldest is shown. */
  readonly #watched = new Set<Watched>();
  readonly #beforeDraw: () => void;
  #lineLength = 0;

  /** @param beforeDraw erases whatever else uses the line */
  constructor(output: Output, beforeDraw: () => void = () => {}) {
    this.#output = output;
    this.#beforeDraw = beforeDraw;
  }

  /** Runs `work`, which sends statements to the database, and erases the progress line when it ends. */
  async during<T>(database: Watched["database"], work: () => Promise<T>): Promise<T> {
    if (!this.#output.isErrorTerminal) return await work();
    const watched = { database, startMs: performance.now() };
    const ended = new AbortController();
    const timer = setInterval(() => this.#poll(watched, ended.signal), POLL_MS);
    this.#watched.add(watched);
    try {
      return await work();
    } finally {
      clearInterval(timer);
      ended.abort();
      this.#watched.delete(watched);
      this.erase();
    }
  }

  async #poll(watched: Watched, signal: AbortSignal): Promise<void> {
    const [oldest] = this.#watched;
    if (watched !== oldest) return;
    const activity = await watched.database.activity({ signal, timeoutMs: 3 * POLL_MS }).catch(() =>
      undefined
    );
    if (signal.aborted) return;
    const others = this.#watched.size > 1 ? ` (and ${this.#watched.size - 1} more)` : "";
    const progress = describeProgress(activity?.entries ?? [], performance.now() - watched.startMs);
    // A line that wraps could not be redrawn.
    const line = `${watched.database.name}${others}: ${progress}`.slice(0, (this.#output.columns || 80) - 1);
    this.#beforeDraw();
    this.#output.stderr(`\r${line.padEnd(this.#lineLength)}`);
    this.#lineLength = line.length;
  }

  /** Call before printing anything else. */
  erase(): void {
    if (this.#lineLength > 0) this.#output.stderr(`\r${" ".repeat(this.#lineLength)}\r`);
    this.#lineLength = 0;
  }
}

/** A client does not know its statement's ID, so this describes the oldest one that arrived since the work began. */
export function describeProgress(entries: readonly ActivityEntry[], elapsedMs: number): string {
  const entry = entries.find(({ ms }) => ms <= Math.ceil(elapsedMs));
  const parts = entry === undefined ? [] : [describeState(entry)];
  return [`${Math.floor(elapsedMs / 1_000)} s`, ...parts].join(", ");
}

export function describeState(entry: ActivityEntry): string {
  if (entry.concurrent === true) return "idle, concurrent";
  return describeWork(entry) + (entry.lockReason === undefined ? "" : ` (lock reason: ${entry.lockReason})`);
}

function describeWork({ state, waitsFor, writtenBytes, replicatedBytes }: ActivityEntry): string {
  if (waitsFor !== undefined) return `waits for ${waitsFor}`;
  if (writtenBytes === undefined) return state.replaceAll("_", " ");
  return replicatedBytes === undefined
    ? `running, ${formatBytes(writtenBytes)} written`
    : `replicating, ${formatBytes(replicatedBytes)} of ${formatBytes(writtenBytes)}`;
}

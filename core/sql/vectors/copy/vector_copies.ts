import type { LogIndex, Milliseconds } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";
import { MalformedTree } from "../../changes/btree_file.ts";
import type { ViewSource } from "../../page_source.ts";
import { finishing, type SqlSession } from "../../sql_session.ts";
import type { VectorIndex } from "../vector_index.ts";
import { type RefreshOutcome, VectorCopy } from "./vector_copy.ts";
import { layoutOf, requireRunning, type TableLayout, VectorTable } from "./vector_table.ts";

/** A smaller table is scanned in about the time that looking up the candidates would take. */
const LEAVES_MIN = 64;
/** Each copy's WebAssembly memory reserves gigabytes of address space. */
const COPIES_MAX = 1_000;
/**
 * A copy is evicted only after this long without a search. Otherwise, copies that do not fit together would
 * replace each other on every search. An index that did not fit is tried again after the same time.
 */
export const CONTESTED_MS = 120_000;
/** Reading through SQL may use this share of a statement's remaining time. The rest is left for the scan. */
const SQL_TIME_SHARE = 1 / 4;

export interface VectorCopiesOptions {
  readonly clock: Pick<Clock, "nowMs">;
  /** Maximum memory of all copies. */
  readonly bytesMax: number;
  readonly leavesMin?: number | undefined;
  /** Wraps the first build of a copy, which is a one-time cost. */
  readonly building?: <T>(build: () => T) => T;
  /** Called when a search has used or extended a copy. */
  readonly onUsed?: () => void;
}

/** A reader session at one view. */
export interface SearchedView {
  readonly session: SqlSession;
  readonly source: ViewSource;
  readonly schemaCookie: number;
}

interface Entry {
  readonly source: ViewSource;
  readonly key: string;
  copy: VectorCopy;
  /** The schema in which the copy's layout was last checked. */
  schemaCookie: number;
  usedMs: Milliseconds;
  retryMs: Milliseconds;
  isBuilt: boolean;
}

/** The 8-bit copies of one executor. They belong to page sources, and so outlive reader sessions. */
export class VectorCopies {
  readonly #options: VectorCopiesOptions;
  #entries: Entry[] = [];

  constructor(options: VectorCopiesOptions) {
    this.#options = options;
  }

  get memoryBytes(): number {
    return this.#entries.reduce((sum, { copy }) => sum + copy.memoryBytes, 0);
  }

  /**
   * Returns a copy that matches the view, or undefined if the search must scan.
   * @throws SqliteError if the statement must stop, or whatever reading a page throws
   */
  current(view: SearchedView, index: VectorIndex): VectorCopy | undefined {
    const { clock, building = (build) => build(), onUsed } = this.#options;
    requireRunning(view.session);
    const entry = this.#entryOf(view, index);
    if (entry === undefined || (entry.usedMs = clock.nowMs()) < entry.retryMs) return undefined;
    const { copy } = entry;
    copy.moveTo(view.source, view.source.at);
    const refresh = (): RefreshOutcome => this.#refresh(view, entry);
    let outcome: RefreshOutcome | undefined;
    try {
      outcome = copy.isCurrent ? "current" : entry.isBuilt ? refresh() : building(refresh);
      if (outcome === "too_small" || outcome === "too_large") {
        entry.copy = new VectorCopy(copy.layout, copy.index);
      }
      if (outcome === "too_large") entry.retryMs = clock.nowMs() + CONTESTED_MS;
    } finally {
      // An interrupted build counts too, so that the next search resumes it.
      if (entry.copy.memoryBytes > 0) onUsed?.();
    }
    entry.isBuilt ||= outcome === "current";
    return outcome === "current" ? copy : undefined;
  }

  #entryOf({ session, source, schemaCookie }: SearchedView, index: VectorIndex): Entry | undefined {
    const key = JSON.stringify([index.table, index.column, index.dimensions, index.condition]);
    const known = this.#entries.find((entry) => entry.source === source && entry.key === key);
    if (known?.schemaCookie === schemaCookie) return known;
    const layout = layoutOf(session, index);
    if (known !== undefined) {
      if (!isSameLayout(known.copy.layout, layout)) known.copy = new VectorCopy(layout, source.at);
      known.schemaCookie = schemaCookie;
      return known;
    }
    if (this.#entries.length >= COPIES_MAX) {
      this.#entries = this.#entries.filter((entry) => entry.copy.memoryBytes > 0 && !this.#isUnused(entry));
    }
    if (this.#entries.length >= COPIES_MAX) return undefined;
    const copy = new VectorCopy(layout, source.at);
    this.#entries.push({ source, key, copy, schemaCookie, usedMs: 0, retryMs: -Infinity, isBuilt: false });
    return this.#entries.at(-1);
  }

  #refresh({ session, source }: SearchedView, entry: Entry): RefreshOutcome {
    const { clock, leavesMin = LEAVES_MIN } = this.#options;
    const table = new VectorTable(session, source, entry.copy.layout);
    const pauseMs = entry.usedMs + (session.deadlineMs - entry.usedMs) * SQL_TIME_SHARE;
    const reserve = (bytes: number): boolean => this.#reserve(entry, bytes);
    const shouldPause = (): boolean => table.hasUsedSql && clock.nowMs() > pauseMs;
    try {
      return finishing(
        () => entry.copy.refresh(table, { leavesMin, reserve, shouldPause }),
        () => table.close(),
      );
    } catch (error) {
      // The scan reports the corruption in SQLite's terms.
      if (error instanceof MalformedTree) return "paused";
      throw error;
    }
  }

  /** Evicts unused copies, oldest first, if that makes enough space. */
  #reserve(growing: Entry, bytes: number): boolean {
    let missingBytes = this.memoryBytes + bytes - this.#options.bytesMax;
    const evicted = new Set<Entry>();
    for (const entry of this.#entries.toSorted((a, b) => a.usedMs - b.usedMs)) {
      if (missingBytes <= 0 || entry === growing || !this.#isUnused(entry)) break;
      evicted.add(entry);
      missingBytes -= entry.copy.memoryBytes;
    }
    // `clear` may have been called during the refresh.
    if (missingBytes > 0 || !this.#entries.includes(growing)) return false;
    this.#entries = this.#entries.filter((entry) => !evicted.has(entry));
    return true;
  }

  #isUnused({ usedMs }: Entry): boolean {
    return this.#options.clock.nowMs() - usedMs >= CONTESTED_MS;
  }

  /** Must be called before a source learns of a checkpoint, because it then forgets the earlier versions. */
  beforeCheckpoint(source: ViewSource, index: LogIndex): void {
    for (const { source: owner, copy } of this.#entries) {
      if (owner === source && copy.index < index) copy.moveTo(source, index);
    }
  }

  forget(source: ViewSource): void {
    this.#entries = this.#entries.filter((entry) => entry.source !== source);
  }

  clear(): void {
    this.#entries = [];
  }
}

function isSameLayout(a: TableLayout, b: TableLayout): boolean {
  return a.root === b.root && a.definition === b.definition;
}

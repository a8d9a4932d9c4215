/**
 * Establishes that the updated rows and the parents of restored rows are still the same rows. One that is as the entry
 * left it is the same. For any other, only the later entries show whether it was updated, or deleted and its key reused.
 * The same entries show which triggers later writes fired.
 */
import { type FiringFilter, Firings } from "./firings.ts";
import { type LaterWrites, readLaterWrites } from "./later_writes.ts";
import type { History } from "./log_entries.ts";
import { redefined } from "./refusal.ts";
import type { RowSteps } from "./row_steps.ts";
import { readShape, type TableShape } from "./schema.ts";
import { numbered } from "./sql_parts.ts";
import type { Conflict, Step } from "./steps.ts";
import { WatchedRows } from "./watched_rows.ts";

/** The entries up to one current state. Several plans for one entry share them, because reading them can take minutes. */
export class LaterEntries {
  readonly history: History;
  #now: Promise<number> | undefined;
  readonly #writes = new Map<string, Promise<LaterWrites>>();

  constructor(history: History) {
    this.history = history;
  }

  now(): Promise<number> {
    return this.#now ??= this.history.currentIndex();
  }

  async writes(
    tables: readonly string[],
    from: number,
    filters: readonly FiringFilter[],
  ): Promise<LaterWrites> {
    const [key, now] = [JSON.stringify([from, tables.toSorted(), filters]), await this.now()];
    if (!this.#writes.has(key)) {
      this.#writes.set(key, readLaterWrites(this.history, tables, from, now, filters));
    }
    return await this.#writes.get(key)!;
  }
}

/** Entries arrive while others are examined. After this many rounds, the rest is left to the next call. */
const ROUNDS_MAX = 5;
/** This many entries are examined so quickly that another round would not come closer to the present. */
const FEW_ENTRIES = 50;
const RACE = "rows changed while the undo was being prepared";

export class Examination {
  readonly #later: LaterEntries;
  readonly #index: number;
  /** The index up to which the entries have been examined. */
  #now: number;
  /** Each set of rows, with its group if the entry updated them. */
  readonly #watched = new Map<WatchedRows, RowSteps | undefined>();
  readonly #firings: Firings[] = [];

  constructor(later: LaterEntries, index: number, now: number) {
    this.#later = later;
    this.#index = index;
    this.#now = now;
  }

  /** Returns the updated rows whose key another row has now. */
  async watchUpdated(steps: RowSteps): Promise<Conflict[]> {
    const { facts, keys, changedKeys, table } = steps.rows;
    if (changedKeys.update.length === 0) return [];
    const watched = await this.#watch({ ...facts, keys }, changedKeys.update, steps);
    const isDeleted = watched.lists(numbered("u.k", keys), "w.print IS NULL");
    return [steps.conflict(
      `u.op = 'update' AND ${isDeleted} AND ${steps.exists()}`,
      `rows of ${table} were deleted since, and their keys now belong to other rows`,
    )];
  }

  /** @param keys each a list of literals */
  async watchParents(shape: TableShape, keys: readonly string[]): Promise<WatchedRows> {
    const { stored, generated, keys: currentKeys, hiddenRowid } = await readShape(
      this.#later.history.read,
      this.#now,
      shape.table,
    );
    if (stored.length + generated.length === 0 || currentKeys.join() !== shape.keys.join()) {
      throw redefined(shape.table);
    }
    return await this.#watch({
      ...shape,
      stored: shape.stored.filter((name) => stored.includes(name)),
      hiddenRowid: hiddenRowid === shape.hiddenRowid ? hiddenRowid : undefined,
    }, keys);
  }

  watchFirings(filter: FiringFilter): Firings {
    const firings = new Firings(filter, `temp.undo_firings_${this.#firings.length}`);
    this.#firings.push(firings);
    return firings;
  }

  /** Whether the steps fail if a write since the examination matters. They cannot detect that a trigger fired. */
  get detectsRaces(): boolean {
    return this.#firings.length === 0;
  }

  /** Examines the later entries, if a watched row differs or a trigger is watched. */
  async finish(): Promise<void> {
    const differing = [...this.#watched.keys()].filter(({ hasSuspects }) => hasSuspects);
    const filters = this.#firings.map(({ filter }) => filter);
    if (differing.length + filters.length === 0) return;
    const writes = await this.#later.writes(tablesOf([...differing, ...filters]), this.#index, filters);
    this.#addFirings(writes);
    for (const rows of differing) await rows.apply(writes);
  }

  /** Examines the entries that were written since. */
  async catchUp(): Promise<void> {
    const { history } = this.#later;
    const watched = [...this.#watched.keys()];
    const filters = this.#firings.map(({ filter }) => filter);
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const now = await history.currentIndex();
      const writes = await readLaterWrites(
        history,
        tablesOf([...watched, ...filters]),
        this.#now,
        now,
        filters,
      );
      this.#addFirings(writes);
      for (const rows of watched) await rows.advance(writes, now);
      this.#now = now;
      if (writes.entryCount <= FEW_ENTRIES) return;
    }
  }

  /** Returns the steps that store the findings so far, and that fail if a watched row has changed since. */
  steps(): Step[] {
    const watching = [...this.#watched].flatMap(([rows, group]): Step[] => {
      const steps = [...rows.fill(group === undefined), rows.requireExamined(RACE)];
      if (group === undefined) return steps;
      const isListed = rows.lists(numbered("u.k", group.rows.keys));
      const isChanged = `u.op = 'update' AND NOT ${isListed} AND NOT ${group.exists(group.isAs("new"))}`;
      return [...steps, { ...group.check(isChanged, RACE), isRace: true }];
    });
    return [...watching, ...this.#firings.flatMap((each) => each.fill())];
  }

  #addFirings({ firings, unreadable }: LaterWrites): void {
    this.#firings.forEach((each, at) => each.add(firings[at]!, unreadable.length > 0));
  }

  async #watch(shape: TableShape, keys: readonly string[], group?: RowSteps): Promise<WatchedRows> {
    const rows = new WatchedRows(this.#later.history.read, shape, `temp.undo_watched_${this.#watched.size}`);
    this.#watched.set(rows, group);
    await rows.compare(keys, this.#index, this.#now);
    return rows;
  }
}

function tablesOf(watched: readonly { readonly table: string }[]): string[] {
  return [...new Set(watched.map(({ table }) => table))];
}

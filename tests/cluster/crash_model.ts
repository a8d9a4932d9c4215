/**
 * The crash test's reference model. It records every request and its outcome outside the cluster, and derives
 * what the databases are allowed to contain.
 */

/** A write's outcome as reported to the client: committed, certain never to commit, or unknown. */
export type Outcome = "done" | "refused" | "unknown";

/** Rows that one transaction inserts together. A single insert is a group of one row. */
export interface Group {
  readonly id: number;
  readonly database: string;
  readonly size: number;
  insert: Outcome;
  /** Outcome of the transaction that deletes the group's rows, or undefined if none was sent. */
  removal: Outcome | undefined;
}

/** A counter that each request increments by one. The request returns the new value. */
interface Counter {
  done: number;
  unknown: number;
  highestReturned: number;
  readonly returned: Set<number>;
}

/** The contents read from one database. */
export interface DatabaseContent {
  readonly rows: readonly { readonly group: number; readonly place: number; readonly value: string }[];
  readonly counters: ReadonlyMap<string, number>;
  readonly accountsTotal: number;
}

/**
 * The names of the counters. The `keyed` counter receives the increments that have an idempotency key and are
 * not part of a batch. The outcome of such an increment is always known, so the model knows the exact value
 * of `keyed`.
 */
export const COUNTERS = ["keyed", "plain", "batches"] as const;
export type CounterName = typeof COUNTERS[number];
export const ACCOUNT_COUNT = 8;
export const ACCOUNT_START = 1_000;
const PROBLEMS_LISTED_MAX = 20;
/** One group in every `LARGE_EVERY` has rows that are large enough to need overflow pages. */
const LARGE_EVERY = 40;
const LARGE_LENGTH = 9_000;

/** Derives a row's text from its group and position, so that a wrong value can be detected. */
export function rowValue(group: number, place: number): string {
  const name = `${group}.${place} `;
  const length = group % LARGE_EVERY === 0 ? LARGE_LENGTH : 40 + (group * 7_919 + place * 104_729) % 900;
  return name.repeat(Math.ceil(length / name.length)).slice(0, length);
}

export class CrashModel {
  readonly #groups = new Map<number, Group>();
  readonly #counters = new Map<string, Counter>();
  readonly tally: Record<Outcome, number> = { done: 0, refused: 0, unknown: 0 };

  get groupCount(): number {
    return this.#groups.size;
  }

  /**
   * Registers a group that is about to be inserted. Until the outcome of the insert is recorded, the group
   * may be either present or absent.
   */
  newGroup(database: string, size: number): Group {
    const id = this.#groups.size + 1;
    const group: Group = { id, database, size, insert: "unknown", removal: undefined };
    this.#groups.set(id, group);
    return group;
  }

  highestReturned(database: string, counter: CounterName): number {
    return this.#counter(database, counter).highestReturned;
  }

  /**
   * Records the outcome of an increment.
   * @param before the highest counter value that any client had received before this request was sent
   * @returns a description of the violation, or undefined if the increment returned a valid value
   */
  noteIncrement(
    database: string,
    name: CounterName,
    outcome: Outcome,
    returned: number | undefined,
    before: number,
  ): string | undefined {
    const counter = this.#counter(database, name);
    if (outcome === "unknown") counter.unknown++;
    if (outcome !== "done" || returned === undefined) return undefined;
    counter.done++;
    if (returned <= before) {
      return `${database}/${name}: ${before} was acknowledged, a later call returned ${returned}`;
    }
    if (counter.returned.has(returned)) return `${database}/${name}: two calls returned ${returned}`;
    counter.returned.add(returned);
    counter.highestReturned = Math.max(counter.highestReturned, returned);
    return undefined;
  }

  /** Returns the discrepancies between the model and a database. Call this only when no request is in flight. */
  compare(database: string, content: DatabaseContent): string[] {
    const problems = [...this.#compareRows(database, content), ...this.#compareCounters(database, content)];
    const expected = ACCOUNT_COUNT * ACCOUNT_START;
    if (content.accountsTotal !== expected) {
      problems.push(`${database}: account balances total ${content.accountsTotal} instead of ${expected}`);
    }
    const more = problems.length - PROBLEMS_LISTED_MAX;
    return more > 0 ? [...problems.slice(0, PROBLEMS_LISTED_MAX), `and ${more} more`] : problems;
  }

  #compareRows(database: string, content: DatabaseContent): string[] {
    const problems: string[] = [];
    const found = new Map<number, number[]>();
    for (const { group, place, value } of content.rows) {
      if (value !== rowValue(group, place)) {
        problems.push(`${database}: row ${group}.${place} has the wrong value`);
      }
      const places = found.get(group);
      if (places === undefined) found.set(group, [place]);
      else places.push(place);
    }
    for (const group of this.#groups.values()) {
      if (group.database !== database) continue;
      const places = found.get(group.id) ?? [];
      found.delete(group.id);
      const problem = groupProblem(group, places);
      if (problem !== undefined) problems.push(`${database}: ${problem}`);
      else settle(group, places.length > 0);
    }
    for (const group of found.keys()) problems.push(`${database}: group ${group} was never inserted`);
    return problems;
  }

  #compareCounters(database: string, content: DatabaseContent): string[] {
    const problems: string[] = [];
    for (const name of COUNTERS) {
      const sum = content.counters.get(name) ?? Number.NaN;
      const counter = this.#counter(database, name);
      const { done, unknown, highestReturned } = counter;
      if (!(sum >= done && sum <= done + unknown && sum >= highestReturned)) {
        problems.push(
          `${database}/${name} is ${sum}; ${done} additions were acknowledged, ${unknown} are unknown, ` +
            `the highest sum returned is ${highestReturned}`,
        );
        continue;
      }
      // The counter's value shows that some increments committed even though their outcome was unknown. Count
      // these increments as done, so that later checks fail if they disappear.
      counter.done = sum;
      counter.unknown -= sum - done;
    }
    return problems;
  }

  #counter(database: string, name: CounterName): Counter {
    const key = `${database}/${name}`;
    let counter = this.#counters.get(key);
    if (counter === undefined) {
      counter = { done: 0, unknown: 0, highestReturned: 0, returned: new Set() };
      this.#counters.set(key, counter);
    }
    return counter;
  }
}

function groupProblem(group: Group, places: readonly number[]): string | undefined {
  const said = `group ${group.id} of ${group.size} (insert ${group.insert}, removal ${
    group.removal ?? "never asked"
  })`;
  const distinct = new Set(places);
  if (distinct.size !== places.length) return `${said} has duplicate rows: ${places}`;
  if (places.length !== 0 && places.length !== group.size) return `${said} is torn: ${places}`;
  if (places.some((place) => place < 0 || place >= group.size)) {
    return `${said} has out-of-range positions: ${places}`;
  }
  const isPresent = places.length > 0;
  const mustBePresent = group.insert === "done" &&
    (group.removal === undefined || group.removal === "refused");
  const mustBeAbsent = group.insert === "refused" || group.removal === "done";
  if (mustBePresent && !isPresent) return `${said} is lost`;
  if (mustBeAbsent && isPresent) return `${said} should not exist`;
  return undefined;
}

/**
 * Resolves an unknown outcome to `done` if the write's effect is visible. Otherwise the outcome stays
 * unknown, because the write may still be pending on a slow node.
 */
function settle(group: Group, isPresent: boolean): void {
  if (isPresent) group.insert = "done";
  else if (group.insert === "done" && group.removal === "unknown") group.removal = "done";
}

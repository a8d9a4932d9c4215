/** Tracks whether some rows of a table are still the rows that they were at a log index. */
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { type LaterWrites, rowId } from "./later_writes.ts";
import { current } from "./row_steps.ts";
import { type ReadAt, type TableShape, unlessSqlError } from "./schema.ts";
import {
  insertions,
  joined,
  numbered,
  pairsEqual,
  rowLabel,
  temporaryTable,
  valueLists,
} from "./sql_parts.ts";
import type { Check, Write } from "./steps.ts";

interface RowState {
  /** The result of `rowId`. */
  readonly id: string;
  readonly rowid: string;
  /** The row's values, of which long ones are abridged. */
  readonly values: string;
  /** The size of the abridged values. */
  readonly longBytes: number;
}

/** Rows by their key, which is a list of literals. */
type States = Map<string, RowState>;

/** A fingerprint has this many bytes from each end of a value. */
const END_BYTES = 32;
/** The size of the long values that one query returns, well within the limit on a result. */
const COMPARED_BYTES_MAX = 8 * 1024 * 1024;

/** The temporary table has the keys `kN` and a `print` of each row, which is NULL if the row was deleted. */
export class WatchedRows {
  readonly table: string;
  readonly temporary: string;
  readonly #read: ReadAt;
  readonly #shape: TableShape;
  /** The rows that have not been deleted. */
  #intact: States = new Map();
  /** The keys of the rows that have changed. */
  readonly #changed = new Set<string>();
  /** The changed rows that the next call of `apply` decides on. */
  #suspects: readonly string[] = [];

  /** @param shape has only the columns that the table still has */
  constructor(read: ReadAt, shape: TableShape, temporary: string) {
    this.#read = read;
    this.#shape = shape;
    this.table = shape.table;
    this.temporary = temporary;
  }

  get hasSuspects(): boolean {
    return this.#suspects.length > 0;
  }

  /** Finds the rows that differ between two states. */
  async compare(keys: readonly string[], index: number, now: number): Promise<void> {
    const before = await this.#states(index, keys);
    const after = index === now ? before : await this.#states(now, [...before.keys()]);
    let [long, bytes] = [[] as string[], 0];
    const compareLong = async (): Promise<void> => {
      const [old, recent] = [await this.#states(index, long, true), await this.#states(now, long, true)];
      for (const key of long) if (old.get(key)!.values !== recent.get(key)!.values) this.#changed.add(key);
      [long, bytes] = [[], 0];
    };
    for (const [key, { rowid, values, longBytes }] of index === now ? [] : before) {
      const state = after.get(key);
      if (state?.values !== values || state.rowid !== rowid || longBytes > COMPARED_BYTES_MAX) {
        this.#changed.add(key);
      } else if (longBytes > 0) {
        long.push(key);
        if ((bytes += longBytes) > COMPARED_BYTES_MAX) await compareLong();
      }
    }
    await compareLong();
    this.#intact = after;
    this.#suspects = [...this.#changed].filter((key) => after.has(key));
  }

  /** Forgets the suspects that a later entry deleted. */
  async apply({ deleted, unreadable }: LaterWrites): Promise<void> {
    for (const key of this.#suspects) if (deleted.has(this.#intact.get(key)!.id)) this.#intact.delete(key);
    for (const index of unreadable) {
      const keys = this.#suspects.filter((key) => this.#intact.has(key));
      const before = await unlessSqlError(this.#states(index - 1, keys));
      const after = await unlessSqlError(this.#states(index, keys));
      for (const key of keys) {
        const [old, now] = [before?.get(key), after?.get(key)];
        // A table rebuild renumbers rows without changing them.
        if (!old || !now || (old.rowid !== now.rowid && old.values !== now.values)) this.#intact.delete(key);
      }
    }
    this.#suspects = [];
  }

  /** Follows the entries up to a newer state. */
  async advance(writes: LaterWrites, now: number): Promise<void> {
    const { deleted, updated, unreadable } = writes;
    const keys = [...this.#intact].filter(([, { id }]) =>
      unreadable.length > 0 || deleted.has(id) || updated.has(id)
    )
      .map(([key]) => key);
    this.#suspects = keys;
    await this.apply(writes);
    for (const key of keys) this.#changed.add(key);
    for (const [key, state] of await this.#states(now, keys.filter((key) => this.#intact.has(key)))) {
      this.#intact.set(key, state);
    }
  }

  /** @param hasAll whether the table also lists the rows that have not changed */
  fill(hasAll: boolean): Write[] {
    const listed = hasAll ? new Set([...this.#intact.keys(), ...this.#changed]) : this.#changed;
    const rows = [...listed].map((key) => {
      const state = this.#intact.get(key);
      return `${key},${state === undefined ? "NULL" : `'${state.rowid} ${state.values}'`}`;
    });
    const keys = numbered("k", this.#shape.keys);
    return temporaryTable(this.temporary, [...keys, "print"], keys, insertions(this.temporary, rows));
  }

  /** Returns a check that the listed rows are as they were when they were examined. */
  requireExamined(problem: string): Check {
    const { table, keys } = this.#shape;
    const key = numbered("w.k", keys);
    const rows =
      `SELECT ${rowLabel(table, keys, key)} FROM ${this.temporary} w WHERE print NOT NULL AND NOT EXISTS (` +
      `SELECT 1 FROM main.${quoteName(table)} t WHERE ${this.#hasKey(key)} ` +
      `AND w.print = ${this.#rowid()} || ' ' || ${this.#values(false)})`;
    return { rows, problem, isRace: true };
  }

  /** Returns the condition that the temporary table has a row. */
  lists(key: readonly string[], condition = "1"): string {
    return `EXISTS (SELECT 1 FROM ${this.temporary} w WHERE ${
      pairsEqual(numbered("w.k", key), key)
    } AND ${condition})`;
  }

  isIntact(key: readonly string[]): string {
    return this.lists(key, "w.print NOT NULL");
  }

  /** @param isWhole whether to read long values in full */
  async #states(index: number, keys: readonly string[], isWhole = false): Promise<States> {
    const { table, keys: names, stored } = this.#shape;
    const sizes = stored.map((name) => `iif(${lengthOf(name)} > ${2 * END_BYTES}, ${lengthOf(name)}, 0)`);
    const states: States = new Map();
    for (const list of valueLists(keys.map((key, at) => `${at},${key}`))) {
      const sql =
        `SELECT v.column1, ${this.#rowid()}, ${this.#values(isWhole)}, ${joined(["0", ...sizes], "+")}, ` +
        `${names.toSorted().map(current).join(", ")} FROM (${list}) v CROSS JOIN main.${
          quoteName(table)
        } t ` +
        `ON ${this.#hasKey(names.map((_, at) => `+v.column${at + 2}`))}`;
      for (const [at, rowid, values, longBytes, ...key] of await this.#read(index, sql)) {
        const state = { rowid: String(rowid), values: String(values), longBytes: Number(longBytes) };
        states.set(keys[Number(at)]!, { ...state, id: rowId(table, key) });
      }
    }
    return states;
  }

  #hasKey(values: readonly string[]): string {
    return this.#shape.keys.map((name, at) => `${current(name)} = ${values[at]}`)
      .map((equal) => `${equal} AND ${equal} COLLATE BINARY`).join(" AND ");
  }

  #rowid(): string {
    const { hiddenRowid } = this.#shape;
    return hiddenRowid === undefined ? "0" : current(hiddenRowid);
  }

  #values(isWhole: boolean): string {
    const parts = this.#shape.stored.map((name) => {
      const bytes = `CAST(${current(name)} AS BLOB)`;
      const ends = `${
        lengthOf(name)
      } || '-' || hex(substr(${bytes}, 1, ${END_BYTES})) || hex(substr(${bytes}, -${END_BYTES}))`;
      const value = isWhole
        ? `hex(${bytes})`
        : `iif(${lengthOf(name)} > ${2 * END_BYTES}, ${ends}, hex(${bytes}))`;
      return `substr(typeof(${current(name)}), 1, 1) || ${value}`;
    });
    return joined(["''", ...parts], "||");
  }
}

function lengthOf(column: string): string {
  return `length(CAST(${current(column)} AS BLOB))`;
}

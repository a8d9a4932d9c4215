import { crc32 } from "node:zlib";
import { NodeError } from "../../base/errors.ts";
import { comparedColumns } from "./evidence/row_sample.ts";
import { keyOf, quotedTable, type TableCatalog } from "./evidence/table_catalog.ts";
import {
  actionOf,
  childOf,
  columnsOf,
  hasKey,
  isOrphan,
  keyText,
  quotedName,
  type Reference,
  referencesTo,
  type TextQuery,
} from "../../sql_text/table_references.ts";
import { addToHash, EMPTY_HASH } from "../statistics/text_hash.ts";
import type { PostponedDrop } from "./drop_settler.ts";
import type { RebuiltParents } from "./rebuilt_parents.ts";

const FOREIGN_KEY_FAILED = 787;
/** The hashes of this many rows take 32 MB. If an action changes more, no script is assumed to restore them all. */
const REMEMBERED_ROWS_MAX = 4_000_000;
const IS_DEFERRED = `SELECT '' FROM main.sqlite_schema, pragma_defer_foreign_keys
  WHERE name = ?1 AND (defer_foreign_keys OR (?2 = 'NO ACTION' AND sql LIKE '%INITIALLY%DEFERRED%'))`;

/** The rows of one table that an action changed. */
export interface RemovedRows {
  readonly child: string;
  /** The sorted hashes of the rows, if they were remembered. */
  readonly rows: Float64Array | undefined;
}

export interface ActionRunner {
  /** Runs a write with foreign keys on, and counts its changes as the effect of dropping `parent`. */
  readonly write: (sql: string, parameters: readonly string[], parent: string) => void;
  /** Runs the work with foreign keys on, and undoes it if it fails. */
  readonly atomically: (work: () => void) => void;
  /** Runs a query, and passes on the text in each row without keeping it. */
  readonly scan: (sql: string, parameters: readonly string[], use: (text: Uint8Array) => void) => void;
  readonly hasDeferredViolations: () => boolean;
  /** The drops whose table may be missing. SQLite rejects any write to a table that refers to a missing one. */
  readonly drops: () => readonly PostponedDrop[];
}

/** Returns the SQL for `PostponedDrop.standInSql`. Call it before the table is dropped. */
export function standInFor(query: TextQuery, name: string): string {
  const columns = columnsOf(query, name);
  const primary = columns.filter(({ isKey }) => isKey).map((column) => quotedName(column.name));
  const keys = referencesTo(query, name).filter(({ columns }) => columns.every(({ to }) => to !== ""))
    .map(({ columns }) => `UNIQUE (${columns.map(({ to }) => quotedName(to))})`);
  const parts = [...columns.map((column) => quotedName(column.name)), ...new Set(keys)];
  if (primary.length > 0) parts.push(`PRIMARY KEY (${primary})`);
  return `CREATE TABLE main.${quotedName(name)} (${parts})`;
}

/** Runs the foreign key actions that SQLite would have run when a table was dropped. */
export class DropActions {
  readonly #catalog: TableCatalog;
  readonly #parents: RebuiltParents;
  readonly #runner: ActionRunner;

  constructor(catalog: TableCatalog, parents: RebuiltParents, runner: ActionRunner) {
    this.#catalog = catalog;
    this.#parents = parents;
    this.#runner = runner;
  }

  /** Deleting a row without a parent would cancel an unrelated violation that SQLite has deferred. */
  get canRun(): boolean {
    return !this.#runner.hasDeferredViolations();
  }

  /** Counts the rows that referred to the dropped table, or only those that now have or lack a parent. */
  countRows(
    drop: PostponedDrop,
    reference: Reference,
    which: "all" | "with_parent" | "without_parent" = "all",
  ): number {
    const orphan = isOrphan(reference);
    const filters = { all: "1", with_parent: `NOT (${orphan})`, without_parent: orphan };
    const where = `${whereOf(reference)} AND ${filters[which]}`;
    const sql = `SELECT CAST(count(*) AS TEXT) FROM ${childOf(reference)} WHERE ${where}`;
    return Number(this.#catalog.query(sql, [this.#parents.oldKeysOf(drop.name)])[0]?.[0]);
  }

  /** Prepares the connection for `run` in the middle of a transaction. */
  atomically(work: () => void): void {
    this.#runner.atomically(work);
  }

  /**
   * Foreign keys must be on. On failure, the caller must undo the changes.
   * @param remembers whether later statements could insert the rows again
   * @throws NodeError, SqliteError
   */
  run(drop: PostponedDrop, references: readonly Reference[], remembers: boolean): RemovedRows[] {
    const { query } = this.#catalog;
    const oldKeys = [this.#parents.oldKeysOf(drop.name)];
    const used = references.filter((reference) => this.countRows(drop, reference) > 0);
    const acting = used.filter((reference) => actionOf(query, reference) !== undefined);
    const removed = acting.map((reference) => ({
      child: reference.child,
      rows: remembers ? this.#hashesOf(drop, reference) : undefined,
    }));
    for (const reference of acting) this.#parents.beforeCascade(reference);
    const missing = acting.length === 0
      ? []
      : this.#runner.drops().filter(({ name }) => !this.#catalog.isTable(keyOf("main", name)));
    const standIns = new Map(missing.map(({ name, standInSql }) => [name, standInSql]));
    for (const sql of standIns.values()) this.#runner.write(sql, [], drop.name);
    for (const reference of acting) {
      this.#runner.write(`${actionOf(query, reference)} WHERE ${whereOf(reference)}`, oldKeys, drop.name);
    }
    for (const name of standIns.keys()) {
      this.#runner.write(`DROP TABLE main.${quotedName(name)}`, [], drop.name);
    }
    for (const reference of used) if (!acting.includes(reference)) this.#requireNoRows(drop, reference);
    return removed;
  }

  /**
   * Whether the client has inserted the same rows again, possibly with new IDs.
   * @param mayBeGone whether it is enough that their table has been dropped too
   */
  areBack({ child, rows }: RemovedRows, mayBeGone: boolean): boolean {
    if (!this.#catalog.isTable(keyOf("main", child))) return mayBeGone;
    if (rows === undefined) return false;
    const areFound = new Uint8Array(rows.length);
    this.#forEachHash(child, "1", [], (hash) => {
      const at = positionOf(hash, rows);
      if (rows[at] === hash) areFound[at] = 1;
    });
    return rows.every((hash, at) => areFound[at] === 1 || hash === rows[at - 1]);
  }

  #hashesOf(drop: PostponedDrop, reference: Reference): Float64Array | undefined {
    const count = this.countRows(drop, reference);
    if (count > REMEMBERED_ROWS_MAX) return undefined;
    const hashes = new Float64Array(count);
    const oldKeys = [this.#parents.oldKeysOf(drop.name)];
    let at = 0;
    this.#forEachHash(reference.child, whereOf(reference), oldKeys, (hash) => hashes[at++] = hash);
    return hashes.sort();
  }

  /** A hash has 53 bits, so that two of millions of rows are unlikely to share one. */
  #forEachHash(
    table: string,
    where: string,
    parameters: readonly string[],
    use: (hash: number) => void,
  ): void {
    const sql = `SELECT ${this.#rowText(table)} FROM ${
      quotedTable(keyOf("main", table))
    } AS child WHERE ${where}`;
    this.#runner.scan(
      sql,
      parameters,
      (text) => use(crc32(text) * 2 ** 21 + (text.reduce(addToHash, EMPTY_HASH) >>> 11)),
    );
  }

  /** The length and the start of each value stand for the row. A lone primary key column may be a generated ID. */
  #rowText(table: string): string {
    const columns = this.#catalog.columnsOf(keyOf("main", table));
    const hasLoneKey = columns.length > 1 && !columns.some(({ pk }) => pk > 1);
    return comparedColumns(columns.filter(({ pk }) => !hasLoneKey || pk === 0)).map(({ name }) => {
      const bytes = `CAST(child.${quotedName(name)} AS BLOB)`;
      return `ifnull(length(${bytes}), '') || ':' || hex(substr(${bytes}, 1, 16))`;
    }).join(" || ',' || ");
  }

  /** As in SQLite, a key without an action fails the drop, unless it is deferred. The commit then checks it. */
  #requireNoRows(drop: PostponedDrop, reference: Reference): void {
    const { child, onDelete } = reference;
    const count = this.countRows(drop, reference);
    if (count === 0 || this.#catalog.query(IS_DEFERRED, [child, onDelete]).length > 0) return;
    const rows = count === 1 ? `1 row of ${child} refers` : `${count} rows of ${child} refer`;
    throw new NodeError(
      "constraint_failed",
      `Cannot drop the table ${drop.name}: FOREIGN KEY constraint failed: ${rows} to its rows; delete them first, ` +
        "or run PRAGMA foreign_keys = OFF first to keep them",
      { sqlite_code: FOREIGN_KEY_FAILED },
    );
  }
}

/** Returns the first position at which the sorted hashes are not less than this one. */
function positionOf(hash: number, sorted: Float64Array): number {
  let low = 0;
  for (let high = sorted.length; low < high;) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]! < hash) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The condition for the rows that had a parent at the drop. Its parameter is `RebuiltParents.oldKeysOf`. */
function whereOf(reference: Reference): string {
  return `${hasKey(reference)} AND ${keyText(reference)} NOT IN (SELECT value FROM json_each(?))`;
}

/** Collects an entry's changes to one table as statements that fill a temporary table. */
import { sqlLiteral } from "../../common/value_text.ts";
import { decodeValue } from "../values/json_values.ts";
import type { SqlParameter } from "../values/row_types.ts";
import type { StoredChange } from "./log_entries.ts";
import { ROLLBACK, UndoRefused } from "./refusal.ts";
import type { TableShape } from "./schema.ts";
import { numbered, STATEMENT_LENGTH, temporaryTable } from "./sql_parts.ts";
import type { Write } from "./steps.ts";
import type { UniqueKey } from "./unique_keys.ts";

export interface TableFacts extends TableShape {
  readonly uniqueKeys: readonly UniqueKey[];
  /** The columns of each foreign key. */
  readonly foreignKeys: readonly (readonly string[])[];
  readonly isUtf8: boolean;
}

/** A statement is full at this many parameters, which leaves room for the widest row. */
const PARAMETERS_MAX = 20_000;
/** A value with a longer literal is bound, so that a large row does not exceed the size of a statement. */
const LITERAL_LENGTH_MAX = 1_024;

/**
 * The changes to the rows that have the same key columns. A table has two such groups if its key can be NULL. The
 * temporary table has the columns `op`, `hidden` for the rowid, and `kN`, `oN` and `nN` for the key, the old row and
 * the new row. The undo restores the cells whose `oN` and `nN` differ. If it leaves a row out, the `op` of an update
 * becomes `skipped`, and that of a deletion becomes `omitted`.
 */
export class ChangedRows {
  readonly facts: TableFacts;
  readonly table: string;
  readonly keys: readonly string[];
  /** The stored columns, and then the generated ones. */
  readonly columns: readonly string[];
  /** The qualified name of the temporary table. */
  readonly temporary: string;
  readonly counts = { inserted: 0, updated: 0, deleted: 0 };
  /** The columns that at least one update changed. */
  readonly updatedColumns = new Set<string>();
  /** The columns that at least one update changed to NULL. */
  readonly nulledColumns = new Set<string>();
  /** The keys of the updated and the deleted rows, each as a list of literals. */
  readonly changedKeys = { update: [] as string[], delete: [] as string[] };
  /** The values that the undo puts back into each foreign key, each as a list of literals. */
  readonly restoredReferences: ReadonlyMap<readonly string[], Set<string>>;
  /** The values that updates removed from each unique key and stored in it, in lowercase. */
  readonly #uniqueValues: ReadonlyMap<UniqueKey, { old: Set<string>; now: Set<string> }>;
  readonly #statements: Write[] = [];
  #pending = { printed: [] as string[], bound: [] as string[], params: [] as SqlParameter[], length: 0 };

  constructor(facts: TableFacts, keys: readonly string[], number: number) {
    this.facts = facts;
    this.table = facts.table;
    this.keys = keys;
    this.columns = [...facts.stored, ...facts.generated];
    this.temporary = `temp.undo_rows_${number}`;
    this.restoredReferences = new Map(facts.foreignKeys.map((columns) => [columns, new Set()]));
    this.#uniqueValues = new Map(facts.uniqueKeys.map((key) => [key, { old: new Set(), now: new Set() }]));
  }

  /** Whether only the hidden rowid identifies these rows. */
  get isKeyless(): boolean {
    return this.keys[0] === this.facts.hiddenRowid;
  }

  /** Whether an update took a unique value that another one gave up, as in a shift or a swap. */
  get hasShiftedValues(): boolean {
    return [...this.#uniqueValues.values()].some(({ old, now }) => [...old].some((value) => now.has(value)));
  }

  /** Returns the length of the SQL that the change needs. */
  add({ op, key, old, new: now, rowid }: StoredChange): number {
    this.counts[op === "insert" ? "inserted" : op === "update" ? "updated" : "deleted"]++;
    const cells: unknown[] = [op, rowid === undefined ? null : Object.values(rowid)[0]];
    for (const name of this.keys) cells.push(key[name]);
    for (const row of [old, now]) for (const name of this.columns) cells.push(row && row[name]);
    const literals = cells.map((cell) => this.#literal(cell));
    if (op !== "insert") this.#noteRestored(op, literals.slice(2));
    const printed = `(${literals.join(",")})`;
    if (
      this.#pending.length + printed.length > STATEMENT_LENGTH || this.#pending.params.length > PARAMETERS_MAX
    ) {
      this.#flush();
    }
    const pending = this.#pending;
    const parameterCount = pending.params.length;
    cells.forEach((cell, at) => {
      const value = parameterFor(cell, literals[at]!);
      if (value === undefined) return;
      pending.params.push(value);
      literals[at] = "?";
    });
    pending.printed.push(printed);
    pending.bound.push(pending.params.length === parameterCount ? printed : `(${literals.join(",")})`);
    pending.length += printed.length;
    return printed.length;
  }

  /** Returns the statements that create and fill the temporary table. */
  finish(): Write[] {
    this.#flush();
    const values = [...numbered("o", this.columns), ...numbered("n", this.columns)];
    const keys = numbered("k", this.keys);
    return temporaryTable(this.temporary, ["op", "hidden", ...keys, ...values], keys, this.#statements);
  }

  /** @param literals the key, the old row and the new row */
  #noteRestored(op: "update" | "delete", literals: readonly string[]): void {
    const { keys, columns } = this;
    const valuesOf = (names: readonly string[]): [string[], string[]] => {
      const places = names.map((name) => keys.length + columns.indexOf(name));
      return [places.map((at) => literals[at]!), places.map((at) => literals[at + columns.length]!)];
    };
    this.changedKeys[op].push(literals.slice(0, keys.length).join());
    for (const [names, restored] of this.restoredReferences) {
      const [old, now] = valuesOf(names);
      if (!old.includes("NULL") && old.join() !== now.join()) restored.add(old.join());
    }
    if (op === "delete") return;
    columns.forEach((name, at) => {
      const now = literals[keys.length + columns.length + at];
      if (literals[keys.length + at] === now) return;
      this.updatedColumns.add(name);
      if (now === "NULL") this.nulledColumns.add(name);
    });
    for (const [key, values] of this.#uniqueValues) {
      const [old, now] = valuesOf(key.columns).map((each) => each.join().toLowerCase()) as [string, string];
      if (old === now) continue;
      if (old !== "null") values.old.add(old);
      values.now.add(now);
    }
  }

  #flush(): void {
    const { printed, bound, params } = this.#pending;
    if (printed.length === 0) return;
    const insert = (rows: readonly string[]): string =>
      `INSERT INTO ${this.temporary} VALUES\n${rows.join(",\n")}`;
    this.#statements.push({
      sql: insert(printed),
      ...params.length > 0 && { bound: { sql: insert(bound), params } },
    });
    this.#pending = { printed: [], bound: [], params: [], length: 0 };
  }

  #literal(cell: unknown): string {
    if (Number.isSafeInteger(cell)) return String(cell);
    if (!isInvalidText(cell)) return sqlLiteral(decodeValue(cell));
    if (this.facts.isUtf8) return `CAST(${sqlLiteral(decodeValue(cell.text))} AS TEXT)`;
    throw new UndoRefused(`a row of ${this.table} has text that is not valid UTF-16`, ROLLBACK);
  }
}

export function isInvalidText(cell: unknown): cell is { readonly text: unknown } {
  return typeof cell === "object" && cell !== null && "text" in cell;
}

/** Returns undefined if the literal is as good. SQLite does not promise to parse a REAL to the last digit. */
function parameterFor(cell: unknown, literal: string): SqlParameter | undefined {
  if (Number.isSafeInteger(cell) || isInvalidText(cell)) return undefined;
  // A short blob is not worth decoding a second time.
  if (literal.length <= LITERAL_LENGTH_MAX && literal.startsWith("x'")) return undefined;
  const value = decodeValue(cell);
  if (typeof value === "number") return value !== 0 && Number.isFinite(value) ? { real: value } : undefined;
  return literal.length > LITERAL_LENGTH_MAX ? value : undefined;
}

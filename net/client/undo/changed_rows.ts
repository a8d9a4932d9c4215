/** Collects an entry's changes to one table as statements that fill a temporary table. */
import { LIMITS } from "../../../core/base/limits.ts";
import { sqlLiteral } from "../../common/value_text.ts";
import type { Json } from "../calls/attempt.ts";
import { decodeValue } from "../values/json_values.ts";
import type { SqlParameter } from "../values/row_types.ts";
import { ROLLBACK, UndoRefused } from "./refusal.ts";
import type { Write } from "./steps.ts";

/** A change in the feed's form `stored`, with its values still in JSON. */
export interface StoredChange {
  readonly op: "insert" | "update" | "delete";
  readonly key: Json;
  readonly old: Json | null;
  readonly new: Json | null;
  readonly rowid?: Json;
}

export interface TableFacts {
  readonly table: string;
  /** The columns that can be written. */
  readonly stored: readonly string[];
  /** The columns that refer to a rowid. */
  readonly foreignKeys: readonly string[];
  readonly isUtf8: boolean;
}

/** The length at which a statement is full. A character takes up to three bytes, so this is within the limit. */
const STATEMENT_LENGTH = LIMITS.statementBytesMax / 8;
/** A statement is also full at this many parameters, which leaves room for the widest row. */
const PARAMETERS_MAX = 20_000;
/** A value with a longer literal is bound, so that a large row does not exceed the size of a statement. */
const LITERAL_LENGTH_MAX = 1_024;

/**
 * The changes to the rows that have the same key columns. A table has two such groups if its key can be NULL. The
 * temporary table has the columns `op`, `hidden` for the rowid, and `kN`, `oN` and `nN` for the key, the old row and
 * the new row.
 */
export class ChangedRows {
  readonly table: string;
  readonly keys: readonly string[];
  /** The stored columns, and then the generated ones that have a foreign key. */
  readonly columns: readonly string[];
  readonly stored: readonly string[];
  /** The qualified name of the temporary table. */
  readonly temporary: string;
  readonly counts = { inserted: 0, updated: 0, deleted: 0 };
  /** The columns that at least one update changed. */
  readonly updatedColumns = new Set<string>();
  /** The name of the rowid, if it is neither a column nor the key. */
  rowidName: string | undefined;
  readonly #isUtf8: boolean;
  /** The literals of the deleted rows' keys. */
  readonly #deletedKeys: string[] = [];
  /** The literals that the undo puts back into each foreign key column. */
  readonly #restored: ReadonlyMap<string, Set<string>>;
  readonly #statements: Write[] = [];
  #pending = { printed: [] as string[], bound: [] as string[], params: [] as SqlParameter[], length: 0 };

  constructor({ table, stored, foreignKeys, isUtf8 }: TableFacts, keys: readonly string[], number: number) {
    this.table = table;
    this.keys = keys;
    this.columns = [...new Set([...stored, ...foreignKeys])];
    this.stored = stored;
    this.temporary = `temp.undo_rows_${number}`;
    this.#restored = new Map(foreignKeys.map((name) => [name, new Set()]));
    this.#isUtf8 = isUtf8;
  }

  /** Returns the length of the SQL that the change needs. */
  add({ op, key, old, new: now, rowid }: StoredChange): number {
    this.counts[op === "insert" ? "inserted" : op === "update" ? "updated" : "deleted"]++;
    const [hiddenName, hidden = null] = rowid === undefined ? [] : Object.entries(rowid)[0]!;
    this.rowidName ??= hiddenName;
    const cells: unknown[] = [op, hidden];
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

  /** Returns the keys of the deleted rows, if they are integers. */
  deletedIds(): Set<bigint> {
    return idsIn(this.#deletedKeys);
  }

  /** Returns the parent IDs that the undo puts back into a foreign key column. */
  restoredIds(column: string): Set<bigint> {
    return idsIn(this.#restored.get(column) ?? []);
  }

  /** Returns the statements that create and fill the temporary table. */
  finish(): Write[] {
    this.#flush();
    const numbered = (prefix: string, names: readonly string[]): string[] =>
      names.map((_, at) => prefix + at);
    const columns = [
      ...numbered("k", this.keys),
      ...numbered("o", this.columns),
      ...numbered("n", this.columns),
    ];
    return [
      { sql: `CREATE TABLE ${this.temporary} (op, hidden, ${columns.join(", ")})` },
      ...this.#statements,
    ];
  }

  /** @param literals the key, the old row and the new row */
  #noteRestored(op: "update" | "delete", literals: readonly string[]): void {
    const { keys, columns } = this;
    if (op === "delete") this.#deletedKeys.push(literals[0]!);
    columns.forEach((name, at) => {
      const [old, now] = [literals[keys.length + at]!, literals[keys.length + columns.length + at]];
      if (old === now) return;
      if (op === "update" && at < this.stored.length) this.updatedColumns.add(name);
      this.#restored.get(name)?.add(old);
    });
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
    if (this.#isUtf8) return `CAST(${sqlLiteral(decodeValue(cell.text))} AS TEXT)`;
    throw new UndoRefused(`a row of ${this.table} has text that is not valid UTF-16`, ROLLBACK);
  }
}

/** A foreign key also matches an ID that is stored as text or as a REAL. */
function idsIn(literals: Iterable<string>): Set<bigint> {
  const ids = new Set<bigint>();
  for (const literal of literals) {
    const digits = /^'?(-?\d+)(?:\.0)?'?$/.exec(literal)?.[1];
    if (digits !== undefined) ids.add(BigInt(digits));
  }
  return ids;
}

function isInvalidText(cell: unknown): cell is { readonly text: unknown } {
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

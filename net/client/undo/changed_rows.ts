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
  /** Without the generated columns. */
  readonly columns: readonly string[];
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
  readonly columns: readonly string[];
  /** The qualified name of the temporary table. */
  readonly temporary: string;
  readonly counts = { inserted: 0, updated: 0, deleted: 0 };
  /** The columns that at least one update changed. */
  readonly updatedColumns = new Set<string>();
  /** The keys of the deleted rows, if they are integers. */
  readonly deletedIds = new Set<bigint>();
  /** The parent IDs that the undo puts back into each foreign key column. */
  readonly restoredIds: ReadonlyMap<string, Set<bigint>>;
  /** The name of the rowid, if it is neither a column nor the key. */
  rowidName: string | undefined;
  readonly #isUtf8: boolean;
  readonly #statements: Write[] = [];
  #pending = { printed: [] as string[], bound: [] as string[], params: [] as SqlParameter[], length: 0 };

  constructor({ table, columns, foreignKeys, isUtf8 }: TableFacts, keys: readonly string[], number: number) {
    this.table = table;
    this.keys = keys;
    this.columns = columns;
    this.temporary = `temp.undo_rows_${number}`;
    this.restoredIds = new Map(foreignKeys.map((name) => [name, new Set()]));
    this.#isUtf8 = isUtf8;
  }

  /** Returns the length of the SQL that the change needs. */
  add({ op, key, old, new: now, rowid = {} }: StoredChange): number {
    this.counts[op === "insert" ? "inserted" : op === "update" ? "updated" : "deleted"]++;
    const [hiddenName, hidden = null] = Object.entries(rowid)[0] ?? [];
    this.rowidName ??= hiddenName;
    const rowOf = (row: Json | null): unknown[] =>
      this.columns.map((name) => row === null ? null : row[name]);
    const cells = [op, hidden, ...this.keys.map((name) => key[name]), ...rowOf(old), ...rowOf(now)];
    const literals = cells.map((cell) => this.#literal(cell));
    if (op !== "insert") this.#noteRestored(op, literals.slice(2));
    const printed = `(${literals.join(",")})`;
    if (
      this.#pending.length + printed.length > STATEMENT_LENGTH || this.#pending.params.length > PARAMETERS_MAX
    ) {
      this.#flush();
    }
    const pending = this.#pending;
    const bound = cells.map((cell, at) => {
      const value = parameterFor(cell, literals[at]!);
      if (value === undefined) return literals[at];
      pending.params.push(value);
      return "?";
    });
    pending.printed.push(printed);
    pending.bound.push(`(${bound.join(",")})`);
    pending.length += printed.length;
    return printed.length;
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
    if (op === "delete") addId(this.deletedIds, literals[0]!);
    columns.forEach((name, at) => {
      const [old, now] = [literals[keys.length + at]!, literals[keys.length + columns.length + at]];
      if (old === now) return;
      if (op === "update") this.updatedColumns.add(name);
      addId(this.restoredIds.get(name), old);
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
function addId(ids: Set<bigint> | undefined, literal: string): void {
  const digits = ids && /^'?(-?\d+)(?:\.0)?'?$/.exec(literal)?.[1];
  if (digits !== undefined) ids?.add(BigInt(digits));
}

function isInvalidText(cell: unknown): cell is { readonly text: unknown } {
  return typeof cell === "object" && cell !== null && "text" in cell;
}

/** Returns undefined if the literal is as good. SQLite does not promise to parse a REAL to the last digit. */
function parameterFor(cell: unknown, literal: string): SqlParameter | undefined {
  if (Number.isSafeInteger(cell) || isInvalidText(cell)) return undefined;
  const value = decodeValue(cell);
  if (typeof value === "number") return value !== 0 && Number.isFinite(value) ? { real: value } : undefined;
  return literal.length > LITERAL_LENGTH_MAX ? value : undefined;
}

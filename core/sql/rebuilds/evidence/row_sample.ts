/** Compares the rows of two tables key by key, whatever their columns are called. */
import { quotedName } from "../../../sql_text/table_references.ts";
import { quotedTable, type TableCatalog, type TableKey } from "./table_catalog.ts";

/** These limits keep a sample under 7 MB. A larger table is sampled evenly. */
const ROWS_MAX = 2_048;
const COLUMNS_MAX = 32;
const VALUE_END_BYTES = 24;
const KEY_LENGTH_MAX = 512;
/** This many distinct values do not agree key by key by chance, however many rows the table has. */
const DISTINCT_ENOUGH = 8;

export interface Agreement {
  /** The number of sampled keys that the other table has. */
  readonly sharedKeys: number;
  /** How many of those have other values, even in the column that agrees best. */
  readonly changedKeys: number;
  /** `unsure` means that most keys agree but not all, or that there are too few rows to tell. */
  readonly verdict: "same" | "other" | "unsure";
}

interface Row {
  /** The key as a parenthesized list of SQL literals. */
  readonly literal: string;
  readonly values: readonly string[];
}

/** Rows, each with the text that identifies its key. */
export type KeyedRows = readonly (readonly [id: string, row: Row])[];

/** Reduces a value to a short text. Migrations often change type, case and padding, so those do not count. */
export function comparable(column: string): string {
  const bytes = `CAST(lower(trim(${quotedName(column)})) AS BLOB)`;
  return `hex(substr(${bytes}, 1, ${VALUE_END_BYTES})) || hex(substr(${bytes}, -${VALUE_END_BYTES}))`;
}

/** The value as a SQL literal, or NULL if it is too long to be a sampled key. */
export function literalOf(column: string): string {
  const name = quotedName(column);
  return `iif(length(CAST(${name} AS BLOB)) <= ${KEY_LENGTH_MAX}, quote(${name}), 'NULL')`;
}

export function comparedColumns<Column>(columns: readonly Column[]): Column[] {
  return columns.slice(0, COLUMNS_MAX);
}

/** The rows of a table that is about to be dropped. */
export class RowSample {
  readonly key: readonly string[];
  readonly rowCount: number;
  readonly #catalog: TableCatalog;
  readonly #table: TableKey;
  readonly #rows: ReadonlyMap<string, Row>;
  /** The positions in `Row.values` of the columns that tell rows apart. */
  readonly #telling: readonly number[];
  readonly #width: number;

  constructor(catalog: TableCatalog, table: TableKey, key: readonly string[]) {
    this.#catalog = catalog;
    this.#table = table;
    this.key = key;
    this.rowCount = catalog.countOf(table);
    const stride = Math.ceil(this.rowCount / ROWS_MAX) || 1;
    const keys = key.map(quotedName);
    const numbered = `SELECT ${keys}, row_number() OVER () - 1 AS walraft_row FROM ${quotedTable(table)}`;
    // A column named "true" would hide the keyword.
    const where = stride === 1
      ? "1"
      : `(${keys}) IN (SELECT ${keys} FROM (${numbered}) WHERE walraft_row % ${stride} = 0)`;
    const rows = toRows(catalog.rowsOf(`${this.#select(table, key)} WHERE ${where} LIMIT ${ROWS_MAX}`));
    this.#rows = new Map(rows);
    this.#width = rows[0]?.[1].values.length ?? 0;
    const needed = Math.max(2, Math.min(DISTINCT_ENOUGH, Math.floor(rows.length * 2 / 3) + 1));
    this.#telling = positions(this.#width).filter((at) => {
      // A column that only repeats the key, such as a position, says nothing more than the key does.
      const own = rows.filter(([id, { values }]) => values[at] !== "" && values[at] !== id + id);
      return new Set(own.map(([, { values }]) => values[at])).size >= needed;
    });
  }

  get size(): number {
    return this.#rows.size;
  }

  /** Returns the telling values of the rows with these keys. The sampled table must still exist. */
  valuesAt(literals: readonly string[]): Set<string> {
    const rows = this.#lookUp(this.#table, this.key, literals);
    const columns = this.#telling.length > 0 ? this.#telling : positions(this.#width);
    return new Set(rows.flatMap(([, { values }]) => columns.map((at) => values[at] ?? "")).filter(Boolean));
  }

  /** Whether the table has only a key, which is not a number and is therefore enough to identify a row. */
  get hasOnlyNaturalKey(): boolean {
    return this.#width === 0 && [...this.#rows.values()].some(({ literal }) => literal.includes("'"));
  }

  /** Reads a table for `compare`. Returns undefined if it is larger than a sample. */
  readWhole(table: TableKey, key: readonly string[]): KeyedRows | undefined {
    const isSmall = this.#catalog.countOf(table, ROWS_MAX + 1) <= ROWS_MAX;
    return isSmall ? toRows(this.#catalog.rowsOf(this.#select(table, key))) : undefined;
  }

  /** @param whole all rows of the table, which save a query unless SQLite must compare keys of different types */
  compare(table: TableKey, key: readonly string[], whole?: KeyedRows): Agreement {
    const known = whole?.filter(([id]) => this.#rows.has(id));
    const found = known?.every(([id, { literal }]) => this.#rows.get(id)!.literal === literal)
      ? known
      : this.#lookUp(table, key, Array.from(this.#rows.values(), ({ literal }) => literal));
    const pairs = found.flatMap(([id, { values }]) => {
      const old = this.#rows.get(id)?.values;
      return old === undefined ? [] : [[old, values] as const];
    });
    const sharedKeys = pairs.length;
    if (sharedKeys === 0) {
      return { sharedKeys, changedKeys: 0, verdict: this.size < this.rowCount ? "unsure" : "other" };
    }
    const width = pairs[0]![1].length;
    /** For each old column, the most keys on which any new column agrees with it. */
    const matches = positions(this.#width).map((from) =>
      largest(positions(width).map((to) => pairs.filter(([a, b]) => a[from] === b[to]).length))
    );
    const hasValues = (at: number): boolean => pairs.some(([old]) => old[at] !== "");
    const agreeing = positions(this.#width).filter((at) => matches[at] === sharedKeys);
    const judged = (this.#telling.length > 0 ? this.#telling : positions(this.#width)).filter(hasValues);
    const changedKeys = judged.length === 0 ? 0 : sharedKeys - largest(judged.map((at) => matches[at]!));
    const isWholeRow = agreeing.some(hasValues) && agreeing.length >= Math.min(this.#width, width);
    const isSame = this.hasOnlyNaturalKey || isWholeRow ||
      agreeing.some((at) => this.#telling.includes(at) && hasValues(at));
    const isKeyed = new Set(found.map(([id]) => id)).size === found.length;
    const isMostlySame = this.#telling.some(hasValues) && changedKeys * 2 < sharedKeys;
    const isUnsure = (this.size === 1 && agreeing.some(hasValues)) || (isMostlySame && isKeyed);
    return { sharedKeys, changedKeys, verdict: isSame && isKeyed ? "same" : isUnsure ? "unsure" : "other" };
  }

  #lookUp(table: TableKey, key: readonly string[], literals: readonly string[]): KeyedRows {
    if (literals.length === 0) return [];
    const where = `(${key.map(quotedName)}) IN (VALUES ${literals})`;
    // One more row than there are keys shows that a key repeats.
    return toRows(
      this.#catalog.rowsOf(`${this.#select(table, key)} WHERE ${where} LIMIT ${literals.length + 1}`),
    );
  }

  /** The first column identifies the key, even if its type has changed. */
  #select(table: TableKey, key: readonly string[]): string {
    const others = this.#catalog.columnsOf(table).map(({ name }) => name).filter((name) =>
      !key.includes(name)
    );
    const columns = [
      key.map((name) => `hex(substr(CAST(${quotedName(name)} AS BLOB), 1, ${KEY_LENGTH_MAX}))`).join(
        " || ',' || ",
      ),
      key.map(literalOf).join(" || ',' || "),
      ...comparedColumns(others).map(comparable),
    ];
    return `SELECT ${columns} FROM ${quotedTable(table)}`;
  }
}

function toRows(selected: readonly (readonly string[])[]): KeyedRows {
  return selected.filter(([, literal]) => literal !== "NULL")
    .map(([id = "", literal, ...values]) => [id, { literal: `(${literal})`, values }]);
}

function positions(length: number): number[] {
  return Array.from({ length }, (_, at) => at);
}

function largest(counts: readonly number[]): number {
  return counts.reduce((a, b) => Math.max(a, b), 0);
}

import { comparable, comparedColumns, type KeyedRows, literalOf, type RowSample } from "./row_sample.ts";
import { quotedTable, type TableCatalog, type TableKey } from "./table_catalog.ts";

/** A copy may begin with a few rows of its own. */
const HEAD_ROWS = 16;
/** The whole tables that one transaction keeps have about this many values, which take 15 MB. */
const CACHED_VALUES_MAX = 100_000;

/** The first rows of a table. */
interface Head {
  readonly columns: readonly { readonly name: string; readonly pk: number }[];
  readonly rows: readonly { readonly literals: readonly string[]; readonly values: readonly string[] }[];
  /** The result of `RowSample.readWhole`, by key. */
  readonly whole: Map<string, KeyedRows | undefined>;
}

export interface FoundCopy {
  readonly table: TableKey;
  /** Whether the table has at least half of the sampled rows. */
  readonly hasMostRows: boolean;
  /** False if the rows are only similar. */
  readonly isCertain: boolean;
}

/** Finds the tables that hold the same rows as a sampled table. */
export class CopyFinder {
  readonly #catalog: TableCatalog;
  /** Without this cache, a transaction that drops every table would query each pair of tables. */
  readonly #heads = new Map<TableKey, Head>();
  #cachedValues = 0;

  constructor(catalog: TableCatalog) {
    this.#catalog = catalog;
  }

  /** Must be called when a table changes, and without a table if any may have. */
  forget(table?: TableKey): void {
    if (table === undefined) this.#heads.clear();
    else this.#heads.delete(table);
  }

  find(sample: RowSample, candidates: readonly TableKey[]): FoundCopy[] {
    const probes = candidates.flatMap((table) => {
      const { columns, rows } = this.#headOf(table);
      const key = likelyKey(columns, sample.key);
      if (key.length !== sample.key.length) return [];
      const literals = rows.map(({ literals }) => `(${key.map((at) => literals[at])})`);
      const values = rows.flatMap((row) => row.values.filter((_, at) => !key.includes(at)));
      return [{ table, key: key.map((at) => columns[at]!.name), literals, values }];
    });
    // Only a table whose first rows have a value of the sampled table is worth a full comparison.
    const known = sample.valuesAt([...new Set(probes.flatMap(({ literals }) => literals))]);
    return probes.flatMap(({ table, key, values }) => {
      if (!sample.hasOnlyNaturalKey && !values.some((value) => known.has(value))) return [];
      const { verdict, sharedKeys } = sample.compare(table, key, this.#wholeOf(sample, table, key));
      if (verdict === "other" || sharedKeys === 0) return [];
      return [{ table, hasMostRows: sharedKeys * 2 >= sample.size, isCertain: verdict === "same" }];
    });
  }

  #wholeOf(sample: RowSample, table: TableKey, key: readonly string[]): KeyedRows | undefined {
    const { columns, whole } = this.#headOf(table);
    const name = JSON.stringify(key);
    if (whole.has(name) || this.#cachedValues >= CACHED_VALUES_MAX) return whole.get(name);
    const rows = sample.readWhole(table, key);
    whole.set(name, rows);
    this.#cachedValues += (rows?.length ?? 0) * columns.length;
    return rows;
  }

  #headOf(table: TableKey): Head {
    const known = this.#heads.get(table);
    if (known !== undefined) return known;
    const columns = comparedColumns(this.#catalog.columnsOf(table));
    const names = columns.map(({ name }) => name);
    const sql = `SELECT ${[...names.map(literalOf), ...names.map(comparable)]} FROM ${quotedTable(table)}`;
    const rows = this.#catalog.rowsOf(`${sql} LIMIT ${HEAD_ROWS}`)
      .map((row) => ({ literals: row.slice(0, names.length), values: row.slice(names.length) }));
    const head: Head = { columns, rows, whole: new Map() };
    this.#heads.set(table, head);
    return head;
  }
}

/** Returns the positions of the columns with the key's names, or else of the primary key, or else the first ones. */
function likelyKey(columns: Head["columns"], key: readonly string[]): number[] {
  const named = key.map((name) => columns.findIndex((column) => column.name === name));
  if (!named.includes(-1)) return named;
  const primary = key.map((_, at) => columns.findIndex(({ pk }) => pk === at + 1));
  return primary.includes(-1) ? [...columns.keys()].slice(0, key.length) : primary;
}

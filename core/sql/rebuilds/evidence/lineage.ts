import { schemaStatementOf } from "../../../sql_text/temporary_names.ts";
import { cacheKeyOf, type SqlWithOptions } from "../../../sql_text/statement_options.ts";
import { keyOf, nameOf, type TableCatalog, type TableKey } from "./table_catalog.ts";

/** Identifies a table across renames: its key when the transaction began, or its position among the created tables. */
export type TableId = string | number;

interface Origin {
  readonly id: TableId;
  readonly isRenamed?: true;
  /** The tables that supplied values, directly or through other tables. */
  readonly sources: ReadonlySet<TableId>;
  /** The rows that it has received, also through other tables, grouped by where they came from. */
  readonly inserts: ReadonlyMap<string, Insert>;
  /** At most this many rows were deleted from it. */
  readonly deletedRows: number;
}

interface Insert {
  /** An upsert or a REPLACE may overwrite rows. `inherited` rows were inserted into a table that this one copied. */
  readonly kind: "insert" | "upsert" | "replace" | "inherited";
  /** Each supplying table, with its own sources. Literal rows have none. */
  readonly suppliers: readonly (readonly TableId[])[];
  readonly rows: number;
}

/** A statement that may have copied values. */
interface Write extends SqlWithOptions {
  readonly target: TableKey;
  readonly insertedRows: number;
}

/** The first few statements show where a table's rows come from. Compiling them all again would double their cost. */
const UNREAD_PER_TABLE_MAX = 8;

/**
 * Records where the rows of each table came from during one transaction. It is immutable, so a savepoint only has to
 * keep a reference. Writes are read just before the next schema change, which most transactions never make.
 */
export class Lineage {
  readonly #tables: ReadonlyMap<TableKey, Origin>;
  /** By `cacheKeyOf`, in order of first use. */
  readonly #unread: ReadonlyMap<string, Write>;
  readonly createdCount: number;

  constructor(
    tables: ReadonlyMap<TableKey, Origin>,
    unread: ReadonlyMap<string, Write>,
    created: number,
  ) {
    this.#tables = tables;
    this.#unread = unread;
    this.createdCount = created;
  }

  idOf(table: TableKey): TableId {
    return this.#originOf(table).id;
  }

  sourcesOf(table: TableKey): ReadonlySet<TableId> {
    return this.#originOf(table).sources;
  }

  /** Whether a new table has taken the name of another one without receiving its rows. */
  isReplacement(table: TableKey): boolean {
    const { id, isRenamed, sources } = this.#originOf(table);
    return typeof id === "number" && isRenamed === true && !sources.has(table);
  }

  tablesDerivedFrom(id: TableId): TableKey[] {
    return [...this.#tables].filter(([, { sources }]) => sources.has(id)).map(([table]) => table);
  }

  /** Counts the inserted rows that did not come entirely from these tables or their copies. */
  rowsUnrelatedTo(table: TableKey, ids: ReadonlySet<TableId>): number {
    return rowsOf(this.#originOf(table), (insert) => !isRelated(insert, ids));
  }

  /** Returns a lower bound for the keys that were copied from a table with `rowCount` rows, and not deleted since. */
  keysCopiedTo(catalog: TableCatalog, table: TableKey, from: TableId, rowCount: number): number {
    const origin = this.#originOf(table);
    const isCopy = (insert: Insert): boolean => isRelated(insert, new Set([from]));
    const lost = origin.deletedRows + rowsOf(origin, (each) => each.kind === "inherited" && !isCopy(each));
    const inserted = rowsOf(origin, (each) => each.kind === "insert" && isCopy(each));
    if (!catalog.hasUniqueKey(table)) {
      const written = rowsOf(origin, (each) => each.kind !== "inherited" && isCopy(each));
      return lost === 0 && written === rowCount ? rowCount : inserted - lost;
    }
    // Through another unique key, a copy can merge rows, and REPLACE can insert a key that was left out.
    const mayRefill = inserted - lost !== rowCount && rowsOf(origin, ({ kind }) => kind === "replace") > 0;
    return mayRefill || catalog.replacesOnConflict(table) ? 0 : inserted - lost;
  }

  afterLiteralRows(table: TableKey, rows: number, sql = ""): Lineage {
    const origin = this.#originOf(table);
    const inserts = withInserts(origin, [{ kind: kindOf(sql), suppliers: [], rows }]);
    return this.#with(table, { ...origin, inserts });
  }

  afterDelete(table: TableKey, rows: number): Lineage {
    const origin = this.#originOf(table);
    return this.#with(table, { ...origin, deletedRows: origin.deletedRows + rows });
  }

  /** Records a statement that changed rows, and that may have read other tables. */
  afterWrite({ sql, options }: SqlWithOptions, target: TableKey, insertedRows: number): Lineage {
    const key = cacheKeyOf({ sql, options });
    const known = this.#unread.get(key);
    const others = known === undefined
      ? [...this.#unread.values()].filter((each) => each.target === target)
      : [];
    if (others.length >= UNREAD_PER_TABLE_MAX) return this;
    const write = { sql, options, target, insertedRows: insertedRows + (known?.insertedRows ?? 0) };
    return new Lineage(this.#tables, new Map(this.#unread).set(key, write), this.createdCount);
  }

  /** Records that these tables are known to be copies of another table. */
  withCopies(copies: readonly TableKey[], of: TableId): Lineage {
    const tables = new Map(this.#tables);
    for (const table of copies) {
      const origin = this.#originOf(table);
      const inserts = new Map([...origin.inserts].filter(([, each]) => isRelated(each, new Set([of]))));
      tables.set(table, { ...origin, sources: new Set(origin.sources).add(of), inserts });
    }
    return new Lineage(tables, this.#unread, this.createdCount);
  }

  /** Reads the recorded writes. The schema must not have changed since they ran. */
  resolved(catalog: TableCatalog): Lineage {
    let lineage = new Lineage(this.#tables, new Map(), this.createdCount);
    for (const write of this.#unread.values()) {
      lineage = lineage.#afterFlow(catalog, write);
    }
    return lineage;
  }

  /** Call this before the statement runs, on a resolved lineage, and use the result once it has succeeded. */
  afterSchemaChange(catalog: TableCatalog, statement: SqlWithOptions): Lineage {
    const { verb, type, schema, name = "", other } = schemaStatementOf(statement.sql) ?? {};
    if (type !== "table") return this;
    const existing = catalog.resolve(verb === "create" ? schema ?? "main" : schema, name);
    if (verb === "create") {
      return existing === undefined
        ? this.#afterCreate(catalog, statement, keyOf(schema ?? "main", name))
        : this;
    }
    if (existing === undefined || (verb === "alter" && other === undefined)) return this;
    const tables = new Map(this.#tables);
    tables.delete(existing);
    if (other !== undefined) {
      tables.set(existing.slice(0, -nameOf(existing).length) + other.name, {
        ...this.#originOf(existing),
        isRenamed: true,
      });
    }
    return new Lineage(tables, this.#unread, this.createdCount);
  }

  #afterCreate(catalog: TableCatalog, statement: SqlWithOptions, table: TableKey): Lineage {
    const id = this.createdCount + 1;
    const created = new Lineage(new Map(this.#tables).set(table, newOrigin(id)), this.#unread, id);
    if (!/\bSELECT\b/i.test(statement.sql)) return created;
    return created.#afterFlow(catalog, { ...statement, target: table, insertedRows: 0 });
  }

  #afterFlow(catalog: TableCatalog, write: Write): Lineage {
    const { sql, target, insertedRows } = write;
    const flow = catalog.flowOf(write, target);
    if (flow === undefined) return this;
    let lineage = new Lineage(this.#tables, this.#unread, this.createdCount);
    for (const [table, tables] of flow.fills) {
      const origin = lineage.#originOf(table);
      const from = Array.from(tables, (each) => lineage.#originOf(each));
      // The key tells whose row it is, even if other tables supply some of its values.
      const keyed = tables.size > 1
        ? [...catalog.keySourcesOf(table, flow)].filter((each) => tables.has(each))
        : [];
      const suppliers = (keyed.length > 0 ? keyed.map((each) => lineage.#originOf(each)) : from).map(idsOf);
      // Only a copy can bring unrelated rows along. The original's own rows are what the copy is compared with.
      const inherited = from.flatMap((each) => each.sources.size > 0 ? insertsThrough(each) : []);
      const own = table === target ? [{ kind: kindOf(sql), suppliers, rows: insertedRows }] : [];
      lineage = lineage.#with(table, {
        ...origin,
        sources: new Set([...origin.sources, ...from.flatMap(idsOf)]),
        inserts: withInserts(origin, [...inherited, ...own]),
      });
    }
    return lineage;
  }

  #originOf(table: TableKey): Origin {
    return this.#tables.get(table) ?? newOrigin(table);
  }

  #with(table: TableKey, origin: Origin): Lineage {
    return new Lineage(new Map(this.#tables).set(table, origin), this.#unread, this.createdCount);
  }
}

/** This is not a static field, because TypeScript's output would construct it before the class is defined. */
export const NO_LINEAGE: Lineage = new Lineage(new Map(), new Map(), 0);

function newOrigin(id: TableId): Origin {
  return { id, sources: new Set(), inserts: new Map(), deletedRows: 0 };
}

/** The words may be in a string, which can only make a rebuild fail. */
function kindOf(sql: string): Insert["kind"] {
  return /\bREPLACE\b(?!\s*\()/i.test(sql) ? "replace" : /\bUPDATE\b/i.test(sql) ? "upsert" : "insert";
}

function isRelated({ suppliers }: Insert, ids: ReadonlySet<TableId>): boolean {
  return suppliers.length > 0 && suppliers.every((tables) => tables.some((id) => ids.has(id)));
}

function rowsOf({ inserts }: Origin, counts: (insert: Insert) => boolean): number {
  return [...inserts.values()].filter(counts).reduce((sum, { rows }) => sum + rows, 0);
}

function idsOf({ id, sources }: Origin): TableId[] {
  return [id, ...sources];
}

/** Returns a table's inserts as its copy receives them. Wherever the rows came from, they were this table's too. */
function insertsThrough({ id, inserts }: Origin): Insert[] {
  return Array.from(inserts.values(), ({ suppliers, rows }) => ({
    kind: "inherited",
    suppliers: suppliers.length === 0 ? [[id]] : suppliers.map((ids) => [...new Set([...ids, id])]),
    rows,
  }));
}

function withInserts({ inserts }: Origin, more: readonly Insert[]): Map<string, Insert> {
  const all = new Map(inserts);
  for (const { kind, suppliers, rows } of more) {
    const key = kind + JSON.stringify(suppliers);
    all.set(key, { kind, suppliers, rows: rows + (all.get(key)?.rows ?? 0) });
  }
  return all;
}

/** Reads the vectors of an indexed column, one leaf page at a time. */
import { assertDefined } from "../../../base/assert.ts";
import type { PageNumber } from "../../../base/ids.ts";
import { BtreeFile, type Cell, MalformedTree, TREE_DEPTH_MAX } from "../../changes/btree_file.ts";
import { fieldsOf } from "../../changes/record_keys.ts";
import { type EngineStatement, ResultCode, SqliteError, StorageClass } from "../../engine.ts";
import type { PageSource } from "../../page_source.ts";
import type { SqlSession } from "../../sql_session.ts";
import { quoteName } from "../../../sql_text/quote_name.ts";
import type { VectorIndex } from "../vector_index.ts";
import { ELEMENT_BYTES, toVector, VectorError } from "../vector_values.ts";
import type { Rowid } from "./vector_codes.ts";

/** Everything in the schema that decides which vectors a leaf holds. */
export interface TableLayout {
  readonly root: PageNumber;
  /** The CREATE TABLE statement, which has the defaults, collations and generated columns. */
  readonly definition: string;
  /** The column's position in a record, or undefined if only SQL can select or compute the vectors. */
  readonly position: number | undefined;
  /** Selects the indexed rows in a range of rowids. */
  readonly select: string;
  readonly dimensions: number;
}

interface VectorRow {
  readonly rowid: Rowid;
  /** Valid until the next read. A value that is not a vector appears as an empty one. */
  readonly vector: Uint8Array | null;
}

interface LeafRows {
  readonly rows: readonly VectorRow[];
  /** The overflow pages that the rows depend on. SQLite can overwrite one without changing its leaf. */
  readonly overflow: readonly PageNumber[];
}

/** In `pragma_table_xinfo`, this marks a generated column that records do not store. */
const VIRTUAL = 2;
/** The serial types of NULL and of an empty blob. Each byte of a blob adds 2. */
const [NULL_TYPE, BLOB_TYPE] = [0, 12];
const NOT_A_VECTOR = new Uint8Array(0);
const UTF8 = new TextDecoder("utf-8", { ignoreBOM: true });

export function layoutOf(session: SqlSession, index: VectorIndex): TableLayout {
  const { table, column, key, condition, dimensions } = index;
  const [layout] = session.examine(
    `SELECT s.rootpage, s.sql, c.hidden,
        (SELECT count(*) FROM pragma_table_xinfo(?1) b WHERE b.cid < c.cid AND b.hidden <> ${VIRTUAL})
      FROM sqlite_schema s, pragma_table_xinfo(?1) c
      WHERE s.type = 'table' AND s.name = ?1 COLLATE NOCASE AND c.name = ?2 COLLATE NOCASE`,
    [table, column],
    (row) => ({
      root: Number(row.columnInteger(0)),
      definition: UTF8.decode(row.columnText(1)),
      position: condition === "(1)" && row.columnInteger(2) !== VIRTUAL
        ? Number(row.columnInteger(3))
        : undefined,
      // Without the plus sign, SQLite could scan the condition's range of rowids for every leaf.
      select: `SELECT ${key}, ${quoteName(column)} FROM main.${quoteName(table)} NOT INDEXED ` +
        `WHERE ${key} BETWEEN ?1 AND ?2 AND +(${condition})`,
      dimensions,
    }),
  );
  return assertDefined(layout, `column ${table}.${column}`);
}

/** The table in the session's current view. Its methods throw `MalformedTree` or `SqliteError`. */
export class VectorTable {
  readonly #session: SqlSession;
  readonly #layout: TableLayout;
  readonly #file: BtreeFile;
  #select: EngineStatement | undefined;

  constructor(session: SqlSession, source: PageSource, layout: TableLayout) {
    this.#session = session;
    this.#layout = layout;
    this.#file = new BtreeFile(source);
  }

  get pageCount(): number {
    return this.#file.pageCount;
  }

  /** Whether a leaf had to be read through SQL, which takes about twice as long as scanning it. */
  get hasUsedSql(): boolean {
    return this.#select !== undefined;
  }

  /** Lists the pages of the b-tree. It reads only one leaf, because all leaves have the same depth. */
  tree(): { readonly interior: PageNumber[]; readonly leaves: PageNumber[] } {
    const file = this.#file;
    const interior: PageNumber[] = [];
    let level = [this.#layout.root];
    for (let depth = 0; !file.page(level[0]!).isLeaf; depth++) {
      const children: PageNumber[] = [];
      for (const pageNumber of level) {
        this.#beginPage();
        const page = file.page(pageNumber);
        if (page.isLeaf || depth > TREE_DEPTH_MAX || children.length > file.pageCount) {
          throw new MalformedTree(pageNumber);
        }
        interior.push(pageNumber);
        for (let at = 0; at <= page.cellCount; at++) children.push(page.child(at));
      }
      level = children;
    }
    return { interior, leaves: level };
  }

  read(leaf: PageNumber): LeafRows {
    this.#beginPage();
    const page = this.#file.page(leaf);
    if (!page.isLeaf || !page.hasRowids) throw new MalformedTree(leaf);
    const cells: Cell[] = [];
    for (let at = 0; at < page.cellCount; at++) cells.push(page.cell(at));
    return this.#fromRecords(cells) ?? this.#fromSql(cells);
  }

  #beginPage(): void {
    requireRunning(this.#session);
    this.#file.recycle();
  }

  /** Returns undefined unless every record stores NULL or a blob of the right size. */
  #fromRecords(cells: readonly Cell[]): LeafRows | undefined {
    const { position, dimensions } = this.#layout;
    if (position === undefined) return undefined;
    const rows: VectorRow[] = [];
    const overflow: PageNumber[] = [];
    for (const cell of cells) {
      const fields = fieldsOf(this.#file, cell, position);
      if (fields.length <= position) return undefined;
      const { type, from, to } = fields[position]!;
      const isNull = type === NULL_TYPE;
      if (!isNull && type !== BLOB_TYPE + 2 * dimensions * ELEMENT_BYTES) return undefined;
      // A NULL is stored in the record's header, which ends where the first value starts.
      const usedBytes = isNull ? fields[0]!.from : to;
      if (usedBytes > cell.local.length) {
        for (const page of this.#file.chain(cell, usedBytes)) overflow.push(page);
      }
      rows.push({
        rowid: cell.rowid,
        vector: isNull ? null : this.#file.record(cell, to).subarray(from, to),
      });
    }
    return { rows, overflow };
  }

  #fromSql(cells: readonly Cell[]): LeafRows {
    const { policy, connection } = this.#session;
    const rows: VectorRow[] = [];
    policy.internally(() => {
      const select = this.#select ??= connection.prepare(this.#layout.select, false).statement!;
      select.bindInteger(0, cells[0]?.rowid ?? 1);
      select.bindInteger(1, cells.at(-1)?.rowid ?? 0);
      while (select.step()) rows.push({ rowid: select.columnInteger(0), vector: vectorIn(select, 1) });
      select.reset();
    });
    return {
      rows,
      overflow: cells.flatMap((cell) => cell.overflow === 0 ? [] : [...this.#file.chain(cell)]),
    };
  }

  close(): void {
    this.#select?.reset();
    this.#select?.finalize();
  }
}

/** @throws SqliteError if the statement has timed out or been canceled */
export function requireRunning(session: SqlSession): void {
  if (session.shouldStop()) throw new SqliteError(ResultCode.interrupt, "interrupted", undefined);
}

function vectorIn(row: EngineStatement, column: number): Uint8Array | null {
  const type = row.columnType(column);
  if (type === StorageClass.null) return null;
  try {
    return toVector(
      type === StorageClass.blob ? row.columnBlob(column).slice() : UTF8.decode(row.columnText(column)),
    );
  } catch (error) {
    if (error instanceof VectorError) return NOT_A_VECTOR;
    throw error;
  }
}

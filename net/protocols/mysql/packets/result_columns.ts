/** Encodes the column definitions that precede a result's rows. */
import type { ResultColumn } from "../../../../core/sql/results/result_writer.ts";
import { ANY_DECIMALS, type Declared, declaredType, typeOf, type TypeOfColumn } from "./column_types.ts";
import { PacketWriter } from "./packet_writer.ts";
import { ColumnFlag, ColumnType, Status } from "./protocol.ts";

type ColumnOrigin = NonNullable<ResultColumn["origin"]>;

const NO_ORIGIN: ColumnOrigin = { table: "", column: "", isFilled: false, isKey: false, counts: false };
const NOTHING = new Uint8Array(0);
/** Marks a column that contained a NULL. An outer join can produce NULL in a NOT NULL column. */
export const HAS_NULL = 1 << 29;
/** Types whose values are the same in text rows and binary rows. */
const SENT_AS_STRINGS: ReadonlySet<number> = new Set([
  ColumnType.json,
  ColumnType.decimal,
  ColumnType.blob,
  ColumnType.text,
  ColumnType.fixedText,
]);
/** A cached statement passes the same column array on every run. */
const DESCRIBED = new WeakMap<readonly ResultColumn[], ResultColumns>();

export function describedColumns(columns: readonly ResultColumn[]): ResultColumns {
  let described = DESCRIBED.get(columns);
  if (described === undefined) DESCRIBED.set(columns, described = new ResultColumns(columns));
  return described;
}

/** A statement's column definitions, which are encoded again only if the kinds of its values change. */
export class ResultColumns {
  readonly declared: readonly (Declared | undefined)[];
  readonly #columns: readonly ResultColumn[];
  #seen: readonly number[] = [];
  #head: ResultHead | undefined;

  constructor(columns: readonly ResultColumn[]) {
    this.#columns = columns;
    this.declared = columns.map((column) => declaredType(column.declaredType));
  }

  /** Whether a column comes straight from a table. */
  isStored(column: number): boolean {
    return this.#columns[column]!.origin !== undefined;
  }

  /** @param seen the `Seen` flags of each column, and `HAS_NULL` */
  headFor(seen: readonly number[]): ResultHead {
    if (this.#head !== undefined && seen.every((flags, at) => flags === this.#seen[at])) return this.#head;
    const types = seen.map((flags, column) => typeOf(flags & ~HAS_NULL, this.declared[column]));
    const writer = new PacketWriter();
    const start = writer.begin();
    writer.count(types.length);
    let number = writer.end(start, 1);
    types.forEach((type, at) => {
      const { name, origin } = this.#columns[at]!;
      const shown = isShown(origin) ? origin : undefined;
      const flags = type.flags | (shown === undefined ? 0 : flagsOf(shown, (seen[at]! & HAS_NULL) !== 0));
      number = writeColumn(writer, name, { ...type, flags }, number, undefined, shown);
    });
    number = writeEof(writer, number, Status.autocommit);
    this.#seen = seen;
    return this.#head = {
      bytes: writer.bytes.slice(0, writer.length),
      number,
      types,
      keepsTextRows: !types.some(hasOwnFormat),
      keepsBinaryRows: types.every(({ type }, at) =>
        SENT_AS_STRINGS.has(type) && (seen[at]! & HAS_NULL) === 0
      ),
    };
  }
}

interface ResultHead {
  /** The packets before the rows. */
  readonly bytes: Uint8Array;
  /** The sequence number of the first row. */
  readonly number: number;
  readonly types: readonly TypeOfColumn[];
  /** Whether the collected values already have the format of a text row, or of a binary row. */
  readonly keepsTextRows: boolean;
  readonly keepsBinaryRows: boolean;
}

/**
 * Whether to report a column's source table. SQLite's internal tables, which underlie `information_schema`,
 * are not reported.
 */
function isShown(origin: ColumnOrigin | undefined): boolean {
  return origin !== undefined && !/^(?:pragma|sqlite)_/.test(origin.table);
}

/** Returns the column flags that derive from the table definition. */
function flagsOf({ isFilled, isKey, counts }: ColumnOrigin, hasNull: boolean): number {
  return ((isFilled || isKey) && !hasNull ? ColumnFlag.notNull : 0) | (isKey ? ColumnFlag.primaryKey : 0) |
    (counts ? ColumnFlag.autoIncrement : 0);
}

/** @returns the next sequence number */
export function writeColumn(
  writer: PacketWriter,
  name: string,
  { type, charset, bytesMax, flags, decimals }: TypeOfColumn,
  number: number,
  tail = NOTHING,
  { table, column }: ColumnOrigin = NO_ORIGIN,
): number {
  const start = writer.begin();
  writer.text("def");
  // The database name and the table alias are filled in later by `table_names.ts`.
  writer.byte(0);
  writer.text(table);
  writer.text(table);
  writer.text(name);
  writer.text(column);
  writer.byte(0x0c);
  writer.u16(charset);
  writer.u32(bytesMax);
  writer.byte(type);
  writer.u16(flags);
  writer.byte(decimals);
  writer.u16(0);
  writer.append(tail);
  return writer.end(start, number);
}

/** @returns the next sequence number */
export function writeEof(writer: PacketWriter, number: number, status: number): number {
  const start = writer.begin();
  writer.byte(0xfe);
  writer.u16(0);
  writer.u16(status);
  return writer.end(start, number);
}

/** Whether the type's text format differs from the plain number that `MysqlResultWriter` collects. */
export function hasOwnFormat({ type, decimals }: TypeOfColumn): boolean {
  return type === ColumnType.bit || type === ColumnType.year || type === ColumnType.float ||
    (type === ColumnType.double && decimals !== ANY_DECIMALS);
}

import { Buffer } from "node:buffer";
import { PacketWriter } from "./packet_writer.ts";
import { PayloadReader } from "./payload_reader.ts";
import { ColumnFlag } from "./protocol.ts";
import type { QueryTables, TableAlias } from "../sql/query_tables.ts";

const HEAD_BYTES = 4;
/** Behind a column's names. */
const FLAGS_AT = 8;
const UTF8 = new TextEncoder();
const TEXT = new TextDecoder();

interface Named {
  readonly database: string;
  /** As they came. */
  readonly columns: Uint8Array;
  readonly head: Uint8Array;
}

/** What was made last for a query: a prepared statement has the same columns again and again. */
const KNOWN = new WeakMap<QueryTables, Named>();

/**
 * Adds the database, and what the query calls each table, to the columns of an answer: clients tell columns of one name apart by it.
 *
 * @param bytes packets of `MysqlResultWriter`, in which both names of a table are its own
 * @returns the columns anew, and where the rest of the packets begins
 */
export function withTableNames(
  bytes: Uint8Array,
  database: string,
  query: QueryTables,
): { head: Uint8Array; end: number } {
  const end = endOfColumns(bytes);
  const columns = bytes.subarray(0, end);
  const known = KNOWN.get(query);
  if (known?.database === database && Buffer.compare(known.columns, columns) === 0) {
    return { head: known.head, end };
  }
  const head = named(columns, database, query);
  KNOWN.set(query, { database, columns: columns.slice(), head });
  return { head, end };
}

function endOfColumns(bytes: Uint8Array): number {
  const reader = new PayloadReader(bytes);
  reader.bytes(HEAD_BYTES);
  const count = reader.count();
  let end = bytes.length - reader.left;
  for (let column = 0; column < count; column += 1) {
    end += HEAD_BYTES + (bytes[end]! | (bytes[end + 1]! << 8) | (bytes[end + 2]! << 16));
  }
  return end;
}

function named(bytes: Uint8Array, database: string, query: QueryTables): Uint8Array {
  const aliases = new Aliases(query);
  const schema = UTF8.encode(database);
  const writer = new PacketWriter();
  const reader = new PayloadReader(bytes);
  const first = reader.bytes(HEAD_BYTES);
  const count = reader.count();
  writer.append(first);
  writer.count(count);
  for (let column = 0; column < count; column += 1) {
    const [low, middle, high, number] = reader.bytes(HEAD_BYTES) as unknown as [
      number,
      number,
      number,
      number,
    ];
    const payload = new PayloadReader(reader.bytes(low | (middle << 8) | (high << 16)));
    const start = writer.begin();
    writer.counted(payload.counted());
    payload.counted();
    payload.counted();
    const table = payload.counted();
    const [name, own] = [payload.counted(), payload.counted()];
    const shown = UTF8.encode(aliases.next(column, TEXT.decode(table), TEXT.decode(own)));
    writer.counted(shown.length === 0 ? shown : schema);
    writer.counted(shown);
    const hasOrigin = shown.length > 0;
    writer.counted(hasOrigin ? table : shown);
    writer.counted(name);
    writer.counted(hasOrigin ? own : shown);
    const rest = payload.rest();
    if (query.isCombined) {
      // Columns of a UNION are no keys.
      const [start, mask] = [writer.length + FLAGS_AT, ~(ColumnFlag.primaryKey | ColumnFlag.autoIncrement)];
      writer.append(rest);
      writer.bytes[start]! &= mask;
      writer.bytes[start + 1]! &= mask >> 8;
    } else writer.append(rest);
    writer.end(start, number);
  }
  return writer.take();
}

/** Says for one column after the other which table of the FROM it is of, also where one stands there twice. */
class Aliases {
  readonly #query: QueryTables;
  /** Columns that a table has had already. */
  readonly #seen = new Map<TableAlias, Set<string>>();

  constructor(query: QueryTables) {
    this.#query = query;
  }

  next(column: number, table: string, own: string): string {
    const { aliases, isCombined } = this.#query;
    const written = isCombined ? "" : this.#query.written[column];
    if (written !== undefined || table === "") return written ?? "";
    // A view or a query shows the columns of other tables as its own.
    const same = aliases.length === 1
      ? aliases
      : aliases.filter((each) => each.table === table.toLowerCase());
    // The columns of one `*` are all different.
    const found = same.find((each) => this.#seen.get(each)?.has(own) !== true) ?? same[0];
    if (found === undefined) return table;
    this.#seen.set(found, (this.#seen.get(found) ?? new Set()).add(own));
    return found.alias;
  }
}

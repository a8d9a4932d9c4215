import { Buffer } from "node:buffer";
import { PacketWriter } from "./packet_writer.ts";
import { PayloadReader } from "./payload_reader.ts";
import { ColumnFlag } from "./protocol.ts";
import type { QueryTables, TableAlias } from "../sql/query_tables.ts";

const HEAD_BYTES = 4;
/** In a column definition, the flags start this many bytes after the last name. */
const FLAGS_AT = 8;
const UTF8 = new TextEncoder();
const TEXT = new TextDecoder();

interface Named {
  readonly database: string;
  /** The original column packets. */
  readonly columns: Uint8Array;
  readonly head: Uint8Array;
}

/** The last output for each query, cached because a prepared statement returns the same columns on every run. */
const KNOWN = new WeakMap<QueryTables, Named>();

/**
 * Adds the database name and table aliases to a result's column definitions. Clients use them to distinguish
 * columns with the same name.
 * @param bytes packets from `MysqlResultWriter`, which have the real table name in place of the alias
 * @returns the rewritten column packets, and the offset of the remaining packets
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
  reader.skip(HEAD_BYTES);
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
      // The columns of a UNION are not keys.
      const [start, mask] = [writer.length + FLAGS_AT, ~(ColumnFlag.primaryKey | ColumnFlag.autoIncrement)];
      writer.append(rest);
      writer.bytes[start]! &= mask;
      writer.bytes[start + 1]! &= mask >> 8;
    } else writer.append(rest);
    writer.end(start, number);
  }
  return writer.take();
}

/**
 * Determines which table alias each result column belongs to, even if a table appears twice in the FROM
 * clause. Columns must be processed in order.
 */
class Aliases {
  readonly #query: QueryTables;
  /** The columns already assigned to each alias. */
  readonly #seen = new Map<TableAlias, Set<string>>();

  constructor(query: QueryTables) {
    this.#query = query;
  }

  next(column: number, table: string, own: string): string {
    const { aliases, isCombined } = this.#query;
    const written = isCombined ? "" : this.#query.written[column];
    if (written !== undefined || table === "") return written ?? "";
    // A view or subquery exposes the columns of other tables under its own name.
    const same = aliases.length === 1
      ? aliases
      : aliases.filter((each) => each.table === table.toLowerCase());
    // A `*` lists each column of a table once, so a repeated column belongs to the next alias of the same
    // table.
    const found = same.find((each) => this.#seen.get(each)?.has(own) !== true) ?? same[0];
    if (found === undefined) return table;
    this.#seen.set(found, (this.#seen.get(found) ?? new Set()).add(own));
    return found.alias;
  }
}

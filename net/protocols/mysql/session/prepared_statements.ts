import { LIMITS } from "../../../../core/base/limits.ts";
import type { SqlParameter } from "../../../../core/sql/values.ts";
import type { ClientStatement } from "../sql/client_statement.ts";
import type { PreparedStatement } from "../sql/prepared_statement.ts";
import type { Kept } from "../../../server/sessions/client_memory.ts";
import { StatementTable } from "../../../server/sessions/statement_table.ts";
import { writeColumn, writeEof } from "../packets/result_columns.ts";
import { declaredType, typeOf } from "../packets/column_types.ts";
import type { DescribedColumn } from "./known_responses.ts";
import { MysqlFailure } from "../failure.ts";
import type { PacketWriter } from "../packets/packet_writer.ts";
import { isDateType, type ParameterType, readParameters } from "../packets/parameters.ts";
import type { PayloadReader } from "../packets/payload_reader.ts";

interface Prepared {
  readonly text: string;
  readonly statement: PreparedStatement;
  readonly parameterCount: number;
  types: readonly ParameterType[];
  /** Parameter values sent in chunks before execution. */
  readonly sent: Map<number, Uint8Array[]>;
  /** The error from storing a chunk, which the next execution reports. */
  chunkError?: unknown;
}

/** The memory overhead per chunk. */
const CHUNK_BYTES = 100;
/** Only this many statements keep their translation, which takes several KiB. */
const TRANSLATED_MAX = 4_096;

/** Holds one connection's prepared statements and their parameters. */
export class PreparedStatements {
  readonly #table: StatementTable<Prepared>;
  readonly #kept: Kept;
  readonly #translated = new Set<PreparedStatement>();
  #sentBytes = 0;

  /** @param kept the connection's memory accounting */
  constructor(kept: Kept) {
    this.#kept = kept;
    this.#table = new StatementTable(kept);
  }

  /** @returns the statement id, starting at 1 */
  add(statement: PreparedStatement, parameterCount: number): number {
    if (parameterCount > LIMITS.parametersPerStatementMax) {
      throw new MysqlFailure(1390, "HY000", "Prepared statement contains too many placeholders");
    }
    const id = this.#table.add({
      text: statement.text,
      statement,
      parameterCount,
      types: [],
      sent: new Map(),
    });
    this.#keepTranslation(statement);
    return id + 1;
  }

  #keepTranslation(statement: PreparedStatement): void {
    if (this.#translated.add(statement).size <= TRANSLATED_MAX) return;
    const [oldest] = this.#translated;
    this.#translated.delete(oldest!);
    oldest!.forget();
  }

  /** @param reader positioned at the statement id, after the command byte */
  execution(
    reader: PayloadReader,
  ): { readonly statement: PreparedStatement; readonly values: readonly SqlParameter[] } {
    const prepared = this.#get(reader.u32());
    // Skip the cursor flags, which are unsupported, and the iteration count, which is always 1.
    reader.skip(1 + 4);
    const { parameterCount, chunkError } = prepared;
    if (chunkError !== undefined) {
      this.#drop(prepared);
      throw chunkError;
    }
    const { values, types } = readParameters(reader, parameterCount, prepared.types, prepared.sent);
    if (types !== prepared.types) prepared.statement.bindDates(types.map(isDateType));
    prepared.types = types;
    this.#keepTranslation(prepared.statement);
    this.#drop(prepared);
    return { statement: prepared.statement, values };
  }

  /**
   * Stores a chunk from COM_STMT_SEND_LONG_DATA. That command has no response, so the next execution reports
   * any error.
   */
  take(reader: PayloadReader): void {
    const prepared = this.#table.get(reader.u32() - 1);
    const parameter = reader.u16();
    if (prepared === undefined || parameter >= prepared.parameterCount) return;
    if (prepared.chunkError !== undefined) return;
    const chunk = reader.rest().slice();
    const bytes = chunk.length + CHUNK_BYTES;
    try {
      if (this.#sentBytes + bytes > LIMITS.valueBytesMax) throw tooLarge();
      this.#kept.take(bytes);
      this.#sentBytes += bytes;
    } catch (error) {
      this.#drop(prepared);
      prepared.chunkError = error;
      return;
    }
    const chunks = prepared.sent.get(parameter);
    if (chunks === undefined) prepared.sent.set(parameter, [chunk]);
    else chunks.push(chunk);
  }

  reset(id: number): void {
    this.#drop(this.#get(id));
  }

  remove(id: number): void {
    const prepared = this.#table.remove(id - 1);
    if (prepared === undefined) return;
    this.#drop(prepared);
    this.#translated.delete(prepared.statement);
  }

  #drop(prepared: Prepared): void {
    prepared.chunkError = undefined;
    if (prepared.sent.size === 0) return;
    let bytes = 0;
    for (const { length } of [...prepared.sent.values()].flat()) bytes += length + CHUNK_BYTES;
    this.#sentBytes -= bytes;
    this.#kept.give(bytes);
    prepared.sent.clear();
  }

  #get(id: number): Prepared {
    const prepared = this.#table.get(id - 1);
    if (prepared !== undefined) return prepared;
    throw new MysqlFailure(1243, "HY000", `Unknown prepared statement handler (${id}) given to EXECUTE`);
  }
}

function tooLarge(): MysqlFailure {
  const text = `The long data sent for prepared statements exceeds ${LIMITS.valueBytesMax} bytes in total`;
  return new MysqlFailure(1153, "08S01", text);
}

/**
 * Writes the response to COM_STMT_PREPARE. Some clients use its columns to bind result variables.
 * @returns the next sequence number
 */
export function writePrepared(
  writer: PacketWriter,
  id: number,
  { parameterCount }: ClientStatement,
  columns: readonly DescribedColumn[],
  status: number,
  first: number,
): number {
  const start = writer.begin();
  writer.byte(0);
  writer.u32(id);
  writer.u16(columns.length);
  writer.u16(parameterCount);
  writer.byte(0);
  writer.u16(0);
  let number = writer.end(start, first);
  for (let at = 0; at < parameterCount; at += 1) number = writeColumn(writer, "?", typeOf(0), number);
  if (parameterCount > 0) number = writeEof(writer, number, status);
  for (const { name, declaredType: type } of columns) {
    number = writeColumn(writer, name, typeOf(0, declaredType(type ?? undefined)), number);
  }
  return columns.length === 0 ? number : writeEof(writer, number, status);
}

import type { TypeOfColumn } from "./column_types.ts";
import { HEAD_BYTES, PACKET_BYTES_MAX, PacketWriter } from "./packet_writer.ts";
import { PayloadReader } from "./payload_reader.ts";
import { hasOwnFormat } from "./result_columns.ts";
import { binaryPrefixBytes, writeBinaryRow, writeTextRow } from "./result_writer.ts";

/** An EOF packet has a marker, a warning count and the status flags. */
export const EOF_BYTES = HEAD_BYTES + 5;
/** A column definition starts with the catalog, the database, two table names and two column names. */
const NAME_COUNT = 6;

/** Consecutive packets, and the sequence number that follows them. */
export interface Packets {
  readonly bytes: Uint8Array;
  readonly next: number;
}

/** Converts the parts of a spooled result to row packets, now that the column types are final. */
export class RowParts {
  readonly #types: readonly TypeOfColumn[];
  readonly #isPrepared: boolean;
  readonly #isReformatted: boolean;

  /** @param columns the result without its rows, from `MysqlResultWriter` */
  constructor(columns: Uint8Array, isPrepared: boolean) {
    this.#types = typesOf(columns);
    this.#isPrepared = isPrepared;
    this.#isReformatted = this.#types.some(hasOwnFormat);
  }

  /**
   * @param part from `MysqlResultWriter.takeRows`. It may be modified.
   * @param first the first sequence number
   */
  packetsOf(part: Uint8Array, first: number): Packets {
    const lengths = new DataView(part.buffer, part.byteOffset, part.length);
    let next = first;
    if (!this.#isPrepared && !this.#isReformatted && part.length < PACKET_BYTES_MAX) {
      // The length of each row is already a packet header, except for the sequence number in its high byte.
      for (let at = 0; at < part.length; next += 1) {
        const length = lengths.getUint32(at, true);
        part[at + HEAD_BYTES - 1] = next;
        at += HEAD_BYTES + length;
      }
      return { bytes: part, next };
    }
    const writer = new PacketWriter();
    writer.reserve(part.length);
    const prefixBytes = this.#isPrepared ? binaryPrefixBytes(this.#types.length) : 0;
    const writeRow = this.#isPrepared ? writeBinaryRow : writeTextRow;
    for (const reader = new PayloadReader(part); reader.left > 0;) {
      reader.skip(HEAD_BYTES + prefixBytes);
      const start = writer.begin();
      writeRow(writer, reader, this.#types);
      next = writer.end(start, next);
    }
    return { bytes: writer.bytes.subarray(0, writer.length), next };
  }
}

function typesOf(columns: Uint8Array): TypeOfColumn[] {
  const reader = new PayloadReader(columns);
  reader.skip(HEAD_BYTES);
  return Array.from({ length: reader.count() }, (): TypeOfColumn => {
    reader.skip(HEAD_BYTES);
    for (let name = 0; name < NAME_COUNT; name += 1) reader.counted();
    const fields = new PayloadReader(reader.counted());
    const [charset, bytesMax, type] = [fields.u16(), fields.u32(), fields.u8()];
    return { charset, bytesMax, type, flags: fields.u16(), decimals: fields.u8() };
  });
}

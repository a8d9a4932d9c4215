import { Buffer } from "node:buffer";
import type { MysqlFailure } from "../failure.ts";
import { HEAD_BYTES, PacketWriter } from "./packet_writer.ts";
import { PayloadReader } from "./payload_reader.ts";
import { Status } from "./protocol.ts";
import type { QueryTables } from "../sql/query_tables.ts";
import type { Warning } from "../sql/fitted_values.ts";
import { withTableNames } from "./table_names.ts";

/** What a statement without rows has done. */
export interface Done {
  readonly changes: number | bigint;
  readonly insertId: number | bigint;
  /** See SHOW WARNINGS. */
  readonly warnings?: readonly Warning[] | undefined;
}

/** The answer to a query. */
export interface Rows {
  /** What `MysqlResultWriter` has made. */
  readonly bytes: Uint8Array;
  readonly database: string;
  readonly tables: QueryTables;
  /** What a procedure has answered; behind it MySQL says that the CALL itself is done. */
  readonly isOfCall?: boolean;
}

/** To send twice costs more than to copy so much. */
const COPIED_BYTES_MAX = 64 * 1024;
const MESSAGE_LENGTH_MAX = 512;
const STATUS_FROM_END = 2;
const NOTHING: Done = { changes: 0, insertId: 0 };

/** Packets of one answer, which are numbered from one to the next. */
export class Reply {
  readonly #send: (bytes: Uint8Array) => Promise<void>;
  #number: number;

  /** @param number of the packet that is answered */
  constructor(send: (bytes: Uint8Array) => Promise<void>, number: number) {
    this.#send = send;
    this.#number = number + 1;
  }

  done(status: number, { changes, insertId, warnings }: Done = NOTHING): Promise<void> {
    return this.packet((writer) => {
      writer.byte(0);
      writer.count(changes);
      writer.count(BigInt.asUintN(64, BigInt(insertId)));
      writer.u16(status);
      writer.u16(Math.min(warnings?.length ?? 0, 0xffff));
    });
  }

  failure({ number, state, message }: MysqlFailure): Promise<void> {
    return this.packet((writer) => {
      writer.byte(0xff);
      writer.u16(number);
      writer.plain(`#${state}${message.slice(0, MESSAGE_LENGTH_MAX)}`);
    });
  }

  async rows({ bytes, database, tables }: Rows, status: number): Promise<void> {
    let own = bytes;
    if (this.#number !== 1 || status !== Status.autocommit) {
      // Other clients may be given the same bytes.
      own = bytes.slice();
      this.#number = renumber(own, this.#number, status);
    }
    const { head, end } = withTableNames(own, database, tables);
    const rest = own.subarray(end);
    if (rest.length <= COPIED_BYTES_MAX) return await this.#send(Buffer.concat([head, rest]));
    await this.#send(head);
    await this.#send(rest);
  }

  packet(write: (writer: PacketWriter) => void): Promise<void> {
    const writer = new PacketWriter();
    const start = writer.begin();
    write(writer);
    this.#number = writer.end(start, this.#number);
    return this.#send(writer.take());
  }

  /** @param write writes packets that are numbered from `number` on, and returns the number behind the last */
  async packets(write: (writer: PacketWriter, number: number) => number): Promise<void> {
    const writer = new PacketWriter();
    this.#number = write(writer, this.#number);
    await this.#send(writer.take());
  }
}

/** @returns the number of the next packet */
function renumber(bytes: Uint8Array, first: number, status: number): number {
  let packet = 0;
  let columnCount = 0;
  for (let at = 0; at < bytes.length; packet += 1) {
    bytes[at + 3] = first + packet;
    const payload = at + HEAD_BYTES;
    at = payload + (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16));
    if (packet === 0) columnCount = new PayloadReader(bytes.subarray(payload, at)).count();
    // The EOF behind the columns, and the one behind the rows.
    else if (packet === columnCount + 1 || at === bytes.length) bytes[at - STATUS_FROM_END] = status;
  }
  return first + packet;
}

import type { MysqlFailure } from "../failure.ts";
import { HEAD_BYTES, PacketWriter } from "./packet_writer.ts";
import { PayloadReader } from "./payload_reader.ts";
import { pooledBytes } from "../../../../core/base/collections/byte_pool.ts";
import { Status } from "./protocol.ts";
import type { QueryTables } from "../sql/query_tables.ts";
import type { Warning } from "../values/assignment.ts";
import type { SpooledResult } from "../../../../core/sql/values.ts";
import { EOF_BYTES, type Packets } from "./row_parts.ts";
import { withTableNames } from "./table_names.ts";

/** The outcome of a statement that returns no rows. */
export interface Done {
  readonly changes: number | bigint;
  readonly insertId: number | bigint;
  /** The warnings that SHOW WARNINGS reports. */
  readonly warnings?: readonly Warning[] | undefined;
}

/** The result set of a query. */
export interface Rows {
  /** The packets produced by `MysqlResultWriter`. */
  readonly bytes: Uint8Array;
  readonly database: string;
  readonly tables: QueryTables;
  /** Whether the rows came from a procedure. MySQL follows such a result with an OK packet for the CALL itself. */
  readonly isOfCall?: boolean;
  /** Whether the rows came from a write with RETURNING. */
  readonly isOfWrite?: boolean;
  readonly warningCount?: number;
  /** Set if the rows are on disk, and so are missing from `bytes`. */
  readonly spooled?: SpooledResult;
}

/** Up to this size, it is cheaper to copy the rows than to send them in a separate write. */
const COPIED_BYTES_MAX = 64 * 1024;
const MESSAGE_LENGTH_MAX = 512;
const STATUS_FROM_END = 2;
const WARNINGS_FROM_END = 4;
const NOTHING: Done = { changes: 0, insertId: 0 };

/** Sends the packets of one response with consecutive sequence numbers. */
export class Reply {
  readonly #send: (bytes: Uint8Array) => Promise<void>;
  #number: number;

  /** @param number the sequence number of the request packet */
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

  rows({ bytes, database, tables, warningCount = 0 }: Rows, status: number): Promise<void> {
    const { head, end } = withTableNames(bytes, database, tables);
    const rest = bytes.subarray(end);
    const needsRenumbering = this.#number !== 1 || status !== Status.autocommit || warningCount > 0;
    if (!needsRenumbering && rest.length > COPIED_BYTES_MAX) {
      return this.#send(head).then(() => this.#send(rest));
    }
    // Only this copy may be modified, because `head` is cached and `bytes` may be shared.
    const own = pooledBytes(head.length + rest.length);
    own.set(head);
    own.set(rest, head.length);
    if (needsRenumbering) this.#number = renumber(own, this.#number, status);
    if (warningCount > 0) own[own.length - WARNINGS_FROM_END] = Math.min(warningCount, 0xff);
    return this.#send(own);
  }

  /** Sends the columns of a spooled result. */
  beginRows({ bytes, database, tables }: Rows, status: number): Promise<void> {
    const { head, end } = withTableNames(bytes, database, tables);
    const own = new Uint8Array(head.length + EOF_BYTES);
    own.set(head);
    own.set(bytes.subarray(end, end + EOF_BYTES), head.length);
    this.#number = renumber(own, this.#number, status);
    return this.#send(own);
  }

  /** @param encode returns packets that start at sequence number `number` */
  encoded(encode: (number: number) => Packets): Promise<void> {
    const { bytes, next } = encode(this.#number);
    this.#number = next & 0xff;
    return this.#send(bytes);
  }

  /** Reports that a spooled result is complete. */
  endRows({ warningCount = 0 }: Rows, status: number): Promise<void> {
    return this.packet((writer) => {
      writer.byte(0xfe);
      writer.u16(Math.min(warningCount, 0xffff));
      writer.u16(status);
    });
  }

  packet(write: (writer: PacketWriter) => void): Promise<void> {
    const writer = new PacketWriter();
    const start = writer.begin();
    write(writer);
    this.#number = writer.end(start, this.#number);
    return this.#send(writer.take());
  }

  /** @param write writes packets starting at sequence number `number` and returns the next sequence number */
  async packets(write: (writer: PacketWriter, number: number) => number): Promise<void> {
    const writer = new PacketWriter();
    this.#number = write(writer, this.#number);
    await this.#send(writer.take());
  }
}

/** @returns the next sequence number */
function renumber(bytes: Uint8Array, first: number, status: number): number {
  let packet = 0;
  let columnCount = 0;
  for (let at = 0; at < bytes.length; packet += 1) {
    bytes[at + 3] = first + packet;
    const payload = at + HEAD_BYTES;
    at = payload + (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16));
    if (packet === 0) columnCount = new PayloadReader(bytes.subarray(payload, at)).count();
    // Set the status in both EOF packets: one follows the columns and the other follows the rows.
    else if (packet === columnCount + 1 || at === bytes.length) bytes[at - STATUS_FROM_END] = status;
  }
  return first + packet;
}

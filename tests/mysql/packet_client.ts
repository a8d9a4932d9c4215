import { Buffer } from "node:buffer";
import { NONCE_BYTES } from "../../net/protocols/mysql/packets/handshake.ts";
import { type Packet, PacketReader } from "../../net/protocols/mysql/packets/packet_reader.ts";
import { PacketWriter } from "../../net/protocols/mysql/packets/packet_writer.ts";
import { PayloadReader } from "../../net/protocols/mysql/packets/payload_reader.ts";
import { Capability, ColumnType, Command, TEXT_CHARSET } from "../../net/protocols/mysql/packets/protocol.ts";
import { sha256 } from "../../net/server/access/tokens.ts";

/** The distance between the two parts of the nonce in a greeting. */
const NONCE_GAP = 27;
const LOGIN = Capability.protocol41 | Capability.secureConnection | Capability.pluginAuth;

/** A column definition, with the field names of the MySQL protocol. */
export interface Column {
  readonly schema: string;
  readonly table: string;
  readonly orgTable: string;
  readonly name: string;
  readonly orgName: string;
  readonly length: number;
  readonly type: number;
  readonly flags: number;
}

interface Failure {
  readonly error: number;
  readonly message: string;
}

export type Result =
  | { readonly changes: number; readonly insertId: number }
  | { readonly columns: readonly Column[]; readonly rows: readonly (readonly (string | null)[])[] }
  | Failure;

/** A bigint is sent as a BIGINT, and a number as a DOUBLE. */
export type Parameter = string | bigint | number | null;

/** A packet-level MySQL client that can send both valid and malformed packets. */
export class PacketClient {
  readonly #socket: Deno.TcpConn;
  readonly #reader = new PacketReader(1 << 24);
  readonly #prepared = new Map<string, { readonly id: number }>();
  readonly #chunk = new Uint8Array(4_096);
  /** Packets that the server sent between the login request and its result. */
  readonly loginSteps: string[] = [];

  constructor(socket: Deno.TcpConn) {
    this.#socket = socket;
    socket.setNoDelay(true);
  }

  static async connect(port: number): Promise<PacketClient> {
    return new PacketClient(await Deno.connect({ hostname: "127.0.0.1", port }));
  }

  /** @returns the first byte of the response: 0 for OK, 255 for an error */
  async logIn(
    user: string,
    password = "",
    plugin = "caching_sha2_password",
    charset = TEXT_CHARSET,
    capability = 0,
  ): Promise<number | undefined> {
    const greeting = (await this.next())!.payload;
    // The nonce follows the server's version, whose length differs between releases, and the connection ID.
    const nonceAt = greeting.indexOf(0, 1) + 1 + 4;
    const nonce = Buffer.concat([
      greeting.subarray(nonceAt, nonceAt + 8),
      greeting.subarray(nonceAt + NONCE_GAP, nonceAt + NONCE_GAP + NONCE_BYTES - 8),
    ]);
    const proof = proofOf(password, nonce);
    const writer = new PacketWriter();
    const start = writer.begin();
    writer.u32(LOGIN | capability);
    writer.u32(0);
    writer.byte(charset);
    writer.append(new Uint8Array(23));
    writer.plain(`${user}\0`);
    writer.counted(proof);
    writer.plain(`${plugin}\0`);
    writer.end(start, 1);
    await this.send(writer.take());
    let response = await this.next();
    if (response?.payload[0] === 0xfe) {
      this.loginSteps.push("plugin switch");
      await this.send(packet(proof, response.number + 1));
      response = await this.next();
    }
    // The password was correct, and an OK packet follows.
    if (response?.payload[0] === 1) {
      this.loginSteps.push("fast authentication");
      response = await this.next();
    }
    return response?.payload[0];
  }

  /** @returns the first byte of the response, or undefined if the connection closed */
  async ask(command: number, body: string | Uint8Array = ""): Promise<number | undefined> {
    await this.send(packet(Buffer.concat([Uint8Array.of(command), Buffer.from(body)]), 0));
    return (await this.next())?.payload[0];
  }

  /** Sends a query and reads its complete response. */
  async query(sql: string): Promise<Result> {
    await this.send(packet(Buffer.concat([Uint8Array.of(Command.query), Buffer.from(sql)]), 0));
    return await this.#respond(readTextRow);
  }

  /** Returns the rows of a query, or throws if it fails. */
  async rows(sql: string): Promise<readonly (readonly (string | null)[])[]> {
    const response = await this.query(sql);
    if ("rows" in response) return response.rows;
    throw new Error(`${sql}: ${JSON.stringify(response)}`);
  }

  /** Runs statements and throws if any fails. */
  async run(...texts: readonly string[]): Promise<void> {
    for (const sql of texts) {
      const response = await this.query(sql);
      if ("error" in response) throw new Error(`${sql}: ${response.message}`);
    }
  }

  /** @returns a function that executes the statement */
  async prepare(
    sql: string,
  ): Promise<((...values: readonly Parameter[]) => Promise<Result>) & { readonly columnCount: number }> {
    const prepared = await this.#prepare(sql);
    if ("error" in prepared) throw new Error(`${sql}: ${prepared.message}`);
    const run = (...values: readonly Parameter[]): Promise<Result> => this.#execute(prepared.id, values);
    return Object.assign(run, { columnCount: prepared.columnCount });
  }

  /** Prepares, executes and closes a statement. */
  async execute(sql: string, values: readonly (Parameter | Temporal.PlainDate)[]): Promise<Result> {
    const prepared = await this.#prepare(sql);
    if ("error" in prepared) return prepared;
    const result = await this.#execute(prepared.id, values);
    const close = Buffer.of(Command.closeStatement, 0, 0, 0, 0);
    close.writeUInt32LE(prepared.id, 1);
    await this.send(packet(close, 0));
    return result;
  }

  /** Like `execute`, but prepares each statement only once, as drivers do. */
  async executeCached(sql: string, values: readonly Parameter[]): Promise<Result> {
    const prepared = this.#prepared.get(sql) ?? await this.#prepare(sql);
    if ("error" in prepared) return prepared;
    this.#prepared.set(sql, prepared);
    return await this.#execute(prepared.id, values);
  }

  async #prepare(sql: string): Promise<{ id: number; columnCount: number } | Failure> {
    await this.send(packet(Buffer.concat([Uint8Array.of(Command.prepare), Buffer.from(sql)]), 0));
    const reader = new PayloadReader((await this.next())!.payload);
    if (reader.u8() !== 0) return readFailure(reader);
    const id = reader.u32();
    const columnCount = reader.u16();
    const parameterCount = reader.u16();
    for (const count of [parameterCount, columnCount]) {
      for (let left = count === 0 ? 0 : count + 1; left > 0; left -= 1) await this.next();
    }
    return { id, columnCount };
  }

  async #execute(id: number, values: readonly (Parameter | Temporal.PlainDate)[]): Promise<Result> {
    const writer = new PacketWriter();
    const start = writer.begin();
    writer.byte(Command.execute);
    writer.u32(id);
    writer.byte(0);
    writer.u32(1);
    if (values.length > 0) {
      const nulls = new Uint8Array((values.length + 7) >> 3);
      values.forEach((value, at) => {
        if (value === null) nulls[at >> 3]! |= 1 << (at & 7);
      });
      writer.append(nulls);
      writer.byte(1);
      for (const value of values) {
        if (typeof value === "bigint") writer.u16(ColumnType.longLong);
        else if (value instanceof Temporal.PlainDate) writer.u16(ColumnType.date);
        else writer.u16(typeof value === "number" ? ColumnType.double : ColumnType.text);
      }
      for (const value of values) {
        if (typeof value === "bigint") writer.i64(value);
        else if (typeof value === "number") writer.f64(value);
        else if (value instanceof Temporal.PlainDate) {
          // MariaDB's JDBC driver includes a time of day.
          writer.append(
            Uint8Array.of(7, value.year & 0xff, value.year >> 8, value.month, value.day, 0, 0, 0),
          );
        } else if (value !== null) writer.text(value);
      }
    }
    writer.end(start, 0);
    await this.send(writer.take());
    return await this.#respond(readBinaryRow);
  }

  async #respond(readRow: (reader: PayloadReader, columns: readonly Column[]) => (string | null)[]) {
    const { payload } = (await this.next())!;
    const reader = new PayloadReader(payload);
    const first = reader.u8();
    if (first === 0) return { changes: reader.count(), insertId: reader.count() };
    if (first === 0xff) return readFailure(reader);
    reader.back(1);
    const columns: Column[] = [];
    for (let left = reader.count(); left > 0; left -= 1) {
      columns.push(readColumn((await this.next())!.payload));
    }
    const end = (await this.next())!.payload;
    if (end[0] === 0xff) return readFailure(new PayloadReader(end.subarray(1)));
    const rows: (string | null)[][] = [];
    for (;;) {
      const row = (await this.next())!.payload;
      if (row[0] === 0xfe && row.length < 9) return { columns, rows };
      if (row[0] === 0xff) return readFailure(new PayloadReader(row.subarray(1)));
      rows.push(readRow(new PayloadReader(row), columns));
    }
  }

  /** Returns the first column of the first row. */
  async value(sql: string): Promise<string> {
    return (await this.rows(sql))[0]![0]!;
  }

  async send(bytes: Uint8Array): Promise<void> {
    for (let sent = 0; sent < bytes.length;) sent += await this.#socket.write(bytes.subarray(sent));
  }

  async next(): Promise<Packet | undefined> {
    for (;;) {
      const found = this.#reader.next();
      if (found !== undefined) return found;
      const count = await this.#socket.read(this.#chunk).catch(() => null);
      if (count === null) return undefined;
      this.#reader.push(this.#chunk, count);
    }
  }

  close(): void {
    this.#socket.close();
  }
}

const TEXT = new TextDecoder("utf-8", { ignoreBOM: true });
const UNSIGNED_FLAG = 0x20;
const INTEGER_BYTES: ReadonlyMap<number, number> = new Map([
  [ColumnType.tiny, 1],
  [ColumnType.short, 2],
  [ColumnType.year, 2],
  [ColumnType.long, 4],
  [ColumnType.middle, 4],
  [ColumnType.longLong, 8],
]);

/** Reads the rest of an error packet, skipping the SQLSTATE. */
function readFailure(reader: PayloadReader): Failure {
  return { error: reader.u16(), message: TEXT.decode(reader.rest()).slice(6) };
}

function readColumn(payload: Uint8Array): Column {
  const reader = new PayloadReader(payload);
  const [, schema, table, orgTable, name, orgName] = Array.from(
    { length: 6 },
    () => TEXT.decode(reader.counted()),
  ) as [string, string, string, string, string, string];
  reader.bytes(1 + 2);
  return {
    schema,
    table,
    orgTable,
    name,
    orgName,
    length: reader.u32(),
    type: reader.u8(),
    flags: reader.u16(),
  };
}

function readTextRow(reader: PayloadReader, columns: readonly Column[]): (string | null)[] {
  return columns.map(() => {
    if (reader.u8() === 0xfb) return null;
    reader.back(1);
    return TEXT.decode(reader.counted());
  });
}

function readBinaryRow(reader: PayloadReader, columns: readonly Column[]): (string | null)[] {
  reader.u8();
  const nulls = reader.bytes((columns.length + 9) >> 3);
  return columns.map(({ type, flags }, at) => {
    if ((nulls[(at + 2) >> 3]! & (1 << ((at + 2) & 7))) !== 0) return null;
    const size = INTEGER_BYTES.get(type);
    if (size !== undefined) {
      const bits = reader.bytes(size).reduceRight((high, byte) => high << 8n | BigInt(byte), 0n);
      return String((flags & UNSIGNED_FLAG) === 0 ? BigInt.asIntN(8 * size, bits) : bits);
    }
    if (type === ColumnType.date) return dateTimeOf(reader);
    // A server may omit the time at midnight.
    if (type === ColumnType.dateTime || type === ColumnType.timestamp) {
      return dateTimeOf(reader).replace(/^[\d-]+$/, "$& 00:00:00");
    }
    if (type === ColumnType.time) return timeOf(reader);
    if (type === ColumnType.float) return String(reader.view(4).getFloat32(0, true));
    if (type === ColumnType.double) return String(reader.view(8).getFloat64(0, true));
    return TEXT.decode(reader.counted());
  });
}

const two = (value: number): string => String(value).padStart(2, "0");
const fractionOf = (reader: PayloadReader): string =>
  `.${String(reader.u32()).padStart(6, "0")}`.replace(/0+$/, "");

function dateTimeOf(reader: PayloadReader): string {
  const length = reader.u8();
  if (length === 0) return "0000-00-00";
  const day = `${String(reader.u16()).padStart(4, "0")}-${two(reader.u8())}-${two(reader.u8())}`;
  if (length === 4) return day;
  const time = [reader.u8(), reader.u8(), reader.u8()].map(two).join(":");
  return `${day} ${time}${length === 11 ? fractionOf(reader) : ""}`;
}

function timeOf(reader: PayloadReader): string {
  const length = reader.u8();
  if (length === 0) return "00:00:00";
  const [sign, days] = [reader.u8() === 1 ? "-" : "", reader.u32()];
  const time = [reader.u8() + days * 24, reader.u8(), reader.u8()].map(two).join(":");
  return `${sign}${time}${length === 12 ? fractionOf(reader) : ""}`;
}

export function packet(payload: Uint8Array, number: number): Uint8Array {
  const writer = new PacketWriter();
  const start = writer.begin();
  writer.append(payload);
  writer.end(start, number);
  return writer.take();
}

function proofOf(password: string, nonce: Uint8Array): Uint8Array {
  if (password === "") return new Uint8Array(0);
  const once = sha256(password);
  const mask = sha256(sha256(once), nonce);
  return once.map((byte, at) => byte ^ mask[at]!);
}

import { deepStrictEqual } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { MysqlResultWriter } from "./result_writer.ts";
import { PacketReader } from "./packet_reader.ts";
import { Status } from "./protocol.ts";
import { Reply } from "./reply.ts";

/** Builds a result set of the given size in which each value is its own index. */
function responseOf(columns: number, rows: number): Uint8Array {
  const writer = new MysqlResultWriter(false);
  writer.beginRows(Array.from({ length: columns }, (_, at) => ({ name: `c${at}`, declaredType: undefined })));
  for (let row = 0; row < rows; row += 1) {
    writer.startRow();
    for (let column = 0; column < columns; column += 1) writer.integer(row * columns + column);
  }
  writer.endRows();
  return writer.take().bytes;
}

Deno.test("a response inside a transaction differs only in sequence numbers and status", async () => {
  for (const [columns, rows] of [[1, 0], [1, 9], [22, 300], [300, 2]] as const) {
    const bytes = responseOf(columns, rows);
    const sent: Uint8Array[] = [];
    const reply = new Reply((part) => Promise.resolve(void sent.push(part)), 6);
    const tables = { aliases: [], written: [], isCombined: false, types: "" };
    await reply.rows({ bytes, database: "main", tables }, Status.inTransaction);
    const read = (stream: Uint8Array) => {
      const reader = new PacketReader(1 << 20);
      reader.push(stream, stream.length);
      return Array.from({ length: columns + rows + 3 }, () => reader.next()!);
    };
    const expected = read(bytes).map(({ number, payload }) => {
      // An EOF packet is identified by its first byte and its length.
      if (payload[0] === 0xfe && payload.length === 5) payload[3] = Status.inTransaction;
      return { number: (number + 6) & 0xff, payload };
    });
    deepStrictEqual(read(Buffer.concat(sent)), expected);
  }
});

Deno.test("a DECIMAL of more than 250 digits has a valid length prefix in a binary row", () => {
  const writer = new MysqlResultWriter(true);
  writer.beginRows([{ name: "d", declaredType: "DECIMAL(10,0)" }]);
  for (const value of [1e300, 7]) {
    writer.startRow();
    writer.real(value);
  }
  writer.endRows();
  const { bytes } = writer.take();
  const reader = new PacketReader(1 << 20);
  reader.push(bytes, bytes.length);
  const [large, small] = Array.from({ length: 5 }, () => [...reader.next()!.payload]).slice(3);
  deepStrictEqual(large, [0, 0, 0xfc, 301 - 256, 1, ...Buffer.from("1".padEnd(301, "0"))]);
  deepStrictEqual(small, [0, 0, 1, ...Buffer.from("7")]);
});

Deno.test("a binary row of strings is the same whether or not another row has a NULL", () => {
  const writer = new MysqlResultWriter(true);
  const firstRow = (columns: number, hasNull: boolean) => {
    writer.beginRows(Array.from({ length: columns }, () => ({ name: "c", declaredType: undefined })));
    for (const isNull of [false, hasNull]) {
      writer.startRow();
      for (let column = 0; column < columns; column += 1) {
        if (isNull) writer.null();
        else writer.text(Buffer.from("é".repeat(column)));
      }
    }
    writer.endRows();
    const { bytes } = writer.take();
    const reader = new PacketReader(1 << 20);
    reader.push(bytes, bytes.length);
    return Array.from({ length: columns + 3 }, () => reader.next()!).at(-1);
  };
  // The NULL bitmap grows at 7 and at 15 columns.
  for (const columns of [1, 6, 7, 14, 15, 300]) {
    deepStrictEqual(firstRow(columns, false), firstRow(columns, true));
  }
});

Deno.test("text in SQLite's memory is encoded like any other text, in each type of column", () => {
  const columns = ["TEXT", "DATETIME(3)", "INTEGER"].map((declaredType) => ({ name: "c", declaredType }));
  for (const isPrepared of [false, true]) {
    for (const text of [Buffer.from("2024-01-02 03:04:05"), Buffer.from("é"), Buffer.of(0x61, 0xff)]) {
      const encode = (write: (writer: MysqlResultWriter) => void): Uint8Array => {
        const writer = new MysqlResultWriter(isPrepared);
        writer.beginRows(columns);
        writer.startRow();
        columns.forEach(() => write(writer));
        writer.endRows();
        return writer.take().bytes;
      };
      const memory = Buffer.concat([Buffer.of(0), text, Buffer.of(0)]);
      deepStrictEqual(
        encode((writer) => writer.textAt(memory, 1, 1 + text.length)),
        encode((writer) => writer.text(text)),
      );
    }
  }
});

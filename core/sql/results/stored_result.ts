import type { ResultWriter } from "./result_writer.ts";
import { MsgpackReader } from "./msgpack_reader.ts";
import { tooLarge } from "./result_encoder.ts";
import type { StatementOutcome } from "../values.ts";

/**
 * Replays a stored response in the format that the current request wants. A stored response is one msgpack
 * map in the API's format, with rows as arrays.
 * @param bytesMax limits the result, which can be many times larger in another format
 */
export function writeStoredResult(
  stored: Uint8Array,
  writer: ResultWriter,
  bytesMax = Infinity,
): StatementOutcome {
  const reader = new MsgpackReader(stored);
  const keys = reader.mapLength();
  if (keys > 1) return writeStatement(reader, keys, writer, bytesMax);
  let outcome: StatementOutcome = { rowCount: 0, changes: 0, lastInsertRowid: 0 };
  reader.skip(); // This is a batch response, whose only key is "results".
  const statements = reader.arrayLength();
  writer.beginBatch(statements);
  for (let left = statements; left > 0; left -= 1) {
    outcome = writeStatement(reader, reader.mapLength(), writer, bytesMax);
  }
  writer.endBatch();
  return outcome;
}

/** Relies on the order in which `api_result_writer.ts` writes the keys. */
function writeStatement(
  reader: MsgpackReader,
  keys: number,
  writer: ResultWriter,
  bytesMax: number,
): StatementOutcome {
  const changes = field(reader).integer();
  const lastInsertRowid = field(reader).integer();
  const rowCount = keys > 2 ? writeStoredRows(reader, writer, bytesMax) : 0;
  writer.outcome(changes, lastInsertRowid);
  return { rowCount, changes, lastInsertRowid };
}

function writeStoredRows(reader: MsgpackReader, writer: ResultWriter, bytesMax: number): number {
  const names = Array.from({ length: field(reader).arrayLength() }, () => reader.string());
  const types = Array.from({ length: field(reader).arrayLength() }, () => {
    if (reader.kind() !== "null") return reader.string();
    reader.skip();
    return undefined;
  });
  writer.beginRows(names.map((name, index) => ({ name, declaredType: types[index] })));
  const rows = field(reader).arrayLength();
  for (let left = rows; left > 0; left -= 1) {
    writer.startRow();
    for (let width = reader.arrayLength(); width > 0; width -= 1) writeValue(reader, writer);
    if (writer.length > bytesMax) throw tooLarge("bytes", "result_bytes", bytesMax);
  }
  writer.endRows();
  return rows;
}

/** Skips a key, leaving the reader at its value. */
function field(reader: MsgpackReader): MsgpackReader {
  reader.skip();
  return reader;
}

function writeValue(reader: MsgpackReader, writer: ResultWriter): void {
  switch (reader.kind()) {
    case "null":
      reader.skip();
      return writer.null();
    case "integer":
      return writer.integer(reader.integer());
    case "float":
      return writer.real(reader.float());
    case "blob":
      return writer.blob(reader.bytes());
    case "text":
      return writer.text(reader.bytes());
  }
}

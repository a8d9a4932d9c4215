import { assert, assertNever } from "../../../../core/base/assert.ts";
import { EndMarker, writeEndMarker, writeRow } from "../tuple/tuple.ts";
import type { TupleWriter } from "../tuple/tuple_writer.ts";
import { beginFrame, endFrame } from "./frame.ts";
import {
  type FilesResponse,
  type NodesResponse,
  type Response,
  ResponseType,
  type RowsResponse,
} from "./response.ts";

/**
 * Appends a complete frame. On failure, the writer is left unchanged.
 * @throws TupleError `type` if a value does not match its type
 */
export function writeResponse(writer: TupleWriter, response: Response): void {
  const start = beginFrame(writer);
  try {
    writeBody(writer, response);
  } catch (error) {
    writer.cut(start);
    throw error;
  }
  const hasTail = response.kind === "statement" && response.tailOffset !== undefined;
  endFrame(writer, start, ResponseType[response.kind], hasTail ? 1 : 0);
}

/** Writes an untrusted string, replacing NUL characters, which the format cannot represent. */
function writeTextWithoutNul(writer: TupleWriter, text: string): void {
  writer.text(text.includes("\0") ? text.replaceAll("\0", "\ufffd") : text);
}

/** Writes the column names that start every part of a result. */
export function writeColumns(writer: TupleWriter, columns: readonly string[]): void {
  writer.u64(columns.length);
  for (const column of columns) writeTextWithoutNul(writer, column);
}

function writeBody(writer: TupleWriter, response: Response): void {
  switch (response.kind) {
    case "failure":
      writer.u64(response.code);
      return writeTextWithoutNul(writer, response.message);
    case "node":
      writer.u64(response.nodeId);
      return writer.text(response.address);
    case "node_legacy":
      return writer.text(response.address);
    case "welcome":
      return writer.u64(response.heartbeatTimeoutMs);
    case "nodes":
      return writeNodes(writer, response);
    case "database":
      writer.u32(response.databaseId);
      return writer.u32(0);
    case "statement":
      writer.u32(response.databaseId);
      writer.u32(response.statementId);
      writer.u64(response.parameterCount);
      if (response.tailOffset !== undefined) writer.u64(response.tailOffset);
      return;
    case "result":
      writer.i64(response.lastInsertRowid);
      return writer.u64(response.changes);
    case "rows":
      return writeRows(writer, response);
    case "empty":
      return writer.zeros();
    case "files":
      return writeFiles(writer, response);
    case "metadata":
      writer.u64(response.failureDomain);
      return writer.u64(response.weight);
    default:
      assertNever(response, "response");
  }
}

function writeNodes(writer: TupleWriter, { format, nodes }: NodesResponse): void {
  writer.u64(nodes.length);
  for (const { nodeId, address, role } of nodes) {
    writer.u64(nodeId);
    writer.text(address);
    if (format === 1) writer.u64(role);
  }
}

function writeRows(writer: TupleWriter, { columns, rows, isLast }: RowsResponse): void {
  writeColumns(writer, columns);
  for (const row of rows) {
    assert(row.values.length === columns.length && columns.length > 0, "A row has a value for each column");
    writeRow(writer, row);
  }
  writeEndMarker(writer, isLast ? EndMarker.done : EndMarker.more);
}

function writeFiles(writer: TupleWriter, { files }: FilesResponse): void {
  writer.u64(files.length);
  for (const { name, content } of files) {
    assert(content.byteLength % 8 === 0, () => `${name} has ${content.byteLength} bytes, not whole words`);
    writer.text(name);
    writer.u64(content.byteLength);
    writer.bytes(content);
  }
}

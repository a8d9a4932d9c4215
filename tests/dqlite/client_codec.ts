/** The client's half of the dqlite codec. A node needs only the server's half. */
import { assertNever } from "../../core/base/assert.ts";
import { beginFrame, endFrame, type Frame } from "../../net/protocols/dqlite/codec/frame.ts";
import { HANDSHAKE_WORDS, type ProtocolVersion } from "../../net/protocols/dqlite/codec/handshake.ts";
import { isInteger, type Parameter } from "../../net/protocols/dqlite/codec/parameters.ts";
import { type Request, RequestType, Role } from "../../net/protocols/dqlite/codec/request.ts";
import {
  type FilesResponse,
  type NodeDescription,
  type NodesResponse,
  type Response,
  ResponseType,
  type RowsResponse,
} from "../../net/protocols/dqlite/codec/response.ts";
import {
  readRow,
  type Tuple,
  ValueType,
  type WireValue,
  writeParameters,
} from "../../net/protocols/dqlite/tuple/tuple.ts";
import { TupleError } from "../../net/protocols/dqlite/tuple/tuple_error.ts";
import { TupleReader } from "../../net/protocols/dqlite/tuple/tuple_reader.ts";
import type { TupleWriter } from "../../net/protocols/dqlite/tuple/tuple_writer.ts";

/** Returns the 8-byte handshake word. */
export function encodeHandshake(version: ProtocolVersion): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, HANDSHAKE_WORDS[version], true);
  return bytes;
}

/**
 * Appends a complete frame. On failure, the writer is left unchanged.
 * @throws TupleError `type` if a string contains a NUL or a parameter does not match its type
 */
export function writeRequest(writer: TupleWriter, request: Request): void {
  const start = beginFrame(writer);
  try {
    writeBody(writer, request);
  } catch (error) {
    writer.cut(start);
    throw error;
  }
  endFrame(writer, start, RequestType[request.kind], "schema" in request ? request.schema : 0);
}

function writeBody(writer: TupleWriter, request: Request): void {
  switch (request.kind) {
    case "leader":
    case "describe":
      return writer.zeros();
    case "client":
      return writer.u64(request.clientId);
    case "heartbeat":
      return writer.u64(request.timestamp);
    case "open":
      writer.text(request.name);
      writer.u64(request.flags);
      return writer.text(request.vfs);
    case "prepare":
      writer.u64(request.databaseId);
      return writer.text(request.sql);
    case "exec":
    case "query":
    case "finalize":
      writer.u32(request.databaseId);
      writer.u32(request.statementId);
      if (request.kind !== "finalize") writeParameters(writer, request.schema, request.parameters);
      return;
    case "exec_sql":
    case "query_sql":
      writer.u64(request.databaseId);
      writer.text(request.sql);
      return writeParameters(writer, request.schema, request.parameters);
    case "interrupt":
      return writer.u64(request.databaseId);
    case "connect":
    case "add":
      writer.u64(request.nodeId);
      return writer.text(request.address);
    case "assign":
      writer.u64(request.nodeId);
      return writer.u64(request.role);
    case "remove":
    case "transfer":
      return writer.u64(request.nodeId);
    case "dump":
      return writer.text(request.name);
    case "cluster":
      return writer.u64(request.format);
    case "weight":
      return writer.u64(request.weight);
    default:
      assertNever(request, "request");
  }
}

/** Converts parameters to a tuple for sending. */
export function tupleOf(parameters: readonly Parameter[]): Tuple {
  const types = new Uint8Array(parameters.length);
  const values = parameters.map((parameter, index): WireValue => {
    const isReal = typeof parameter === "object" && parameter !== null && "real" in parameter;
    const value = isReal ? parameter.real : parameter;
    types[index] = isReal ? ValueType.float : typeOf(value);
    return value;
  });
  return { types, values };
}

function typeOf(value: WireValue): ValueType {
  switch (typeof value) {
    case "number":
      return isInteger(value) ? ValueType.integer : ValueType.float;
    case "bigint":
      return ValueType.integer;
    case "string":
      return ValueType.text;
    case "boolean":
      return ValueType.boolean;
    default:
      return value === null ? ValueType.null : ValueType.blob;
  }
}

/** Context that is needed to decode a response but is not part of its bytes. */
export interface ResponseOptions {
  /** The connection's protocol version. */
  readonly version: ProtocolVersion;
  /** The requested format, if the request was `cluster`. */
  readonly clusterFormat: 0 | 1;
}

const CURRENT: ResponseOptions = { version: "one", clusterFormat: 1 };

/**
 * Decodes a response. Blobs and file contents are views into the frame.
 * @throws TupleError if the body does not match the layout for its type
 */
export function decodeResponse(frame: Frame, options: ResponseOptions = CURRENT): Response {
  const reader = new TupleReader(frame.body);
  switch (frame.type) {
    case ResponseType.failure:
      return { kind: "failure", code: Number(reader.u64("the code")), message: reader.text("the message") };
    case ResponseType.node:
      if (options.version === "legacy") return { kind: "node_legacy", address: reader.text("the address") };
      return { kind: "node", nodeId: reader.u64("the id of the node"), address: reader.text("the address") };
    case ResponseType.welcome:
      return { kind: "welcome", heartbeatTimeoutMs: Number(reader.u64("the timeout")) };
    case ResponseType.nodes:
      return readNodes(reader, options.clusterFormat);
    case ResponseType.database:
      return { kind: "database", databaseId: reader.u32("the id of the database") };
    case ResponseType.statement:
      return {
        kind: "statement",
        databaseId: reader.u32("the id of the database"),
        statementId: reader.u32("the id of the statement"),
        parameterCount: Number(reader.u64("the number of parameters")),
        ...(frame.schema === 0 ? {} : { tailOffset: Number(reader.u64("the offset of the tail")) }),
      };
    case ResponseType.result:
      return {
        kind: "result",
        lastInsertRowid: reader.i64("the last rowid"),
        changes: Number(reader.u64("the number of changes")),
      };
    case ResponseType.rows:
      return readRows(reader);
    case ResponseType.empty:
      return { kind: "empty" };
    case ResponseType.files:
      return readFiles(reader);
    case ResponseType.metadata:
      return {
        kind: "metadata",
        failureDomain: reader.u64("the failure domain"),
        weight: reader.u64("the weight"),
      };
    default:
      throw new TupleError(`Cannot read the response: there is no type ${frame.type}`, 0);
  }
}

function readNodes(reader: TupleReader, format: 0 | 1): NodesResponse {
  const count = reader.count(16, "the number of nodes");
  const nodes: NodeDescription[] = [];
  for (let index = 0; index < count; index++) {
    const nodeId = reader.u64("the id of a node");
    const address = reader.text("the address of a node");
    nodes.push({ nodeId, address, role: format === 0 ? Role.voter : readRole(reader) });
  }
  return { kind: "nodes", format, nodes };
}

function readRole(reader: TupleReader): Role {
  const { offset } = reader;
  const role = reader.u64("the role of a node");
  if (role === Role.voter || role === Role.stand_by || role === Role.spare) return role;
  throw new TupleError(
    `Cannot read the role of a node at offset ${offset}: there is no role ${role}`,
    offset,
  );
}

function readRows(reader: TupleReader): RowsResponse {
  const columnCount = reader.count(8, "the number of columns");
  const columns: string[] = [];
  for (let column = 0; column < columnCount; column++) columns.push(reader.text("the name of a column"));
  const rows: Tuple[] = [];
  for (;;) {
    // The column count was checked against the body size, which bounds these allocations.
    const types = new Uint8Array(columnCount);
    const values: WireValue[] = [];
    const read = readRow(reader, columnCount, types, values);
    if (read === "row") {
      rows.push({ types, values });
      continue;
    }
    if (reader.remaining !== 0) {
      const text = `Cannot read rows: ${reader.remaining} bytes are left after the end marker`;
      throw new TupleError(text, reader.offset);
    }
    return { kind: "rows", columns, rows, isLast: read === "done" };
  }
}

function readFiles(reader: TupleReader): FilesResponse {
  const count = reader.count(16, "the number of files");
  const files: { name: string; content: Uint8Array }[] = [];
  for (let index = 0; index < count; index++) {
    const name = reader.text("the name of a file");
    const bytes = reader.count(1, "the size of a file");
    files.push({ name, content: reader.bytes(bytes, "the content of a file") });
  }
  return { kind: "files", files };
}

import { readParameters } from "../tuple/tuple.ts";
import { TupleReader } from "../tuple/tuple_reader.ts";
import { FailureError } from "./failure.ts";
import { FAILURE } from "./failure_codes.ts";
import type { Frame } from "./frame.ts";
import {
  type PreparedStatementFields,
  type Request,
  type RequestKind,
  RequestType,
  Role,
  type Unsigned,
} from "./request.ts";

type Schema = 0 | 1;
type Decode = (reader: TupleReader, schema: Schema) => Request;

/** The request kinds that have two body layouts. */
const TWO_SCHEMAS: ReadonlySet<RequestKind> = new Set(["prepare", "exec", "query", "exec_sql", "query_sql"]);

const DECODERS: Record<RequestKind, Decode> = {
  leader: (reader) => {
    reader.u64("the unused word");
    return { kind: "leader" };
  },
  client: (reader) => ({ kind: "client", clientId: reader.u64("the id of the client") }),
  heartbeat: (reader) => ({ kind: "heartbeat", timestamp: reader.u64("the timestamp") }),
  open: (reader) => ({
    kind: "open",
    name: reader.text("the name of the database"),
    flags: reader.u64("the flags"),
    vfs: reader.text("the name of the VFS"),
  }),
  prepare: (reader, schema) => ({ kind: "prepare", schema, ...decodeText(reader) }),
  exec: (reader, schema) => decodeBound("exec", reader, schema),
  query: (reader, schema) => decodeBound("query", reader, schema),
  finalize: (reader) => ({ kind: "finalize", ...decodeStatement(reader) }),
  exec_sql: (reader, schema) => ({
    kind: "exec_sql",
    schema,
    ...decodeText(reader),
    parameters: readParameters(reader, schema),
  }),
  query_sql: (reader, schema) => ({
    kind: "query_sql",
    schema,
    ...decodeText(reader),
    parameters: readParameters(reader, schema),
  }),
  interrupt: (reader) => ({ kind: "interrupt", databaseId: reader.u64("the id of the database") }),
  connect: (reader) => ({ kind: "connect", ...decodeNode(reader) }),
  add: (reader) => ({ kind: "add", ...decodeNode(reader) }),
  assign: (reader) => ({ kind: "assign", nodeId: decodeNodeId(reader), role: decodeRole(reader) }),
  remove: (reader) => ({ kind: "remove", nodeId: decodeNodeId(reader) }),
  dump: (reader) => ({ kind: "dump", name: reader.text("the name of the database") }),
  cluster: (reader) => {
    const format = reader.u64("the format");
    if (format !== 0 && format !== 1) throw new FailureError(FAILURE.clusterFormatUnknown);
    return { kind: "cluster", format };
  },
  transfer: (reader) => ({ kind: "transfer", nodeId: decodeNodeId(reader) }),
  describe: (reader) => {
    if (reader.u64("the format") !== 0) throw new FailureError(FAILURE.describeFormatUnknown);
    return { kind: "describe" };
  },
  weight: (reader) => ({ kind: "weight", weight: reader.u64("the weight") }),
};

const KINDS: ReadonlyMap<number, RequestKind> = new Map(
  (Object.keys(RequestType) as RequestKind[]).map((kind) => [RequestType[kind], kind]),
);

/**
 * Decodes a request. Blob parameters are views into the frame. As in dqlite, trailing bytes are ignored,
 * except after a parameter tuple. Extra bytes in that position mean that the client used the wrong tuple
 * encoding.
 * @throws FailureError for an unknown type, schema or format
 * @throws TupleError if the body does not match the layout for its type
 */
export function decodeRequest(frame: Frame): Request {
  const kind = KINDS.get(frame.type);
  if (kind === undefined) throw new FailureError(FAILURE.requestTypeUnknown);
  const { schema } = frame;
  const hasTwoSchemas = TWO_SCHEMAS.has(kind);
  if (schema !== 0 && !(hasTwoSchemas && schema === 1)) {
    throw new FailureError(hasTwoSchemas ? FAILURE.schemaUnknown : FAILURE.schemaMalformed);
  }
  return DECODERS[kind](new TupleReader(frame.body), schema);
}

function decodeText(reader: TupleReader): { databaseId: Unsigned; sql: string } {
  return { databaseId: reader.u64("the id of the database"), sql: reader.text("the text of the statement") };
}

function decodeStatement(reader: TupleReader): { databaseId: number; statementId: number } {
  return {
    databaseId: reader.u32("the id of the database"),
    statementId: reader.u32("the id of the statement"),
  };
}

/** Avoids object spread, because these requests are on the hot path. */
function decodeBound<K extends "exec" | "query">(
  kind: K,
  reader: TupleReader,
  schema: Schema,
): PreparedStatementFields & { readonly kind: K } {
  const databaseId = reader.u32("the id of the database");
  const statementId = reader.u32("the id of the statement");
  return { kind, schema, databaseId, statementId, parameters: readParameters(reader, schema) };
}

function decodeNodeId(reader: TupleReader): Unsigned {
  return reader.u64("the id of the node");
}

function decodeNode(reader: TupleReader): { nodeId: Unsigned; address: string } {
  return { nodeId: decodeNodeId(reader), address: reader.text("the address of the node") };
}

/** Old clients do not send a role, so it defaults to voter. */
function decodeRole(reader: TupleReader): Role {
  if (reader.remaining === 0) return Role.voter;
  const role = reader.u64("the role");
  if (role !== Role.voter && role !== Role.stand_by && role !== Role.spare) {
    throw new FailureError(FAILURE.roleUnknown);
  }
  return role;
}

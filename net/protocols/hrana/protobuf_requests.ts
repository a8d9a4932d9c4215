/**
 * Decodes Protocol Buffers requests to the same objects as their JSON equivalents, so that `messages.ts`
 * validates both. Field numbers come from HRANA_3_SPEC.md in
 * https://github.com/tursodatabase/libsql/tree/main/docs.
 */
import { BinaryReader } from "@bufbuild/protobuf/wire";
import { NodeError } from "../../../core/base/errors.ts";
import { checkDepth, ValueBudget } from "../../server/api/json_body.ts";

/** The state of the decoder: the input, the remaining budget of values, and the current nesting depth. */
interface Source {
  readonly bytes: BinaryReader;
  readonly budget: ValueBudget;
  readonly depth: number;
}

type Json = Readonly<Record<string, unknown>>;
/** Reads one field. */
type Read = (source: Source) => unknown;
/** Maps each field number to the field's name, its reader and an optional marker for repeated fields. */
type Fields = Readonly<Record<number, readonly [name: string, read: Read, isList?: "list"]>>;

const text: Read = ({ bytes }) => bytes.string();
const int: Read = ({ bytes }) => bytes.int32();
const bool: Read = ({ bytes }) => bytes.bool();

/**
 * Returns a reader for a nested message.
 * @param defaults the values to use for absent fields, because the encoding omits zero and empty values. An
 * absent field that has no default stays undefined.
 */
function message(fields: Fields, defaults: Json = {}): Read {
  return (source) => {
    const { bytes } = source;
    const length = bytes.uint32();
    return readFields(source, bytes.pos + length, fields, defaults);
  };
}

function readFields({ bytes, budget, depth }: Source, end: number, fields: Fields, defaults: Json): Json {
  checkDepth(depth);
  if (end > bytes.len) throw new RangeError("a message ends too early");
  const inner = { bytes, budget, depth: depth + 1 };
  const found: Record<string, unknown> = { ...defaults };
  for (const [name, , isList] of Object.values(fields)) if (isList !== undefined) found[name] = [];
  while (bytes.pos < end) {
    budget.take(1);
    const [number, wireType] = bytes.tag();
    const [name, read, isList] = fields[number] ?? [];
    if (name === undefined || read === undefined) bytes.skip(wireType, number);
    else if (isList === undefined) found[name] = read(inner);
    else (found[name] as unknown[]).push(read(inner));
  }
  if (bytes.pos > end) throw new RangeError("a field is longer than its message");
  return found;
}

/** Returns a reader for a protobuf `oneof`. The reader returns the variant that is present as `{ type, … }`. */
function choice(types: Readonly<Record<number, readonly [type: string, read: Read]>>): Read {
  const fields = Object.fromEntries(
    Object.entries(types).map(([number, [type, read]]) => [number, ["chosen", typed(type, read)] as const]),
  );
  const read = message(fields);
  return (source) => (read(source) as { readonly chosen?: unknown }).chosen;
}

function typed(type: string, read: Read): Read {
  return (source) => ({ type, ...read(source) as Json });
}

/** Reads a single value and wraps it in an object, with its JSON field name as the key. */
function named(name: string, read: Read): Read {
  return (source) => ({ [name]: read(source) });
}

const EMPTY = message({});
const VALUE = choice({
  1: ["null", EMPTY],
  2: ["integer", ({ bytes }) => ({ value: String(bytes.sint64()) })],
  3: ["float", ({ bytes }) => ({ value: bytes.double() })],
  4: ["text", named("value", text)],
  5: ["blob", ({ bytes }) => ({ base64: bytes.bytes().toBase64() })],
});
const STMT = message({
  1: ["sql", text],
  2: ["sql_id", int],
  3: ["args", VALUE, "list"],
  4: ["named_args", message({ 1: ["name", text], 2: ["value", VALUE] }, { name: "" }), "list"],
  5: ["want_rows", bool],
});
const step: Read = ({ bytes }) => ({ step: bytes.uint32() });
const conditions: Read = (source) => CONDITIONS(source);
const CONDITION = choice({
  1: ["ok", step],
  2: ["error", step],
  3: ["not", (source) => ({ cond: CONDITION(source) })],
  4: ["and", conditions],
  5: ["or", conditions],
  6: ["is_autocommit", EMPTY],
});
const CONDITIONS = message({ 1: ["conds", CONDITION, "list"] });
const BATCH = message({ 1: ["steps", message({ 1: ["condition", CONDITION], 2: ["stmt", STMT] }), "list"] });
const STORE_SQL = message({ 1: ["sql_id", int], 2: ["sql", text] }, { sql_id: 0, sql: "" });
const CLOSE_SQL = message({ 1: ["sql_id", int] }, { sql_id: 0 });

const SQL_OR_ID = message({ 1: ["sql", text], 2: ["sql_id", int] });
const STREAM_REQUEST = choice({
  1: ["close", EMPTY],
  2: ["execute", message({ 1: ["stmt", STMT] })],
  3: ["batch", message({ 1: ["batch", BATCH] })],
  4: ["sequence", SQL_OR_ID],
  5: ["describe", SQL_OR_ID],
  6: ["store_sql", STORE_SQL],
  7: ["close_sql", CLOSE_SQL],
  8: ["get_autocommit", EMPTY],
});

const STREAM = { stream_id: 0 };
const onStream = (fields: Fields = {}): Read => message({ 1: ["stream_id", int], ...fields }, STREAM);
const SQL_OR_ID_OF_STREAM = onStream({ 2: ["sql", text], 3: ["sql_id", int] });
const CURSOR = { cursor_id: 0 };
/** The WebSocket request types, with their field numbers. */
const SOCKET_REQUESTS: readonly (readonly [number, string, Read])[] = [
  [2, "open_stream", onStream()],
  [3, "close_stream", onStream()],
  [4, "execute", onStream({ 2: ["stmt", STMT] })],
  [5, "batch", onStream({ 2: ["batch", BATCH] })],
  [
    6,
    "open_cursor",
    message({ 1: ["stream_id", int], 2: ["cursor_id", int], 3: ["batch", BATCH] }, { ...STREAM, ...CURSOR }),
  ],
  [7, "close_cursor", message({ 1: ["cursor_id", int] }, CURSOR)],
  [8, "fetch_cursor", message({ 1: ["cursor_id", int], 2: ["max_count", int] }, { ...CURSOR, max_count: 0 })],
  [9, "sequence", SQL_OR_ID_OF_STREAM],
  [10, "describe", SQL_OR_ID_OF_STREAM],
  [11, "store_sql", STORE_SQL],
  [12, "close_sql", CLOSE_SQL],
  [13, "get_autocommit", onStream()],
];
const SOCKET_MESSAGE: Fields = {
  1: ["message", typed("hello", message({ 1: ["jwt", text] }))],
  2: [
    "message",
    typed(
      "request",
      message(
        {
          1: ["request_id", int],
          ...Object.fromEntries(
            SOCKET_REQUESTS.map(([number, type, read]) => [number, ["request", typed(type, read)]]),
          ),
        },
        { request_id: 0 },
      ),
    ),
  ],
};

/**
 * Decodes a pipeline request.
 * @throws NodeError bad_request, body_too_large
 */
export function readPipeline(bytes: Uint8Array): Json {
  return readWhole(bytes, { 1: ["baton", text], 2: ["requests", STREAM_REQUEST, "list"] });
}

/**
 * Decodes a cursor request.
 * @throws NodeError bad_request, body_too_large
 */
export function readCursor(bytes: Uint8Array): Json {
  return readWhole(bytes, { 1: ["baton", text], 2: ["batch", BATCH] });
}

/**
 * Decodes a WebSocket message.
 * @throws NodeError bad_request, body_too_large
 */
export function readSocketMessage(bytes: Uint8Array): unknown {
  return readWhole(bytes, SOCKET_MESSAGE).message;
}

function readWhole(bytes: Uint8Array, fields: Fields): Json {
  try {
    const source = { bytes: new BinaryReader(bytes), budget: new ValueBudget(), depth: 1 };
    return readFields(source, bytes.length, fields, {});
  } catch (error) {
    if (error instanceof NodeError) throw error;
    throw new NodeError(
      "bad_request",
      `Cannot read the body as Protocol Buffers: ${(error as Error).message}`,
    );
  }
}

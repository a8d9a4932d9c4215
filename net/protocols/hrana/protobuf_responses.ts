/**
 * Transcodes JSON responses to Protocol Buffers. Because every response starts as JSON, the two formats stay
 * consistent. Transcoding also works for responses from nodes that support only JSON. The tables mirror those
 * in `protobuf_requests.ts`.
 */
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import type { Value } from "./messages.ts";

/**
 * A JSON response and its rows, which are already transcoded. The rows are handled separately because parsing
 * them all in one step could take too long.
 */
interface WrittenRows {
  /** The response with each row list replaced by its index in `lists`. */
  readonly json: string;
  readonly lists: readonly (readonly Uint8Array[])[];
}

interface Target {
  readonly out: BinaryWriter;
  readonly lists: WrittenRows["lists"];
}

type Json = Readonly<Record<string, unknown>>;
/** Writes a JSON value as the field with the given number. */
type Write = (target: Target, field: number, value: unknown) => void;
/** Writes a JSON object as the contents of a message. */
type Body = (target: Target, json: Json) => void;

const text: Write = ({ out }, field, value) =>
  out.tag(field, WireType.LengthDelimited).string(value as string);
const uint: Write = ({ out }, field, value) => out.tag(field, WireType.Varint).uint64(value as number);
const sint: Write = ({ out }, field, value) => out.tag(field, WireType.Varint).sint64(value as string);
const bool: Write = ({ out }, field, value) => out.tag(field, WireType.Varint).bool(value as boolean);

/** @param table maps each field number to the field's JSON name and its writer. Null fields are omitted. */
function fields(table: Readonly<Record<number, readonly [name: string, write: Write]>>): Body {
  const entries = Object.entries(table).map(([field, [name, write]]) => ({
    field: Number(field),
    name,
    write,
  }));
  return (target, json) => {
    for (const { field, name, write } of entries) {
      const value = json[name];
      if (value !== null && value !== undefined) write(target, field, value);
    }
  };
}

/** A protobuf `oneof`. The table maps the object's `type` to a field number and a writer for the whole object. */
function choice(table: Readonly<Record<string, readonly [field: number, write: Write]>>): Body {
  return (target, json) => {
    const [field = 0, write] = table[json.type as string] ?? [];
    write?.(target, field, json);
  };
}

function nested(body: Body): Write {
  return (target, field, value) => {
    target.out.tag(field, WireType.LengthDelimited).fork();
    body(target, value as Json);
    target.out.join();
  };
}

function message(table: Parameters<typeof fields>[0]): Write {
  return nested(fields(table));
}

function list(write: Write): Write {
  return (target, field, items) => {
    for (const item of items as unknown[]) write(target, field, item);
  };
}

/** Writes the non-null items of a list as a map keyed by step number. */
function bySteps(write: Write): Write {
  const entry = message({ 1: ["step", uint], 2: ["item", write] });
  return (target, field, items) => {
    for (const [step, item] of (items as unknown[]).entries()) {
      if (item !== null) entry(target, field, { step, item });
    }
  };
}

/** Writes one property of an object instead of the whole object. */
function only(name: string, write: Write): Write {
  return (target, field, json) => write(target, field, (json as Json)[name]);
}

/** Rows make up most of a large response, so they are written without tables. */
const row: Write = ({ out }, field, values) => {
  out.tag(field, WireType.LengthDelimited).fork();
  for (const value of values as Value[]) {
    writeValue(out.tag(1, WireType.LengthDelimited).fork(), value).join();
  }
  out.join();
};

function writeValue(out: BinaryWriter, value: Value): BinaryWriter {
  switch (value.type) {
    case "null":
      return out.tag(1, WireType.LengthDelimited).uint32(0);
    case "integer":
      return out.tag(2, WireType.Varint).sint64(value.value);
    case "float":
      return out.tag(3, WireType.Bit64).double(value.value);
    case "text":
      return out.tag(4, WireType.LengthDelimited).string(value.value);
    case "blob":
      return out.tag(5, WireType.LengthDelimited).bytes(Uint8Array.fromBase64(value.base64));
  }
}

/** Copies rows that `writeRows` transcoded. A result without rows has an empty array instead of an index. */
const writtenRows: Write = ({ out, lists }, _field, index) => {
  if (typeof index === "number") { for (const chunk of lists[index] ?? []) out.raw(chunk); }
};

const EMPTY = message({});
const ERROR = message({ 1: ["message", text], 2: ["code", text] });
const COLUMNS = list(message({ 1: ["name", text], 2: ["decltype", text] }));
const ROWS = fields({ 2: ["rows", list(row)] });
const STMT_RESULT = message({
  1: ["cols", COLUMNS],
  2: ["rows", writtenRows],
  3: ["affected_row_count", uint],
  4: ["last_insert_rowid", sint],
});
const BATCH_RESULT = message({
  1: ["step_results", bySteps(STMT_RESULT)],
  2: ["step_errors", bySteps(ERROR)],
});
const DESCRIBE_RESULT = message({
  1: ["params", list(message({ 1: ["name", text] }))],
  2: ["cols", COLUMNS],
  3: ["is_explain", bool],
  4: ["is_readonly", bool],
});
const CURSOR_HEAD = fields({ 1: ["baton", text], 2: ["base_url", text] });
const CURSOR_ENTRY = choice({
  step_begin: [1, message({ 1: ["step", uint], 2: ["cols", COLUMNS] })],
  step_end: [2, message({ 1: ["affected_row_count", uint], 2: ["last_insert_rowid", sint] })],
  step_error: [3, message({ 1: ["step", uint], 2: ["error", ERROR] })],
  row: [4, only("row", row)],
  error: [5, only("error", ERROR)],
});
const EXECUTE = message({ 1: ["result", STMT_RESULT] });
const BATCH = message({ 1: ["result", BATCH_RESULT] });
const DESCRIBE = message({ 1: ["result", DESCRIBE_RESULT] });
const GET_AUTOCOMMIT = message({ 1: ["is_autocommit", bool] });

const STREAM_RESPONSE = nested(choice({
  close: [1, EMPTY],
  execute: [2, EXECUTE],
  batch: [3, BATCH],
  sequence: [4, EMPTY],
  describe: [5, DESCRIBE],
  store_sql: [6, EMPTY],
  close_sql: [7, EMPTY],
  get_autocommit: [8, GET_AUTOCOMMIT],
}));
const STREAM_RESULT = choice({
  ok: [1, only("response", STREAM_RESPONSE)],
  error: [2, only("error", ERROR)],
});
const PIPELINE = fields({
  1: ["baton", text],
  2: ["base_url", text],
  3: ["results", list(nested(STREAM_RESULT))],
});

const SOCKET_RESPONSE = choice({
  open_stream: [2, EMPTY],
  close_stream: [3, EMPTY],
  execute: [4, EXECUTE],
  batch: [5, BATCH],
  open_cursor: [6, EMPTY],
  close_cursor: [7, EMPTY],
  fetch_cursor: [8, message({ 1: ["entries", list(nested(CURSOR_ENTRY))], 2: ["done", bool] })],
  sequence: [9, EMPTY],
  describe: [10, DESCRIBE],
  store_sql: [11, EMPTY],
  close_sql: [12, EMPTY],
  get_autocommit: [13, GET_AUTOCOMMIT],
});
const RESPONSE_OK = nested((target, { request_id: id, response }) => {
  uint(target, 1, id);
  SOCKET_RESPONSE(target, response as Json);
});
const SOCKET_MESSAGE = choice({
  hello_ok: [1, EMPTY],
  hello_error: [2, message({ 1: ["error", ERROR] })],
  response_ok: [3, RESPONSE_OK],
  response_error: [4, message({ 1: ["request_id", uint], 2: ["error", ERROR] })],
});

function encode(body: Body, json: Json, lists: WrittenRows["lists"] = []): Uint8Array {
  const out = new BinaryWriter();
  body({ out, lists }, json);
  return out.finish();
}

/**
 * The amount of JSON to parse before yielding to the event loop. Parsing this much takes only a few
 * milliseconds, so it does not delay Raft heartbeats on this thread.
 */
const TURN_LENGTH = 64 * 1024;
// These strings mark the boundaries of rows in the JSON text. They cannot occur inside a value, because
// quotes in JSON strings are escaped.
const ROWS_BEGIN = '"rows":[[{"type":"';
const ROW_END = '}],[{"type":"';
const ROWS_END = '}]],"affected_row_count":';

async function writeRows(text: string): Promise<WrittenRows> {
  const lists: Uint8Array[][] = [];
  let json = "";
  let at = 0;
  for (let begin = text.indexOf(ROWS_BEGIN); begin >= 0; begin = text.indexOf(ROWS_BEGIN, at)) {
    const from = begin + '"rows":['.length;
    const end = text.indexOf(ROWS_END, from) + "}]".length;
    json += text.slice(at, from - 1) + lists.length;
    lists.push(await writeList(text, from, end));
    at = end + 1;
  }
  return { json: json + text.slice(at), lists };
}

async function writeList(text: string, from: number, end: number): Promise<Uint8Array[]> {
  const chunks: Uint8Array[] = [];
  for (let at = from; at < end;) {
    const found = at + TURN_LENGTH < end ? text.indexOf(ROW_END, at + TURN_LENGTH) : -1;
    const to = found < 0 || found > end ? end : found + "}]".length;
    chunks.push(encode(ROWS, { rows: JSON.parse(`[${text.slice(at, to)}]`) }));
    at = to + 1;
    if (at < end) await pause();
  }
  return chunks;
}

function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 0));
}

export async function writePipelineResponse(text: string): Promise<Uint8Array> {
  const { json, lists } = await writeRows(text);
  return encode(PIPELINE, JSON.parse(json), lists);
}

/**
 * Encodes a cursor response as length-prefixed messages. `lines` holds the header followed by one entry per
 * line.
 */
export async function writeCursorResponse(lines: readonly string[]): Promise<Uint8Array> {
  const out = new BinaryWriter();
  let turnLength = 0;
  for (const [i, line] of lines.entries()) {
    out.bytes(encode(i === 0 ? CURSOR_HEAD : CURSOR_ENTRY, JSON.parse(line)));
    turnLength += line.length;
    if (turnLength > TURN_LENGTH) await pause().then(() => turnLength = 0);
  }
  return out.finish();
}

/** Encodes a WebSocket response that may contain rows. */
export async function writeSocketResponse(text: string): Promise<Uint8Array> {
  const { json, lists } = await writeRows(text);
  return writeSocketResult(json, lists);
}

export function writeSocketResult(json: string, lists: WrittenRows["lists"] = []): Uint8Array {
  return encode(SOCKET_MESSAGE, JSON.parse(json), lists);
}

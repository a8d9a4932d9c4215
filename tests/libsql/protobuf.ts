/** Converts between Hrana's JSON shapes and Protocol Buffers. It shares no code with the node's own conversion. */
import { Buffer } from "node:buffer";
import type { Json } from "./transports.ts";

interface MessageType {
  /** In a union, a field's name is the object's `type`. */
  readonly isUnion: boolean;
  /** A list's type starts with `*`. `holder` names the property with a union's content, if that is not the object. */
  readonly fields: readonly { number: number; key: string; type: string; holder: string | undefined }[];
}

/** @param text has the form `number:key:type` or `number:key:type:holder` for each field */
function table(text: string, isUnion = false): MessageType {
  const fields = text.split(/\s+/).filter(Boolean).map((each) => {
    const [number, key, type, holder] = each.split(":") as [string, string, string, string?];
    return { number: Number(number), key, type, holder };
  });
  return { isUnion, fields };
}

const union = (text: string): MessageType => table(text, true);

const TYPES: Readonly<Record<string, MessageType>> = {
  Empty: table(""),
  Error: table("1:message:string 2:code:string"),
  Value: union(
    "1:null:Empty 2:integer:sint:value 3:float:double:value 4:text:string:value 5:blob:bytes:base64",
  ),
  Stmt: table("1:sql:string 2:sql_id:uint 3:args:*Value 4:named_args:*Named 5:want_rows:bool"),
  Named: table("1:name:string 2:value:Value"),
  Cond: union(
    "1:ok:uint:step 2:error:uint:step 3:not:Cond:cond 4:and:Conds 5:or:Conds 6:is_autocommit:Empty",
  ),
  Conds: table("1:conds:*Cond"),
  Batch: table("1:steps:*Step"),
  Step: table("1:condition:Cond 2:stmt:Stmt"),
  Execute: table("1:stmt:Stmt"),
  RunBatch: table("1:batch:Batch"),
  Sql: table("1:sql:string 2:sql_id:uint"),
  Store: table("1:sql_id:uint 2:sql:string"),
  Request: union(
    `1:close:Empty 2:execute:Execute 3:batch:RunBatch 4:sequence:Sql 5:describe:Sql 6:store_sql:Store
    7:close_sql:Store 8:get_autocommit:Empty`,
  ),
  PipelineRequest: table("1:baton:string 2:requests:*Request"),
  CursorRequest: table("1:baton:string 2:batch:Batch"),
  Col: table("1:name:string 2:decltype:string"),
  Row: table("1:row:*Value"),
  Result: table("1:cols:*Col 2:rows:*Row 3:affected_row_count:count 4:last_insert_rowid:sint"),
  StepResult: table("1:step:count 2:result:Result"),
  StepError: table("1:step:count 2:error:Error"),
  BatchResult: table("1:step_results:*StepResult 2:step_errors:*StepError"),
  Description: table("1:params:*Col 2:cols:*Col 3:is_explain:flag 4:is_readonly:flag"),
  Executed: table("1:result:Result"),
  Batched: table("1:result:BatchResult"),
  Described: table("1:result:Description"),
  Autocommit: table("1:is_autocommit:flag"),
  Response: union(`1:close:Empty 2:execute:Executed 3:batch:Batched 4:sequence:Empty 5:describe:Described
    6:store_sql:Empty 7:close_sql:Empty 8:get_autocommit:Autocommit`),
  Outcome: table("1:response:Response 2:error:Error"),
  PipelineResponse: table("1:baton:string 3:results:*Outcome"),
  Head: table("1:baton:string"),
  Begin: table("1:step:count 2:cols:*Col"),
  End: table("1:affected_row_count:count 2:last_insert_rowid:sint"),
  Entry: union("1:step_begin:Begin 2:step_end:End 3:step_error:StepError 4:row:Row 5:error:Error:error"),
  OnStream: table("1:stream_id:uint"),
  StreamSql: table("1:stream_id:uint 2:sql:string 3:sql_id:uint"),
  Open: table("1:stream_id:uint 2:cursor_id:uint 3:batch:Batch"),
  Fetch: table("1:cursor_id:uint 2:max_count:uint"),
  SocketRequest: union(`2:open_stream:OnStream 3:close_stream:OnStream 6:open_cursor:Open 7:close_cursor:Fetch
    8:fetch_cursor:Fetch 9:sequence:StreamSql 10:describe:StreamSql 11:store_sql:Store 12:close_sql:Store
    13:get_autocommit:OnStream`),
  Fetched: table("1:entries:*Entry 2:done:flag"),
  SocketResponse: union(`2:open_stream:Empty 3:close_stream:Empty 6:open_cursor:Empty 7:close_cursor:Empty
    8:fetch_cursor:Fetched 9:sequence:Empty 10:describe:Described 11:store_sql:Empty 12:close_sql:Empty
    13:get_autocommit:Autocommit`),
  Failure: table("2:error:Error"),
  ServerMessage: union("1:hello_ok:Empty 3:ok:SocketResponse:response 4:failure:Failure"),
};

const NOTHING = Buffer.alloc(0);

function varint(value: number | bigint | boolean): Buffer {
  const bytes: number[] = [];
  let rest = BigInt(value);
  for (; rest > 127n; rest >>= 7n) bytes.push(Number(rest & 127n) | 128);
  return Buffer.from([...bytes, Number(rest)]);
}

function delimited(number: number, bytes: Buffer): Buffer {
  return Buffer.concat([varint(number * 8 + 2), varint(bytes.length), bytes]);
}

function encodeField(number: number, type: string, value: Json): Buffer {
  if (value === undefined || value === null) return NOTHING;
  if (type.startsWith("*")) {
    return Buffer.concat(value.map((each: Json) => encodeField(number, type.slice(1), each)));
  }
  switch (type) {
    case "sint":
      return encodeField(number, "uint", BigInt.asUintN(64, BigInt(value) << 1n ^ BigInt(value) >> 63n));
    case "uint":
    case "bool":
      return Buffer.concat([varint(number * 8), varint(value)]);
    case "double":
      return Buffer.concat([varint(number * 8 + 1), Buffer.from(Float64Array.of(Number(value.raw)).buffer)]);
    case "string":
      return delimited(number, Buffer.from(value));
    case "bytes":
      return delimited(number, Buffer.from(value, "base64"));
    default:
      return delimited(number, encode(type, value));
  }
}

export function encode(name: string, object: Json): Buffer {
  const { isUnion, fields } = TYPES[name]!;
  if (!isUnion) {
    return Buffer.concat(fields.map(({ number, key, type }) => encodeField(number, type, object[key])));
  }
  const { number, type, holder } = fields.find(({ key }) => key === object.type)!;
  return encodeField(number, type, holder === undefined ? object : object[holder]);
}

export function encodeClientMessage({ type, request_id: id, request }: Json): Buffer {
  if (type === "hello") return delimited(1, NOTHING);
  return delimited(2, Buffer.concat([encodeField(1, "uint", id), encode("SocketRequest", request)]));
}

class Reader {
  #rest: Buffer;

  constructor(bytes: Buffer) {
    this.#rest = bytes;
  }

  get isDone(): boolean {
    return this.#rest.length === 0;
  }

  take(length: number): Buffer {
    const taken = this.#rest.subarray(0, length);
    this.#rest = this.#rest.subarray(length);
    return taken;
  }

  varint(): bigint {
    const byte = BigInt(this.take(1)[0]!);
    return byte < 128n ? byte : byte & 127n | this.varint() << 7n;
  }

  delimited(): Buffer {
    return this.take(Number(this.varint()));
  }
}

/** Shows as a string what JSON would hide: the sign of zero, and infinity. */
export function exactNumber(value: number): number | string {
  return Object.is(value, -0) ? "-0.0" : Number.isFinite(value) ? value : `${value}`;
}

const SCALARS: Readonly<Record<string, (content: Json) => Json>> = {
  double: (bytes: Buffer) => exactNumber(bytes.readDoubleLE()),
  string: String,
  bytes: (bytes: Buffer) => bytes.toString("base64"),
  sint: (bits: bigint) => `${bits >> 1n ^ -(bits & 1n)}`,
  count: Number,
  flag: Boolean,
};
const DEFAULTS: Readonly<Record<string, Json>> = { count: 0, flag: false };

export function decode(name: string, bytes: Buffer): Json {
  const { isUnion, fields } = TYPES[name]!;
  const reader = new Reader(bytes);
  const object: Json = isUnion
    ? { type: "unknown" }
    : Object.fromEntries(fields.map(({ key, type }) => [key, type.startsWith("*") ? [] : DEFAULTS[type]]));
  while (!reader.isDone) {
    const tag = Number(reader.varint());
    const content = tag % 8 === 0 ? reader.varint() : tag % 8 === 1 ? reader.take(8) : reader.delimited();
    const field = fields.find(({ number }) => number === tag >> 3);
    if (field === undefined) continue;
    const { key, type, holder } = field;
    const value = type in SCALARS
      ? SCALARS[type]!(content)
      : decode(type.replace("*", ""), content as Buffer);
    if (isUnion) Object.assign(object, { type: key }, holder === undefined ? value : { [holder]: value });
    // The results of a batch are a map, whose order is undefined.
    else if (type.startsWith("*")) object[key] = [...object[key], value].sort((a, b) => a.step - b.step || 0);
    else object[key] = value;
  }
  return object;
}

/** Decodes a cursor's response, which is a head followed by entries. */
export function decodeCursor(bytes: Buffer): Json[] {
  const reader = new Reader(bytes);
  const list: Json[] = [];
  while (!reader.isDone) list.push(decode(list.length === 0 ? "Head" : "Entry", reader.delimited()));
  return list;
}

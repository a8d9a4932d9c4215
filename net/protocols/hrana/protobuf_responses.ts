/**
 * Transcodes JSON responses to Protocol Buffers. Because every response starts as JSON, the two formats stay
 * consistent. Transcoding also works for responses from nodes that support only JSON.
 */
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import type { HranaError } from "./errors.ts";
import type { Value } from "./messages.ts";

interface Column {
  readonly name: string | null;
  readonly decltype: string | null;
}

interface Outcome {
  readonly affected_row_count: number;
  readonly last_insert_rowid: string | null;
}

interface StmtResult extends Outcome {
  readonly cols: readonly Column[];
  /** An index into `WrittenRows.lists`, or an empty array if there are no rows. */
  readonly rows: number | readonly [];
}

interface BatchResult {
  readonly step_results: readonly (StmtResult | null)[];
  readonly step_errors: readonly (HranaError | null)[];
}

interface DescribeResult {
  readonly params: readonly { readonly name: string | null }[];
  readonly cols: readonly Column[];
  readonly is_explain: boolean;
  readonly is_readonly: boolean;
}

type Entry =
  | { readonly type: "step_begin"; readonly step: number; readonly cols: readonly Column[] }
  | Outcome & { readonly type: "step_end" }
  | { readonly type: "step_error"; readonly step: number; readonly error: HranaError }
  | { readonly type: "row"; readonly row: readonly Value[] }
  | { readonly type: "error"; readonly error: HranaError };

type Response =
  | { readonly type: "execute"; readonly result: StmtResult }
  | { readonly type: "batch"; readonly result: BatchResult }
  | { readonly type: "describe"; readonly result: DescribeResult }
  | { readonly type: "get_autocommit"; readonly is_autocommit: boolean }
  | { readonly type: "fetch_cursor"; readonly entries: readonly Entry[]; readonly done: boolean }
  | { readonly type: "close" | "sequence" | "store_sql" | "close_sql" }
  | { readonly type: "open_stream" | "close_stream" | "open_cursor" | "close_cursor" };

interface Head {
  readonly baton: string | null;
  readonly base_url: string | null;
}

type PipelineResponse = Head & {
  readonly results: readonly (
    | { readonly type: "ok"; readonly response: Response }
    | { readonly type: "error"; readonly error: HranaError }
  )[];
};

type SocketResponse =
  | { readonly type: "hello_ok" }
  | { readonly type: "hello_error"; readonly error: HranaError }
  | { readonly type: "response_ok"; readonly request_id: number; readonly response: Response }
  | { readonly type: "response_error"; readonly request_id: number; readonly error: HranaError };

/** Field numbers of the response types, which differ between HTTP and WebSockets. */
const HTTP_RESPONSES: Readonly<Record<string, number>> = {
  close: 1,
  execute: 2,
  batch: 3,
  sequence: 4,
  describe: 5,
  store_sql: 6,
  close_sql: 7,
  get_autocommit: 8,
};
const SOCKET_RESPONSES: Readonly<Record<string, number>> = {
  open_stream: 2,
  close_stream: 3,
  execute: 4,
  batch: 5,
  open_cursor: 6,
  close_cursor: 7,
  fetch_cursor: 8,
  sequence: 9,
  describe: 10,
  store_sql: 11,
  close_sql: 12,
  get_autocommit: 13,
};

/**
 * A JSON response and its rows, which are already transcoded. The rows are handled separately because parsing
 * them all in one step could take too long.
 */
interface WrittenRows {
  /** The response with each row list replaced by its index in `lists`. */
  readonly json: string;
  readonly lists: readonly (readonly Uint8Array[])[];
}

class ResultWriter {
  readonly #out = new BinaryWriter();
  readonly #lists: WrittenRows["lists"];

  constructor(lists: WrittenRows["lists"] = []) {
    this.#lists = lists;
  }

  finish(): Uint8Array {
    return this.#out.finish();
  }

  message(field: number, write: () => void): void {
    this.#out.tag(field, WireType.LengthDelimited).fork();
    write();
    this.#out.join();
  }

  text(field: number, value: string | null | undefined): void {
    if (value !== null && value !== undefined) {
      this.#out.tag(field, WireType.LengthDelimited).string(value);
    }
  }

  number(field: number, value: number): void {
    this.#out.tag(field, WireType.Varint).uint64(value);
  }

  bool(field: number, value: boolean): void {
    this.#out.tag(field, WireType.Varint).bool(value);
  }

  head({ baton, base_url: url }: Head): void {
    this.text(1, baton);
    this.text(2, url);
  }

  error(field: number, { message, code }: HranaError): void {
    this.message(field, () => {
      this.text(1, message);
      this.text(2, code);
    });
  }

  #value(value: Value): void {
    const out = this.#out;
    switch (value.type) {
      case "null":
        return this.message(1, () => {});
      case "integer":
        return void out.tag(2, WireType.Varint).sint64(value.value);
      case "float":
        return void out.tag(3, WireType.Bit64).double(value.value);
      case "text":
        return void out.tag(4, WireType.LengthDelimited).string(value.value);
      case "blob":
        return void out.tag(5, WireType.LengthDelimited).bytes(Uint8Array.fromBase64(value.base64));
    }
  }

  row(field: number, row: readonly Value[]): void {
    this.message(field, () => {
      for (const value of row) this.message(1, () => this.#value(value));
    });
  }

  #columns(field: number, columns: readonly Column[]): void {
    for (const { name, decltype } of columns) {
      this.message(field, () => {
        this.text(1, name);
        this.text(2, decltype);
      });
    }
  }

  /** @param field the field number of the row count; the rowid uses the next number */
  #outcome(field: number, { affected_row_count: count, last_insert_rowid: rowid }: Outcome): void {
    this.number(field, count);
    if (rowid !== null) this.#out.tag(field + 1, WireType.Varint).sint64(rowid);
  }

  #result(field: number, result: StmtResult): void {
    this.message(field, () => {
      this.#columns(1, result.cols);
      const rows = typeof result.rows === "number" ? this.#lists[result.rows] : [];
      for (const chunk of rows ?? []) this.#out.raw(chunk);
      this.#outcome(3, result);
    });
  }

  /** Writes the non-null items as a map keyed by step number. */
  #bySteps<T>(field: number, list: readonly (T | null)[], write: (item: T) => void): void {
    list.forEach((item, step) => {
      if (item === null) return;
      this.message(field, () => {
        this.number(1, step);
        write(item);
      });
    });
  }

  response(field: number, response: Response): void {
    this.message(field, () => {
      switch (response.type) {
        case "execute":
          return this.#result(1, response.result);
        case "batch":
          return this.message(1, () => {
            this.#bySteps(1, response.result.step_results, (result) => this.#result(2, result));
            this.#bySteps(2, response.result.step_errors, (error) => this.error(2, error));
          });
        case "describe":
          return this.message(1, () => this.#description(response.result));
        case "get_autocommit":
          return this.bool(1, response.is_autocommit);
        case "fetch_cursor":
          for (const entry of response.entries) this.message(1, () => this.entry(entry));
          this.bool(2, response.done);
      }
    });
  }

  #description({ params, cols, is_explain: isExplain, is_readonly: isReadOnly }: DescribeResult): void {
    for (const { name } of params) this.message(1, () => this.text(1, name));
    this.#columns(2, cols);
    this.bool(3, isExplain);
    this.bool(4, isReadOnly);
  }

  entry(entry: Entry): void {
    switch (entry.type) {
      case "step_begin":
        return this.message(1, () => {
          this.number(1, entry.step);
          this.#columns(2, entry.cols);
        });
      case "step_end":
        return this.message(2, () => this.#outcome(1, entry));
      case "step_error":
        return this.message(3, () => {
          this.number(1, entry.step);
          this.error(2, entry.error);
        });
      case "row":
        return this.row(4, entry.row);
      case "error":
        return this.error(5, entry.error);
    }
  }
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
    const writer = new ResultWriter();
    for (const row of JSON.parse(`[${text.slice(at, to)}]`) as Value[][]) writer.row(2, row);
    chunks.push(writer.finish());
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
  const reply = JSON.parse(json) as PipelineResponse;
  const writer = new ResultWriter(lists);
  writer.head(reply);
  for (const result of reply.results) {
    writer.message(3, () => {
      if (result.type === "error") return writer.error(2, result.error);
      const { response } = result;
      writer.message(1, () => writer.response(HTTP_RESPONSES[response.type]!, response));
    });
  }
  return writer.finish();
}

/**
 * Encodes a cursor response as length-prefixed messages. `lines` holds the header followed by one entry per
 * line.
 */
export async function writeCursorResponse(lines: readonly string[]): Promise<Uint8Array> {
  const out = new BinaryWriter();
  let turnLength = 0;
  for (const [i, line] of lines.entries()) {
    const writer = new ResultWriter();
    if (i === 0) writer.head(JSON.parse(line) as Head);
    else writer.entry(JSON.parse(line) as Entry);
    out.bytes(writer.finish());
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
  const reply = JSON.parse(json) as SocketResponse;
  const writer = new ResultWriter(lists);
  switch (reply.type) {
    case "hello_ok":
      writer.message(1, () => {});
      break;
    case "hello_error":
      writer.message(2, () => writer.error(1, reply.error));
      break;
    case "response_ok":
      writer.message(3, () => {
        writer.number(1, reply.request_id);
        writer.response(SOCKET_RESPONSES[reply.response.type]!, reply.response);
      });
      break;
    case "response_error":
      writer.message(4, () => {
        writer.number(1, reply.request_id);
        writer.error(2, reply.error);
      });
  }
  return writer.finish();
}

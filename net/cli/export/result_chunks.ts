/** Parses a query's JSON response incrementally, so that only a few rows are in memory at a time. */
import { Buffer } from "node:buffer";
import type { SqlRowArray } from "../../client/mod.ts";
import { decodeRowArrays, markReals } from "../../client/values/json_values.ts";

/** The approximate size of the rows that are formatted at a time. */
export const CHUNK_BYTES = 64 * 1024;

export interface ChunkedResult {
  readonly columns: readonly string[];
  /** The rows, with INTEGER values as bigints. They can be iterated only once. */
  readonly rows: Iterable<SqlRowArray[]>;
}

const [QUOTE, BACKSLASH, OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [34, 92, 91, 93, 123, 125];
/** The nesting depth of the array of rows, counting the response object. */
const ROWS_DEPTH = 2;

/** Iterating over the rows throws if the response is malformed or incomplete. */
export function readResult(chunks: Iterable<Uint8Array>): ChunkedResult {
  const parts = split(chunks);
  const head = parts.next().value as string;
  const { columns } = parse(`${head}]}`) as { columns?: unknown };
  if (!Array.isArray(columns)) throw invalid();
  return { columns, rows: parseRows(parts) };
}

function* parseRows(parts: Iterable<string>): Generator<SqlRowArray[]> {
  for (const part of parts) {
    yield decodeRowArrays(parse(markReals(`[${part.replace(/^\s*,/, "")}]`)) as unknown[], true);
  }
}

/** Yields the text up to the `[` that opens the array of rows, and then runs of complete rows. */
function* split(chunks: Iterable<Uint8Array>): Generator<string> {
  const nesting = new Nesting();
  let pending: Uint8Array[] = [];
  const textUpTo = (last: Uint8Array) => Buffer.concat([...pending, last]).toString();
  let place: "head" | "rows" | "tail" = "head";
  for (const chunk of chunks) {
    let [from, rowsEnd] = [0, 0];
    for (let at = nesting.next(chunk, 0); at >= 0; at = nesting.next(chunk, at)) {
      if (place === "rows") {
        if (nesting.depth === ROWS_DEPTH) rowsEnd = at;
        else if (nesting.depth < ROWS_DEPTH) place = "tail";
      } else if (place === "head" && nesting.depth === ROWS_DEPTH) {
        const head = textUpTo(chunk.subarray(0, at));
        if (!/"rows"\s*:\s*\[$/.test(head)) continue;
        yield head;
        [place, pending, from] = ["rows", [], at];
      }
    }
    if (rowsEnd > 0) {
      yield textUpTo(chunk.subarray(from, rowsEnd));
      [pending, from] = [[], rowsEnd];
    }
    pending.push(chunk.subarray(from));
  }
  if (place !== "tail" || nesting.depth !== 0) throw invalid();
  parse(`{"rows":[${textUpTo(new Uint8Array())}`);
}

/** Tracks the nesting of JSON text across chunks. */
class Nesting {
  depth = 0;
  #isInString = false;
  #isEscaped = false;

  /** Returns the position after the next bracket or brace outside a string, or -1 if the chunk has none. */
  next(chunk: Uint8Array, from: number): number {
    for (let at = from; at < chunk.length; at++) {
      const byte = chunk[at];
      if (this.#isEscaped) this.#isEscaped = false;
      else if (byte === QUOTE) this.#isInString = !this.#isInString;
      else if (this.#isInString) this.#isEscaped = byte === BACKSLASH;
      else if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) {
        this.depth++;
        return at + 1;
      } else if (byte === CLOSE_ARRAY || byte === CLOSE_OBJECT) {
        this.depth--;
        return at + 1;
      }
    }
    return -1;
  }
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw invalid(cause);
  }
}

const invalid = (cause?: unknown): Error =>
  new Error("The response is not a complete query result; check that the URL is a walraft node", { cause });

import type { Json } from "../calls/attempt.ts";
import { markReals } from "../values/json_values.ts";
import { type RowOptions, toRows } from "../values/results.ts";
import { toWalraftError, WalraftError } from "../walraft_error.ts";

/** Parses a streamed result. Each line is an array for a row, or an object with the columns, an error or the end. */
export class RowLines<Row extends object> {
  readonly #options: RowOptions;
  #columns: unknown;
  /** The snapshot's log index, once the last line has arrived. */
  index: number | undefined;

  constructor(options: RowOptions) {
    this.#options = options;
  }

  /** Returns the rows in some complete lines. Throws WalraftError. */
  parse(lines: string): Row[] {
    const rows: unknown[] = [];
    for (const value of this.#valuesOf(lines)) {
      if (Array.isArray(value)) rows.push(value);
      else if (value?.columns !== undefined) this.#columns = value.columns;
      else if (typeof value?.index === "number") this.index = value.index;
      else throw toWalraftError(200, value) ?? invalidStream("it is not a walraft response");
    }
    return toRows<Row>({ rows, columns: this.#columns }, this.#options);
  }

  #valuesOf(lines: string): (Json | null)[] {
    // Empty lines occur only before the columns.
    const text = `[${lines.trim().replaceAll("\n", ",")}]`;
    try {
      return JSON.parse(this.#options.integers === "bigint" ? markReals(text) : text);
    } catch {
      throw invalidStream("a line is not JSON");
    }
  }
}

export function invalidStream(problem: string): WalraftError {
  const message = `Cannot read the stream: ${problem}`;
  return new WalraftError({ code: "invalid_answer", message, retry: "never", mayHaveCommitted: false });
}

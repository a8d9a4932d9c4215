import { NodeError } from "../../../core/base/errors.ts";
import type { EncodedFields } from "../../../core/sql/values.ts";
import { spooledParts, type SpooledPartsDeps } from "../../server/sessions/spooled_parts.ts";

/** Some lines of a result in the format `ROW_LINES`. `cursor` is absent once the result has ended. */
interface RowPart {
  readonly lines: string;
  readonly cursor?: number;
}

const UTF8 = new TextDecoder();

/**
 * The results that walraft's client streams in a transaction. It asks for each part, so it can run other statements
 * in between. `spooledResultsMax` limits their number, and they end with their stream.
 */
export class RowCursors {
  readonly #deps: SpooledPartsDeps;
  readonly #open = new Map<number, AsyncGenerator<Uint8Array>>();
  #lastId = 0;
  #isClosed = false;

  constructor(deps: SpooledPartsDeps) {
    this.#deps = deps;
  }

  /** Returns the columns and the first rows. */
  async open({ bytes, spooled }: EncodedFields): Promise<RowPart> {
    const lines = UTF8.decode(bytes);
    if (spooled === undefined) return { lines };
    const cursor = ++this.#lastId;
    this.#open.set(cursor, spooledParts(spooled, this.#deps));
    const first = await this.next(cursor);
    // The stream may have been closed while the query ran.
    if (this.#isClosed) this.close(cursor);
    return { lines: lines + first.lines, cursor };
  }

  /** @throws NodeError */
  async next(cursor: number): Promise<RowPart> {
    const parts = this.#open.get(cursor);
    if (parts === undefined) {
      const message = "Cannot return the rest of the result: its transaction was lost; run it again";
      throw new NodeError("transaction_conflict", message);
    }
    // A generator that has failed would look complete on its next call.
    const { done, value } = await parts.next().catch((error) => {
      this.close(cursor);
      throw error;
    });
    if (!done) return { lines: UTF8.decode(value), cursor };
    this.close(cursor);
    return { lines: "" };
  }

  close(cursor: number): void {
    void this.#open.get(cursor)?.return(undefined);
    this.#open.delete(cursor);
  }

  closeAll(): void {
    this.#isClosed = true;
    for (const cursor of this.#open.keys()) this.close(cursor);
  }
}

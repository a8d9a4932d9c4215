import type { LogIndex } from "../base/ids.ts";
import { schemaCookieOf } from "./database_header.ts";
import type { PagesBody } from "./entry_body.ts";

/** Detects the log entries that change a database's schema, by watching the schema cookie on page 1. */
export class SchemaChanges {
  /** The index of the last appended transaction that may have changed the schema, or 0. */
  index: LogIndex = 0;
  /** The cookie at the tip. If it is unknown, the next write to page 1 counts as a change. */
  #cookie: number | undefined;
  /** The cookie that the incomplete transaction has written, if any. */
  #written: number | undefined;

  /** @param bytes the encoded body */
  append(index: LogIndex, body: PagesBody, bytes: Uint8Array): void {
    if (body.first) this.#written = undefined;
    const at = body.pageNumbers.lastIndexOf(1);
    if (at >= 0) this.#written = schemaCookieOf(bytes.subarray(body.offsets[at]));
    if (!body.last || this.#written === undefined || this.#written === this.#cookie) return;
    [this.index, this.#cookie] = [index, this.#written];
  }

  /** Reverts the entries from `index` onward. A different change may then produce the same cookie. */
  dropFrom(index: LogIndex): void {
    if (this.index >= index) this.#cookie = undefined;
  }
}

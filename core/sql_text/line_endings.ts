import { CLOSINGS } from "./sql_tokens.ts";

const DELIMITER = /\r*\n|\r+|--|\/(?=\*)|\*\/|['"`[\]]/g;
/** The characters that can start a delimiter of several characters. */
const MAY_CONTINUE = "\r-/*";

/**
 * Converts a script with CR line endings to LF, because SQLite ends a `--` comment only at LF. Quoted text stays
 * unchanged. So does a script whose first line ends with LF or CRLF.
 */
export class LineEndings {
  #style: "cr" | "lf" | undefined;
  /** The delimiter that will close the current string, quoted name or comment. */
  #closing: string | undefined;
  #held = "";

  /** Converts the next chunk. Unless it is the last one, its end may be held back until the next call. */
  convert(chunk: string, isLast = false): string {
    const text = this.#held + chunk;
    this.#held = "";
    if (this.#style === "lf") return text;
    let end = text.length;
    while (!isLast && end > 0 && MAY_CONTINUE.includes(text[end - 1]!)) end--;
    this.#held = text.slice(end);
    return text.slice(0, end).replace(DELIMITER, (delimiter) => this.#take(delimiter));
  }

  #take(delimiter: string): string {
    const closing = this.#closing;
    if (delimiter.trim() !== "") {
      if (closing === undefined) this.#closing = CLOSINGS[delimiter === "/" ? "/*" : delimiter];
      else if (closing === delimiter) this.#closing = undefined;
      return delimiter;
    }
    if (closing === "\n") this.#closing = undefined;
    else if (closing !== undefined && closing !== "*/") return delimiter;
    const isCr = delimiter.endsWith("\r");
    this.#style ??= isCr ? "cr" : "lf";
    return isCr && this.#style === "cr" ? "\n".repeat(delimiter.length) : delimiter;
  }
}

import { standardStreamOf } from "../../common/special_files.ts";
import type { Output } from "../terminal/output.ts";

const encoder = new TextEncoder();

/** The destination for results: a standard stream, or the file set by `.output` or `.once`. */
export class ResultTarget implements Disposable {
  readonly #output: Output;
  #file: Deno.FsFile | undefined;
  #path = "stdout";
  #isOnce = false;
  #hasWritten = false;

  constructor(output: Output) {
    this.#output = output;
  }

  /** The destination's name, for display. */
  get path(): string {
    return this.#path;
  }

  /** The terminal width, or undefined if results go to a file. */
  get columns(): number | undefined {
    return this.#file === undefined ? this.#output.columns : undefined;
  }

  write(text: string): void {
    this.#hasWritten ||= text !== "";
    if (this.#file === undefined) return this.#output[this.#path === "stdout" ? "stdout" : "stderr"](text);
    for (let bytes = encoder.encode(text); bytes.length > 0;) {
      bytes = bytes.subarray(this.#file.writeSync(bytes));
    }
  }

  /** @param path the file to write to, or undefined for standard output */
  open(path: string | undefined, isOnce: boolean): void {
    this[Symbol.dispose]();
    if (path === undefined || path === "stdout" || path === "-") return;
    const stream = standardStreamOf(path);
    if (stream === "stdout") return;
    if (path === "off") {
      return void (this.#path = "off", this.#file = Deno.openSync("/dev/null", { write: true }));
    }
    if (stream !== "stderr") this.#file = Deno.openSync(path, { write: true, create: true, truncate: true });
    this.#path = path;
    this.#isOnce = isOnce;
    this.#hasWritten = false;
  }

  /**
   * Ends a `.once` redirection by closing its file. A statement always ends the redirection, but a dot
   * command ends it only if the command wrote a result.
   */
  endResult(isStatement: boolean): void {
    if (this.#isOnce && (isStatement || this.#hasWritten)) this[Symbol.dispose]();
  }

  /** Switches the destination back to standard output. */
  [Symbol.dispose](): void {
    this.#file?.close();
    this.#file = undefined;
    this.#path = "stdout";
    this.#isOnce = false;
  }
}

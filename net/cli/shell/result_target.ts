import { resolve } from "node:path";
import { standardStreamOf } from "../../common/special_files.ts";
import type { Output } from "../terminal/output.ts";

const encoder = new TextEncoder();
/** Bounds the memory for output that waits behind pending statements. */
const WAITING_CHARACTERS_MAX = 256 * 1024 * 1024;

/** A standard stream, or the file set by `.output` or `.once`. */
export interface Destination {
  /** The name to display. */
  readonly path: string;
  readonly file?: Deno.FsFile;
  write(text: string): void;
}

/** Runs an action after the output of the earlier statements. Its argument is false if nothing may be printed. */
type InOrder = (action: (isShown: boolean) => void) => void;

/** Directs output. A file stays open until the statements that write to it have run. */
export class ResultTarget implements Disposable {
  readonly #output: Output;
  readonly #inOrder: InOrder;
  /** The absolute path of each open file. */
  readonly #files = new Map<Deno.FsFile, string>();
  #destination: Destination;
  #isOnce = false;
  #hasWritten = false;
  #waitingCharacters = 0;

  constructor(output: Output, inOrder: InOrder) {
    this.#output = output;
    this.#inOrder = inOrder;
    this.#destination = this.#standard("stdout");
  }

  get destination(): Destination {
    return this.#destination;
  }

  /** The terminal width, or undefined if results go to a file. */
  get columns(): number | undefined {
    return this.#destination.file === undefined ? this.#output.columns : undefined;
  }

  get hasFiles(): boolean {
    return this.#files.size > 0;
  }

  isWriting(path: string): boolean {
    return this.#files.values().some((each) => each === resolve(path));
  }

  write(text: string): void {
    if (this.#waitingCharacters > WAITING_CHARACTERS_MAX) {
      throw new Error(
        `Cannot hold more than ${WAITING_CHARACTERS_MAX} characters of output: COMMIT and drop temporary objects first`,
      );
    }
    const destination = this.#destination;
    this.#hasWritten ||= text !== "";
    this.#waitingCharacters += text.length;
    this.#inOrder((isShown) => {
      this.#waitingCharacters -= text.length;
      if (isShown) destination.write(text);
    });
  }

  /** @param path the file to write to, or undefined for standard output */
  open(path: string | undefined, isOnce: boolean): void {
    this.#close();
    if (path === undefined || path === "stdout" || path === "-") return;
    const stream = standardStreamOf(path);
    if (stream === "stdout") return;
    if (path === "off") this.#destination = { path, write: () => {} };
    else this.#destination = stream === "stderr" ? { ...this.#standard(stream), path } : this.#openFile(path);
    this.#isOnce = isOnce && path !== "off";
    this.#hasWritten = false;
  }

  /**
   * Ends a `.once` redirection. A statement always ends the redirection, but a dot command ends it only if the
   * command wrote a result.
   */
  endResult(isStatement: boolean): void {
    if (this.#isOnce && (isStatement || this.#hasWritten)) this.#close();
  }

  [Symbol.dispose](): void {
    for (const file of this.#files.keys()) file.close();
    this.#files.clear();
  }

  #standard(path: "stdout" | "stderr"): Destination {
    return { path, write: (text) => this.#output[path](text) };
  }

  /** Opens the file now, so that a bad path stops the script before anything is committed. */
  #openFile(path: string): Destination {
    const file = Deno.openSync(path, { write: true, create: true });
    this.#files.set(file, resolve(path));
    this.#inOrder((isShown) => isShown && file.statSync().isFile && file.truncateSync());
    const write = (text: string): void => {
      for (let bytes = encoder.encode(text); bytes.length > 0;) bytes = bytes.subarray(file.writeSync(bytes));
    };
    return { path, file, write };
  }

  #close(): void {
    const { file } = this.#destination;
    if (file !== undefined) this.#inOrder(() => this.#files.delete(file) && file.close());
    this.#destination = this.#standard("stdout");
    this.#isOnce = false;
  }
}

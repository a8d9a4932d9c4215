/** Where commands print. A port, so that tests read what users would see. */
export interface Output {
  /** Results. Throws ReaderGone, as `stdoutBytes` does. */
  stdout(text: string): void;
  /** A result that is no text. Resolves when it is taken: whoever reads may be slow. */
  stdoutBytes(bytes: Uint8Array): Promise<void>;
  /** Progress and errors. */
  stderr(text: string): void;
  /** Standard output is a terminal. */
  readonly isTerminal: boolean;
  /** Standard error is a terminal: progress bars may redraw their line. */
  readonly isErrorTerminal: boolean;
  /** Width of the terminal, or undefined where there is none. */
  readonly columns: number | undefined;
}

/** Nobody reads standard output any more, as when `head` has its lines. */
export class ReaderGone extends Error {
  constructor() {
    super("Broken pipe: nobody reads standard output any more");
  }
}

/** Where the shell reads. */
export interface Input {
  readonly isTerminal: boolean;
  /** Standard input as it comes. */
  bytes(): ReadableStream<Uint8Array<ArrayBuffer>>;
}

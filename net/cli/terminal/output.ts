/** A command's output streams. Tests replace them to capture what users would see. */
export interface Output {
  /** Writes results. Like `stdoutBytes`, it throws ReaderGone if the pipe is closed. */
  stdout(text: string): void;
  /** Writes binary results. Resolves once they are written, which provides backpressure. */
  stdoutBytes(bytes: Uint8Array): Promise<void>;
  /** Writes progress and errors. */
  stderr(text: string): void;
  /** Whether standard output is a terminal. */
  readonly isTerminal: boolean;
  /** Whether standard error is a terminal, so that progress bars can redraw their line. */
  readonly isErrorTerminal: boolean;
  /** The terminal width, or undefined if there is no terminal. */
  readonly columns: number | undefined;
}

/** Thrown when the program that reads standard output has closed the pipe, as `head` does. */
export class ReaderGone extends Error {
  constructor() {
    super("Broken pipe: standard output was closed");
  }
}

/** A command's standard input. */
export interface Input {
  readonly isTerminal: boolean;
  bytes(): ReadableStream<Uint8Array<ArrayBuffer>>;
  /** Reads a regular file from its start without consuming the input. Returns undefined for a pipe. */
  peek?(): AsyncIterable<Uint8Array> | undefined;
}

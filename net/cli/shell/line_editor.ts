/** The shell's interface for line editing, history and Ctrl-C. Tests replace it. */
import process from "node:process";
import { createInterface, type Interface } from "node:readline";

/** The candidates, and the text before the cursor that they replace. */
export type Completion = [candidates: string[], replaced: string];
/** Receives the text on each side of the cursor. It must not reject. */
type Completer = (before: string, after: string) => Promise<Completion>;

export interface LineEditor {
  setPrompt(text: string): void;
  /** Shows the prompt for the next line. */
  prompt(): void;
  /** Yields lines as they are entered, until end of file (Ctrl-D). */
  lines(): AsyncIterable<string>;
  /** Registers the Ctrl-C handler. The terminal is in raw mode, so Ctrl-C does not end the program. */
  onInterrupt(handler: () => void): void;
  /** Registers the Tab handler. */
  onComplete(handler: Completer): void;
  /** Whether any entered text has not been yielded yet. */
  hasTypeAhead(): boolean;
  /** Discards the line being typed. Returns whether it had any text. */
  clearLine(): boolean;
  /** Returns the history, newest line first. */
  history(): readonly string[];
  close(): void;
}

const HISTORY_LINES_MAX = 1_000;
/** Input that arrives in larger chunks was pasted, so a tab at the end of a chunk is text. */
const TYPED_BYTES_MAX = 64;

/** Creates a line editor on this process's terminal. */
export function terminalEditor(history: readonly string[]): LineEditor {
  let lines: readonly string[] = history;
  let complete: Completer = () => Promise.resolve([[], ""]);
  let isPasted = false;
  process.stdin.on("data", (chunk) => isPasted = chunk.length > TYPED_BYTES_MAX);
  let waitingCount = 0;
  const editor: Interface = createInterface({
    input: process.stdin,
    output: process.stdout,
    terminal: true,
    history: [...history],
    historySize: HISTORY_LINES_MAX,
    removeHistoryDuplicates: true,
    completer: (before: string, done: (error: null, completion: Completion) => void) => {
      if (isPasted) return done(null, [["\t"], ""]);
      complete(before, editor.line.slice(before.length)).then((completion) => done(null, completion));
    },
  });
  editor.on("history", (all: string[]) => {
    lines = [...all];
  });
  return {
    setPrompt: (text) => editor.setPrompt(text),
    prompt: () => editor.prompt(),
    async *lines() {
      editor.on("line", () => waitingCount++);
      for await (const line of editor) {
        waitingCount--;
        yield line;
      }
    },
    hasTypeAhead: () => waitingCount > 0 || editor.line !== "",
    onComplete: (handler) => {
      complete = handler;
    },
    onInterrupt: (handler) => {
      editor.on("SIGINT", handler);
    },
    clearLine: () => {
      const hadText = editor.line !== "";
      // Ctrl-U deletes the text before the cursor, and Ctrl-K deletes the text after it.
      editor.write(null, { ctrl: true, name: "u" });
      editor.write(null, { ctrl: true, name: "k" });
      return hadText;
    },
    history: () => lines,
    close: () => editor.close(),
  };
}

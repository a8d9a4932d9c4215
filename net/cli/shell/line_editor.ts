/** The shell's interface for line editing, history and Ctrl-C. Tests replace it. */
import process from "node:process";
import { createInterface } from "node:readline";

export interface LineEditor {
  setPrompt(text: string): void;
  /** Shows the prompt for the next line. */
  prompt(): void;
  /** Yields lines as they are entered, until end of file (Ctrl-D). */
  lines(): AsyncIterable<string>;
  /** Registers the Ctrl-C handler. The terminal is in raw mode, so Ctrl-C does not end the program. */
  onInterrupt(handler: () => void): void;
  /** Discards the line being typed. Returns whether it had any text. */
  clearLine(): boolean;
  /** Returns the history, newest line first. */
  history(): readonly string[];
  close(): void;
}

const HISTORY_LINES_MAX = 1_000;

/** Creates a line editor on this process's terminal. */
export function terminalEditor(history: readonly string[], words: readonly string[]): LineEditor {
  let lines: readonly string[] = history;
  const editor = createInterface({
    input: process.stdin,
    output: process.stdout,
    terminal: true,
    history: [...history],
    historySize: HISTORY_LINES_MAX,
    removeHistoryDuplicates: true,
    completer: (line: string) => [words.filter((word) => word.startsWith(line) && line !== ""), line],
  });
  editor.on("history", (all: string[]) => {
    lines = [...all];
  });
  return {
    setPrompt: (text) => editor.setPrompt(text),
    prompt: () => editor.prompt(),
    lines: () => editor,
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

/** If unhandled, these signals would end the process and leave the terminal in raw mode. */
const ENDING_SIGNALS = ["SIGQUIT", "SIGHUP"] as const;
const CTRL_C = "\x03";

/**
 * Reads key presses in raw mode, so that Ctrl-C does not raise SIGINT. The nodes would receive that signal
 * too, and each would log that its peers had exited. Disposing of this object restores the terminal.
 */
export class Keyboard implements Disposable {
  readonly #ended = new AbortController();
  readonly #end = (): void => this.#ended.abort();

  constructor() {
    for (const signal of ENDING_SIGNALS) Deno.addSignalListener(signal, this.#end);
    Deno.stdin.setRaw(true);
  }

  /** Aborted when the user presses Ctrl-C or the terminal closes. */
  get ended(): AbortSignal {
    return this.#ended.signal;
  }

  /** Calls `handler` for each key except Ctrl-C, until the terminal closes. */
  async listen(handler: (key: string) => void): Promise<void> {
    const bytes = new Uint8Array(64);
    const text = new TextDecoder();
    try {
      for (let size; (size = await Deno.stdin.read(bytes)) !== null;) {
        for (const key of text.decode(bytes.subarray(0, size), { stream: true })) {
          if (key === CTRL_C) this.#end();
          else handler(key);
        }
      }
    } finally {
      this.#end();
    }
  }

  [Symbol.dispose](): void {
    Deno.stdin.setRaw(false);
    for (const signal of ENDING_SIGNALS) Deno.removeSignalListener(signal, this.#end);
  }
}

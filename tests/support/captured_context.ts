/** Captures everything that a command prints. */
import { readOptionFile } from "../../net/common/special_files.ts";
import type { CommandContext } from "../../net/cli/command.ts";
import type { Output } from "../../net/cli/terminal/output.ts";

/** Removes the notice that any command prints if a busy machine delays its first response by a second. */
export function withoutWaitNotice(text: string): string {
  return text.replace(/^No response yet from .*\n/gm, "");
}

export class CapturedOutput implements Output {
  out = "";
  err = "";
  /** The binary output. */
  readonly bytes: Uint8Array[] = [];
  readonly isTerminal: boolean;
  readonly isErrorTerminal: boolean;
  readonly columns: number | undefined;
  readonly #waiting: { readonly pattern: RegExp; readonly resolve: (match: RegExpExecArray) => void }[] = [];

  constructor(columns?: number) {
    this.isTerminal = columns !== undefined;
    this.isErrorTerminal = columns !== undefined;
    this.columns = columns;
  }

  stdout(text: string): void {
    this.out += text;
    this.#look();
  }

  stdoutBytes(bytes: Uint8Array): Promise<void> {
    this.bytes.push(bytes.slice());
    return Promise.resolve();
  }

  stderr(text: string): void {
    this.err += withoutWaitNotice(text);
    this.#look();
  }

  /** Resolves once standard output or standard error matches the pattern. */
  printed(pattern: RegExp): Promise<RegExpExecArray> {
    return new Promise((resolve) => {
      this.#waiting.push({ pattern, resolve });
      this.#look();
    });
  }

  #look(): void {
    for (const waiting of this.#waiting.splice(0)) {
      const match = waiting.pattern.exec(this.out) ?? waiting.pattern.exec(this.err);
      if (match === null) this.#waiting.push(waiting);
      else waiting.resolve(match);
    }
  }
}

export interface CapturedContext extends CommandContext {
  readonly output: CapturedOutput;
  interrupt(): void;
}

export interface ContextOptions {
  /** Piped standard input. */
  readonly input?: string | Uint8Array<ArrayBuffer>;
  readonly columns?: number;
  readonly environment?: Readonly<Record<string, string>>;
  readonly selfCommand?: readonly string[];
}

export function capturedContext(options: ContextOptions = {}): CapturedContext {
  const interrupted = new AbortController();
  return {
    output: new CapturedOutput(options.columns),
    input: {
      isTerminal: false,
      bytes: () => {
        const { input = "" } = options;
        const bytes = typeof input === "string" ? new TextEncoder().encode(input) : input;
        // Split the input into small chunks. Limit the number of chunks to 1,000.
        const size = Math.max(70, Math.ceil(bytes.length / 1_000));
        return ReadableStream.from((function* () {
          for (let at = 0; at < bytes.length; at += size) yield bytes.slice(at, at + size);
        })());
      },
    },
    environment: options.environment ?? {},
    readFile: readOptionFile,
    signal: interrupted.signal,
    version: "0.0.1",
    entry: new URL("../../main.ts", import.meta.url).href,
    selfCommand: options.selfCommand ?? [],
    installedCommand: options.selfCommand ?? [],
    interrupt: () => interrupted.abort("SIGINT"),
  };
}

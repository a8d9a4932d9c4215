/** Named processes with one SQLite connection each, whose system calls strace can fail or interrupt. */
import { fail } from "node:assert/strict";
import { fileURLToPath } from "node:url";

const PROGRAM = fileURLToPath(new URL("workers.py", import.meta.url));
/** Only a hang takes this long. */
const DEADLINE_MS = 60_000;

export interface Response {
  /** One result per step, or fewer if the process died. A step that fails is rolled back. */
  readonly results: readonly { readonly rows?: unknown[][]; readonly error?: string }[];
  /** The output of strace. */
  readonly trace: string;
}

export class Workers {
  readonly #child: Deno.ChildProcess;
  readonly #input: WritableStreamDefaultWriter<Uint8Array>;
  readonly #output: ReadableStreamDefaultReader<string>;

  /** @param python the interpreter, which determines the version of SQLite */
  constructor(python: string) {
    this.#child = new Deno.Command(python, { args: ["-I", PROGRAM], stdin: "piped", stdout: "piped" })
      .spawn();
    this.#input = this.#child.stdin.getWriter();
    this.#output = this.#child.stdout.pipeThrough(new TextDecoderStream()).getReader();
  }

  /**
   * Starts the process if necessary. It exits after a final `.close`.
   * @param steps `.open URI`, `.restore FILE`, `.close`, `.kill`, or statements that `; ` separates
   * @param strace options with which to trace these steps
   */
  async attempt(name: string, steps: readonly string[], strace?: readonly string[]): Promise<Response> {
    await this.#input.write(new TextEncoder().encode(`${JSON.stringify({ name, steps, strace })}\n`));
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), DEADLINE_MS);
    try {
      let line = "";
      while (!line.endsWith("\n")) {
        line += (await this.#output.read()).value ?? fail(`Python exited or hung during ${steps.join(", ")}`);
      }
      return JSON.parse(line);
    } finally {
      clearTimeout(timer);
    }
  }

  /** Requires every step to succeed, and returns the rows of each. */
  async run(name: string, steps: readonly string[]) {
    const { results } = await this.attempt(name, steps);
    return results.map(({ rows, error }, i) => rows ?? fail(`The ${name} cannot run ${steps[i]}: ${error}`));
  }

  async [Symbol.asyncDispose]() {
    await this.#input.close().catch(() => {});
    await this.#child.status;
    await this.#output.cancel();
  }
}

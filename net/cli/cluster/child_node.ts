/** Runs a development node as a child process. */
import { childEnvironment } from "../../../core/host/child_environment.ts";

/** Longer lines of a node's output are split at this length, which exceeds any log event. */
const LINE_CHARACTERS_MAX = 128 * 1024;

export class ChildNode {
  readonly #process: Deno.ChildProcess;
  /**
   * The node's standard input, which stays open while the node runs. The node watches for this pipe to close,
   * to detect that its parent process has exited.
   */
  readonly #stdin: WritableStream<Uint8Array>;
  readonly #printed: Promise<unknown>;
  #exit: Deno.CommandStatus | undefined;
  /** Resolves once the process has exited and all its output has been forwarded. */
  readonly ended: Promise<Deno.CommandStatus>;

  constructor(
    command: readonly string[],
    environment: Record<string, string>,
    pass: (line: string) => void,
  ) {
    const [program, ...args] = command as [string, ...string[]];
    this.#process = new Deno.Command(program, {
      args,
      env: childEnvironment(environment),
      clearEnv: true,
      stdin: "piped",
      stdout: "piped",
      stderr: "piped",
    }).spawn();
    this.#stdin = this.#process.stdin;
    this.#printed = Promise.all([
      passLines(this.#process.stdout, pass),
      passLines(this.#process.stderr, pass),
    ]);
    this.ended = this.#waitForEnd();
  }

  get pid(): number {
    return this.#process.pid;
  }

  get hasExited(): boolean {
    return this.#exit !== undefined;
  }

  /** How the process ended, such as `code 1` or `SIGKILL`. Undefined while the process is running. */
  get exitReason(): string | undefined {
    if (this.#exit === undefined) return undefined;
    return this.#exit.signal ?? `code ${this.#exit.code}`;
  }

  kill(signal: Deno.Signal): void {
    if (this.hasExited) return;
    try {
      this.#process.kill(signal);
    } catch {
      // The process has just exited.
    }
  }

  async #waitForEnd(): Promise<Deno.CommandStatus> {
    const status = await this.#process.status;
    this.#exit = status;
    await this.#printed;
    await this.#stdin.close().catch(() => {});
    return status;
  }
}

async function passLines(stream: ReadableStream<Uint8Array>, pass: (line: string) => void): Promise<void> {
  let rest = "";
  const text = (stream as ReadableStream<Uint8Array<ArrayBuffer>>).pipeThrough(new TextDecoderStream());
  for await (const chunk of text) {
    const lines = (rest + chunk).split(/\r?\n/);
    rest = lines.pop() as string;
    for (const line of lines) pass(line);
    for (; rest.length > LINE_CHARACTERS_MAX; rest = rest.slice(LINE_CHARACTERS_MAX)) {
      pass(rest.slice(0, LINE_CHARACTERS_MAX));
    }
  }
  if (rest !== "") pass(rest);
}

/** Runs one node of a development cluster as a child process. */
import type { Output } from "../terminal/output.ts";
import type { PlannedNode } from "./cluster_plan.ts";

/** Longer lines of a node's output are split at this length. */
const LINE_CHARACTERS_MAX = 16 * 1024;
/**
 * If an event has been renamed, a node logs it twice: under the new name and under the former name. This
 * pattern matches the line with the former name, so that the line can be hidden on a terminal.
 */
const FORMER_NAME_LINE = / now_called=\w+ level=\w+$/;

export class ChildNode {
  readonly node: PlannedNode;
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
    node: PlannedNode,
    command: readonly string[],
    environment: Record<string, string>,
    output: Output,
    nameWidth: number,
  ) {
    const [program, ...args] = command as [string, ...string[]];
    this.node = node;
    this.#process = new Deno.Command(program, {
      args,
      env: environment,
      clearEnv: true,
      stdin: "piped",
      stdout: "piped",
      stderr: "piped",
    }).spawn();
    this.#stdin = this.#process.stdin;
    const prefix = `${node.name.padEnd(nameWidth)} | `;
    const pass = (line: string): void => {
      if (!output.isErrorTerminal || !FORMER_NAME_LINE.test(line)) output.stderr(`${prefix}${line}\n`);
    };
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

import { fileURLToPath } from "node:url";

const LATE_MS_MAX = 60_000;

/**
 * Runs a script from this directory as a child process and sends it one job at a time. Each job and result is
 * a line of JSON.
 */
export class JobProcess<Job, Outcome> {
  readonly #child: Deno.ChildProcess;
  readonly #input: WritableStreamDefaultWriter<Uint8Array>;
  readonly #lines: AsyncIterator<string>;

  /** @param script the script's file name, or the absolute path of one elsewhere */
  constructor(
    script: string,
    [program, ...flags]: readonly [string, ...string[]] = [Deno.execPath(), "run", "-A"],
  ) {
    this.#child = new Deno.Command(program, {
      args: [...flags, fileURLToPath(new URL(script, import.meta.url))],
      stdin: "piped",
      stdout: "piped",
      stderr: "inherit",
    }).spawn();
    this.#input = this.#child.stdin.getWriter();
    this.#lines = linesOf(this.#child.stdout);
  }

  get processId(): number {
    return this.#child.pid;
  }

  /** @param runMs the job's expected duration */
  async ask(job: Job, runMs: number): Promise<Outcome> {
    await this.#input.write(new TextEncoder().encode(JSON.stringify(job) + "\n"));
    const { value, done } = await this.#nextLine(runMs);
    if (done) throw new Error("Cannot measure: the load generator exited; see its output");
    return JSON.parse(value) as Outcome;
  }

  /** Reads the next line with a timeout, so that an unresponsive server cannot hang the benchmark. */
  async #nextLine(runMs: number): Promise<IteratorResult<string>> {
    const limitMs = LATE_MS_MAX + runMs;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise<never>((_, reject) => {
      timer = setTimeout(() => {
        this.#child.kill("SIGKILL");
        reject(new Error(`Cannot measure: the load did not end within ${limitMs} ms`));
      }, limitMs);
    });
    try {
      return await Promise.race([this.#lines.next(), late]);
    } finally {
      clearTimeout(timer);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#input.close().catch(() => {});
    await this.#child.status;
  }
}

async function* linesOf(stream: ReadableStream<Uint8Array>): AsyncGenerator<string> {
  let text = "";
  for await (
    const chunk of stream.pipeThrough(new TextDecoderStream() as TransformStream<Uint8Array, string>)
  ) {
    text += chunk;
    for (let end = text.indexOf("\n"); end >= 0; end = text.indexOf("\n")) {
      yield text.slice(0, end);
      text = text.slice(end + 1);
    }
  }
}

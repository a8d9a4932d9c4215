/** Turns a node's JSON log at the debug level into the output of `walraft dev`. */
import { visibleLines } from "../../common/visible_text.ts";
import type { Output } from "../terminal/output.ts";

const LEVELS = ["debug", "info", "warn", "error"];

interface LogLine {
  readonly level: string;
  readonly event: string;
  readonly [fact: string]: unknown;
}

export class DevLog {
  readonly #least: number;
  readonly #output: Pick<Output, "stderr">;
  readonly #url = Promise.withResolvers<string>();
  #lastFailure: unknown;

  constructor(level: string, output: Pick<Output, "stderr">) {
    this.#least = LEVELS.indexOf(level);
    this.#output = output;
  }

  /** Resolves with the node's URL once it accepts requests. Rejects if `signal` is aborted first. */
  started(signal: AbortSignal): Promise<string> {
    signal.throwIfAborted();
    signal.addEventListener("abort", () => this.#url.reject(signal.reason));
    return this.#url.promise;
  }

  print(line: string): void {
    const parsed = parseLine(line);
    if (parsed === undefined) return this.#write("", line);
    const { level, event, time: _, ...facts } = parsed;
    if (event === "started") this.#url.resolve(String(facts.url));
    if (event === "procedure_printed") return this.#write(`${facts.procedure} | `, String(facts.printed));
    if (event === "call_forbidden") {
      const { module, database, user, reason } = facts;
      return this.#write(
        `${module} ! `,
        `the token of ${user} does not grant calls in ${database}: ${reason}`,
      );
    }
    if (event === "database_created") {
      return this.#write(`${facts.database}: `, `created from ${facts.template}`);
    }
    if (event === "procedure_failed") {
      // The warning only summarizes the debug event.
      if (level !== "debug") return;
      this.#lastFailure = facts.error;
      const error = String(facts.error).replace(`${facts.procedure}: `, "").replace(
        `${facts.procedure} failed: `,
        "",
      );
      return this.#write(`${facts.procedure} ! `, error);
    }
    const isDuplicate = event === "timer_failed" && facts.error === this.#lastFailure;
    if (isDuplicate || LEVELS.indexOf(level) < this.#least) return;
    const words = Object.entries(facts).map(([name, value]) => `${name}=${JSON.stringify(value)}`);
    this.#write(`${level}: `, [event, ...words].join(" "));
  }

  #write(prefix: string, text: string): void {
    this.#output.stderr(visibleLines(text.split("\n").map((line) => `${prefix}${line}\n`).join("")));
  }
}

function parseLine(line: string): LogLine | undefined {
  try {
    const parsed = JSON.parse(line);
    return typeof parsed.event === "string" ? parsed : undefined;
  } catch {
    return undefined;
  }
}

import type { Output } from "./output.ts";
import { formatBytes } from "../../common/format_bytes.ts";

const BAR_WIDTH = 30;
/** The minimum interval between redraws. */
const REDRAW_MS = 100;

/** A progress bar on standard error. It prints nothing unless standard error is a terminal. */
export class ProgressBar implements Disposable {
  readonly #output: Output;
  readonly #label: string;
  readonly #total: number | undefined;
  #format: (amount: number) => string = formatBytes;
  readonly #nowMs: () => number;
  readonly #startMs: number;
  #lastDrawMs = Number.NEGATIVE_INFINITY;
  #lineLength = 0;

  /** @param bytesTotal undefined if the size is unknown, as for a pipe */
  constructor(
    output: Output,
    label: string,
    bytesTotal: number | undefined,
    nowMs: () => number = () => performance.now(),
  ) {
    this.#output = output;
    this.#label = label;
    this.#total = bytesTotal;
    this.#nowMs = nowMs;
    this.#startMs = nowMs();
  }

  /** Returns a bar that counts databases. Pass their total to `update`. */
  static ofDatabases(output: Output, label: string): ProgressBar {
    const bar = new ProgressBar(output, label, undefined);
    bar.#format = String;
    return bar;
  }

  /** @param done the bytes or databases so far */
  update(done: number, total: number | undefined = this.#total): void {
    const nowMs = this.#nowMs();
    if (!this.#output.isErrorTerminal || nowMs - this.#lastDrawMs < REDRAW_MS) return;
    this.#lastDrawMs = nowMs;
    const rate = done / Math.max(0.001, (nowMs - this.#startMs) / 1_000);
    const line = `${this.#label} ${this.#progress(done, total)}  ${this.#format(Math.round(rate))}/s`;
    this.#output.stderr(`\r${line.padEnd(this.#lineLength)}`);
    this.#lineLength = line.length;
  }

  #progress(done: number, total: number | undefined): string {
    if (total === undefined) return this.#format(done);
    const share = total === 0 ? 1 : Math.min(1, done / total);
    const filled = Math.round(share * BAR_WIDTH);
    return `[${"#".repeat(filled)}${".".repeat(BAR_WIDTH - filled)}] ` +
      `${String(Math.floor(share * 100)).padStart(3)} %  ${this.#format(done)} of ${this.#format(total)}`;
  }

  /** Erases the bar so that later output starts on an empty line. */
  end(): void {
    if (this.#lineLength === 0) return;
    this.#output.stderr(`\r${" ".repeat(this.#lineLength)}\r`);
    this.#lineLength = 0;
  }

  [Symbol.dispose](): void {
    this.end();
  }
}
